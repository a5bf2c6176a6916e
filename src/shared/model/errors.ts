import type { SubmitResult } from './types.js';

/** Why a call failed: a reason that the server sent (see docs/reference/errors.md), or a reason of the SDK itself. */
export type Reason =
  | 'INVALID_FIELD'
  | 'PAYLOAD_TOO_LARGE'
  | 'LIMIT_REACHED'
  | 'NOT_FOUND'
  | 'ID_REUSED'
  | 'ID_TOO_OLD'
  | 'ID_IN_FUTURE'
  | 'LEASE_LOST'
  | 'SESSION_UNKNOWN'
  | 'WRONG_STATE'
  | 'NO_LEADER'
  | 'OUTCOME_UNKNOWN'
  | 'SHUTTING_DOWN'
  | 'CANCELLED'
  | 'UNAUTHENTICATED'
  | 'PERMISSION_DENIED'
  | 'INTERNAL'
  /** No endpoint could be reached. Nothing was sent. */
  | 'CONNECTION_FAILED'
  /** The function in the option `token` or `tls` failed, took too long, or returned an invalid value. */
  | 'CREDENTIALS_FAILED'
  /** The connection was lost before the answer arrived. */
  | 'CONNECTION_LOST'
  /** The time limit of the call has passed. */
  | 'TIMED_OUT'
  /** The AbortSignal of the call was aborted. */
  | 'ABORTED'
  /** The client was closed. */
  | 'CLOSED'
  /** The caller's payload stream threw an error. */
  | 'PAYLOAD_STREAM_FAILED'
  /** The node failed while a payload stream was uploaded, and the stream cannot be read again. */
  | 'PAYLOAD_LOST'
  /** The job has succeeded, but its worker could not send the result. Do not run it again. */
  | 'INVALID_RESULT'
  | 'JOB_FAILED'
  | 'JOB_CANCELLED'
  | 'JOB_EXPIRED'
  /** No other reason applies, e.g. because a proxy sent the error. */
  | 'OTHER'
  | (string & {});

/** Name of a gRPC status. */
export type StatusCode =
  | 'OK'
  | 'CANCELLED'
  | 'UNKNOWN'
  | 'INVALID_ARGUMENT'
  | 'DEADLINE_EXCEEDED'
  | 'NOT_FOUND'
  | 'ALREADY_EXISTS'
  | 'PERMISSION_DENIED'
  | 'RESOURCE_EXHAUSTED'
  | 'FAILED_PRECONDITION'
  | 'ABORTED'
  | 'OUT_OF_RANGE'
  | 'UNIMPLEMENTED'
  | 'INTERNAL'
  | 'UNAVAILABLE'
  | 'DATA_LOSS'
  | 'UNAUTHENTICATED';

/** Effect of a failed call. `NOT_APPLIED`: nothing was changed. `UNKNOWN`: the change may have been applied. */
export type Outcome = 'NOT_APPLIED' | 'UNKNOWN';

export interface FieldViolation {
  /** Path of the field in the protocol, e.g. `job.retry.multiplier`. */
  readonly field: string;
  readonly description: string;
}

export interface GearmeshErrorOptions {
  readonly outcome?: Outcome;
  readonly metadata?: Readonly<Record<string, string>>;
  readonly violations?: readonly FieldViolation[];
  readonly retryAfterMs?: number;
  readonly cause?: unknown;
}

/**
 * Error with which a failed call rejects.
 *
 * @example
 * try {
 *   await client.submit('resize', bytes);
 * } catch (error) {
 *   if (error instanceof GearmeshError && error.reason === 'LIMIT_REACHED') await wait(error.retryAfterMs ?? 1000);
 *   else throw error;
 * }
 */
export class GearmeshError extends Error {
  override name = 'GearmeshError';
  /** Name of the gRPC status. */
  readonly code: StatusCode;
  /** Cause of the failure, for programs. */
  readonly reason: Reason;
  /**
   * `NOT_APPLIED`: the call changed nothing. `UNKNOWN`: the change may have been applied. To retry safely, submit the job again
   * with the id in `metadata.jobId`, or create the schedule again with the id in `metadata.scheduleId`.
   */
  readonly outcome: Outcome;
  /** Details from the server, e.g. `limit` and `value` of LIMIT_REACHED, and the id to retry with if the outcome is unknown. */
  readonly metadata: Readonly<Record<string, string>>;
  /** Invalid fields, for INVALID_FIELD. */
  readonly violations: readonly FieldViolation[];
  /** Time to wait before a retry, milliseconds. Undefined if the server gave none. */
  readonly retryAfterMs: number | undefined;

  constructor(code: StatusCode, reason: Reason, message: string, options: GearmeshErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.reason = reason;
    this.outcome = options.outcome ?? 'NOT_APPLIED';
    this.metadata = options.metadata ?? {};
    this.violations = options.violations ?? [];
    this.retryAfterMs = options.retryAfterMs;
  }

  /** Returns this error with the outcome UNKNOWN. @internal */
  inDoubt(): GearmeshError {
    return this.outcome === 'UNKNOWN' ? this : copyOf(this, { outcome: 'UNKNOWN' });
  }

  /** Returns this error with the outcome NOT_APPLIED. @internal */
  certain(): GearmeshError {
    return this.outcome === 'NOT_APPLIED' ? this : copyOf(this, { outcome: 'NOT_APPLIED' });
  }

