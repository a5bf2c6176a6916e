/** Types for jobs that go wrong: retries, errors, attempts, checkpoints, groups of failures and defaults. */

/**
 * When and how often a failed job is retried. Absent fields take the defaults of the function, else the cluster's
 * settings, whose defaults are given here. For a background job of a definition, 36 attempts and a delay of up to 1 hour take the
 * place of the cluster's settings.
 */
export interface RetryPolicy {
  /** Attempts in total, the first included: 1 to 10,000; 1 disables retries. Default 5. */
  readonly maxAttempts?: number;
  /** True: the job never starts twice. It has one attempt, and fails if that is interrupted, for example by a deploy. */
  readonly atMostOnce?: boolean;
  /** Delay before the second attempt, milliseconds. Up to 365 days. Default 1,000. */
  readonly initialBackoffMs?: number;
  /**
   * Upper limit of the delay before the random variation, milliseconds. From `initialBackoffMs` to 365 days. Default 300,000.
   */
  readonly maxBackoffMs?: number;
  /** Factor by which the delay grows from one attempt to the next. 1 to 1,000. Default 2. */
  readonly multiplier?: number;
  /** Random variation of the delay, as a share of it: 0.2 means up to 20 % more or less. 0 to 1. Default 0.2. */
  readonly jitter?: number;
}

export interface JobErrorInfo {
  readonly code: string;
  readonly message: string;
  /** Further data from the worker. Empty for a job that was read in the view `basic`. */
  readonly details: Uint8Array;
  /** Stack trace with the chain of causes. '' if the worker sent none, and in the view `basic`. */
  readonly stack: string;
}

export interface AttemptInfo {
  /** Number of the attempt, from 1. */
  readonly number: number;
  /** Name of the worker. */
  readonly worker: string;
  /** Name of the node to which the worker was connected. */
  readonly node: string;
  readonly startedAt: Date | undefined;
  readonly endedAt: Date | undefined;
  readonly error: JobErrorInfo | undefined;
  /** Newest lines of the log. Only in the view `full`. */
  readonly log: string;
}

export interface CheckpointInfo {
  /** Only in the view `full`. `decodePayload` decodes it. */
  readonly value: Uint8Array;
  readonly contentType: string;
}

/** The stored failed jobs of one function with the same error signature. */
export interface FailureGroup {
  readonly function: string;
  /** Selects exactly this group in a filter. 'various other errors' for the remaining jobs of a function with too many signatures. */
  readonly errorSignature: string;
  readonly jobs: number;
  /** Number of these jobs that need attention. */
  readonly unacknowledged: number;
  /** Times of the first and the latest failure. Their jobs may no longer be in the group. */
  readonly firstAt: Date;
  readonly lastAt: Date;
  /** Of the latest failure. */
  readonly errorCode: string;
  readonly errorMessage: string;
  /** Id of one of the newest jobs; '' if these have left the group. */
  readonly exampleJobId: string;
}

export interface Failures {
  /** Those with the most unacknowledged jobs first. Up to 1,000. */
  readonly groups: readonly FailureGroup[];
  /** Number of further groups. */
  readonly omitted: number;
}

/** Values for the jobs of a function whose submissions set none. Where a value is absent, the setting of the cluster applies. */
export interface QueueDefaults extends Omit<RetryPolicy, 'atMostOnce'> {
  /**
   * Gives each job as many attempts as its backoffs need to span this time, milliseconds. `maxAttempts`, `retryForMs` and `atMostOnce` are
   * one default, and each replaces the others. A queue then shows the resulting `maxAttempts`.
   */
  readonly retryForMs?: number;
  /** As in `RetryPolicy`. */
  readonly atMostOnce?: boolean;
  readonly runTimeoutMs?: number;
  /** Time for which a job is kept after it has succeeded, expired or been cancelled, milliseconds. 0: deleted at once. */
  readonly retentionMs?: number;
  /** As `retentionMs`, for failed jobs. */
  readonly failedRetentionMs?: number;
  /** Another function, which gets one job with a `FailedJob` for each job that fails for good. */
  readonly onFailure?: string;
}

/** The input of a handler of failures. */
export interface FailedJob {
  readonly id: string;
  readonly function: string;
  /** Number of attempts since the submission, or since the latest retry by hand. */
  readonly attempts: number;
  readonly error: { readonly code: string; readonly message: string };
}

/** Null removes a default. Absent fields stay unchanged. */
export type DefaultsChanges = { readonly [Name in keyof QueueDefaults]?: QueueDefaults[Name] | null };
