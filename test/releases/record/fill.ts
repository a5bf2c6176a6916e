import { ChangeSettingsRequest, ClusterServiceService } from '../../../proto/gen/gearmesh/v1/cluster.js';
import {
  FailJobRequest,
  ReportProgressRequest,
  WorkerServiceService,
} from '../../../proto/gen/gearmesh/v1/worker.js';
import type { Client } from '../../../src/sdk/client/index.js';
import { NonRetryableError, Worker } from '../../../src/sdk/worker/index.js';
import { RawGearman } from '../../support/gearman.js';
import { rawCall } from '../../support/raw.js';
import { type RealCluster, until } from '../../support/real-cluster.js';
import {
  type Administrator,
  leaseJobs,
  useAccess,
  useKeys,
  useTimings,
} from '../../support/releases/features.js';
import { useJournals } from '../../support/releases/journals.js';
import { useEvictions, useRefunds } from '../../support/releases/level-9.js';
import { useDeclarations, useMoves, usePauseAll } from '../../support/releases/level-10.js';
import { useLongSteps } from '../../support/releases/long-steps.js';
import { useRaces } from '../../support/releases/races.js';
import { administrator, callerOf } from '../../support/releases/recorded.js';
import { useRelations } from '../../support/releases/relations.js';
import { attemptAt, useRepairs } from '../../support/releases/repairs.js';

const CALL_MS = 20_000;
const WAIT_MS = 30_000;
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const HOUR = { seconds: 3_600, nanos: 0 };
/** Payloads and results above this size are stored outside the log. */
const INLINE_BYTES = 1_024;
const PRIORITIES = ['high', 'normal', 'low'] as const;
const TRACE = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';
/** Content of the jobs that exist only to make the log longer. It compresses well, so the recording stays small. */
const PADDING = { metadata: { padding: 'x'.repeat(8_000) }, payload: 'y'.repeat(1_000) };
const PADDING_JOBS = 150;

interface Filled {
  /** Holds jobs. Its session belongs to the state, so it must be stopped after the nodes. */
  readonly worker: Worker;
  readonly admin: Administrator;
  /** Id of a schedule with an unfinished backfill. */
  readonly backfilling: string;
  readonly secrets: Readonly<Record<string, string>>;
}

/**
 * Brings a new cluster into a state that uses every part of the data format. Once the schedule `backfilling` is paused, no timer
 * is due within the next hour, so the state stays the same while it is read.
 */
export async function fill(cluster: RealCluster): Promise<Filled> {
  const admin = administrator(cluster, 'features');
  await admin.client.submit('dropped', 'succeeds');
  await (await attemptAt(admin, 'dropped')).complete();
  await useEvictions(admin);
  const client = cluster.client();
  const other = cluster.client({ namespace: 'other' });
  // In a snapshot, a body of this size has its own page, and a body of the second size shares a page with others.
  for (const bytes of [10_000, 600]) await client.submit('waiting', 'b'.repeat(bytes));
  await linkedBodies(client);
  await changeSettings(cluster);
  await queued(client);
  await client.queues.limit('limited', { high: 30, normal: 20, low: 10 });
  await client.submit('limited', 'one of twenty');
  await client.submit('paused', 'waits for a resume');
  await client.queues.pause('paused');
  await other.submit('waiting', 'in another namespace', { uniqueKey: 'shared key' });
  await scheduled(client);
  await schedules(client);
  await ended(cluster, client);
  await viaGearman(cluster);
  const worker = await running(cluster, client);
  await client.close();
  await other.close();
  await useKeys(admin);
  await useRepairs(admin);
  await useRelations(admin);
  await useJournals(admin);
  await useLongSteps(admin);
  await useRaces(admin);
  await useRefunds(admin);
  await useDeclarations(admin);
  await useMoves(admin);
  const paused = administrator(cluster, 'paused');
  await usePauseAll(paused).finally(() => paused.client.close());
  await admin.client.access.grant({ principal: 'group:graphs', role: 'monitor' });
  const backfilling = await useTimings(admin);
  const secrets = await useAccess(admin);
  const used = await callerOf(cluster, Object.keys(secrets)[0]!);
  await until(WAIT_MS, async () =>
    (await admin.client.access.listTokens()).some(
      (one) => `token:${one.name}` === used && one.lastUsedAt !== undefined,
    ),
  );
  return { worker, admin, backfilling, secrets };
}