  /**
   * If the outcome is unknown, returns a copy whose `metadata` contains the id to use for a retry. An id that is already there is
   * kept.
   * @internal
   */
  withId(name: 'jobId' | 'groupId' | 'scheduleId' | 'requestId', id: string): GearmeshError {
    if (this.outcome !== 'UNKNOWN' || id === '') return this;
    return copyOf(this, { metadata: { [name]: id, ...this.metadata } });
  }
}

/** Copies an error, keeping its class. Errors are never modified, because several calls may have received the same one. */
function copyOf(error: GearmeshError, change: GearmeshErrorOptions): GearmeshError {
  const copy = new Error(error.message);
  Object.setPrototypeOf(copy, Object.getPrototypeOf(error));
  Object.defineProperties(copy, Object.getOwnPropertyDescriptors(error));
  return Object.assign(copy, change) as GearmeshError;
}

/**
 * At least one job of `submitMany` was not accepted. `reason` is that of the first such job. `outcome` is `NOT_APPLIED` only if the
 * call has created no job.
 */
export class BatchError extends GearmeshError {
  override name = 'BatchError';
  /** Result or error of each job, in the order of the call. The accepted jobs exist, so submit only the others again. */
  readonly results: readonly (SubmitResult | GearmeshError)[];

  /** @internal */
  constructor(cause: GearmeshError, results: BatchError['results']) {
    const count = results.filter((result) => result instanceof GearmeshError).length;
    const message = `${count} of ${results.length} jobs could not be submitted; "results" has the answer for each job: ${cause.message}`;
    super(cause.code, cause.reason, message, { ...cause, cause });
    this.results = results;
    // Otherwise the log of this error would print all jobs.
    Object.defineProperty(this, 'results', { enumerable: false });
  }
}

/** Resolves with the result or error of each job of a `submitMany`. Rejects with any other error of the call. */
export function answersOf(batch: Promise<readonly SubmitResult[]>): Promise<BatchError['results']> {
  return batch.catch((error: unknown) => {
    if (error instanceof BatchError) return error.results;
    throw error;
  });
}

/** The call was aborted by its AbortSignal. `cause` is the reason of the signal. */
export class AbortedError extends GearmeshError {
  override name = 'AbortError';

  constructor(signal: AbortSignal, outcome: Outcome) {
    super('CANCELLED', 'ABORTED', 'the call was aborted by its signal', { outcome, cause: signal.reason });
  }
}

/** End of a job that did not succeed. */
export interface JobEnd {
  readonly jobId: string;
  /** Number of the last attempt; 0 if none began. */
  readonly attempt: number;
  /**
   * Code for programs: set by the worker, or TIMEOUT, LEASE_LOST, WORKER_LOST, INTERRUPTED, EXPIRED, CANCELLED, SKIPPED,
   * NOT_NEEDED or SUPERSEDED.
   */
  readonly errorCode: string;
  readonly errorMessage: string;
  /** Further data from the worker. May be empty. */
  readonly details: Uint8Array;
  /** Stack trace in the worker, with the chain of causes. */
  readonly workerStack?: string;
}

/** The job ended without success. Base class of JobFailedError, JobCancelledError and JobExpiredError. */
export class JobEndedError extends GearmeshError implements JobEnd {
  override name = 'JobEndedError';
  readonly jobId: string;
  /** Number of the last attempt; 0 if none has started. */
  readonly attempt: number;
  /** Code of the last error, e.g. the `code` of a NonRetryableError. */
  readonly errorCode: string;
  /** Message of the last error. */
  readonly errorMessage: string;
  /** Further data from the worker. */
  readonly details: Uint8Array;
  /** Stack of the handler's error with its causes; '' if the worker sent none. */
  readonly workerStack: string;

  constructor(code: StatusCode, reason: Reason, verb: string, end: JobEnd) {
    const why = end.errorMessage === '' ? end.errorCode : `${end.errorCode}: ${end.errorMessage}`;
    super(code, reason, `job ${end.jobId} ${verb}${why === '' ? '' : ` (${why})`}`);
    this.jobId = end.jobId;
    this.attempt = end.attempt;
    this.errorCode = end.errorCode;
    this.errorMessage = end.errorMessage;
    this.details = end.details;
    this.workerStack = end.workerStack ?? '';
  }
}

/** The last attempt of the job failed, or its worker threw a NonRetryableError. */
export class JobFailedError extends JobEndedError {
  override name = 'JobFailedError';

  constructor(end: JobEnd) {
    super('ABORTED', 'JOB_FAILED', 'failed', end);
  }
}

/** The job was cancelled. */
export class JobCancelledError extends JobEndedError {
  override name = 'JobCancelledError';

  constructor(end: JobEnd) {
    super('CANCELLED', 'JOB_CANCELLED', 'was cancelled', end);
  }
}

/** No attempt started before the `startDeadline` of the job. */
export class JobExpiredError extends JobEndedError {
  override name = 'JobExpiredError';

  constructor(end: JobEnd) {
    super('DEADLINE_EXCEEDED', 'JOB_EXPIRED', 'expired', end);
  }
}

export function timedOut(what: string, outcome: Outcome, cause?: unknown): GearmeshError {
  const reason = cause instanceof Error ? `: ${cause.message}` : '';
  return new GearmeshError(
    'DEADLINE_EXCEEDED',
    'TIMED_OUT',
    `${what} took longer than its timeout${reason}`,
    {
      outcome,
      cause,
    },
  );
}

export function closedError(outcome: Outcome, what = 'the client'): GearmeshError {
  return new GearmeshError('CANCELLED', 'CLOSED', `${what} was closed`, { outcome });
}
