/** Values of a retry policy that rank below the defaults of the function, and above the settings of the cluster. */
import type { RetryPolicy } from '../failure-types.js';

/** Key of an internal option of a job. A symbol survives the copying of options, and is no unknown field. */
const FALLBACK_RETRY = Symbol('fallbackRetry');

/** Bits of `RetryPolicy.fallbacks` in the protocol. */
const BITS = { maxAttempts: 1, initialBackoffMs: 2, maxBackoffMs: 4, multiplier: 8, jitter: 16 } as const;
const NAMES = Object.keys(BITS) as (keyof typeof BITS)[];

/** Returns options of a job that give it this fallback. */
export function fallbackRetry(policy: RetryPolicy): object {
  return { [FALLBACK_RETRY]: policy };
}

/** Options of a job that is retried for about 24 hours. The fingerprints of workflows depend on the values. */
export const LONG_RETRY = fallbackRetry({
  maxAttempts: 36,
  initialBackoffMs: 1_000,
  maxBackoffMs: 3_600_000,
  multiplier: 2,
});

/** Returns the retry policy of a job's options. Its gaps are filled from the fallback, and marked in `fallbacks`. */
export function retryOf(options: {
  readonly retry?: RetryPolicy;
  readonly [FALLBACK_RETRY]?: RetryPolicy;
}): (RetryPolicy & { readonly fallbacks?: number }) | undefined {
  const { retry: chosen, [FALLBACK_RETRY]: fallback } = options;
  if (fallback === undefined) return chosen;
  const policy = { ...chosen, fallbacks: 0 };
  for (const name of NAMES) {
    if (isSet(chosen, name) || !isSet(fallback, name)) continue;
    policy[name] = fallback[name];
    policy.fallbacks |= BITS[name];
  }
  const { initialBackoffMs, maxBackoffMs, fallbacks } = policy;
  if (initialBackoffMs! > maxBackoffMs!) {
    if ((fallbacks & BITS.maxBackoffMs) !== 0) policy.maxBackoffMs = initialBackoffMs;
    else if ((fallbacks & BITS.initialBackoffMs) !== 0) policy.initialBackoffMs = maxBackoffMs;
  }
  return policy;
}

/** Returns the values of `all` that `chosen` does not set. */
export function unchosen(all: RetryPolicy, chosen: RetryPolicy): RetryPolicy {
  return Object.fromEntries(NAMES.filter((name) => !isSet(chosen, name)).map((name) => [name, all[name]]));
}

/** In the protocol, 0 stands for an absent value, except for `jitter`. */
function isSet(policy: RetryPolicy | undefined, name: keyof RetryPolicy): boolean {
  if (name === 'maxAttempts' && policy?.atMostOnce) return true;
  const value = policy?.[name];
  return value !== undefined && (value !== 0 || name === 'jitter');
}
