import { NO_BYTES } from '../../../shared/base/bytes.js';
import { leaveLane } from '../flow/job-steps.js';
import type { FunctionState } from '../functions.js';
import { unblock } from '../groups/conditions.js';
import type { State } from '../state.js';
import type { RankedJobs } from '../tables/ranked-jobs.js';
import type { JobError } from '../types.js';
import { clearTimer } from './due.js';
import { FLAG_STATE, SCHEDULED } from './fields.js';
import type { JobRecord } from './record.js';

/*
 * The states of a job:
 *
 *     submitted ──> scheduled ──> queued ──> running ──> ended: succeeded, failed, cancelled or expired
 *
 * - A job without a start time is queued at once.
 * - A job with conditions is scheduled and *blocked* until its cohort has decided them (see `groups/conditions.ts`).
 * - A scheduled or queued job can end without an attempt: cancelled or expired.
 * - After a failed or lost attempt a running job is queued again, or scheduled until its backoff is over.
 * - A snooze schedules a running job again, and the command `updateJob` can move a job between scheduled and queued.
 * - The command `retry` queues a failed, cancelled or expired job again.
 *
 * The files of this folder that change the state or read it:
 *
 * - queueing.ts: a job waits for its start time or in its queue
 * - leases.ts: a session gets the job, reserved or running
 * - attempts.ts: an attempt ends without a result, and the job is retried or ends
 * - reports.ts: the errors, logs and checkpoint that attempts leave
 * - ended.ts: an ended job is kept for its retention, then a tombstone replaces its record
 * - due.ts: the timer of a job
 * - record.ts: access to the fields of a job's record
 *
 * This file has the steps that those files share. After every change of state the job is in exactly the lists, timers and
 * counters that belong to its new state.
 */

/** Error of an expired job. */
export const NOT_STARTED: JobError = {
  code: 'EXPIRED',
  message: 'not started before its deadline',
  details: NO_BYTES,
};

/** Changes the state of the job, and updates its revision and the counters of jobs by state. */
export function enterState(state: State, job: JobRecord, next: number): void {
  const { fn, flags } = job;
  const before = flags & FLAG_STATE;
  fn.counts[before] = fn.counts[before]! - 1;
  fn.counts[next] = fn.counts[next]! + 1;
  state.byState[before] = state.byState[before]! - 1;
  state.byState[next] = state.byState[next]! + 1;
  job.flags = (flags & ~FLAG_STATE) | next;
  job.revision = state.index;
}

export function addToTotal(state: State, fn: FunctionState, total: number): void {
  state.pages.touch(fn.page);
  fn.totals[total] = fn.totals[total]! + 1;
}

/** Removes a scheduled job, or a queued one that is not reserved, from its list and clears its timer. */
export function unqueue(state: State, job: JobRecord): void {
  const { fn } = job;
  clearTimer(state, job);
  if (job.state === SCHEDULED) {
    state.jobs.unlink(fn.scheduled, job);
    if (job.isInBackoff) {
      fn.inBackoff--;
      state.outages.remove(job);
    }
    if (job.isBlocked) unblock(state, job);
  } else if (job.rankHandle !== 0) unrank(fn.returned, job);
  else if (job.key === null) state.jobs.unlink(fn.waiting[job.priority], job);
  if (fn.flow !== null && job.state !== SCHEDULED) leaveLane(state, job);
}

/** Removes the reference to the worker and node of the last attempt. */
export function clearRunner(state: State, job: JobRecord): void {
  state.runners.release(job.runner);
  job.runner = 0;
}

/** Adds a job to the reserved or to the returned jobs of its function, which are sorted by `JobRecord.order`. */
export function rank(among: RankedJobs, job: JobRecord): void {
  job.rankHandle = among.add(job.priority, job.order, job.seq);
}

export function unrank(among: RankedJobs, job: JobRecord): void {
  among.remove(job.priority, job.rankHandle);
  job.rankHandle = 0;
}
