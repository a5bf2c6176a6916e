/** What the cluster stores about the failure of a Gearman worker. */

import type { SessionOutcome, WorkerSession } from '../../../cluster/node/contract/interface.js';
import { type JobError, LOG_BYTES_MAX, STACK_BYTES_MAX } from '../../../cluster/state/types.js';
import { headline, TextEnds } from '../../../shared/base/text/report-text.js';
import type { HeldJob } from './held-job.js';

export const WORK_FAIL: JobError = {
  code: 'WORK_FAIL',
  message: 'the worker failed',
  details: Buffer.alloc(0),
};

/** A UTF-16 code unit takes up to three bytes. */
const WARNINGS_LENGTH_MAX = Math.floor(LOG_BYTES_MAX / 3);

/** Perl workers send their exception in the format of Storable. Returns the size of its header for a text, else 0. */
function storableHeaderBytes(data: Buffer): number {
  if (data[0] !== 5) return 0;
  if (data[2] === 0x0a || data[2] === 0x17) return 4;
  return data[2] === 0x01 || data[2] === 0x18 ? 7 : 0;
}

/** Starts the text of an exception with its first bytes. */
export function exceptionText(start: Buffer): TextEnds {
  return new TextEnds(STACK_BYTES_MAX).add(start.subarray(storableHeaderBytes(start)));
}

/** Gearman clients get `details`, or the message if they are empty. Message and stack are derived for operators. */
export function exceptionError(details: Buffer, ends = exceptionText(details)): JobError {
  const text = ends.text();
  const message = headline(text);
  return {
    code: 'WORK_EXCEPTION',
    message: message || 'the worker raised an exception',
    details,
    stack: message === text.trim() ? undefined : Buffer.from(text),
  };
}

/** Gearman workers have no way to request a retry, so the defaults of the function decide. */
export function failOutcome({ token, jobId, nextChunk }: HeldJob, error: JobError): SessionOutcome {
  return {
    kind: 'fail',
    token,
    jobId,
    error,
    retryable: 'by-defaults',
    retryAfterMs: 0,
    dataCount: nextChunk,
  };
}

export function keepWarning(held: HeldJob, text: string): void {
  const line = text.endsWith('\n') ? text : `${text}\n`;
  held.warnings = (held.warnings + line).slice(-WARNINGS_LENGTH_MAX);
  held.warningBytes += Buffer.byteLength(line);
}

/** Stores the warnings as the log of an attempt that goes wrong. Those of other attempts take no space in the cluster. */
export function logWarnings({ token, warnings, warningBytes }: HeldJob, session: WorkerSession | null): void {
  if (warnings === '') return;
  const text = Buffer.from(warnings);
  session?.log(token, Math.max(0, warningBytes - text.length), text);
}
