import {
  attemptsInForce,
  fallbackOfDefinitions,
  isChosen,
  REPEATABLE,
  retryInForce,
  UNSET,
  withFallback,
} from '../../../shared/base/time/retries.js';
import { isSet, withPolicy } from '../defaults.js';
import { withFallbacks } from '../encoding/shared-formats.js';
import { SINCE } from '../levels.js';
import type { Session } from '../matching/class.js';
import type { State } from '../state.js';
import {
  ALL_FALLBACKS,
  AT_MOST_ONCE,
  ENDLESS_RETRY,
  type QueueDefaults,
  type RetryPolicy,
} from '../types.js';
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

/** Gives a job the options of the worker that is about to receive it. No later worker takes back an at-most-once. */
export function takePolicy({ cls }: Session, job: JobRecord): void {
  if (cls.isAtMostOnce(job.fn)) job.ensureExtras().hasOnceWorker = true;
  const [before, policy] = [job.extras?.workerPolicy ?? null, cls.policyOf(job.fn)];
  if (policy !== before && before?.atMostOnce !== true) job.ensureExtras().workerPolicy = policy;
}

/** The values for what the submission has left unset. */
export function defaultsOf({ extras, fn }: JobRecord): QueueDefaults | null {
  return extras?.workerPolicy ? withPolicy(fn, extras.workerPolicy) : fn.defaults;
}

/** The declared defaults, if a value of a submission that equals one of them counts as unset. */
export function impliedDefaults({ level }: State, { fn }: JobRecord): QueueDefaults | undefined {
  return level < SINCE.workerPolicies ? (fn.declaredDefaults ?? undefined) : undefined;
}

/** True if the job must never start twice. Its own attempts take precedence only over a worker that has no policy. */
export function isAtMostOnce({ extras, fn }: JobRecord): boolean {
  const own = extras?.retry ?? null;
  if (own?.maxAttempts === AT_MOST_ONCE || fn.defaults?.atMostOnce === true) return true;
  return extras?.hasOnceWorker === true && (extras.workerPolicy?.atMostOnce === true || !outranksWorker(own));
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

export function ownRetry(job: JobRecord): RetryPolicy | null {
  if ((job.flags & FLAG_ENDLESS) !== 0) return ENDLESS_RETRY;
  return job.extras?.retry ?? null;
}

/** The policy of the submission, with the fallback that applies to the job. */
function withJobFallback(state: State, job: JobRecord): RetryPolicy | null {
  const { level, settings } = state;
  const own = ownRetry(job);
  if (job.fn.declaredDefaults !== null)
    return withFallback(
      own,
      fallbackOfDefinitions(settings, (job.flags & FLAG_FOREGROUND) !== 0),
      impliedDefaults(state, job),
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
  const defaults = defaultsOf(job);
  return attemptsInForce(
    defaults === null ? ownRetry(job) : withJobFallback(state, job),
    defaults,
    state.settings,
  );
}

export function retryOf(state: State, job: JobRecord): RetryPolicy {
  const policy = retryInForce(withJobFallback(state, job), defaultsOf(job), state.settings);
  return isAtMostOnce(job) ? { ...policy, maxAttempts: 1 } : policy;
}

/** The bits of `UNSET` for the options that neither the submission nor its defaults set. */
export function unsetOptionsOf(job: JobRecord): number {
  const own = ownRetry(job);
  let unset = own === null ? ALL_FALLBACKS : (own.fallbacks ?? 0) & ALL_FALLBACKS;
  if (!isChosen(own, 'maxAttempts')) unset |= UNSET.maxAttempts;
  if (isAtMostOnce(job)) unset &= ~UNSET.maxAttempts;
  if (job.runTimeoutMs === 0) unset |= UNSET.runTimeoutMs;
  if (job.ownRetentionMs < 0) unset |= UNSET.retentionMs;
  const defaults = defaultsOf(job);
  if (defaults !== null) for (const name of UNSET_NAMES) if (isSet(defaults, name)) unset &= ~UNSET[name];
  return unset;
}
