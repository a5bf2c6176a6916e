import { NO_BYTES } from '../../../shared/base/bytes.js';
import { joinLane } from '../flow/job-steps.js';
import { listBlocked } from '../groups/conditions.js';
import { SINCE } from '../levels.js';
import { announceJob } from '../matching/availability.js';
import type { Session } from '../matching/class.js';
import { removeIfDone } from '../matching/classes.js';
import { offer } from '../matching/match.js';
import type { State } from '../state.js';
import { setTimer } from './due.js';
import { end } from './ended.js';
import { CANCELLED, type EXPIRED, FLAG_BLOCKED, QUEUED, SCHEDULED } from './fields.js';
import { unassign } from './leases.js';
import { enterState, NOT_STARTED, rank, unqueue } from './lifecycle.js';
import { findRecord, type JobRecord, recordOf } from './record.js';

/* Jobs that wait (see lifecycle.ts for all states of a job): scheduled ones for their time, queued ones for a session. */

/** Schedules a new job, or a job whose attempt has failed. The record must contain the time at which it will be queued. */
export function schedule(state: State, job: JobRecord): void {
  enterState(state, job, SCHEDULED);
  job.order = ++state.lastOrder;
  state.jobs.push(job.fn.scheduled, job);
  if (job.isInBackoff) job.fn.inBackoff++;
  state.outages.add(job);
  setTimer(state, job);
}

/** Schedules a job with ties until its cohort releases or skips it. */
export function block(state: State, job: JobRecord): void {
  job.flags |= FLAG_BLOCKED;
  schedule(state, job);
  listBlocked(state, job);
}

/** Queues a job that has left its list, or schedules it if `dueWall` is in the future. */
export function queueAt(state: State, job: JobRecord, dueWall: number): void {
  const isLater = dueWall > state.wall;
  job.dueUs = 0;
  job.runAtWall = isLater ? dueWall : 0;
  if (isLater) schedule(state, job);
  else queue(state, job);
  if (findRecord(state, job.seq)?.state === QUEUED) state.effects.job(job.seq, 'queued');
}

/**
 * Queues a job: assigns it at once if the queue is open, no other job waits and a session is free. Otherwise appends it to the
 * queue of its priority. In a function with keys or limits the job always joins its lane, and can start after the command.
 */
export function queue(state: State, job: JobRecord): void {
  const { fn } = job;
  enterState(state, job, QUEUED);
  job.order = ++state.lastOrder;
  job.queuedWall = state.wall;
  if (state.wall !== job.createdWall) fn.firstWaiting.fill(0);
  if (fn.flow !== null) {
    if (job.key === null) state.jobs.push(fn.waiting[job.priority], job);
    waitInLane(state, job);
    return;
  }
  if (!fn.isClosed && fn.waitingCount === 0 && offer(state, job)) return;
  const { priority } = job;
  const first = fn.head(priority, state.jobs) === 0;
  state.jobs.push(fn.waiting[priority], job);
  if (first && fn.best() === priority) announceJob(fn, priority, state.lastOrder);
  if (job.extras !== null) setTimer(state, job);
}

function waitInLane(state: State, job: JobRecord): void {
  joinLane(state, job);
  if (job.extras !== null) setTimer(state, job);
}

/** Ends a scheduled, queued or reserved job as cancelled or expired. `code`: that of the error of a cancelled job. */
export function endWaiting(
  state: State,
  seq: number,
  next: typeof CANCELLED | typeof EXPIRED,
  reason: string,
  code = 'CANCELLED',
): void {
  const job = recordOf(state, seq);
  state.pages.touch(job.page);
  let holder: Session | null = null;
  if (job.isReserved) {
    const { token } = job;
    holder = unassign(state, job);
    const lossReason = next === CANCELLED ? 'cancelled' : 'timeout';
    state.effects.leaseLost(holder.id, holder.epoch, seq, token, lossReason);
  } else {
    unqueue(state, job);
  }
  const extras = job.ensureExtras();
  if (next === CANCELLED) extras.cancelReason = reason;
  // The error of an earlier attempt stays in the history.
  if (state.level >= SINCE.cancellationReplacesError) extras.error = null;
  extras.error ??= next === CANCELLED ? { code, message: reason, details: NO_BYTES } : NOT_STARTED;
  end(state, job, next);
  if (holder !== null) removeIfDone(state, holder);
}

/**
 * Returns a reserved job to its previous place in the queue after its lease has ended. If the queue is open, no other job waits
 * and a session is free, the job is assigned at once instead.
 */
export function returnReserved(state: State, job: JobRecord): void {
  const { fn } = job;
  job.revision = state.index;
  if (fn.flow !== null) {
    if (job.key === null) rank(fn.returned, job);
    waitInLane(state, job);
    return;
  }
  if (!fn.isClosed && fn.waitingCount === 0 && offer(state, job)) return;
  rank(fn.returned, job);
  const { priority } = job;
  if (fn.best() === priority) announceJob(fn, priority, job.order);
  if (job.extras !== null) setTimer(state, job);
}
