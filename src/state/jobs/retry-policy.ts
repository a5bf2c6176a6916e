import { ENDLESS_RETRY, type RetryPolicy } from '../types.js';
import { FLAG_ENDLESS } from './fields.js';
import type { JobRecord } from './record.js';

/**
 * True for a policy equal to `ENDLESS_RETRY`. Compares the values, because a policy read from a snapshot is a different object.
 */
export function isEndless(retry: RetryPolicy | null): boolean {
  return (
    retry !== null &&
    retry.maxAttempts === ENDLESS_RETRY.maxAttempts &&
    retry.initialBackoffMs === ENDLESS_RETRY.initialBackoffMs &&
    retry.maxBackoffMs === ENDLESS_RETRY.maxBackoffMs &&
    retry.multiplierPermille === ENDLESS_RETRY.multiplierPermille &&
    retry.jitterPermille === ENDLESS_RETRY.jitterPermille
  );
}

/** Retry policy of the job; null: the default in the replicated settings. */
export function ownRetry(job: JobRecord): RetryPolicy | null {
  if ((job.flags & FLAG_ENDLESS) !== 0) return ENDLESS_RETRY;
  return job.extras?.retry ?? null;
}
