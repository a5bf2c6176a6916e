/** The backoffs of a retry policy, and the time that they span. */
import type { RetryValues, SomeRetryValues } from './retry-values.js';

export type Backoff = Pick<RetryValues, 'initialBackoffMs' | 'maxBackoffMs' | 'multiplierPermille'>;

/** Most attempts that `retryForMs` gives to a job. */
export const SPANNING_ATTEMPTS_MAX = 1_000_000;

/** Backoff after an attempt, without the jitter: initial × multiplier^(attempt - 1), rounded down in each step, up to the maximum. */
export function backoffAfter(policy: Backoff, attempt: number): number {
  let backoff = Math.min(policy.initialBackoffMs, policy.maxBackoffMs);
  for (let i = 1, before = -1; i < attempt && backoff !== before; i++) {
    before = backoff;
    backoff = nextBackoff(policy, backoff);
  }
  return backoff;
}

function nextBackoff({ maxBackoffMs, multiplierPermille }: Backoff, ms: number): number {
  return Math.min(Math.floor((ms * multiplierPermille) / 1000), maxBackoffMs);
}

/** The least number of attempts whose backoffs span this time, up to `SPANNING_ATTEMPTS_MAX`. NaN if a value of the policy is. */
export function attemptsSpanning(policy: Backoff, ms: number): number {
  const { attempts, waitedMs, backoffMs } = whileGrowing(policy, (_, sum) => sum < ms);
  return Math.min(attempts + Math.max(0, Math.ceil((ms - waitedMs) / backoffMs)), SPANNING_ATTEMPTS_MAX);
}

/** The sum of the backoffs before this attempt. The jitter is 0 on average. */
export function waitedBefore(policy: Backoff, attempt: number): number {
  const { attempts, waitedMs, backoffMs } = whileGrowing(policy, (count) => count < attempt);
  return waitedMs + (attempt - attempts) * backoffMs;
}

/** Adds attempts as long as the backoff grows and `goesOn` holds. `backoffMs` is the backoff after the last of them. */
function whileGrowing(
  policy: Backoff,
  goesOn: (attempts: number, waitedMs: number) => boolean,
): { attempts: number; waitedMs: number; backoffMs: number } {
  let [attempts, waitedMs, backoffMs] = [1, 0, backoffAfter(policy, 1)];
  for (let before = 0; backoffMs > before && goesOn(attempts, waitedMs); attempts++) {
    waitedMs += backoffMs;
    before = backoffMs;
    backoffMs = nextBackoff(policy, backoffMs);
  }
  return { attempts, waitedMs, backoffMs };
}

/** Undefined if a value is unknown. */
export function backoffOf({
  initialBackoffMs,
  maxBackoffMs,
  multiplierPermille,
}: SomeRetryValues): Backoff | undefined {
  if (initialBackoffMs === undefined || maxBackoffMs === undefined || multiplierPermille === undefined)
    return undefined;
  return { initialBackoffMs, maxBackoffMs, multiplierPermille };
}

/** Time from the first attempt to the last, without the run times. Undefined if a value is unknown. */
export function retriedForMs(values: SomeRetryValues): number | undefined {
  const backoff = backoffOf(values);
  return backoff && values.maxAttempts && waitedBefore(backoff, values.maxAttempts);
}
