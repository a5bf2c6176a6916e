import { once } from 'node:events';
import type { RequestListener } from 'node:http';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { expect, it, onTestFinished } from 'vitest';
import { DeletedError, StatefulSet } from '../../../../../src/server/process/kubernetes/stateful-set.js';
import { TestCertificates } from '../../../../support/certificates.js';
import { logTo } from '../../../../support/log.js';
import { ManualClock } from '../../api/grpc/manual-clock.js';

const tokenUntil = (exp: number): string =>
  `a.${Buffer.from(JSON.stringify({ exp })).toString('base64url')}.c`;

async function setUp(listener: RequestListener) {
  const files = new TestCertificates();
  const ca = await files.ca();
  const server = createServer(await ca.node('api'), listener).listen(0, '127.0.0.1');
  onTestFinished(() => {
    server.close().closeAllConnections();
    files.remove();
  });
  await once(server, 'listening');
  files.write('ca.crt', ca.cert);
  files.write('namespace', 'jobs');
  files.write('token', tokenUntil(2e9));
  const port = String((server.address() as AddressInfo).port);
  const [clock, lines] = [new ManualClock(), [] as string[]];
  const set = new StatefulSet('g', {
    environment: { KUBERNETES_SERVICE_HOST: '127.0.0.1', KUBERNETES_SERVICE_PORT: port },
    clock,
    log: logTo(({ message }) => lines.push(message)),
    accountFolder: files.folder,
  });
  return { set, files, clock, lines };
}

const answer =
  (status: number, body = ''): RequestListener =>
  (_, response) =>
    response.writeHead(status).end(body);

it('reads the scale with the present token', async () => {
  const requests: string[] = [];
  const { set, files } = await setUp(({ url, headers }, response) => {
    requests.push(`${url} ${headers.authorization}`);
    response.end(
      requests.length === 1 ? '{"kind":"Scale","spec":{"replicas":5}}' : '{"kind":"Scale","spec":{}}',
    );
  });
  expect(await set.replicas()).toBe(5);
  files.write('token', 'renewed\n');
  expect(await set.replicas()).toBe(0);
  expect(requests[1]).toBe('/apis/apps/v1/namespaces/jobs/statefulsets/g/scale Bearer renewed');
});

it('reads how many pods exist', async () => {
  const { set } = await setUp(answer(200, '{"kind":"Scale","spec":{"replicas":3},"status":{"replicas":2}}'));
  expect(await set.scale()).toEqual({ replicas: 3, pods: 2 });
});

it.each([
  [404, '', 'does not exist', true],
  [401, '', 'no longer exists', true],
  [403, '', 'needs a Role', false],
  [500, '', 'status 500', false],
  [200, '{}', 'not a Scale', false],
  [200, '{"kind":"Scale","spec":{"replicas":"3"}}', 'not a Scale', false],
])('rejects the answer %i %s, and logs that once', async (status, body, message, isDeleted) => {
  const { set, lines } = await setUp(answer(status, body));
  await expect(set.replicas()).rejects.toThrow(message);
  expect((await set.replicas().catch((error) => error)) instanceof DeletedError).toBe(isDeleted);
  expect(lines).toEqual([expect.stringContaining(message)]);
});

it('does not take an expired token for a deletion', async () => {
  const { set, files } = await setUp(answer(401));
  files.write('token', tokenUntil(1e9));
  await expect(set.replicas()).rejects.toThrow('has expired');
});

it('rejects a server with another CA', async () => {
  const { set, files } = await setUp(answer(200, '{"kind":"Scale"}'));
  files.write('ca.crt', (await files.ca('other')).cert);
  await expect(set.replicas()).rejects.toThrow(/certificate/);
});

it('gives up on a server that does not answer', async () => {
  const { set, clock } = await setUp(() => clock.advance(5_000));
  await expect(set.replicas()).rejects.toThrow('did not answer');
});

it('names the missing variables outside of a pod', async () => {
  const set = new StatefulSet('g', { environment: {}, clock: new ManualClock(), log: logTo(() => {}) });
  await expect(set.replicas()).rejects.toThrow('KUBERNETES_SERVICE_HOST');
});
