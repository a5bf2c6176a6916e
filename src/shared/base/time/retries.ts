/** The retry policy in force. The state machine and every display compute it here. */
import { attemptsSpanning } from './backoffs.js';
import type { RetryDefaults, RetryValues, SomeRetryValues, SubmittedRetry } from './retry-values.js';

export const FALLBACK = {
  maxAttempts: 1,
  initialBackoffMs: 2,
  maxBackoffMs: 4,
  multiplierPermille: 8,
  jitterPermille: 16,
} as const;
export const ALL_FALLBACKS = 31;
/** A further bit of `fallbacks`: the submission has turned off the at-most-once of its worker. */
export const REPEATABLE = 32;

/** Bits of `Assignment.unset_options`. */
export const UNSET = { ...FALLBACK, runTimeoutMs: 32, retentionMs: 64 } as const;

const NAMES = Object.keys(FALLBACK) as (keyof RetryValues)[];

/** The fallback that all SDKs give to the background jobs of a definition. */
const OF_DEFINITIONS = {
  maxAttempts: 36,
  initialBackoffMs: 1_000,
  maxBackoffMs: 3_600_000,
  multiplierPermille: 2_000,
};

/** True if the submitter chose this value. */
export function isChosen(own: SubmittedRetry | null, name: keyof RetryValues): boolean {
  if (own === null || ((own.fallbacks ?? 0) & FALLBACK[name]) !== 0) return false;
  return name !== 'maxAttempts' || own.maxAttempts !== 0;
}

/**
 * Replaces the values that the submitter did not choose. In log entries below feature level 11, a value that equals the `declared` one
 * counts as not chosen.
 */
export function withFallback(
  own: SubmittedRetry | null,
  fallback: RetryValues,
  declared: SomeRetryValues = {},
): SubmittedRetry {
  let fallbacks = 0;
  const values = mapped((name) => {
    if (isChosen(own, name) && own![name] !== declared[name]) return own![name];
    fallbacks |= FALLBACK[name];
    return fallback[name];
  });
  return { ...values, fallbacks };
}

/** The fallback that a definition gives to a job. */
export function fallbackOfDefinitions(cluster: RetryValues, isForeground: boolean): RetryValues {
  return isForeground ? cluster : { ...OF_DEFINITIONS, jitterPermille: cluster.jitterPermille };
}

/** As `retryInForce(…).maxAttempts`. It creates no object unless the function has `retryForMs`. */
export function attemptsInForce(
  own: SubmittedRetry | null,
  defaults: RetryDefaults | null,
  cluster: RetryValues,
): number {
  if (isChosen(own, 'maxAttempts')) return own!.maxAttempts;
  if (defaults?.retryForMs !== undefined)
    return attemptsSpanning(backoffInForce(own, defaults, cluster), defaults.retryForMs);
  return defaults?.maxAttempts || own?.maxAttempts || cluster.maxAttempts;
}

/** Each value is the first of: the submitter's choice, the function's default, the job's fallback, the cluster's setting. */
export function retryInForce(
  own: SubmittedRetry | null,
  defaults: RetryDefaults | null,
  cluster: RetryValues,
): RetryValues {
  return { maxAttempts: attemptsInForce(own, defaults, cluster), ...backoffInForce(own, defaults, cluster) };
}

function backoffInForce(
  own: SubmittedRetry | null,
  defaults: RetryDefaults | null,
  cluster: RetryValues,
): Omit<RetryValues, 'maxAttempts'> {
  // Without a backoff, the attempts that a function allows would be used up at once.
  const needsBackoff = own?.maxBackoffMs === 0 && NAMES.some((name) => defaults?.[name] !== undefined);
  const fallback = own === null || needsBackoff ? cluster : own;
  const preferred = (name: keyof RetryValues): number | undefined =>
    (isChosen(own, name) ? own : defaults)?.[name];
  const initial = preferred('initialBackoffMs');
  return {
    initialBackoffMs: initial ?? fallback.initialBackoffMs,
    maxBackoffMs: preferred('maxBackoffMs') ?? Math.max(fallback.maxBackoffMs, initial ?? 0),
    multiplierPermille: preferred('multiplierPermille') ?? fallback.multiplierPermille,
    jitterPermille: preferred('jitterPermille') ?? fallback.jitterPermille,
  };
}

/** Returns an object with the result of `valueFor` for each value of a policy. */
export function mapped<T>(valueFor: (name: keyof RetryValues) => T): Record<keyof RetryValues, T> {
  return Object.fromEntries(NAMES.map((name) => [name, valueFor(name)])) as Record<keyof RetryValues, T>;
}
