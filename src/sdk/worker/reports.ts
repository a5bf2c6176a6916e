import { LeaseLostReason } from '../../../proto/gen/gearmesh/v1/worker.js';
import type { Running } from './running.js';
import type { JobReport } from './types.js';

export const LEASE_LOST_MESSAGES: Readonly<Partial<Record<LeaseLostReason, string>>> = {
  [LeaseLostReason.TIMEOUT]: 'the run timeout passed',
  [LeaseLostReason.CANCELLED]: 'the job was cancelled',
  [LeaseLostReason.DETACHED]: 'the worker was disconnected for too long',
  [LeaseLostReason.RELEASED]: 'the job was returned to its queue',
  [LeaseLostReason.UNACKNOWLEDGED]: 'the worker did not acknowledge the job in time',
  [LeaseLostReason.DELETED]: 'the job was deleted',
};

export function reportOf(running: Running, type: JobReport['type'], error?: Error): JobReport {
  const { job, attempt, leaseToken } = running;
  return { type, jobId: job.id, function: job.function, attempt, leaseToken, error };
}

/** Of the causes of a lost lease, only a run timeout is certain to use an attempt. */
export function lossOf(running: Running, error: Error, isTimeout: boolean): JobReport {
  const report = reportOf(running, 'lost', error);
  return isTimeout && running.attempt >= running.maxAttempts ? { ...report, final: true } : report;
}
