/** Types and limits for jobs that go wrong: retry policies, defaults of functions, errors, logs and checkpoints. */
import { ALL_FALLBACKS } from '../../shared/base/time/retries.js';
import type { RetryDefaults, SubmittedRetry } from '../../shared/base/time/retry-values.js';

export { ALL_FALLBACKS, FALLBACK } from '../../shared/base/time/retries.js';

export const STACK_BYTES_MAX = 16 * 1024;
/** Limit for the log of the current attempt, and for the logs of all ended attempts of a job together. */
export const LOG_BYTES_MAX = 64 * 1024;
export const CHECKPOINT_BYTES_MAX = 64 * 1024;

/** `RetryPolicy.maxAttempts` of a job that has one attempt and never starts twice. */
export const AT_MOST_ONCE = 1_000_001;
/** Reason of a release which declares that no work on the job has begun. */
export const UNSTARTED_REASON = 'NOT_STARTED';
/** As `UNSTARTED_REASON`, and the job returns to its place in the queue. */
export const IN_PLACE_REASON = 'KEEP_PLACE';

/** `maxAttempts` can be `AT_MOST_ONCE`. The jitter is derived from the job's `seed` and the number of the attempt. */
export type RetryPolicy = SubmittedRetry;

/** Retries without a limit; below `SINCE.noTightRetries` also without a backoff. Gearman jobs use it. A record stores it as a flag. */
export const ENDLESS_RETRY: RetryPolicy = {
  maxAttempts: 2 ** 32 - 1,
  initialBackoffMs: 0,
  maxBackoffMs: 0,
  multiplierPermille: 1_000,
  jitterPermille: 0,
  fallbacks: ALL_FALLBACKS,
};

/** The positions are stored. */
export const NUMERIC_DEFAULTS = [
  'maxAttempts',
  'initialBackoffMs',
  'maxBackoffMs',
  'multiplierPermille',
  'jitterPermille',
  'runTimeoutMs',
  'retentionMs',
  'failedRetentionMs',
] as const;
export const DEFAULT_NAMES = [...NUMERIC_DEFAULTS, 'onFailure'] as const;
export type NumericDefault = (typeof NUMERIC_DEFAULTS)[number];
export type DefaultName = (typeof DEFAULT_NAMES)[number];

/** Values for the jobs of a function whose submissions set none. Where a value is absent, the setting of the cluster applies. */
export type QueueDefaults = { readonly [Name in NumericDefault]?: number | undefined } & RetryDefaults & {
    /** Function of the same namespace that gets a job for each job that fails for good. */
    readonly onFailure?: string | undefined;
  };

export interface JobError {
  /** Chosen by the worker, or one of TIMEOUT, LEASE_LOST, WORKER_LOST, INTERRUPTED, EXPIRED, CANCELLED. */
  readonly code: string;
  readonly message: string;
  readonly details: Uint8Array;
  /** Stack trace with the chain of causes, UTF-8. */
  readonly stack?: Uint8Array | undefined;
}

export interface Attempt {
  readonly number: number;
  readonly worker: string;
  readonly node: string;
  readonly startedWall: number;
  /** 0 while the attempt runs. */
  readonly endedWall: number;
  readonly error: JobError | null;
  /** UTF-8. */
  readonly log?: Uint8Array | undefined;
}

export interface Checkpoint {
  readonly value: Uint8Array;
  readonly contentType: string;
}

/** The stored failed jobs of one function with the same error signature. */
export interface FailureGroup {
  readonly namespace: string;
  readonly function: string;
  /** The filter for exactly these jobs. `OTHER_ERRORS` for those whose signatures found no room in a group of their own. */
  readonly signature: string;
  readonly jobs: number;
  readonly unacknowledged: number;
  /** Ends of the first and the latest job that joined the group. These jobs may have left it. */
  readonly firstWall: number;
  readonly lastWall: number;
  /** Of the latest job. */
  readonly code: string;
  readonly message: string;
  /** Id of a recent job of the group; '': none is known. */
  readonly exampleId: string;
}
