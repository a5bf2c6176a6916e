/** Goal: users can store the policy of a function from each tool, and see when an option or a retention is not in force. */
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { type Client, defineJob } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { gearmesh } from '../support/cli.js';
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
    RealCluster.start({ nodes: 1, flags: ['--feature-level-max', '9'] }),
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

it('a worker warns once of options that are not in force, and not after their declaration', async () => {
  const options = { retry: { maxAttempts: 7, jitter: 0 }, runTimeoutMs: 60_000, resultRetentionMs: 90_000 };
  const [plain, declared] = [defineJob('plain', options), defineJob('declared', options)];
  await client.queues.declareDefaults([declared]);
  await started(cluster, (worker) => worker.handle(plain, () => 1).handle(declared, () => 1));
  await client.run(plain).result;
  await client.run(plain, undefined, { retry: { maxAttempts: 2 } }).result;
  await http.call('POST run/declared');
  expect(warnings()).toEqual([]);
  for (let i = 0; i < 2; i++) await http.call('POST run/plain');
  expect(warnings()).toEqual([
    expect.stringMatching(
      /^plain: .*: retry.maxAttempts, retry.jitter, runTimeoutMs, resultRetentionMs\. .*declareDefaults/,
    ),
  ]);
});

it('a worker warns of a priority and a unique key that only a submission can set', async () => {
  const urgent = defineJob('urgent', { priority: 'high', uniqueKey: () => 'one' });
  await started(cluster, (worker) => worker.handle(urgent, () => 1));
  await client.run(urgent).result;
  expect(warnings()).toEqual([]);
  await http.call('POST run/urgent');
  expect(warnings()).toEqual([expect.stringContaining(': priority, unique key. Pass them')]);
});

it('a call that turns at-most-once off keeps its retries, unless the function is declared', async () => {
  const charge = defineJob('refund', { retry: { atMostOnce: true, initialBackoffMs: 1 } });
  await started(cluster, (worker) =>
    worker.handle(charge, (_, { attempt }) => (attempt < 2 ? Promise.reject(new Error('503')) : attempt)),
  );
  const options = { retry: { atMostOnce: false } };
  expect(await client.run(charge, undefined, options).result).toBe(2);
  const { jobId } = await client.submit(charge, undefined, options);
  expect((await client.get(jobId)).retry.maxAttempts).toBe(36);
  await client.queues.setDefaults('refund', { maxAttempts: 2 });
  const later = await client.submit(charge, undefined, { ...options, delayMs: 60_000 });
  expect((await client.get(later.jobId)).retry.maxAttempts).toBe(2);
  await client.queues.declareDefaults([charge]);
  await expect(client.run(charge, undefined, options).result).rejects.toThrow('503');
});

it('a definition may spell out that it is not at most once', async () => {
  await client.queues.declareDefaults([
    defineJob('plain', { retry: { atMostOnce: false }, runTimeoutMs: 5_000 }),
  ]);
  expect((await client.queues.get('plain')).declaredDefaults).toEqual({ runTimeoutMs: 5_000 });
});

it('a deployment keeps what an operator has set, and the operator can return to the definition', async () => {
  const sync = defineJob('sync', { retry: { maxAttempts: 3 }, runTimeoutMs: 5_000 });
  await client.queues.declareDefaults([sync]);
  const { stdout } = await cli(cluster, 'queues', 'defaults', 'sync', '--retry-for', '2d');
  expect(stdout).toMatch(/^attempts +585 +function +60\n[\s\S]*^run-timeout +5s +definition\n/m);
  expect(stdout).toMatch(
    /Background jobs have 60 attempts, .* about 2d.*\nForeground jobs have 585 attempts, .* about 2d/,
  );
  await client.queues.declareDefaults([sync]);
  expect(warnings()).toEqual([expect.stringContaining('override max_attempts of its definition')]);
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

it('below feature level 10, the newer defaults are rejected, --retry-for stores attempts, and a worker guards itself', async () => {
  const old = older.client();
  older.onRemove(() => old.close());
  const charge = defineJob('charge', { retry: { atMostOnce: true } });
  for (const call of [
    old.queues.declareDefaults([charge]),
    old.queues.setDefaults('charge', { atMostOnce: true }),
  ])
    await expect(call).rejects.toMatchObject({
      reason: 'WRONG_STATE',
      message: expect.stringContaining('level 10'),
    });
  await cli(older, 'queues', 'defaults', 'charge', '--create', '--retry-for', '30ms', '--backoff', '10ms');
  expect((await old.queues.get('charge')).defaults).toEqual({ maxAttempts: 3, initialBackoffMs: 10 });
  expect((await cli(older, 'queues', 'defaults', 'f', '--create', '--retry-for', '60d')).stderr).toContain(
    'spans only 34d',
  );
  let starts = 0;
  await started(older, (worker) =>
    worker.handle(charge, () => Promise.reject(new Error(`start ${++starts}`))),
  );
  await expect(old.run('charge').result).rejects.toThrow(/must not start twice/);
  await expect(old.run('charge', '', { retry: { maxAttempts: 2 } }).result).rejects.toThrow(/start 3/);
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
    /^results +last only \d+\w+.* limits\.retained-jobs-max$/m,
  );
  expect((await http.call('GET queues/report')).json.result_eviction).toMatchObject({
    cause: 'limits.retained-jobs-max',
  });
});
