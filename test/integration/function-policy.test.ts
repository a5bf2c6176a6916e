/** Goal: users can store the policy of a function from each tool, and see when an option or a retention is not in force. */
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { type Client, defineJob } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { gearmesh } from '../support/cli.js';
import { declareDefaults } from '../support/declare-defaults.js';
import { GrpcCaller } from '../support/grpc-caller.js';
import { PlainHttp } from '../support/plain-http.js';
import { RealCluster, until } from '../support/real-cluster.js';

let cluster: RealCluster;
let older: RealCluster;
let client: Client;
let http: PlainHttp;
const emitWarning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
const warnings = (): string[] => emitWarning.mock.calls.map(([message]) => String(message));

beforeAll(async () => {
  [cluster, older] = await Promise.all([
    RealCluster.start({ nodes: 1, flags: ['--limits-retained-jobs-max', '20'] }),
    RealCluster.start({ nodes: 1, flags: ['--feature-level-max', '10'] }),
  ]);
  client = cluster.client();
  http = new PlainHttp(`http://${cluster.node('n1').http}`);
});
afterEach(() => emitWarning.mockClear());
afterAll(async () => {
  await client.close();
  await Promise.all([cluster.remove(), older.remove()]);
});

const cli = (at: RealCluster, ...args: string[]) => gearmesh([...args, '--endpoint', at.endpoints[0]!]);

async function started(at: RealCluster, handle: (worker: Worker) => unknown): Promise<Worker> {
  const worker = new Worker({ endpoints: at.endpoints, printFailures: false });
  handle(worker);
  await worker.start();
  at.onRemove(() => worker.stop());
  return worker;
}

it('a job that is submitted by name takes the options of the definition of its worker', async () => {
  const options = { retry: { maxAttempts: 7, jitter: 0 }, runTimeoutMs: 60_000, resultRetentionMs: 90_000 };
  const plain = defineJob('plain', options);
  const handle = (worker: Worker) =>
    worker.handle(plain, (_, ctx) => [ctx.maxAttempts, ctx.deadline !== undefined]);
  await started(cluster, handle);
  expect((await http.call('POST run/plain')).json).toEqual([7, true]);
  expect((await http.call('POST run/plain?attempts=2')).json).toEqual([2, true]);
  expect(warnings()).toEqual([]);

  await started(older, handle);
  for (let i = 0; i < 2; i++) await new PlainHttp(`http://${older.node('n1').http}`).call('POST run/plain');
  expect(warnings()).toEqual([
    expect.stringMatching(
      /^plain: .*: retry.maxAttempts, retry.jitter, runTimeoutMs, resultRetentionMs\. .*feature level 11/,
    ),
  ]);
});

it('an invalid policy names its field, for a stream and for a lease', async () => {
  const wrong = defineJob('wrong', { retry: { multiplier: 5_000 } });
  await expect(started(cluster, (worker) => worker.handle(wrong, () => 1))).rejects.toThrow(
    'functions[0].policy.retry.multiplier',
  );
  const caller = new GrpcCaller(cluster.endpoints[0]!);
  cluster.onRemove(() => caller.close());
  const lease = (policy: { function: string; retry?: { maxAttempts: number } }) =>
    caller.call('WorkerService/LeaseJobs', { workerName: 'w', functions: ['leased'], policies: [policy] });
  await expect(lease({ function: 'other' })).rejects.toThrow('policies');
  const { jobId } = await client.submit('leased');
  await lease({ function: 'leased', retry: { maxAttempts: 11 } });
  expect((await client.get(jobId)).retry.maxAttempts).toBe(11);
});

it('a worker warns of a priority and a unique key that only a submission can set', async () => {
  const urgent = defineJob('urgent', { priority: 'high', uniqueKey: () => 'one' });
  await started(cluster, (worker) => worker.handle(urgent, () => 1));
  await client.run(urgent).result;
  expect(warnings()).toEqual([]);
  await http.call('POST run/urgent');
  expect(warnings()).toEqual([expect.stringContaining(': priority, unique key. Pass them')]);
});

