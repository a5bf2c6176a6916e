import { FailJobRequest, WorkerServiceService } from '../../../proto/gen/gearmesh/v1/worker.js';
import { SINCE } from '../../../src/cluster/state/levels.js';
import type { GearmeshError } from '../../../src/sdk/client/index.js';
import { JobIdGenerator } from '../../../src/sdk/client/submission/ulid.js';
import { rawCall } from '../raw.js';
import { until } from '../real-cluster.js';
import { type Administrator, leaseJobs } from './features.js';

const CALL_MS = 20_000;
const trace = (span: number): string => `00-0af7651916cd43dd8448eb211c80319c-b7ad6b716920333${span}-01`;
const ids = new JobIdGenerator();

/** Resolves with the disposition of a call, with `OK` if it has none, or with the reason for its rejection. */
function answerTo(call: Promise<object>): Promise<string> {
  return call.then(
    (result) => ('disposition' in result ? String(result.disposition) : 'OK'),
    (error: GearmeshError) => error.reason,
  );
}

async function failNext(admin: Administrator, fn: string, how: object): Promise<void> {
  const { jobId, leaseToken } = (await leaseJobs(admin, fn, 1))[0]!;
  const fields = { namespace: admin.namespace, jobId, leaseToken, error: { code: 'DOWN' }, ...how };
  await rawCall(admin.endpoint, WorkerServiceService.failJob, FailJobRequest.fromPartial(fields), CALL_MS);
}

/** With this policy, the backoff is 12 minutes after attempt 64, and 27 minutes after attempt 72. */
async function growsAfter64(admin: Administrator): Promise<boolean> {
  const retry = {
    maxAttempts: 99,
    initialBackoffMs: 1_000,
    multiplier: 1.11,
    maxBackoffMs: 3_600_000,
    jitter: 0,
  };
  const { jobId } = await admin.client.submit('backoff', 'x', { retry });
  for (let attempt = 1; attempt < 72; attempt++)
    await failNext(admin, 'backoff', { retryable: true, retryAfter: { nanos: 1_000_000 } });
  await failNext(admin, 'backoff', { retryable: true });
  return (await admin.client.get(jobId)).dueAt!.getTime() - Date.now() > 20 * 60_000;
}

/** Removes the jitter of a schedule, which makes its delayed times due at once, as after an outage. */
async function runsNewest({ client }: Administrator): Promise<boolean> {
  const { schedules } = client;
  const { scheduleId } = await schedules.create(
    { everyMs: 1_000, overlap: 'skip', catchUpMax: 99, jitterMs: 86_400_000 },
    'late',
  );
  const secondTime = (await schedules.get(scheduleId)).createdAt!.getTime() + 2_000;
  await until(CALL_MS, () => Date.now() > secondTime);
  await schedules.update(scheduleId, { timing: { jitterMs: 0 } });
  await until(CALL_MS, async () => (await schedules.get(scheduleId)).fired > 0);
  const job = await client.get((await schedules.get(scheduleId)).lastJobId!);
  await schedules.delete(scheduleId);
  return job.nominalAt!.getTime() > secondTime - 1_000;
}

/**
 * Makes the calls that feature level 5 answers differently, in an empty namespace, and returns the answers. `again` repeats some
 * of them, for example after a raise of the level.
 */
export async function useCorrections(admin: Administrator) {
  const { client } = admin;
  const [id, scheduleId] = [ids.next(), ids.next()];
  const submit = (span: number, more = {}) =>
    client.submit('traced', 'x', { id, traceparent: trace(span), ...more });
  const timing = { cron: '*/30 2 * * *', timeZone: 'Europe/Berlin' };
  const declare = (span: number) =>
    client.schedules.create(timing, 'cron', 'x', { id: scheduleId, paused: true, traceparent: trace(span) });
  const timesInFold = async (of: typeof timing | string): Promise<number> => {
    const times = await client.schedules.preview(of, { after: new Date('2025-10-25T12:00Z'), count: 4 });
    return times.filter(({ localTime }) => localTime.startsWith('2025-10-26')).length;
  };
  await submit(0);
  await declare(0);

  await client.queues.limit('stopped', { ordered: true, stopAfterFailure: true });
  const options = { key: 'k', uniqueKey: 'u', retry: { maxAttempts: 1 } };
  const stopping = await client.submit('stopped', 'x', options);
  await failNext(admin, 'stopped', {});
  await client.submit('stopped', 'x', options);

  const { jobId } = await client.submit('cancelled', 'x');
  await failNext(admin, 'cancelled', { retryable: true, retryAfter: { seconds: 3_600 } });
  await client.cancel(jobId);

  const again = async () => ({
    newSpan: await answerTo(submit(1)),
    otherDelay: await answerTo(submit(0, { delayMs: 5 })),
    scheduleWithNewSpan: await answerTo(declare(1)),
    storedTimesInFold: await timesInFold(scheduleId),
    newTimesInFold: await timesInFold(timing),
    retryOfStoppingJob: await answerTo(client.retry(stopping.jobId).then(() => ({}))),
    errorOfCancelledJob: (await client.get(jobId)).error?.code,
  });
  const [backoffGrows, runsNewestTime] = await Promise.all([growsAfter64(admin), runsNewest(admin)]);
  return { answers: { ...(await again()), backoffGrows, runsNewestTime }, again };
}

/** Limits the ended jobs of the cluster to 0 for a moment. Returns whether a job that stops its key still exists afterwards. */
export async function survivesEviction(admin: Administrator): Promise<boolean> {
  const { client } = admin;
  await client.queues.limit('evicted', { ordered: true, stopAfterFailure: true });
  const submit = (key?: string) => client.submit('evicted', 'x', { key, retry: { maxAttempts: 1 } });
  const exists = async ({ jobId }: { jobId: string }) => (await answerTo(client.get(jobId))) === 'OK';
  const stopping = await submit('k');
  await failNext(admin, 'evicted', {});
  const later = await submit();
  await failNext(admin, 'evicted', {});
  if ((await client.cluster.get()).featureLevel >= SINCE.failuresStay)
    for (const { jobId } of [stopping, later]) await client.acknowledge(jobId);
  await client.cluster.changeSettings({ retainedJobsMax: 0 });
  await until(CALL_MS, async () => !(await exists(later)));
  await client.cluster.changeSettings({ retainedJobsMax: 1_000 });
  return exists(stopping);
}
