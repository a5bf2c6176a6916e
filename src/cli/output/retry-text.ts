/** How long a retry policy keeps a job alive, and its description for people. */
import { longestUnit, showMs } from '../../base/time/durations.js';
import type { RetryPolicy } from '../../client/index.js';
import { counted } from './plural.js';

export type Backoff = Required<Pick<RetryPolicy, 'initialBackoffMs' | 'maxBackoffMs' | 'multiplier'>>;

export const ATTEMPTS_MAX = 10_000;

/** Yields the sum of the backoffs before attempt 1, 2, … `ATTEMPTS_MAX`, rounded as in the cluster. Jitter is 0 on average. */
function* waitedMs({ initialBackoffMs, maxBackoffMs, multiplier }: Backoff): Generator<number> {
  const permille = Math.round(multiplier * 1_000);
  let backoff = Math.min(initialBackoffMs, maxBackoffMs);
  for (let attempt = 1, sum = 0; attempt <= ATTEMPTS_MAX; attempt++) {
    yield sum;
    sum += backoff;
    backoff = Math.min(Math.floor((backoff * permille) / 1_000), maxBackoffMs);
  }
}

/** Time from the first attempt to the last, without the run times. `attempts`: 1 to `ATTEMPTS_MAX`. */
export function retriedForMs(backoff: Backoff, attempts: number): number {
  return [...waitedMs(backoff)][attempts - 1]!;
}

/** The fewest attempts that span the time; undefined if `ATTEMPTS_MAX` do not. */
export function attemptsFor(backoff: Backoff, ms: number): number | undefined {
  return [...waitedMs(backoff)].findIndex((waited) => waited >= ms) + 1 || undefined;
}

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
  const isEndless = maxAttempts > ATTEMPTS_MAX;
  const attempts = isEndless ? 'any number of attempts' : counted(maxAttempts, 'attempt');
  if (maxBackoffMs === 0) return `${attempts} without backoff`;
  const backoff = { initialBackoffMs, maxBackoffMs, multiplier };
  const span = isEndless ? '' : ` within about ${roughDuration(retriedForMs(backoff, maxAttempts))}`;
  const range = `${showMs(initialBackoffMs)} to ${showMs(maxBackoffMs)}`;
  return `${attempts}${span}; backoff ${range}, multiplier ${multiplier}, jitter ${jitter}`;
}
