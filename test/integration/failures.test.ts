/** Goal: the calls that explain and repair failures work at any node, through gRPC and the SDK of clients. */
import type { JsonObject } from '@bufbuild/protobuf';
import { afterAll, beforeAll, expect, it } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import { GrpcCaller } from '../support/grpc-caller.js';
import { RealCluster } from '../support/real-cluster.js';

const POLL = { timeout: 30_000 };
let cluster: RealCluster;
let client: Client;
let caller: GrpcCaller;

beforeAll(async () => {
  cluster = await RealCluster.start();
  client = cluster.client({ first: 'n1', order: 'listed' });
  caller = new GrpcCaller(cluster.node('n2').grpc);
});

afterAll(async () => {
  caller.close();
  await client.close();
  await cluster.agreedHash();
  await cluster.remove();
});

type Lease = { jobId: string; leaseToken: string };

async function lease(fn: string): Promise<Lease & JsonObject> {
  const poll = { workerName: 'w', functions: [fn], wait: '20s' };
  return (await caller.call<{ assignments: [Lease] }>('WorkerService/LeaseJobs', poll)).assignments[0];
}

async function failNext(fn: string, error: JsonObject, retryable = false): Promise<void> {
  const { jobId, leaseToken } = await lease(fn);
  await caller.call('WorkerService/FailJob', { jobId, leaseToken, error, retryable });
}

it('a report of any length is cut, and a long message stays whole as the stack', async () => {
  const { jobId } = await client.submit('long');
  const traceback = `Traceback ${'ü'.repeat(2_300)} OSError`;
  const details = Buffer.alloc(600_000).toString('base64');
  await failNext('long', { code: 'C'.repeat(300), message: traceback, details });
  const { error } = await client.get(jobId, { view: 'full' });
  expect(error).toMatchObject({ stack: traceback, code: expect.stringContaining('bytes cut') });
  expect(error!.message).toMatch(/^Traceback ü+ \[\d+ bytes cut\] ü+ OSError$/);
  expect(error!.details.length).toBeLessThanOrEqual(512 * 1024);

  await client.retry(jobId);
  await failNext('long', { code: 'E', stack: `top${'x'.repeat(1e6)}cause` });
  const job = await client.get(jobId, { view: 'full' });
  expect(job.error!.stack).toMatch(/^topx{8000,8200} \[\d+ bytes cut\] x{8000,8200}cause$/);
  expect(job.earlierAttempts.map((attempt) => attempt.error!.stack)).toEqual([traceback]);
  expect((await client.get(jobId)).error!.stack).toBe('');
});

it('the next lease gets the checkpoint after a snooze, and the job shows its log', async () => {
  const { jobId } = await client.submit('import');
  const { leaseToken } = await lease('import');
  const checkpoint = { value: 'AAEC', contentType: 'a/b' };
  await caller.call('WorkerService/SaveCheckpoint', { leaseToken, checkpoint });
  const tooLarge = { value: Buffer.alloc(65_537).toString('base64') };
  await expect(
    caller.call('WorkerService/SaveCheckpoint', { leaseToken, checkpoint: tooLarge }),
  ).rejects.toThrow(/checkpoint.value.*65536/);
  await caller.call('WorkerService/AppendLog', {
    leaseToken,
    text: `${'old\n'.repeat(500_000)}newest\n`,
    offset: 0,
  });
  for (let i = 0; i < 2; i++)
    await caller.call('WorkerService/SnoozeJob', { jobId, leaseToken, delay: '3600s' });
  await expect(caller.call('WorkerService/SaveCheckpoint', { leaseToken, checkpoint })).rejects.toThrow(
    /lease/i,
  );
  const job = await client.get(jobId, { view: 'full' });
  expect(job).toMatchObject({ state: 'scheduled', attempt: 0, snoozes: 1 });
  expect(job.log).toMatch(/^\[earlier lines were cut\]\n(old\n)+newest\n$/);
  await client.update(jobId, { delayMs: 0 });
  expect(await lease('import')).toMatchObject({ checkpoint, snoozes: 1, attempt: 1 });
});

