import { FailJobRequest, WorkerServiceService } from '../../../proto/gen/gearmesh/v1/worker.js';
import { JobIdGenerator } from '../../../src/sdk/client/submission/ulid.js';
import { rawCall } from '../../support/raw.js';
import { until } from '../../support/real-cluster.js';
import { type Administrator, leaseJobs } from '../../support/releases/features.js';

const CALL_MS = 20_000;
const trace = (span: number): string => `00-0af7651916cd43dd8448eb211c80319c-b7ad6b716920333${span}-01`;
const ids = new JobIdGenerator();

/** Resolves with true if a call succeeds, and with false if it is rejected. */
function succeeds(call: Promise<unknown>): Promise<boolean> {
  return call.then(
    () => true,
    () => false,
  );
}

async function failNext(admin: Administrator, fn: string, how: object): Promise<void> {
  const { jobId, leaseToken } = (await leaseJobs(admin, fn, 1))[0]!;
  const fields = { namespace: admin.namespace, jobId, leaseToken, error: { code: 'DOWN' }, ...how };
  await rawCall(admin.endpoint, WorkerServiceService.failJob, FailJobRequest.fromPartial(fields), CALL_MS);
}

/** With this policy, the backoff is 12 minutes after attempt 64, and 27 minutes after attempt 72. */
async function failOften(admin: Administrator): Promise<void> {
  const retry = {
    maxAttempts: 99,
    initialBackoffMs: 1_000,
    multiplier: 1.11,
    maxBackoffMs: 3_600_000,
    jitter: 0,
  };
  await admin.client.submit('backoff', 'x', { retry });
  for (let attempt = 1; attempt < 72; attempt++)
    await failNext(admin, 'backoff', { retryable: true, retryAfter: { nanos: 1_000_000 } });
  await failNext(admin, 'backoff', { retryable: true });
}

/** Removes the jitter of a schedule, which makes its delayed times due at once, as after an outage. */
async function fireLate({ client }: Administrator): Promise<void> {
  const { schedules } = client;
  const { scheduleId } = await schedules.create(
    { everyMs: 1_000, overlap: 'skip', catchUpMax: 99, jitterMs: 86_400_000 },
    'late',
  );
  const secondTime = (await schedules.get(scheduleId)).createdAt!.getTime() + 2_000;
  await until(CALL_MS, () => Date.now() > secondTime);
  await schedules.update(scheduleId, { timing: { jitterMs: 0 } });
  await until(CALL_MS, async () => (await schedules.get(scheduleId)).fired > 0);
  await schedules.delete(scheduleId);
}

/** Repeats submissions, and makes the calls whose rules differ in rare cases: stopped keys, long backoffs and late schedules. */
export async function useCorrections(admin: Administrator): Promise<void> {
  const { client } = admin;
  const [id, scheduleId] = [ids.next(), ids.next()];
  const submit = (span: number, more = {}) =>
    client.submit('traced', 'x', { id, traceparent: trace(span), ...more });
  const timing = { cron: '*/30 2 * * *', timeZone: 'Europe/Berlin' };
  const declare = (span: number) =>
    client.schedules.create(timing, 'cron', 'x', { id: scheduleId, paused: true, traceparent: trace(span) });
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

  await succeeds(submit(1));
  await succeeds(submit(0, { delayMs: 5 }));
  await succeeds(declare(1));
  await client.retry(stopping.jobId);
  await Promise.all([failOften(admin), fireLate(admin)]);
}

/** Limits the ended jobs of the cluster to 0 for a moment, while a failed job stops its key. */
export async function evictBesideStoppedKey(admin: Administrator): Promise<void> {
  const { client } = admin;
  await client.queues.limit('evicted', { ordered: true, stopAfterFailure: true });
  const submit = (key?: string) => client.submit('evicted', 'x', { key, retry: { maxAttempts: 1 } });
  const stopping = await submit('k');
  await failNext(admin, 'evicted', {});
  const later = await submit();
  await failNext(admin, 'evicted', {});
  for (const { jobId } of [stopping, later]) await client.acknowledge(jobId);
  await client.cluster.changeSettings({ retainedJobsMax: 0 });
  await until(CALL_MS, async () => !(await succeeds(client.get(later.jobId))));
  await client.cluster.changeSettings({ retainedJobsMax: 1_000 });
}
