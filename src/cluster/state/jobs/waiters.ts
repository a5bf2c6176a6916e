import type { NodeState } from '../nodes.js';
import type { State } from '../state.js';
import type { Extras, Waiter } from './extras.js';
import { CANCELLED, RUNNING } from './fields.js';
import { endWaiting } from './queueing.js';
import { findRecord, type JobRecord } from './record.js';

/*
 * Clients that wait for the end of a job, as declared in their submission (Gearman's foreground jobs). They are counted by
 * incarnation of the node that serves them. A job that only waiting clients submitted is dropped when the last of them leaves,
 * unless it is running.
 */

export const NO_WAITERS_LEFT = 'nobody waits for it any more';

/** Number of clients that wait for the job. */
export function waiterCount(extras: Extras | null): number {
  if (extras === null) return 0;
  let count = 0;
  for (const waiter of extras.waiters) count += waiter.count;
  return count;
}

/**
 * Records a submission that was answered with this job, new or existing. If the submitter does not wait, the job is no longer
 * dropped when its waiting clients leave.
 */
export function recordSubmitter(state: State, seq: number, waits: boolean): void {
  const job = findRecord(state, seq);
  if (job === null || job.state > RUNNING) return;
  if (waits) {
    state.pages.touch(job.page);
    changeCount(state, job.ensureExtras(), 1);
    return;
  }
  const { extras } = job;
  if (extras === null || !extras.droppable) return;
  state.pages.touch(job.page);
  extras.droppable = false;
}

/** Changes the number of waiting clients of the node whose batch is being applied. */
export function changeWaiters(state: State, seq: number, change: number): void {
  // After a restore with damaged snapshot pages (see `State.lostData`), the seq may belong to another job.
  if (state.lostData !== null) return;
  const job = findRecord(state, seq);
  if (job === null || job.state > RUNNING) return;
  state.pages.touch(job.page);
  changeCount(state, job.ensureExtras(), change);
  dropIfAbandoned(state, job);
}

/**
 * Removes the waiting clients of an incarnation that ended and whose clients did not return within the grace period. The cursor
 * `job` may be invalid afterwards.
 */
export function removeWaiters(state: State, job: JobRecord, incarnation: number): void {
  const extras = job.extras!;
  state.pages.touch(job.page);
  extras.waiters = extras.waiters.filter((waiter) => waiter.incarnation !== incarnation);
  dropIfAbandoned(state, job);
}

function dropIfAbandoned(state: State, job: JobRecord): void {
  if (job.isAbandoned && job.state !== RUNNING) endWaiting(state, job.seq, CANCELLED, NO_WAITERS_LEFT);
}

/** Changes the number of waiting clients of the node whose batch is being applied. The number never falls below 0. */
export function changeCount(state: State, extras: Extras, change: number): void {
  const { origin } = state;
  const { incarnation } = origin;
  const waiters: Waiter[] = [];
  let total = change;
  for (const waiter of extras.waiters) {
    if (waiter.incarnation === incarnation) total += waiter.count;
    else waiters.push(waiter);
  }
  if (total > 0) {
    waiters.push({ incarnation, count: total });
    if (!origin.hasWaiters) {
      // No `touch` is needed: the page of the nodes was touched at the start of the batch.
      origin.hasWaiters = true;
      // An earlier command of this batch may have ended the incarnation.
      if (!origin.up) startWaiterGrace(state, origin);
    }
  }
  extras.waiters = waiters;
}

/** Starts the grace period of the clients that wait for jobs at this node, after its incarnation ended. */
export function startWaiterGrace(state: State, { incarnation, hasWaiters }: NodeState): void {
  if (!hasWaiters) return;
  const dueUs = state.elapsedUs + state.settings.sessionGraceMs * 1000;
  state.waiterGraces.push({ incarnation, dueUs });
}
