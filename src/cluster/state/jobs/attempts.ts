import { NO_BYTES } from '../../../shared/base/bytes.js';
import { backoffAfter } from '../../../shared/base/time/backoffs.js';
import { refundStart } from '../flow/job-steps.js';
import { TOTAL } from '../functions.js';
import { SUPERSEDED } from '../groups/conditions.js';
import { groupOf, indexMember } from '../groups/members.js';
import { SINCE } from '../levels.js';
import type { Session } from '../matching/class.js';
import { removeIfDone } from '../matching/classes.js';
import type { State } from '../state.js';
import { expireChildren, stopChildren } from '../steps/ending.js';
import { changeHead, entriesOf, headOf, storeEntries, toEntry } from '../steps/journal.js';
import { wakeWall } from '../steps/suspension.js';
import { mix32 } from '../tables/hash.js';
import type { JobError, JobEventKind, LeaseLostReason, RetryPolicy } from '../types.js';
import { followerOf, supersededBy } from '../unique/holders.js';
import { end } from './ended.js';
import { CANCELLED, EXPIRED, FAILED, FLAG_CANCEL, QUEUED } from './fields.js';
import { unassign, uncountStart } from './leases.js';
import { addToTotal, enterState, NOT_STARTED } from './lifecycle.js';
import { queue, returnReserved, schedule } from './queueing.js';
import { type JobRecord, recordOf } from './record.js';
import { recordAttempt, recordDelivery } from './reports.js';
import { isAtMostOnce, retryOf } from './retry-policy.js';
import { NO_WAITERS_LEFT } from './waiters.js';

/*
 * Attempts that end without a result (see lifecycle.ts for all states of a job): the worker reported a failure, released the
 * job, or lost its lease. The job is queued again, scheduled after a backoff, or ends.
 */

/** Why a lease ended without an outcome: the error of the attempt, and the delay before the next one. */
export interface LostLease {
  readonly error: JobError;
  /** Same meaning as in `failAttempt`. */
  readonly retryAfterMs: number;
}

function lostLease(code: string, message: string, retryAfterMs: number): LostLease {
  return { error: { code, message, details: NO_BYTES }, retryAfterMs };
}

export const WORKER_LOST = lostLease('WORKER_LOST', 'the worker was lost', -1);

export const LEASE_ENDED = lostLease('LEASE_LOST', 'the lease ended before an outcome came', -1);

const LOSS_CODES = [WORKER_LOST.error.code, LEASE_ENDED.error.code];

/** After this many attempts, a second loss in a row is followed by a backoff, because the job may be what kills its workers. */
const QUICK_ATTEMPTS = 5;

const INTERRUPTED: JobError = {
  code: 'INTERRUPTED',
  message: 'the attempt was interrupted, and the job must not start twice: check its effects before a retry',
  details: NO_BYTES,
};

export const TIMED_OUT = lostLease('TIMEOUT', 'the run timeout passed', 0);

/**
 * Ends a lease without an outcome. If `lost` is null, the attempt does not count. A reserved job, which has no attempt yet, is
 * returned to its queue. `keepsPlace`: see `requeueReleased`.
 */
export function loseLease(
  state: State,
  seq: number,
  reason: LeaseLostReason,
  lost: LostLease | null,
  keepsPlace = false,
): void {
  const job = recordOf(state, seq);
  const { isReserved: reserved, isAhead } = job;
  const session = revokeLease(state, job, reason);
  if (reserved) returnUnstarted(state, job, isAhead);
  else if (job.isCancelRequested) endCancelled(state, job);
  else if (lost === null) requeueReleased(state, job, keepsPlace);
  else failAttempt(state, job, lost.error, true, lost.retryAfterMs);
  removeIfDone(state, session);
}

/** Ends a lease whose job may or may not have reached its worker. That costs no attempt, but shows in the history. */
export function loseUnacknowledged(state: State, job: JobRecord, reason: LeaseLostReason): void {
  // The end of the other jobs adds their attempt to the history.
  if (state.level >= SINCE.nodeTimesDeliveries && !job.isCancelRequested && !isAtMostOnce(job))
    recordDelivery(state, job);
  loseLease(state, job.seq, reason, null);
}

