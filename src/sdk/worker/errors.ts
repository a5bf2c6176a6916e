import { rejectUnknown } from '../../shared/model/known-options.js';
import { isError, property } from './values.js';

/** Thrown by a handler if a retry would fail too. The job fails without further attempts. */
export class NonRetryableError extends Error {
  override name = 'NonRetryableError';
  /** Error code of the job, for programs. Default `NON_RETRYABLE`. */
  readonly code: string;
  /** Further data to store with the job. */
  readonly details: Uint8Array | undefined;

  constructor(message: string, options: { code?: string; details?: Uint8Array; cause?: unknown } = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    rejectUnknown('options', options, { code: true, details: true, cause: true });
    this.code = options.code ?? 'NON_RETRYABLE';
    this.details = options.details;
  }
}

/**
 * Thrown by a handler to fail the attempt and set the delay before the next one. The constructor throws RangeError
 * unless `delayMs` is a finite number of at least 0.
 */
export class RetryAfter extends Error {
  override name = 'RetryAfter';
  /** Error code of the attempt, for programs. Default `RETRY_AFTER`. */
  readonly code: string;
  /** Shortest delay before the next attempt, milliseconds. */
  readonly delayMs: number;
  /** True: no job of the function with the same key starts during the delay. */
  readonly pauseKey: boolean;
  /** True: no job of the function's shared limit starts during the delay. */
  readonly pauseLimit: boolean;

  constructor(
    delayMs: number,
    message = '',
    options: { code?: string; pauseKey?: boolean; pauseLimit?: boolean; cause?: unknown } = {},
  ) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    rejectUnknown('options', options, { code: true, pauseKey: true, pauseLimit: true, cause: true });
    this.code = options.code ?? 'RETRY_AFTER';
    this.delayMs = checkedDelay(delayMs);
    this.pauseKey = options.pauseKey ?? false;
    this.pauseLimit = options.pauseLimit ?? false;
  }
}

/**
 * Thrown by a handler to run the job again after a delay, without counting the attempt. The constructor throws RangeError unless
 * `delayMs` is a finite number of at least 0.
 *
 * @example
 * if (!(await isExportReady(id))) throw new Snooze(60_000);
 */
export class Snooze extends Error {
  override name = 'Snooze';
  /** Time until the job is queued again, milliseconds. A delay above 365 days is shortened. */
  readonly delayMs: number;
  /** True: no job of the function with the same key starts during the delay. */
  readonly pauseKey: boolean;
  /** True: no job of the function's shared limit starts during the delay. */
  readonly pauseLimit: boolean;

  constructor(delayMs: number, options: { pauseKey?: boolean; pauseLimit?: boolean } = {}) {
    super(`snooze for ${checkedDelay(delayMs)} ms`);
    rejectUnknown('options', options, { pauseKey: true, pauseLimit: true });
    this.delayMs = delayMs;
    this.pauseKey = options.pauseKey ?? false;
    this.pauseLimit = options.pauseLimit ?? false;
  }
}

/** Ends an attempt of a durable handler whose steps wait. Middleware sees it as a snooze. */
export class Suspension extends Snooze {
  constructor(readonly steps: string[]) {
    super(0);
    this.message = `waiting for the steps ${steps.join(', ')}`;
  }
}

export function checkedDelay(delayMs: number, name = 'delayMs'): number {
  if (delayMs >= 0 && Number.isFinite(delayMs)) return delayMs;
  throw new RangeError(`${name}: ${delayMs} is not a finite number of at least 0`);
}

/**
 * Thrown by a handler to return the job to its queue without counting the attempt. The job may be assigned again at once, also to
 * this worker. A job with `atMostOnce` fails instead.
 */
export class ReleaseJob extends Error {
  override name = 'ReleaseJob';
}

/**
 * Reason of an aborted `ctx.signal`, available as `ctx.signal.reason`.
 *
 * - `cancelled`: the job was cancelled. An outcome still counts if the handler finishes within the cancel grace period.
 * - `timeout`: the run timeout of the job has passed.
 * - `lease-lost`: the job no longer belongs to this worker, or may not after a long disconnection. Another worker may already run it.
 * - `stopping`: the worker stops. The job returns to its queue, even if the handler then returns a result.
 */
export class JobAbortedError extends Error {
  override name = 'JobAbortedError';
  readonly kind: 'cancelled' | 'timeout' | 'lease-lost' | 'stopping';

  constructor(kind: JobAbortedError['kind'], message: string) {
    super(message);
    this.kind = kind;
  }
}

/** Reason of a release which declares that no work on the job has begun. */
export const NOT_STARTED = 'NOT_STARTED';

/** As `NOT_STARTED`, and the job keeps its place in its queue. */
export const KEEP_PLACE = 'KEEP_PLACE';

/** Marks the release of a job whose work has not begun. */
export function unstarted<Release extends ReleaseJob>(release: Release): Release {
  return Object.assign(release, { code: NOT_STARTED });
}

/** The errors that decide an outcome. Of several in one AggregateError, the first in this list applies. */
const DECISIVE = { NonRetryableError, RetryAfter, Snooze, ReleaseJob };
type Kind = keyof typeof DECISIVE;
const KINDS = Object.keys(DECISIVE) as Kind[];

/** Unlike the classes, this key is the same in each copy of the package. */
const KIND = Symbol.for('gearmesh.outcome');
for (const kind of KINDS) Object.defineProperty(DECISIVE[kind].prototype, KIND, { value: kind });

function kindOf(value: unknown): Kind | undefined {
  if (!isError(value)) return undefined;
  const name = property(value, KIND);
  return KINDS.find((kind) => kind === name);
}

/** Limits the search in errors that wrap one another. */
const WRAPPED_MAX = 10_000;

/** Returns the outermost error that decides the outcome: the value, a `cause`, or a part of an AggregateError or SuppressedError. */
export function decisiveError(thrown: unknown): { kind: Kind; error: Error } | undefined {
  const seen = new Set<unknown>();
  for (let level = [thrown]; level.length > 0 && seen.size < WRAPPED_MAX; ) {
    const errors = level.filter(isError).filter((error) => !seen.has(error) && seen.add(error));
    for (const kind of KINDS) {
      const error = errors.find((one) => kindOf(one) === kind);
      if (error !== undefined) return { kind, error };
    }
    try {
      level = errors.flatMap((error) =>
        ['cause', 'errors', 'error', 'suppressed'].flatMap((name) => property(error, name)),
      );
    } catch {
      // A list of errors cannot be read.
      break;
    }
  }
  return undefined;
}

/** Throws a value that a handler has returned by mistake. As a result, it would let the job succeed. */
export function throwIfOutcome(value: unknown): void {
  if (isError(value) && decisiveError(value) !== undefined) throw value;
}
