/**
 * Calls that use the features of levels 3 and 4, with each optional field present and absent. The resulting state does not change
 * within the next hour.
 */
import {
  type Assignment,
  FailJobRequest,
  LeaseJobsRequest,
  WorkerServiceService,
} from '../../../proto/gen/gearmesh/v1/worker.js';
import type { Client, Timing } from '../../../src/sdk/client/index.js';
import { rawCall, refusal } from '../raw.js';
import { until } from '../real-cluster.js';

export const CALL_MS = 20_000;
const HOUR_MS = 3_600_000;
export const DAY_MS = 24 * HOUR_MS;
export const DAY = { seconds: DAY_MS / 1_000, nanos: 0 };
const TRACE = '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01';

/** A client with the administrator token, its namespace, and the gRPC address of a node. */
export interface Administrator {
  readonly client: Client;
  readonly namespace: string;
  readonly endpoint: string;
}

/** Leases up to `maxJobs` jobs for a day. */
export async function leaseJobs(
  { endpoint, namespace }: Omit<Administrator, 'client'>,
  fn: string,
  maxJobs: number,
): Promise<Assignment[]> {
  const request = LeaseJobsRequest.fromPartial({
    namespace,
    workerName: 'leasing',
    functions: [fn],
    maxJobs,
    wait: { seconds: 5, nanos: 0 },
    leaseDuration: DAY,
  });
  const [answer] = await rawCall(endpoint, WorkerServiceService.leaseJobs, request, CALL_MS);
  return answer!.assignments;
}

/** Sets limits of queues and keys, and leaves jobs that each kind of limit holds back. */
export async function useKeys(admin: Administrator): Promise<void> {
  const { client, endpoint, namespace } = admin;
  const { queues } = client;
  const submit = async (fn: string, keys: readonly string[]): Promise<void> => {
    for (const key of keys) await client.submit(fn, `of ${key}`, key === '' ? {} : { key });
  };
  const fail = async (fn: string, how: Partial<FailJobRequest>): Promise<void> => {
    const { jobId, leaseToken } = (await leaseJobs(admin, fn, 1))[0]!;
    const error = { code: 'LIMIT', message: 'for a key' };
    const request = FailJobRequest.fromPartial({ namespace, jobId, leaseToken, error, ...how });
    await rawCall(endpoint, WorkerServiceService.failJob, request, CALL_MS);
  };

  await queues.limit('tenants', { perKey: { running: 1 } });
  await queues.limit('tenants', { all: { running: 9, starts: 500, perMs: DAY_MS }, normal: 99 });
  await queues.limitKey('tenants', 'large', { limit: { running: 2, starts: 50, perMs: DAY_MS }, weight: 3 });
  await queues.limitKey('tenants', 'rated', { limit: { running: 0, starts: 1, perMs: DAY_MS } });
  await queues.limitKey('tenants', 'paused', { pauseMs: DAY_MS });
  await queues.limitKey('tenants', 'without jobs', { weight: 7 });
  await queues.limitKey('tenants', 'small', { limit: { running: 5, starts: 0 }, pauseMs: DAY_MS });
  await queues.limitKey('tenants', 'small', { limit: null, pauseMs: 0 });
  await submit('tenants', ['large', 'large', 'large', 'small', 'small', 'rated', 'rated', 'paused', '']);
  await client.submit('tenants', 'later', { key: 'größe', priority: 'high', delayMs: DAY_MS });
  await leaseJobs(admin, 'tenants', 9);

  await queues.limit('running', { all: { running: 1 }, perKey: { starts: 9, perMs: DAY_MS } });
  await queues.limit('running', { perKey: { starts: 0 } });
  await queues.limit('rate', { all: { starts: 1, perMs: DAY_MS } });
  for (const fn of ['running', 'rate']) {
    await submit(fn, ['', 'one']);
    await leaseJobs(admin, fn, 2);
  }

  await queues.limit('ordered', { ordered: false });
  await queues.limit('ordered', { ordered: true, stopAfterFailure: true });
  await submit('ordered', ['failed', 'failed']);
  await fail('ordered', { retryable: false });
  await submit('ordered', ['running', 'running']);
  await leaseJobs(admin, 'ordered', 2);

  await submit('throttled', ['busy', 'busy']);
  await fail('throttled', { retryable: true, retryAfter: DAY, pauseKey: DAY });
}

