/** Endpoints: valid addresses, and errors when no node can be reached. */
import { afterEach, describe, expect, test } from 'vitest';
import { Job } from '../../../../proto/gen/gearmesh/v1/common.js';
import { Client, type GearmeshError } from '../../../../src/sdk/client/index.js';
import { Worker } from '../../../../src/sdk/worker/index.js';
import { ScriptedNode } from './scripted-node.js';

/** An address without a server: port 1 is privileged and unused. */
const UNUSED_ADDRESS = '127.0.0.1:1';

describe('the constructor rejects an invalid endpoint', () => {
  test.each([
    ['http://n1:7730', 'write n1:7730, without a protocol'],
    ['https://n1', 'write n1:7730, without a protocol'],
    ['n1', 'the port is missing, e.g. n1:7730'],
    ['n1:', 'the port is missing, e.g. n1:7730'],
    ['n1:0', 'a port from 1 to 65535'],
    ['n1:77300', 'a port from 1 to 65535'],
    ['::1', 'in brackets'],
    ['::1:7730', 'in brackets'],
    ['n1 7730', 'is not host:port'],
  ])('%s: %s', (endpoint, advice) => {
    const named = `endpoints: '${endpoint}' is not host:port`;
    for (const make of [
      () => new Client({ endpoints: ['n2:7730', endpoint] }),
      () => new Worker({ endpoints: endpoint }),
    ]) {
      expect(make).toThrow(TypeError);
      expect(make).toThrow(named);
      expect(make).toThrow(advice);
    }
  });

  test.each([
    'n1:7730',
    '10.0.0.1:7730, n_2.example:7730',
    '[::1]:7730',
    'dns:///n1:7730',
    'unix:/run/g.sock',
  ])('but accepts %s', async (endpoints) => {
    await new Client({ endpoints }).close();
  });
});

describe('with refusedMs,', () => {
  let client: Client;
  afterEach(() => client.close());

  test.each([
    ['a read', () => client.queues.list()],
    ['a submission', () => client.submit('f', 'x')],
    ['a followed job', () => client.run('f', 'x').result],
    ['an upload', () => client.submit('f', new Uint8Array(1 << 20))],
    ['a download', () => client.download('j', 'result').next()],
  ])('%s fails if all endpoints refuse connections, and the error lists them', async (_, call) => {
    client = new Client({ endpoints: [UNUSED_ADDRESS, '127.0.0.1:2'], refusedMs: 50, timeoutMs: 3_600_000 });
    const error = await call().then(
      () => null,
      (thrown: GearmeshError) => thrown,
    );
    expect(error).toMatchObject({ reason: 'CONNECTION_FAILED', outcome: 'NOT_APPLIED' });
    expect(error!.message).toContain('cannot connect to 127.0.0.1:1: connection refused');
    expect(error!.message).toContain('cannot connect to 127.0.0.1:2: connection refused');
  });

  test('an endpoint that recovers in time is used', async () => {
    const node = await ScriptedNode.start();
    node.kill();
    client = new Client({ endpoints: [UNUSED_ADDRESS, node.address], refusedMs: 20_000 });
    node.unary.set('getJob', () => Job.fromPartial({ id: 'j' }));
    const found = client.get('j');
    await node.restart();
    expect((await found).id).toBe('j');
    node.kill();
  });
});

test('a worker that reaches no node emits an error event, or a process warning if the event has no listener', async () => {
  const warned = new Promise<Error>((resolve) => process.once('warning', resolve));
  const withoutListener = new Worker({ endpoints: UNUSED_ADDRESS, name: 'w' }).handle('f', () => '');
  const withListener = new Worker({ endpoints: UNUSED_ADDRESS }).handle('f', () => '');
  const reported = new Promise<Error>((resolve) => withListener.once('error', resolve));
  const starts = [withoutListener.start(), withListener.start()];
  const message = 'cannot connect to 127.0.0.1:1: connection refused';
  expect(await warned).toMatchObject({ name: 'GearmeshWarning', message: `worker w: ${message}` });
  expect((await reported).message).toBe(message);
  await Promise.all([withoutListener.stop(), withListener.stop()]);
  for (const start of starts) await expect(start).rejects.toMatchObject({ reason: 'CLOSED' });
});
