import type { FunctionState } from '../functions.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import type { PriorityRank } from '../types.js';
import { type Session, STREAK } from './class.js';

/** Marks a session that may be able to take more jobs. `matchAll` assigns them at the end of the current command. */
export function matchLater(state: State, session: Session): void {
  if (session.matchPending) return;
  session.matchPending = true;
  state.toMatch.push(session);
}

/** Informs the session classes of a function that this job may now be the first one in the function's queue. */
export function announceJob(fn: FunctionState, priority: PriorityRank, order: number): void {
  for (const place of fn.classes) place.cls.announceJob(place.index, priority, order);
}

/**
 * Id of the function whose job the session gets next; 0: none. The highest priority comes first, then the oldest job. A worker with
 * several slots prefers a function of which it holds no job, so that the backlog of one function does not occupy all of them.
 */
export function nextFunction(state: State, session: Session): number {
  const { cls, heldByFunction } = session;
  return heldByFunction === null || session.slots < 2 || state.level < SINCE.absentFunctionFirst
    ? cls.bestFunction(state.jobs)
    : cls.bestAbsentFunction(state.jobs, heldByFunction);
}

/** Stops assigning jobs to a long poll. The poll keeps the leases that it has. */
export function stopPoll(state: State, session: Session): void {
  if (session.stopped) return;
  state.pages.touch(session.page);
  session.stopped = true;
  updateAvailability(state, session);
}

/**
 * Adds the session to the queue of its class, or removes it. Call it after every change that affects `Session.available` or `streak`. The
 * session's page must have been touched.
 */
export function updateAvailability(state: State, session: Session): void {
  const { cls } = session;
  const { available } = session;
  const worker = session.isAttached && !session.isPoll && !session.isDrained ? 1 : 0;
  const succeeding = session.streak === STREAK && !session.stalled ? worker : 0;
  const failing = session.isFailing ? worker : 0;
  cls.credits += available - session.countedCredit;
  cls.workers += worker - session.countedWorker;
  cls.succeeding += succeeding - session.countedSucceeding;
  cls.failing += failing - session.countedFailing;
  session.countedCredit = available;
  session.countedWorker = worker;
  session.countedSucceeding = succeeding;
  session.countedFailing = failing;
  if (available > 0) {
    if (session.isQueued) return;
    session.stamp = ++state.lastStamp;
    cls.push(session);
  } else if (session.isQueued) {
    cls.unlink(session);
  }
}

/** Moves the session to the end of its class's queue after an assignment, or removes it if it has no credit left. */
export function rotate(state: State, session: Session): void {
  if (session.isQueued) session.cls.unlink(session);
  updateAvailability(state, session);
}