/** Creates and changes schedules with timings. Returns the id of one whose backfill is unfinished: it tries again each second. */
export async function useTimings({ client }: Administrator): Promise<string> {
  const { schedules } = client;
  const now = Date.now();
  const startAt = new Date(now + 30 * DAY_MS);
  const create = async (...args: Parameters<typeof schedules.create>): Promise<string> =>
    (await schedules.create(...args)).scheduleId;
  const whole: Timing = {
    cron: '15 2 L * *',
    timeZone: 'Europe/Berlin',
    gap: 'skip',
    fold: 'both',
    jitterMs: 60_000,
    startAt,
    endAt: new Date(now + 900 * DAY_MS),
    overlap: 'skip',
    catchUpMax: 4,
    catchUpWindowMs: HOUR_MS,
  };
  const triggered = await create(whole, 'timed', 'all fields', {
    key: 'tenant',
    uniqueKey: 'monthly',
    priority: 'low',
    contentType: 'text/x-recorded',
    metadata: { origin: 'timing' },
    retry: { maxAttempts: 2, initialBackoffMs: 10, maxBackoffMs: 20, multiplier: 1.25, jitter: 0.5 },
    runTimeoutMs: 60_000,
    resultRetentionMs: DAY_MS,
    traceparent: TRACE,
  });
  await schedules.trigger(triggered);
  await refusal(schedules.trigger(triggered));

  const updated = await create({ cron: '0 9 * * mon#2', timeZone: 'America/St_Johns', startAt }, 'timed');
  await schedules.update(updated, { timing: { timeZone: 'Australia/Lord_Howe' } });
  await schedules.update(updated, { payload: 'new payload', job: { priority: 'high', key: 'new key' } });
  await schedules.update(updated, {
    timing: { cron: null, everyMs: 90 * 60_000, timeZone: null },
    payload: 'both',
  });
  await schedules.pause(updated);
  await schedules.resume(updated);

  await create({ everyMs: 5_000 }, 'timed', 'paused', { paused: true });
  const rarely = { minute: 30, hour: 6, dayOfMonth: 29, month: 2, dayOfWeek: 'mon' };
  await schedules.trigger(await create(rarely, 'timed', 'a calendar with a key', { key: 'tenant' }));
  await schedules.delete(await create({ cron: '@yearly', timeZone: 'Asia/Kolkata', startAt }, 'timed'));

  const overlapping = await create({ everyMs: 1_000, overlap: 'skip' }, 'timed', 'overlaps');
  await until(CALL_MS, async () => (await schedules.get(overlapping)).overlapped > 0);
  await schedules.pause(overlapping);

  // The next regular time of both schedules is about half a year away.
  const cron = `0 12 1 ${((new Date(now).getUTCMonth() + 6) % 12) + 1} *`;
  const from = new Date(now - 3 * 365 * DAY_MS);
  const finished = await create({ cron, timeZone: 'America/New_York' }, 'backfilled');
  await schedules.backfill(finished, { from, to: new Date(now - 365 * DAY_MS) });
  await until(CALL_MS, async () => (await schedules.get(finished)).backfillPending === 0);
  const unfinished = await create({ cron, overlap: 'skip' }, 'backfilled');
  await schedules.backfill(unfinished, { from });
  await until(CALL_MS, async () => (await schedules.get(unfinished)).fired > 0);
  return unfinished;
}

/** Creates, rotates and revokes tokens, and grants each role. Returns the valid secrets, each with its principal. */
export async function useAccess({ client, namespace }: Administrator): Promise<Record<string, string>> {
  const { access } = client;
  const secrets: Record<string, string> = {};
  for (const role of ['viewer', 'submitter', 'worker', 'operator', 'admin'] as const) {
    const name = `${namespace}-${role}`;
    const principal = `token:${name}`;
    const { secret } = await access.createToken(name, role === 'viewer' ? {} : { lifetimeMs: 90 * DAY_MS });
    secrets[secret] = principal;
    await access.grant({ principal, role, ...(role === 'worker' ? { function: 'resize-*' } : {}) });
    if (role === 'submitter') {
      secrets[(await access.rotateToken(name, { overlapMs: DAY_MS })).secret] = principal;
    } else if (role === 'worker') {
      delete secrets[secret];
      secrets[(await access.rotateToken(name, { lifetimeMs: 9 * DAY_MS, overlapMs: 0 })).secret] = principal;
    }
  }
  for (const principal of ['cert:shop', 'oidc:alice', 'group:staff', 'gearman:legacy', 'anonymous'])
    await access.grant({ principal, role: 'viewer', function: 'public' });
  await access.ungrant({ principal: 'anonymous', role: 'viewer', function: 'public' });
  const revoked = `${namespace}-revoked`;
  await access.createToken(revoked);
  await refusal(access.createToken(revoked));
  await access.grant({ principal: `token:${revoked}`, role: 'operator', namespace: 'other*' });
  await access.revokeToken(revoked);
  return secrets;
}