it('no call turns off the at-most-once of a handler', async () => {
  const charge = defineJob('refund', { retry: { atMostOnce: true, initialBackoffMs: 1 } });
  await started(cluster, (worker) =>
    worker.handle(charge, (_, { attempt }) => Promise.reject(new Error(`start ${attempt}`))),
  );
  for (const retry of [{ atMostOnce: false }, { atMostOnce: false, maxAttempts: 3 }])
    await expect(client.run(charge, undefined, { retry }).result).rejects.toThrow('start 1');
});

it('a declaration keeps what an operator has set, and the operator can remove both', async () => {
  const declare = () =>
    declareDefaults(cluster.endpoints[0]!, 'sync', { maxAttempts: 3, runTimeoutMs: 5_000 });
  await declare();
  const { stdout } = await cli(cluster, 'queues', 'defaults', 'sync', '--retry-for', '2d');
  expect(stdout).toMatch(/^attempts +585 +function +60\n[\s\S]*^run-timeout +5s +definition\n/m);
  expect(stdout).toMatch(
    /Background jobs have 60 attempts, .* about 2 days.*\nForeground jobs have 585 attempts, .* about 2 days/,
  );
  expect((await declare())[0]!.overridden).toEqual(['max_attempts']);
  const id = await http.submit('sync');
  expect((await client.get(id)).retry.maxAttempts).toBe(60);
  await cli(cluster, 'queues', 'defaults', 'sync', '--reset');
  expect((await client.get(id)).retry.maxAttempts).toBe(3);
  await cli(cluster, 'queues', 'defaults', 'sync', '--undeclare');
  expect([(await client.get(id)).retry.maxAttempts, (await client.queues.get('sync')).defaults]).toEqual([
    5,
    {},
  ]);
});

it('attempts, a duration and at-most-once are one default at every edge', async () => {
  const shown = async () => (await http.call('GET defaults/one')).json;
  await http.call('POST defaults/one?at-most-once=true');
  expect(await shown()).toMatchObject({ max_attempts: 1, at_most_once: true, retry_for_ms: null });
  await http.call('POST defaults/one?retry-for=15s');
  expect(await shown()).toMatchObject({ max_attempts: 5, at_most_once: false, retry_for_ms: 15_000 });
  // A program may write back what it has read.
  await client.queues.setDefaults('one', (await client.queues.get('one')).defaults);
  expect(await shown()).toMatchObject({ retry_for_ms: 15_000 });
  await cli(cluster, 'queues', 'defaults', 'one', '--reset', '--at-most-once');
  expect(await shown()).toMatchObject({ at_most_once: true });
  expect((await http.call('POST defaults/one?attempts=3&retry-for=1d')).status).toBe(400);
  await expect(client.queues.setDefaults('one', { atMostOnce: false })).rejects.toThrow('or null');
  await client.queues.setDefaults('one', { atMostOnce: null });
  expect((await client.queues.get('one')).defaults).toEqual({});
});

it('after an eviction, a repeated idempotency key and the queue name the limit', async () => {
  await started(cluster, (worker) => worker.handle('report', () => 'done'));
  const repeat = () => client.run('report', '', { idempotencyKey: 'first' }).result;
  await repeat();
  await Promise.all(Array.from({ length: 60 }, () => client.submit('report')));
  await until(60_000, async () => (await client.queues.get('report')).totals.succeeded === 61);
  const limit = /because of limits\.retained-jobs-max/;
  await expect(repeat()).rejects.toThrow(limit);
  expect((await http.call('POST run/report', '', { 'idempotency-key': 'first' })).body).toMatch(limit);
  expect((await cli(cluster, 'queues', 'get', 'report')).stdout).toMatch(
    /^results +last only [\d.,]+ \w+.* limits\.retained-jobs-max$/m,
  );
  expect((await http.call('GET queues/report')).json.result_eviction).toMatchObject({
    cause: 'limits.retained-jobs-max',
  });
});
