/** The description of a retry policy for people. */

import type { RetryPolicy } from '../../../sdk/client/index.js';
import { retriedForMs, SPANNING_ATTEMPTS_MAX } from '../../../shared/base/time/backoffs.js';
import { longestUnit, showMs } from '../../../shared/base/time/durations.js';
import { toPermille } from '../../../shared/base/time/retry-values.js';
import { counted } from './plural.js';

export const ATTEMPTS_MAX = 10_000;

/** Returns a duration in its longest unit and the next one, rounded down, for example "2d 3h". */
export function roughDuration(ms: number): string {
  const [unit, unitMs] = longestUnit((size) => ms >= size);
  const [next, nextMs] = longestUnit((size) => size < unitMs);
  const rest = Math.floor((ms % unitMs) / nextMs);
  return `${Math.floor(ms / unitMs)}${unit}${rest === 0 ? '' : ` ${rest}${next}`}`;
}

/** For example "5 attempts within about 15s; backoff 1s to 5m, multiplier 2, jitter 0.2". */
export function retryText(policy: RetryPolicy): string {
  const { maxAttempts = 1, initialBackoffMs = 0, maxBackoffMs = 0, multiplier = 1, jitter = 0 } = policy;
  if (maxAttempts === 1) return policy.atMostOnce ? 'none; starts at most once' : 'none';
  const isEndless = maxAttempts > SPANNING_ATTEMPTS_MAX;
  const attempts = isEndless ? 'any number of attempts' : counted(maxAttempts, 'attempt');
  if (maxBackoffMs === 0) return `${attempts} without backoff`;
  const values = {
    maxAttempts,
    initialBackoffMs,
    maxBackoffMs,
    multiplierPermille: toPermille(multiplier),
  };
  const span = isEndless ? '' : ` within about ${roughDuration(retriedForMs(values)!)}`;
  const range = `${showMs(initialBackoffMs)} to ${showMs(maxBackoffMs)}`;
  return `${attempts}${span}; backoff ${range}, multiplier ${multiplier}, jitter ${jitter}`;
}
