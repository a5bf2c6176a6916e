import type { State } from '../state.js';
import { QUEUED, RUNNING, SCHEDULED } from './fields.js';
import type { JobRecord } from './record.js';

/*
 * A job has at most one timer, for the next time at which its state may change (see lifecycle.ts). The record of the job
 * determines the time and the clock: elapsed time for running jobs and for backoff, wall time for all others.
 */

/** True if the elapsed clock drives the timer of the job in its current state. */
function byElapsed(job: JobRecord): boolean {
  return job.state === RUNNING || (job.state === SCHEDULED && job.dueUs !== 0);
}

export function clearTimer(state: State, job: JobRecord): void {
  const { timer } = job;
  if (timer === 0) return;
  (byElapsed(job) ? state.elapsedTimers : state.wallTimers).remove(timer);
  job.timer = 0;
}

/** Sets the timer to the time that the job's record requires, replacing an earlier timer. */
export function setTimer(state: State, job: JobRecord): void {
  clearTimer(state, job);
  const due = dueOf(job);
  if (due === 0) return;
  const heap = byElapsed(job) ? state.elapsedTimers : state.wallTimers;
  job.timer = heap.add(due, job.seq);
}

/** Due time of the job's timer, by the clock that `byElapsed` selects; 0: no timer. */
export function dueOf(job: JobRecord): number {
  const { extras } = job;
  switch (job.state) {
    case SCHEDULED:
      if (job.dueUs !== 0) return job.dueUs;
      return earlier(
        job.isBlocked ? 0 : job.runAtWall,
        extras === null || job.attempt !== 0 ? 0 : extras.startDeadlineWall,
      );
    case QUEUED:
      return extras === null || job.attempt !== 0 ? 0 : extras.startDeadlineWall;
    case RUNNING:
      return earlier(earlier(job.dueUs, job.leaseEndUs), extras === null ? 0 : extras.cancelDueUs);
    default: {
      const own = job.ownRetentionMs;
      return own < 0 || job.isKept ? 0 : job.finishedWall + own;
    }
  }
}

/** The smaller of two times; 0 means no time. */
export function earlier(a: number, b: number): number {
  return a === 0 || (b !== 0 && b < a) ? b : a;
}
