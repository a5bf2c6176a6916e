/** The errors with which steps end an attempt. */

import { cutText } from '../../../shared/common/cut-text.js';
import { doubledMs } from '../../../shared/common/doubling.js';
import { GearmeshError } from '../../../shared/model/errors.js';
import { warnOnce } from '../../../shared/model/warnings.js';
import { Snooze } from '../errors.js';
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
  }
}

const NAME_BYTES_MAX = 200;
export const NAME_RULE = `expected a name of 1 to ${NAME_BYTES_MAX} bytes without control characters`;

export function isName(name: unknown): name is string {
  return (
    typeof name === 'string' && /^[^\p{Cc}\p{Cs}]+$/u.test(name) && Buffer.byteLength(name) <= NAME_BYTES_MAX
  );
}

export function invalid(name: string, text: string): StepError {
  return new StepError(cutText(String(name), 2 * NAME_BYTES_MAX), 'INVALID_STEP', text);
}

/** Longest time for which a worker leaves a job to others. */
const LEAVE_MS_MAX = 60_000;

/** Leaves the job to a worker that knows this patch. */
export function leaveJob(ctx: Running, patch: string): Snooze {
  const text = 'the job has taken this patch, so it waits for a worker whose code calls step.patched for it';
  notify(ctx, patch, text);
  const snooze = new Snooze(doubledMs(1_000, ctx.job.snoozes, LEAVE_MS_MAX));
  return Object.assign(snooze, { message: `step "${patch}": ${text}` });
}

/** Writes a warning into the log of the job, and once for each function to the process. */
export function notify(ctx: Running, step: string, text: string): void {
  ctx.log(`warning: step "${step}": ${text}`);
  warnOnce(`${ctx.job.function}, step "${step}": ${text}`, 'GEARMESH_STEP_CHANGED', ctx.job.function + text);
}
