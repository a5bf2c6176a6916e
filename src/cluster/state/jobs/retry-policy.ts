import {
  attemptsInForce,
  fallbackOfDefinitions,
  isChosen,
  REPEATABLE,
  retryInForce,
  UNSET,
  withFallback,
} from '../../../shared/base/time/retries.js';
import { isSet } from '../defaults.js';
import { withFallbacks } from '../encoding/shared-formats.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import { ALL_FALLBACKS, AT_MOST_ONCE, ENDLESS_RETRY, type RetryPolicy } from '../types.js';
import { FLAG_ENDLESS, FLAG_FOREGROUND } from './fields.js';
import type { JobRecord } from './record.js';

const UNSET_NAMES = Object.keys(UNSET) as (keyof typeof UNSET)[];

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
  if (retry === null || state.level >= SINCE.declaredDefaults) return retry;
  return withFallbacks(retry, state.level < SINCE.queueDefaults ? 0 : (retry.fallbacks ?? 0) & ALL_FALLBACKS);
}

/** True if the job must never start twice. The attempts of its submission take precedence over its worker, but not over its function. */
export function isAtMostOnce({ extras, fn }: JobRecord): boolean {
  const own = extras?.retry ?? null;
  if (own?.maxAttempts === AT_MOST_ONCE || fn.defaults?.atMostOnce === true) return true;
  return extras?.hasOnceWorker === true && !outranksWorker(own);
}

/** True if the work of a job that is not running may have begun since its submission or its latest retry by hand. */
export function hasBegun(job: JobRecord): boolean {
  return job.attempt > 0 || job.extras?.wasInterrupted === true;
}

/** True for a waiting job that has become at most once after an attempt. */
export function mustNotStart(state: State, job: JobRecord): boolean {
  return hasBegun(job) && state.level >= SINCE.noSecondStart && isAtMostOnce(job);
}

function outranksWorker(own: RetryPolicy | null): boolean {
  return isChosen(own, 'maxAttempts') || ((own?.fallbacks ?? 0) & REPEATABLE) !== 0;
}

/** False if a worker that is at most once must not start a later attempt. Below its level, any policy may have lost `REPEATABLE`. */
export function mayRepeat({ level }: State, job: JobRecord): boolean {
  return (
    outranksWorker(ownRetry(job)) || (level < SINCE.declaredDefaults && (job.extras?.retry ?? null) !== null)
  );
}

export function ownRetry(job: JobRecord): RetryPolicy | null {
  if ((job.flags & FLAG_ENDLESS) !== 0) return ENDLESS_RETRY;
  return job.extras?.retry ?? null;
}

/** The policy of the submission, with the fallback that applies to the job. */
function withJobFallback({ level, settings }: State, job: JobRecord): RetryPolicy | null {
  const own = ownRetry(job);
  const { declaredDefaults } = job.fn;
  if (declaredDefaults !== null)
    return withFallback(
      own,
      fallbackOfDefinitions(settings, (job.flags & FLAG_FOREGROUND) !== 0),
      declaredDefaults,
    );
  if (own?.maxBackoffMs !== 0 || level < SINCE.noTightRetries) return own;
  // The Gearman port sets only the attempts.
  const { initialBackoffMs, maxBackoffMs, multiplierPermille, jitterPermille } = settings;
  const { maxAttempts } = own;
  const fallbacks = ALL_FALLBACKS;
  return { maxAttempts, initialBackoffMs, maxBackoffMs, multiplierPermille, jitterPermille, fallbacks };
}

/** As `retryOf(state, job).maxAttempts`. It creates no object for a function without defaults. */
export function maxAttemptsOf(state: State, job: JobRecord): number {
  if (isAtMostOnce(job)) return 1;
  const { defaults } = job.fn;
  return attemptsInForce(
    defaults === null ? ownRetry(job) : withJobFallback(state, job),
    defaults,
    state.settings,
  );
}

export function retryOf(state: State, job: JobRecord): RetryPolicy {
  const policy = retryInForce(withJobFallback(state, job), job.fn.defaults, state.settings);
  return isAtMostOnce(job) ? { ...policy, maxAttempts: 1 } : policy;
}

/** The bits of `UNSET` for the options that neither the submission nor the function sets. */
export function unsetOptionsOf(job: JobRecord): number {
  const own = ownRetry(job);
  let unset = own === null ? ALL_FALLBACKS : (own.fallbacks ?? 0) & ALL_FALLBACKS;
  if (!isChosen(own, 'maxAttempts')) unset |= UNSET.maxAttempts;
  if (isAtMostOnce(job)) unset &= ~UNSET.maxAttempts;
  if (job.runTimeoutMs === 0) unset |= UNSET.runTimeoutMs;
  if (job.ownRetentionMs < 0) unset |= UNSET.retentionMs;
  const { defaults } = job.fn;
  if (defaults !== null) for (const name of UNSET_NAMES) if (isSet(defaults, name)) unset &= ~UNSET[name];
  return unset;
}
