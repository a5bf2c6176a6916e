import { withFallbacks } from '../encoding/shared-formats.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import { AT_MOST_ONCE, ENDLESS_RETRY, FALLBACK, type RetryPolicy } from '../types.js';
import { FLAG_ENDLESS } from './fields.js';
import type { JobRecord } from './record.js';

const RETRY_NAMES = Object.keys(FALLBACK) as (keyof typeof FALLBACK)[];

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

/** The value that the submitter chose, else that of the function; undefined if there is neither. */
function preferred(job: JobRecord, own: RetryPolicy | null, name: keyof typeof FALLBACK): number | undefined {
  return own === null || ((own.fallbacks ?? 0) & FALLBACK[name]) !== 0 ? job.fn.defaults?.[name] : own[name];
}

/** As `retryOf(state, job).maxAttempts`, without creating an object. */
export function maxAttemptsOf(state: State, job: JobRecord): number {
  if (isAtMostOnce(job)) return 1;
  const own = ownRetry(job);
  return (
    preferred(job, own, 'maxAttempts') ||
    job.fn.defaults?.maxAttempts ||
    own?.maxAttempts ||
    state.settings.maxAttempts
  );
}

/** The policy in force. Each value is the first of: the submitter's choice, the function's, the job's fallback, the cluster's. */
export function retryOf(state: State, job: JobRecord): RetryPolicy {
  const own = ownRetry(job);
  const { defaults } = job.fn;
  // Without a backoff, the attempts that a function allows would be used up at once.
  const needsBackoff = own?.maxBackoffMs === 0 && RETRY_NAMES.some((name) => defaults?.[name] !== undefined);
  const fallback = own === null || needsBackoff ? state.settings : own;
  const initial = preferred(job, own, 'initialBackoffMs');
  return {
    maxAttempts: maxAttemptsOf(state, job),
    initialBackoffMs: initial ?? fallback.initialBackoffMs,
    maxBackoffMs: preferred(job, own, 'maxBackoffMs') ?? Math.max(fallback.maxBackoffMs, initial ?? 0),
    multiplierPermille: preferred(job, own, 'multiplierPermille') ?? fallback.multiplierPermille,
    jitterPermille: preferred(job, own, 'jitterPermille') ?? fallback.jitterPermille,
  };
}
