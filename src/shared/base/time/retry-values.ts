/** The values of a retry policy, as the cluster stores them. */

export interface RetryValues {
  /** Number of attempts, the first included. */
  readonly maxAttempts: number;
  readonly initialBackoffMs: number;
  readonly maxBackoffMs: number;
  /** Factor between one backoff and the next, in thousandths: 2000 doubles the backoff with each attempt. */
  readonly multiplierPermille: number;
  /** Random deviation in thousandths: 200 changes the backoff by up to ±20 %. */
  readonly jitterPermille: number;
}

/** The policy of a submission. `maxAttempts` 0: the default. */
export interface SubmittedRetry extends RetryValues {
  /** Bits of `FALLBACK` for the values that the submitter did not choose. The defaults of the function replace these values. */
  readonly fallbacks?: number | undefined;
}

export type SomeRetryValues = { readonly [Name in keyof RetryValues]?: number | undefined };

/** The retries in the defaults of a function. */
export interface RetryDefaults extends SomeRetryValues {
  /** Replaces `maxAttempts`: each job has as many attempts as its backoffs need to span this time. */
  readonly retryForMs?: number | undefined;
  /** With it, `maxAttempts` is 1. */
  readonly atMostOnce?: boolean | undefined;
  /** True if a definition has declared the defaults. Each job then has the fallback of a definition instead of its own. */
  readonly isDeclared?: boolean | undefined;
}

/** Converts a multiplier or a jitter of the API to the whole thousandths in which the cluster stores it. */
export function toPermille(factor: number): number {
  return Math.round(factor * 1_000);
}

export function fromPermille(permille: number): number {
  return permille / 1_000;
}
