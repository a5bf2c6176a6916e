/** Goal: a result that its worker cannot send neither fails nor repeats the job, and no reader takes its stand-in for the result. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Client, defineJob } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { gearmesh } from '../support/cli.js';
import { RawGearman } from '../support/gearman.js';
import { PlainHttp } from '../support/plain-http.js';
import { RealCluster } from '../support/real-cluster.js';

const CAUSE = /has succeeded, but its worker could not send the result: result: .* a Map/;

let cluster: RealCluster;
let client: Client;
let worker: Worker;

beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1, flags: ['--limits-blob-bytes-max', '8MiB'] });
  client = cluster.client();
  worker = new Worker({ endpoints: cluster.endpoints, printFailures: false })
    .handle('totals', () => new Map() as never)
    .handle('huge', () => Buffer.alloc(9 << 20))
    .handle('promises', () => [1].map(async () => {}) as never)
    .handle(defineJob('defined promises'), () => [1].map(async () => {}))
    .handle(defineJob('generator'), function* () {})
    .handle(defineJob('async generator'), async function* () {})
    .handle('report', (_, ctx) => ctx.inputs().value<string>());
  await worker.start();
});

afterAll(async () => {
  await Promise.all([worker.stop(), client.close()]);
  await cluster.remove();
});

it.each(['promises', 'defined promises', 'generator', 'async generator'])(
  'a handler that returns its work as %s has not done it',
  async (fn) => {
    await expect(client.run(fn).result).rejects.toMatchObject({ errorCode: 'INVALID_RESULT', attempt: 1 });
  },
);

it('a definition in a filter, a Map of metadata and bytes for a definition are not ignored', async () => {
  const mail = defineJob<unknown>('mail');
  for (const fn of [mail, 'mail'])
    await client.submit(fn as never, 'x', { metadata: new Map([['a', 'b']]) } as never);
  expect(await client.cancelMany({ function: mail as never, metadata: { a: 'b' } })).toMatchObject({
    changed: 2,
  });
  await expect(client.submit(mail, Buffer.from('x'))).rejects.toThrow('binary data');
});

it('the SDK, the command and a successor get the cause', async () => {
  const { jobId } = await client.submit('totals');
  const report = client.run('report', '', { after: jobId }).result;
  await expect(report).rejects.toMatchObject({ errorCode: 'INVALID_RESULT', attempt: 1 });
  expect(await client.get(jobId)).toMatchObject({ state: 'succeeded', attempt: 1 });
  await expect(client.download(jobId, 'result').next()).rejects.toThrow(CAUSE);
  for (const args of [
    ['submit', 'totals', 'x', '--wait'],
    ['jobs', 'get', jobId, '--result'],
  ]) {
    const { code, stdout, stderr } = await gearmesh([...args, '--endpoint', cluster.endpoints[0]!]);
    expect([code === 0, stdout, stderr]).toEqual([false, '', expect.stringMatching(CAUSE)]);
  }
});

it('HTTP and the Gearman port answer with an error', async () => {
  const http = new PlainHttp(`http://${cluster.node('n1').http}`);
  const { status, json } = await http.call('POST run/totals');
  expect([status, json]).toMatchObject([422, { state: 'succeeded', error: { code: 'INVALID_RESULT' } }]);
  const read = await http.call(`GET jobs/${json.id}/result`);
  expect([read.status, read.body]).toEqual([409, expect.stringMatching(CAUSE)]);
  const gearman = await RawGearman.open(cluster.node('n1').gearman);
  await gearman.send('SUBMIT_JOB', 'totals', '', '').expect('JOB_CREATED');
  await gearman.expect('WORK_FAIL');
  gearman.end();
});

it('a result above the limit lets its job succeed', async () => {
  const result = await client.run('huge').result;
  expect(result.attempt).toBe(1);
  await expect(result.bytes()).rejects.toThrow(/has succeeded.*the limit is 8388608/);
});