/** Ends the lease of a job and reports that to its session, which is returned. The job is then in no list. */
export function revokeLease(state: State, job: JobRecord, reason: LeaseLostReason): Session {
  state.pages.touch(job.page);
  const { token, isReserved: reserved } = job;
  const session = unassign(state, job);
  if (!reserved) addToTotal(state, job.fn, TOTAL.leasesLost);
  state.effects.leaseLost(session.id, session.epoch, job.seq, token, reason);
  return session;
}

/** Returns a reserved job whose lease has ended. A job that was reserved ahead gives way to newer content with its unique key. */
export function returnUnstarted(state: State, job: JobRecord, wasAhead: boolean): void {
  if (!wasAhead || !supersede(state, job)) returnReserved(state, job);
}

/** Ends the job if a newer one with its unique key waits for it. */
function supersede(state: State, job: JobRecord): boolean {
  const follower = followerOf(state, job);
  if (follower === null || job.hasBegunCleanUp) return false;
  state.jobsSuperseded++;
  endBetweenAttempts(state, job, SUPERSEDED, supersededBy(follower));
  return true;
}

/** Ends a job that was cancelled while it ran, and whose lease has ended. */
export function endCancelled(state: State, job: JobRecord): void {
  recordAttempt(state, job, {
    code: 'CANCELLED',
    message: job.ensureExtras().cancelReason,
    details: NO_BYTES,
  });
  if (needsCleanUp(job)) beginCleanUp(state, job);
  else end(state, job, CANCELLED);
}

export function needsCleanUp(job: JobRecord): boolean {
  return headOf(job).cleansUp && !job.hasBegunCleanUp;
}

/** Cancels the children of a job that is in no list, and lets its handler run again after their end, with all attempts. */
export function beginCleanUp(state: State, job: JobRecord): void {
  storeEntries(state, job, [...entriesOf(job), toEntry({ kind: 'cancel' }, state.wall)]);
  changeHead(state, job, { isCancelled: true, awaited: null });
  Object.assign(job.extras!, {
    cancelDueUs: 0,
    startDeadlineWall: 0,
    droppable: false,
    error: null,
    wasInterrupted: false,
  });
  for (const group of groupOf(state, job)?.path ?? []) group.retrying?.delete(job.seq);
  job.flags &= ~FLAG_CANCEL;
  job.attempt = 0;
  job.dueUs = 0;
  stopChildren(state, job, false);
  awaitSteps(state, job, [], wakeWall(state, job, []));
}

function awaitSteps(state: State, job: JobRecord, awaited: readonly string[], dueWall: number): void {
  changeHead(state, job, { awaited });
  state.sleepingPages.add(job.page);
  job.runAtWall = dueWall;
  schedule(state, job);
  state.effects.job(job.seq, 'queued');
}

/**
 * Queues a released job again, and counts neither its attempt nor its start. The caller must have ended its lease. The job goes to the
 * end of the queue of its priority, or to its previous place if it did not reach its worker (`isUndelivered`). A job that must
 * never start twice fails instead, unless it is certain that its work has not begun.
 */
export function requeueReleased(state: State, job: JobRecord, keepsPlace = false, isUnstarted = false): void {
  const { startedUs } = job;
  if (isAtMostOnce(job) && !keepsPlace && !isUnstarted) {
    failAttempt(state, job, INTERRUPTED, false, 0);
    return;
  }
  if (!keepsPlace && !isUnstarted && state.level >= SINCE.noSecondStart)
    job.ensureExtras().wasInterrupted = true;
  uncountStart(state, job.fn);
  if (!undoAttempt(state, job)) return;
  if (!keepsPlace) waitAgain(state, job, 0, 'queued');
  else if (!supersede(state, job)) {
    job.startedWall = 0;
    enterState(state, job, QUEUED);
    state.effects.job(job.seq, 'queued');
    returnReserved(state, job);
    refundStart(state, job, startedUs);
  }
}

/**
 * Takes back the newest attempt. Ends the job and returns false if its clients no longer wait for it, or if it has no counted attempt
 * and its start deadline has passed.
 */
