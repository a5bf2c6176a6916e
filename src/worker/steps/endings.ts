/** The errors with which steps end an attempt. */
import { GearmeshError } from '../../client/common/errors.js';
import { warnOnce } from '../../client/common/warnings.js';
import type { Running } from '../running.js';
import { asError } from '../thrown.js';
import { StepError } from './types.js';

/** Errors of the cluster that every attempt would get. */
const FINAL = new Set(['INVALID_FIELD', 'PAYLOAD_TOO_LARGE', 'ID_REUSED', 'NOT_FOUND', 'LIMIT_REACHED']);

/** Ends the attempt as its cause would, with the name of the step. */
export class AttemptError extends Error {
  constructor(
    step: string,
    readonly code: string,
    cause: Error,
  ) {
    super(`step "${step}": ${cause.message}`, { cause });
  }
}

/** The error with which the attempt ends if a step throws. The handler does not see it. */
export function endingOf(step: string, thrown: unknown): Error {
  if (thrown instanceof AttemptError || thrown instanceof StepError) return thrown;
  const error = asError(thrown);
  error.message = error.message.replace(`step "${step}": `, '');
  if (!(error instanceof GearmeshError))
    return error instanceof TypeError || error instanceof RangeError
      ? new StepError(step, 'INVALID_STEP', error.message)
      : new AttemptError(step, error.name, error);
  const isFinal = FINAL.has(error.reason) && error.retryAfterMs === undefined;
  return isFinal
    ? new StepError(step, 'INVALID_STEP', error.message)
    : new AttemptError(step, error.reason, error);
}

/** Unwinds the handler, so that `finally` releases its locks. The outcome is already decided, so catching it changes nothing. */
export class AttemptEnded extends Error {
  override name = 'AttemptEnded';

  constructor() {
    super('this attempt of the durable handler has ended: rethrow each error that is no StepError');
    ignoreUnhandled();
  }
}

let isIgnoring = false;

/**
 * A branch that the handler would have awaited later rejects unseen, which must not end the process. A listener could not keep the
 * event from the listeners of the application, and would disable the default for all other rejections.
 */
function ignoreUnhandled(): void {
  if (isIgnoring) return;
  isIgnoring = true;
  const emit = process.emit;
  const isUnwinding = (reason: unknown): boolean =>
    reason instanceof AttemptEnded || (reason instanceof Error && reason.cause instanceof AttemptEnded);
  process.emit = function (this: unknown, ...event: unknown[]): boolean {
    return (event[0] === 'unhandledRejection' && isUnwinding(event[1])) || Reflect.apply(emit, this, event);
  } as typeof process.emit;
}

/** Writes a warning into the log of the job, and once for each function to the process. */
export function notify(ctx: Running, step: string, text: string): void {
  ctx.log(`warning: step "${step}": ${text}`);
  warnOnce(`${ctx.job.function}, step "${step}": ${text}`, 'GEARMESH_STEP_CHANGED', ctx.job.function + text);
}