/** Makes the log longer than `--snapshot-log-bytes` allows, so that each node takes a snapshot. */
export async function lengthenLog(client: Client): Promise<void> {
  const { metadata, payload } = PADDING;
  const jobs = Array.from({ length: PADDING_JOBS }, () => ({ function: 'padding', payload, metadata }));
  await client.submitMany(jobs);
  await client.queues.purge('padding');
}

/** Submits bodies that snapshots share with the spill files. */
async function linkedBodies(client: Client): Promise<void> {
  for (const bytes of [9_000, 70_000, 400_000]) await client.submit('linked', `${bytes} `.padEnd(bytes, 'l'));
}

async function changeSettings(cluster: RealCluster): Promise<void> {
  const settings = {
    payloadBytesMax: INLINE_BYTES,
    sessionGrace: HOUR,
    retention: { seconds: 30 * 86_400, nanos: 0 },
    multiplier: 3.5,
    jitter: 0.125,
    schedulesMax: 77,
    attemptsKept: 6,
    retainedBytesMax: 123_456_789,
    keysMax: 4_321,
    groupsMax: 5_432,
    keptJobsMax: 6_543,
    cohortsMax: 7_654,
    windowsMax: 8_765,
    journalStepsMax: 987,
    journalBytesMax: 9_876_543,
  };
  const request = ChangeSettingsRequest.fromPartial({ settings });
  await rawCall(cluster.endpoints[0]!, ClusterServiceService.changeSettings, request, CALL_MS);
}

async function queued(client: Client): Promise<void> {
  for (const priority of PRIORITIES) {
    await client.submit('waiting', `${priority} priority`, { priority });
    await client.submit('waiting', `${priority} priority, all fields`, {
      priority,
      contentType: 'text/x-recorded',
      metadata: { größe: '10 µm', tenant: 'seven' },
      uniqueKey: `key ${priority}`,
      retry: { maxAttempts: 7, initialBackoffMs: 1_500, maxBackoffMs: 90_000, multiplier: 1.5, jitter: 0.25 },
      runTimeoutMs: 45_000,
      startDeadline: new Date(Date.now() + 30 * DAY_MS),
      resultRetentionMs: 2 * DAY_MS,
      traceparent: TRACE,
    });
  }
  await client.submit('waiting', 'p'.repeat(5_000), { contentType: 'text/x-large' });
  await client.submit('waiting', Buffer.from([0, 1, 2, 253, 254, 255]));
  await client.submit('waiting');
}

async function scheduled(client: Client): Promise<void> {
  await client.submit('later', 'in a day', { delayMs: DAY_MS, priority: 'low' });
  await client.submit('later', 'at a date', { runAt: new Date(Date.now() + 60 * DAY_MS), uniqueKey: 'date' });
}

/** Creates two schedules that are next due on a 29th of February that is a Monday, in 2044. */
async function schedules(client: Client): Promise<void> {
  const rarely = { minute: 30, hour: 6, dayOfMonth: 29, month: 2, dayOfWeek: 'mon' };
  await client.schedules.create(rarely, 'report', { of: 'the day' }, { uniqueKey: 'rare', priority: 'high' });
  await client.schedules.create(rarely, 'report', 'no key', {
    metadata: { origin: 'calendar' },
    retry: { maxAttempts: 2 },
    runTimeoutMs: 60_000,
    resultRetentionMs: DAY_MS,
  });
}

/**
 * Creates jobs in the four final states, a job that waits for its next attempt, and a cancelled job that `retry` has queued
 * again.
 */
