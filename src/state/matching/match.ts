import type { FunctionState } from '../functions.js';
import { assign } from '../jobs/leases.js';
import { unqueue } from '../jobs/lifecycle.js';
import { type JobRecord, recordOf } from '../jobs/record.js';
import type { State } from '../state.js';
import { addSweep, SWEEP } from '../sweep.js';
import type { PriorityRank } from '../types.js';
import { assignmentBytes } from './assignment-bytes.js';
import { announceJob, stopPoll } from './availability.js';
import type { Session } from './class.js';

/**
 * Assigns a job, which must be in no list. Among the waiting sessions that support its function, the one that has waited longest
 * gets the job. Returns false if no such session waits.
 */
export function offer(state: State, job: JobRecord): boolean {
  const session = waitingSession(state, job.fn);
  if (session === null) return false;
  assign(state, session, job);
  if (session.isPoll) stopPoll(state, session);
  return true;
}

function waitingSession(state: State, fn: FunctionState): Session | null {
  if (state.lostData !== null) return null;
  let found: Session | null = null;
  for (const place of fn.classes) {
    const session = place.cls.head;
    if (session === null || (found !== null && session.stamp > found.stamp)) continue;
    if (!place.cls.isAtLimit(place.index)) found = session;
  }
  return found;
}

/** Assigns waiting jobs to all sessions that `matchLater` has marked. */
export function matchAll(state: State): void {
  for (let i = 0; i < state.toMatch.length; i++) {
    const session = state.toMatch[i]!;
    session.matchPending = false;
    if (!session.removed) matchSession(state, session);
    session.startsAtOnce = false;
  }
  state.toMatch.length = 0;
}

/**
 * Assigns jobs to a session: the highest priority first, then the oldest. If `State.assignmentsLeft` runs out, a sweep continues
 * in a later entry.
 */
export function matchSession(state: State, session: Session): void {
  // The jobs that a long poll holds count towards its limit in bytes. They are measured only if the poll can still take jobs.
  // Otherwise they would be measured again after each outcome, which also calls this function.
  const takesMore = session.bytesMax > 0 && session.assigned > 0 && session.available > 0;
  let bytes = takesMore ? heldBytes(state, session) : 0;
  while (session.available > 0 && state.lostData === null) {
    const id = session.cls.bestFunction(state.jobs);
    if (id === 0) break;
    const fn = state.functions.byId(id);
    if (state.assignmentsLeft <= 0) {
      addSweep(state, SWEEP.matchSession, session.id, 0);
      break;
    }
    if (session.bytesMax > 0) {
      bytes += headBytes(state, fn);
      if (bytes > session.bytesMax && session.assigned > 0) break;
    }
    state.assignmentsLeft--;
    assignHead(state, session, fn);
  }
  if (session.isPoll && session.assigned > 0) stopPoll(state, session);
}

function headBytes(state: State, fn: FunctionState): number {
  const seq = fn.head(fn.best() as PriorityRank, state.jobs);
  return assignmentBytes(state, recordOf(state, seq));
}

/**
 * Size in bytes of the jobs that a long poll already holds. A poll can hold a job when `matchSession` starts, because
 * `matchFunction` assigns one job to the poll first.
 */
function heldBytes(state: State, session: Session): number {
  let bytes = 0;
  for (let seq = session.held.head; seq !== 0; seq = state.jobs.next(session.held, seq)) {
    bytes += assignmentBytes(state, recordOf(state, seq));
  }
  return bytes;
}

/** Resumes the assignment of jobs from a queue that was closed, if it is open now. */
export function reopen(state: State, fn: FunctionState): void {
  const best = fn.best();
  if (best === -1) return;
  announceJob(fn, best, fn.headOrder(best, state.jobs));
  matchFunction(state, fn);
}

/** Assigns the waiting jobs of a function to sessions after its queue was opened again. */
export function matchFunction(state: State, fn: FunctionState): void {
  while (fn.best() >= 0) {
    const session = waitingSession(state, fn);
    if (session === null) return;
    if (state.assignmentsLeft <= 0) {
      addSweep(state, SWEEP.matchFunction, fn.id, 0);
      return;
    }
    state.assignmentsLeft--;
    assignHead(state, session, fn);
    if (session.isPoll) matchSession(state, session);
  }
}

function assignHead(state: State, session: Session, fn: FunctionState): void {
  const seq = fn.head(fn.best() as PriorityRank, state.jobs);
  const job = recordOf(state, seq);
  state.pages.touch(job.page);
  unqueue(state, job);
  assign(state, session, job);
}