it('a failure is a problem unless its caller has received it or an operator acknowledges it', async () => {
  const unacknowledged = async () => (await client.queues.get('mail')).unacknowledged;
  const run = client.run('mail');
  const ended = run.result.catch((error) => error);
  await failNext('mail', { code: 'E', message: 'port 1', stack: 'at send' });
  expect(await ended).toMatchObject({ errorCode: 'E', workerStack: 'at send' });
  await expect.poll(unacknowledged, POLL).toBe(0);

  const jobs = await client.submitMany(
    [1, 2, 3].map(() => ({ function: 'mail' })),
    { allOrNothing: true },
  );
  for (const message of ['port 2', 'port 3', 'full']) await failNext('mail', { code: 'E', message });
  await client.watch(jobs[0]!.jobId).result.catch(() => {});
  expect((await client.failures({ function: 'mail' })).groups).toMatchObject([
    {
      errorSignature: 'E: port *',
      jobs: 3,
      unacknowledged: 2,
      exampleJobId: jobs[1]!.jobId,
      errorMessage: 'port 3',
    },
    { errorSignature: 'E: full', jobs: 1 },
  ]);
  expect(await client.acknowledgeMany({ errorSignature: 'E: port *' })).toMatchObject({
    changed: 2,
    skipped: 0,
  });
  const left: string[] = [];
  for await (const { id } of client.list({ function: 'mail', unacknowledged: true })) left.push(id);
  expect(left).toEqual([jobs[2]!.jobId]);
  await client.acknowledge(left[0]!);
  expect(await unacknowledged()).toBe(0);
});

it('the defaults of a function fill what a submission has not chosen', async () => {
  const { jobId } = await client.submit('sync', '', { retry: { maxAttempts: 3 } });
  await client.queues.setDefaults('sync', {
    maxAttempts: 600,
    initialBackoffMs: 3_600_000,
    jitter: 0,
    retentionMs: 0,
  });
  await client.queues.setDefaults('sync', { retentionMs: null });
  expect((await client.queues.get('sync')).defaults).toEqual({
    maxAttempts: 600,
    initialBackoffMs: 3_600_000,
    jitter: 0,
  });
  await failNext('sync', { code: 'E' }, true);
  const { retry, dueAt, attempts } = await client.get(jobId);
  expect(retry.maxAttempts).toBe(3);
  expect(Number(dueAt) - Number(attempts[0]!.endedAt)).toBeGreaterThan(3_500_000);
});

it('an update of a schedule leaves the backoff to the defaults of its function', async () => {
  const { scheduleId } = await client.schedules.create({ cron: '@yearly' }, 'report', '', {
    retry: { maxAttempts: 3 },
  });
  await client.queues.setDefaults('report', { initialBackoffMs: 60_000, multiplier: 3 });
  const retryOfJob = async () => (await client.get((await client.schedules.trigger(scheduleId)).jobId)).retry;
  await client.schedules.update(scheduleId, { payload: 'new' });
  expect(await retryOfJob()).toMatchObject({ maxAttempts: 3, initialBackoffMs: 60_000 });
  await client.schedules.update(scheduleId, { job: { retry: { initialBackoffMs: 600_000 } } });
  expect(await retryOfJob()).toMatchObject({ maxAttempts: 3, initialBackoffMs: 600_000, multiplier: 3 });
});

it('invalid updates and defaults are rejected with the name of the field', async () => {
  const { jobId, revision } = await client.submit('steer', { to: 'a' }, { delayMs: 3_600_000 });
  await client.update(jobId, { payload: 'b', priority: 'high', ifRevision: revision });
  expect(await client.get(jobId, { view: 'full' })).toMatchObject({
    state: 'scheduled',
    priority: 'high',
    payload: Buffer.from('b'),
    contentType: 'text/plain; charset=utf-8',
  });
  await client.queues.setDefaults('steer', { maxBackoffMs: 10 });
  const refusals: [() => Promise<unknown>, RegExp][] = [
    [() => client.update(jobId, { priority: 'low', ifRevision: revision }), /changed since/],
    [() => client.update(jobId, { priority: 'low', ifRevision: '?' }), /^if_revision/],
    [() => client.update(jobId, {}), /^priority: is required/],
    [() => client.update(jobId, { delayMs: -1 }), /^delay/],
    [() => client.update(jobId, { delayMs: 1, runAt: new Date() }), /^delay/],
    [() => client.update(jobId, { contentType: 'a/b' }), /^content_type/],
    [() => client.update(jobId, { payload: Buffer.alloc(600_000) }), /payload/],
    [() => client.update(jobId, { delay: 0 } as never), /did you mean delayMs/],
    [() => client.acknowledge(jobId), /its state must be failed/],
    [() => client.retryMany({ function: 'steer', unacknowledged: false } as never), /unacknowledged/],
    [() => client.queues.setDefaults('steer', {}), /^defaults: must have/],
    [() => client.queues.setDefaults('steer', { maxAttempts: 0 }), /^defaults.max_attempts/],
    [() => client.queues.setDefaults('steer', { jitter: '1' } as never), /^defaults.jitter/],
    [() => client.queues.setDefaults('steer', { initialBackoffMs: 11 }), /^defaults.max_backoff/],
    [
      () => caller.call('QueueService/SetQueueDefaults', { function: 'steer', clear: ['x'] }),
      /clear: must be among/,
    ],
  ];
  for (const [call, message] of refusals) await expect(call()).rejects.toThrow(message);
});