async function ended(cluster: RealCluster, client: Client): Promise<void> {
  const worker = new Worker({ endpoints: cluster.endpoints, name: 'recorded worker', printFailures: false });
  worker.handle('work', async (job, ctx) => {
    const task = job.text();
    ctx.progress(1, 3, `began ${task}`);
    if (task === 'again') throw new Error('the first attempt failed');
    if (task === 'fail')
      throw new NonRetryableError('no such file', { code: 'ENOENT', details: Buffer.from('a.png') });
    if (task === 'large') return 'r'.repeat(7_000);
    await ctx.data('a chunk of data');
    return { done: task };
  });
  await worker.start();
  await client.run('work', 'succeed').result;
  await client.run('work', 'large').result;
  await client.run('work', 'fail').result.catch(() => {});
  const { jobId } = await client.submit('work', 'again', {
    retry: { maxAttempts: 3, initialBackoffMs: DAY_MS, maxBackoffMs: 3 * DAY_MS },
  });
  await until(WAIT_MS, async () => (await client.get(jobId)).state === 'scheduled');
  await worker.stop();
  const cancelled = await client.submit('work', 'cancel');
  await client.cancel(cancelled.jobId, { reason: 'not needed any more' });
  const expired = await client.submit('work', 'expire', { startDeadline: new Date(Date.now() + 200) });
  await until(WAIT_MS, async () => (await client.get(expired.jobId)).state === 'expired');
  const retried = await client.submit('work', 'retry');
  await client.cancel(retried.jobId);
  await client.retry(retried.jobId);
}

async function viaGearman(cluster: RealCluster): Promise<void> {
  const gearman = await RawGearman.open(cluster.nodes[0]!.gearman);
  gearman.send('SUBMIT_JOB_BG', 'gearman', 'unique id', 'background');
  await gearman.expect('JOB_CREATED');
  gearman.send('SUBMIT_JOB_HIGH_BG', 'gearman', '', 'high');
  await gearman.expect('JOB_CREATED');
  const inTwoDays = Math.floor((Date.now() + 2 * DAY_MS) / 1_000);
  gearman.send('SUBMIT_JOB_EPOCH', 'gearman', '', String(inTwoDays), 'at a time');
  await gearman.expect('JOB_CREATED');
  gearman.end();
}

/**
 * Starts four jobs. A worker of the SDK runs two, and one of these is being cancelled. The other two are leased by `LeaseJobs`.
 */
async function running(cluster: RealCluster, client: Client): Promise<Worker> {
  const worker = new Worker({ endpoints: cluster.endpoints, name: 'busy worker', concurrency: 2 });
  worker.handle('run', async (_job, ctx) => {
    ctx.progress(2, 5, 'halfway');
    await new Promise(() => {});
  });
  await worker.start();
  const one = await client.submit('run', 'by a session', { runTimeoutMs: DAY_MS });
  const two = await client.submit('run', 'being cancelled');
  await until(WAIT_MS, async () => {
    const jobs = await Promise.all([one, two].map(({ jobId }) => client.get(jobId)));
    return jobs.every((job) => job.state === 'running' && job.progress !== undefined);
  });
  await client.cancel(two.jobId, { reason: 'changed my mind', graceMs: DAY_MS });
  const endpoint = cluster.endpoints[0]!;
  for (const task of ['leased', 'leased and failed once']) await client.submit('lease', task);
  const [first, second] = await leaseJobs({ endpoint, namespace: '' }, 'lease', 2);
  const progress = { numerator: 7, denominator: 9, message: 'by a call' };
  await rawCall(
    endpoint,
    WorkerServiceService.reportProgress,
    ReportProgressRequest.fromPartial({ leaseToken: first!.leaseToken, progress }),
    CALL_MS,
  );
  const failure = FailJobRequest.fromPartial({
    jobId: second!.jobId,
    leaseToken: second!.leaseToken,
    error: { code: 'AGAIN', message: 'try again', details: Buffer.from('details') },
    retryable: true,
    retryAfter: { seconds: 1, nanos: 0 },
  });
  await rawCall(endpoint, WorkerServiceService.failJob, failure, CALL_MS);
  if ((await leaseJobs({ endpoint, namespace: '' }, 'lease', 1)).length !== 1)
    throw new Error('the second attempt did not begin');
  return worker;
}