function undoAttempt(state: State, job: JobRecord): boolean {
  job.attempt -= 1;
  if (job.isAbandoned) {
    endBetweenAttempts(state, job, 'CANCELLED', NO_WAITERS_LEFT);
    return false;
  }
  if (!job.isOverdue(state.wall)) return true;
  // The job expires here and not by its timer. If it were queued, a free worker could take it before the timer fires.
  job.ensureExtras().error ??= NOT_STARTED;
  end(state, job, EXPIRED);
  return false;
}

export function endBetweenAttempts(state: State, job: JobRecord, code: string, message: string): void {
  const extras = job.ensureExtras();
  extras.cancelReason = message;
  extras.error = { code, message, details: NO_BYTES };
  end(state, job, CANCELLED);
}

/** Schedules the job again without counting the attempt. The job has started, so its start deadline is met. */
export function snooze(state: State, job: JobRecord, delayMs: number): void {
  const extras = job.ensureExtras();
  extras.snoozes = Math.min(extras.snoozes + 1, 2 ** 32 - 1);
  extras.startDeadlineWall = 0;
  if (undoAttempt(state, job)) waitAgain(state, job, delayMs, 'queued');
}

/** Schedules the job until one of these steps has ended, without counting the attempt. If one already has, the job is queued. */
export function suspend(state: State, job: JobRecord, awaited: readonly string[]): void {
  const extras = job.ensureExtras();
  if (!undoAttempt(state, job)) return;
  expireChildren(state, job);
  const dueWall = wakeWall(state, job, awaited);
  if (extras.journal === null || dueWall === state.wall) {
    waitAgain(state, job, 0, 'queued');
  } else if (!supersede(state, job)) {
    awaitSteps(state, job, awaited, dueWall);
  }
}

function waitAgain(state: State, job: JobRecord, delayMs: number, event: JobEventKind): void {
  if (supersede(state, job)) return;
  if (delayMs > 0) {
    job.dueUs = state.elapsedUs + delayMs * 1000;
    schedule(state, job);
    state.effects.job(job.seq, event);
  } else {
    // The event comes first: queueing may start the job at once.
    enterState(state, job, QUEUED);
    state.effects.job(job.seq, event);
    queue(state, job);
  }
}

/**
 * Handles a failed attempt whose lease has ended. The job is retried if the error is retryable, attempts are left, and the job is
 * not abandoned (`JobRecord.isAbandoned`). Otherwise it fails. `retryAfterMs` is the delay before the next attempt: 0 selects the
 * job's backoff, and -1 means no delay, unless the job keeps losing its workers.
 */
export function failAttempt(
  state: State,
  job: JobRecord,
  error: JobError,
  retryable: boolean,
  retryAfterMs: number,
): void {
  const wasLost = LOSS_CODES.includes(job.extras?.error?.code ?? '');
  recordAttempt(state, job, error);
  addToTotal(state, job.fn, TOTAL.failedAttempts);
  state.failures.add(job, error, state.wall);
  state.workerFailures.add(job.fn.namespace, state.runners.get(job.runner)?.worker ?? '', state.wall);
  const { attempt } = job;
  const policy = retryOf(state, job);
  if (!retryable || attempt >= policy.maxAttempts || job.isAbandoned) {
    end(state, job, FAILED);
    return;
  }
  addToTotal(state, job.fn, TOTAL.retried);
  if (job.ties !== null) indexMember(state, job);
  let delayMs = retryAfterMs !== 0 ? Math.max(0, retryAfterMs) : backoffMs(state, policy, attempt, job.seed);
  if (retryAfterMs < 0 && wasLost && attempt > QUICK_ATTEMPTS && state.level >= SINCE.noTightRetries)
    delayMs = backoffMs(state, policy, attempt - QUICK_ATTEMPTS, job.seed);
  waitAgain(state, job, delayMs, 'attempt-failed');
}

/** Backoff after an attempt with its jitter, in milliseconds. */
function backoffMs(state: State, policy: RetryPolicy, attempt: number, seed: number): number {
  const { jitterPermille } = policy;
  const backoff = backoffAfter(
    policy,
    state.level < SINCE.unboundedBackoff ? Math.min(attempt, 64) : attempt,
  );
  const hash = mix32(seed ^ Math.imul(attempt, 0x9e3779b1));
  const permille = 1000 + (hash % (2 * jitterPermille + 1)) - jitterPermille;
  return Math.max(0, Math.floor((backoff * permille) / 1000));
}
