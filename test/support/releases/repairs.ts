/** Calls that use the features of level 5 for failures and waiting jobs. The resulting state does not change within the next hour. */
import {
  AppendLogRequest,
  CompleteJobRequest,
  FailJobRequest,
  SaveCheckpointRequest,
  SnoozeJobRequest,
  WorkerServiceService,
} from '../../../proto/gen/gearmesh/v1/worker.js';
import { defineJob } from '../../../src/sdk/client/index.js';
import { rawCall, refusal } from '../raw.js';
import { until } from '../real-cluster.js';
import { type Administrator, CALL_MS, DAY, DAY_MS, leaseJobs } from './features.js';

/** Leases the next job of a function. Returns the calls of its worker. */
export async function attemptAt(admin: Administrator, fn: string) {
  const { endpoint, namespace } = admin;
  const { jobId, leaseToken } = (await leaseJobs(admin, fn, 1))[0]!;
  const lease = { namespace, jobId, leaseToken };
  const { appendLog, saveCheckpoint, snoozeJob, completeJob, failJob } = WorkerServiceService;
  const checkpoint = { value: Buffer.from('{"page":7}'), contentType: 'application/json' };
  const error = { code: 'BROKEN', message: 'row 17 is broken', stack: 'Error: row 17\n    at import.ts:3' };
  return {
    lease,
    log: (text: string) =>
      rawCall(endpoint, appendLog, AppendLogRequest.fromPartial({ leaseToken, text }), CALL_MS),
    checkpoint: () =>
      rawCall(
        endpoint,
        saveCheckpoint,
        SaveCheckpointRequest.fromPartial({ leaseToken, checkpoint }),
        CALL_MS,
      ),
    snooze: (how: Partial<SnoozeJobRequest>) =>
      rawCall(endpoint, snoozeJob, SnoozeJobRequest.fromPartial({ ...lease, ...how }), CALL_MS),
    complete: () => rawCall(endpoint, completeJob, CompleteJobRequest.fromPartial(lease), CALL_MS),
    fail: (how: Partial<FailJobRequest> = {}) =>
      rawCall(endpoint, failJob, FailJobRequest.fromPartial({ ...lease, error, ...how }), CALL_MS),
  };
}

export async function useRepairs(admin: Administrator): Promise<void> {
  await useDefaults(admin);
  await useAttachments(admin);
  await useChanges(admin);
}

async function useDefaults({ client }: Administrator): Promise<void> {
  await client.submit(defineJob('defaulted', { retry: { multiplier: 3 } }));
  await client.queues.setDefaults('defaulted', {
    maxAttempts: 4,
    initialBackoffMs: 2_000,
    maxBackoffMs: 80_000,
    multiplier: 1.75,
    jitter: 0.375,
    runTimeoutMs: 90_000,
    retentionMs: 3 * DAY_MS,
    failedRetentionMs: 9 * DAY_MS,
  });
  await client.queues.setDefaults('defaulted', { multiplier: null });
}

/** Leaves logs, checkpoints and stacks at a running, a snoozed and a failed job, and in attempts before a retry. */
async function useAttachments(admin: Administrator): Promise<void> {
  const { client } = admin;
  const { jobId } = await client.submit('attached', 'retried by hand');
  const failing = await attemptAt(admin, 'attached');
  await failing.log('first line\n');
  await failing.checkpoint();
  await failing.fail();
  await client.retry(jobId);
  await (await attemptAt(admin, 'attached')).log('größe\n');

  await client.submit('attached', 'snoozed');
  await (await attemptAt(admin, 'attached')).snooze({ delay: DAY });
  await client.submit('attached', 'snoozed with its key', { key: 'k' });
  await (await attemptAt(admin, 'attached')).snooze({ delay: DAY, pauseKey: DAY });

  const acknowledged = await client.submit('failed', 'acknowledged');
  await (await attemptAt(admin, 'failed')).fail();
  await client.acknowledge(acknowledged.jobId);
  const run = client.run('failed', 'delivered to its caller');
  await (await attemptAt(admin, 'failed')).fail();
  await refusal(run.result);
  await until(CALL_MS, async () => !(await client.get(run.jobId)).unacknowledged);
  await client.submit('failed', 'unacknowledged');
  await (await attemptAt(admin, 'failed')).fail();
}

async function useChanges(admin: Administrator): Promise<void> {
  const { client } = admin;
  const { jobId } = await client.submit('updated', 'old', { delayMs: DAY_MS });
  const { revision } = await client.get(jobId);
  await client.update(jobId, { priority: 'high', ifRevision: revision });
  await refusal(client.update(jobId, { delayMs: 0, ifRevision: revision }));
  await client.update(jobId, { payload: 'new', contentType: 'text/x-updated', delayMs: 0 });
  await client.update(jobId, { runAt: new Date(Date.now() + 2 * DAY_MS) });

  const bulk = { function: 'bulk' };
  for (const lot of ['failed', 'retried', 'deleted']) await client.submit('bulk', lot, { metadata: { lot } });
  await (await attemptAt(admin, 'bulk')).fail();
  await client.acknowledgeMany({ ...bulk, errorCode: 'BROKEN' });
  await client.cancelMany({ ...bulk, since: new Date(0) }, { reason: 'in bulk' });
  await client.retryMany({ ...bulk, states: ['cancelled'], metadata: { lot: 'retried' } });
  await client.deleteMany({ ...bulk, states: ['cancelled'] });
}
