import { attemptsInForce, retryInForce } from '../../../shared/base/time/retries.js';
import { withFallbacks } from '../encoding/shared-formats.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import { AT_MOST_ONCE, ENDLESS_RETRY, type RetryPolicy } from '../types.js';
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

/** The policy of a submission, as the feature level stores it. */
export function retryToStore(state: State, retry: RetryPolicy | null): RetryPolicy | null {
  return retry === null || state.level >= SINCE.queueDefaults ? retry : withFallbacks(retry, 0);
}

/** True if the job must never start twice. */
export function isAtMostOnce(job: JobRecord): boolean {
  return job.extras?.retry?.maxAttempts === AT_MOST_ONCE;
}

export function ownRetry(job: JobRecord): RetryPolicy | null {
  if ((job.flags & FLAG_ENDLESS) !== 0) return ENDLESS_RETRY;
  return job.extras?.retry ?? null;
}

/** As `retryOf(state, job).maxAttempts`, without creating an object. */
export function maxAttemptsOf(state: State, job: JobRecord): number {
  return isAtMostOnce(job) ? 1 : attemptsInForce(ownRetry(job), job.fn.defaults, state.settings);
}

export function retryOf(state: State, job: JobRecord): RetryPolicy {
  const policy = retryInForce(ownRetry(job), job.fn.defaults, state.settings);
  return isAtMostOnce(job) ? { ...policy, maxAttempts: 1 } : policy;
}
