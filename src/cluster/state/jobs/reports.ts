import { ByteWriter, NO_BYTES } from '../../../shared/base/bytes.js';
import { characterStart } from '../../../shared/common/cut-text.js';
import { readResult, writeResult } from '../encoding/bodies.js';
import type { State } from '../state.js';
import { type Checkpoint, type JobError, LOG_BYTES_MAX } from '../types.js';
import { attemptsIn, historyOf, type StoredAttempt, sharedError } from './history.js';
import type { JobRecord } from './record.js';

/* What attempts leave behind: their errors with stacks, their logs, and the checkpoint. The page must have been touched. */

/** These marks are part of the replicated state. */
const EARLIER_CUT = Buffer.from('[earlier lines were cut]\n');
const LINES_MISSING = Buffer.from('[lines are missing here]\n');
const UNACKNOWLEDGED: JobError = {
  code: 'UNACKNOWLEDGED',
  message:
    'the cluster has no acknowledgement of this delivery: the job may have started, but no attempt is counted',
  details: NO_BYTES,
};
const LINE_FEED = 0x0a;

function attach({ page, seq }: JobRecord, content: Uint8Array): number {
  return page.attachments.add(seq - page.first, content);
}

/** Adds an attempt that ended without success to the history, and sets the error of the job. */
export function recordAttempt(state: State, job: JobRecord, error: JobError): void {
  addToHistory(state, job, error, job);
  job.extras!.error = sharedError(error);
}

/** Adds the current lease to the history, with the number 0, because it is no attempt. The page need not have been touched. */
export function recordDelivery(state: State, job: JobRecord): void {
  state.pages.touch(job.page);
  const { runner, startedWall } = job.isReserved
    ? { runner: state.sessions.get(job.session)!.runner, startedWall: state.wall }
    : job;
  addToHistory(state, job, UNACKNOWLEDGED, { attempt: 0, runner, startedWall });
}

/** The history keeps the newest `attemptsKept` entries. */
function addToHistory(
  state: State,
  job: JobRecord,
  error: JobError,
  start: Pick<JobRecord, 'attempt' | 'runner' | 'startedWall'>,
): void {
  const { attachments } = job.page;
  const runner = state.runners.get(start.runner);
  const extras = job.ensureExtras();
  const attempts = attemptsIn(extras.history);
  attempts.push({
    number: start.attempt,
    worker: runner?.worker ?? '',
    node: runner?.node ?? '',
    startedWall: start.startedWall,
    endedWall: state.wall,
    error,
    stack: error.stack === undefined ? 0 : attach(job, error.stack),
    log: extras.log?.id ?? 0,
  });
  for (const { stack, log } of attempts.splice(0, attempts.length - state.settings.attemptsKept)) {
    attachments.release(stack);
    attachments.release(log);
    if (extras.earlier > 0) extras.earlier--;
  }
  if (extras.log !== null) cutOldLogs(job, attempts);
  extras.log = null;
  job.page.setHistory(extras, historyOf(attempts));
}

/** Replaces the oldest logs by a mark, as far as the logs exceed their limit together. */
function cutOldLogs(job: JobRecord, attempts: readonly StoredAttempt[]): void {
  const { attachments } = job.page;
  let bytes = 0;
  for (const attempt of attempts.toReversed()) {
    bytes += attachments.get(attempt.log)?.length ?? 0;
    if (attempt.log === 0 || bytes <= LOG_BYTES_MAX) continue;
    attachments.release(attempt.log);
    attempt.log = attach(job, EARLIER_CUT);
  }
}

/** `offset`: number of bytes that the lease has logged before the text; null: as many as are known. */
export function appendToLog(job: JobRecord, offset: number | null, text: Uint8Array): void {
  const { attachments } = job.page;
  const { id = 0, end = 0 } = job.extras?.log ?? {};
  const start = offset ?? end;
  if (text.length === 0 || start + text.length <= end) return;
  const fresh = text.subarray(characterStart(text, Math.max(0, end - start), 1));
  const log = Buffer.concat([attachments.get(id) ?? NO_BYTES, start > end ? LINES_MISSING : NO_BYTES, fresh]);
  attachments.release(id);
  job.ensureExtras().log = { id: attach(job, newestLines(log)), end: start + text.length };
}

/** The end of a log that fits its limit. It begins with a whole line, unless that would lose half of the text. */
function newestLines(log: Uint8Array): Uint8Array {
  if (log.length <= LOG_BYTES_MAX) return log;
  const from = log.length - LOG_BYTES_MAX + EARLIER_CUT.length;
  const line = log.subarray(from - 1, from + LOG_BYTES_MAX / 2).indexOf(LINE_FEED);
  return Buffer.concat([EARLIER_CUT, log.subarray(line < 0 ? characterStart(log, from, 1) : from + line)]);
}

const scratch = new ByteWriter();

/** `number`: see `Extras.checkpoint`; 0: replaces any checkpoint. */
export function storeCheckpoint(job: JobRecord, number: number, { contentType, value }: Checkpoint): void {
  const highest = job.extras?.checkpoint?.number ?? 0;
  if (number !== 0 && number <= highest) return;
  removeCheckpoint(job);
  scratch.reset();
  writeResult(scratch, contentType, value);
  job.ensureExtras().checkpoint = { id: attach(job, scratch.view()), number: number || highest };
}

export function removeCheckpoint({ page, extras }: JobRecord): void {
  if (extras === null || extras.checkpoint === null) return;
  page.attachments.release(extras.checkpoint.id);
  extras.checkpoint = null;
}

/** The stored bytes of the checkpoint. */
export function checkpointBody({ page, extras }: JobRecord): Uint8Array | undefined {
  return page.attachments.get(extras?.checkpoint?.id ?? 0);
}

export function checkpointOf(job: JobRecord): Checkpoint | undefined {
  const body = checkpointBody(job);
  if (body === undefined) return undefined;
  const { contentType, result } = readResult(body);
  return { contentType, value: result };
}
