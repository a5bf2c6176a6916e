import { NO_BYTES } from '../../../shared/base/bytes.js';
import { HOLD } from '../flow/gate.js';
import { chooseJob } from '../flow/job-steps.js';
import { admits, nextMember } from '../flow/shared.js';
import type { FunctionState } from '../functions.js';
import { end } from '../jobs/ended.js';
import { FAILED } from '../jobs/fields.js';
import { assign } from '../jobs/leases.js';
import { unqueue } from '../jobs/lifecycle.js';
import { type JobRecord, recordOf } from '../jobs/record.js';
import { mustNotStart, takePolicy } from '../jobs/retry-policy.js';
import type { State } from '../state.js';
import { addSweep, SWEEP } from '../sweeps/sweep.js';
import type { JobError, PriorityRank } from '../types.js';
import { assignmentBytes } from './assignment-bytes.js';
import { announceJob, nextFunction, stopPoll } from './availability.js';
import type { Session } from './class.js';
import { preferredSession } from './retries.js';

const BEGUN: JobError = {
  code: 'INTERRUPTED',
  message: 'an attempt began before the job became at most once: check its effects before a retry',
  details: NO_BYTES,
};

/**
 * Assigns a job, which must be in no list. Among the waiting sessions that support its function, the one that has waited longest
 * gets the job, unless it is a retry (`preferredSession`). Returns false if no such session waits. Otherwise the cursor `job` may be invalid afterwards.
 */
export function offer(state: State, job: JobRecord): boolean {
  const first = waitingSession(state, job.fn);
  if (first === null) return false;
  const session = preferredSession(state, job, first);
  if (assignOrFail(state, session, job) && session.isPoll) stopPoll(state, session);
  return true;
}

/** Returns false if the job has failed instead, because it must not start twice. */
export function assignOrFail(state: State, session: Session, job: JobRecord): boolean {
  takePolicy(session, job);
  const mayStart = !mustNotStart(state, job);
  if (mayStart) assign(state, session, job);
  else {
    job.ensureExtras().error = BEGUN;
    end(state, job, FAILED);
  }
  return mayStart;
}

/** The session with room for a job of this function that has waited longest. */
export function waitingSession(state: State, fn: FunctionState): Session | null {
  if (state.lostData !== null) return null;
  let found: Session | null = null;
  for (const place of fn.classes) {
    const session = place.cls.head;
    if (session === null || (found !== null && session.stamp > found.stamp)) continue;
    if (!place.cls.isAtLimit(place.index)) found = session;
  }
  return found;
}

/** Assigns waiting jobs to all sessions that `matchLater` has marked, then the jobs of `State.opened` to idle sessions. */
export function matchAll(state: State): void {
  if (state.opened.length > 0) {
    if (state.namespaces.withQuota.size > 0) matchQuotas(state);
    matchShared(state);
  }
  for (let i = 0; i < state.toMatch.length; i++) {
    const session = state.toMatch[i]!;
    session.matchPending = false;
    if (!session.removed) matchSession(state, session);
    session.startsAtOnce = false;
  }
  state.toMatch.length = 0;
  if (state.opened.length > 0) matchOpened(state);
}

/**
 * Divides the room in quotas on running jobs. The highest priority comes first, then the function with the fewest leases, then the oldest
 * job. Otherwise the worker that has freed a slot would always get it again.
 */
function matchQuotas(state: State): void {
  const hasSession = (fn: FunctionState): boolean => waitingSession(state, fn) !== null;
  while (state.assignmentsLeft > 0) {
    let next: FunctionState | null = null;
    for (const fn of state.opened) {
      if (fn.space.quota.running === 0 || fn.best() === -1 || !hasSession(fn)) continue;
      const { shared } = fn.flow!;
      if (shared !== null && nextMember(state, shared, hasSession) !== fn) continue;
      if (next === null || precedes(state, fn, next)) next = fn;
    }
    if (next === null) return;
    matchOne(state, waitingSession(state, next)!, next);
  }
}

function precedes({ jobs }: State, a: FunctionState, b: FunctionState): boolean {
  const priority = a.best() as PriorityRank;
  const difference = priority - b.best() || a.flow!.gate.leases - b.flow!.gate.leases;
  return (difference || a.headOrder(priority, jobs) - b.headOrder(priority, jobs)) < 0;
}

/** Serves the functions of an opened shared limit in turn. Otherwise the worker that has freed a slot would always get it again. */
function matchShared(state: State): void {
  for (const { flow } of state.opened) {
    const limit = flow?.shared;
    while (limit?.hold === HOLD.open && state.assignmentsLeft > 0) {
      const fn = nextMember(state, limit, (member) => waitingSession(state, member) !== null);
      if (fn === null) break;
      matchOne(state, waitingSession(state, fn)!, fn);
    }
  }
}

function matchOpened(state: State): void {
  // The loop also visits the functions that are added while it runs.
  for (const fn of state.opened) {
    matchFunction(state, fn);
    if (fn.flow !== null) fn.flow.isOpened = false;
  }
  state.opened.length = 0;
}

/**
 * Assigns jobs to a session, in the order of `nextFunction`. If `State.assignmentsLeft` runs out, a sweep continues
 * in a later entry.
 */
export function matchSession(state: State, session: Session): void {
  // The jobs that a long poll holds count towards its limit in bytes. They are measured only if the poll can still take jobs.
  // Otherwise they would be measured again after each outcome, which also calls this function.
  const takesMore = session.bytesMax > 0 && session.assigned > 0 && session.available > 0;
  let bytes = takesMore ? heldBytes(state, session) : 0;
  while (session.available > 0 && state.lostData === null) {
    const id = nextFunction(state, session);
    if (id === 0) break;
    const fn = state.functions.byId(id);
    if (state.assignmentsLeft <= 0) {
      addSweep(state, SWEEP.matchSession, session.id, 0);
      break;
    }
    const job = nextJob(state, session, fn);
    if (job !== null && session.bytesMax > 0) {
      bytes += assignmentBytes(state, job);
      if (bytes > session.bytesMax && session.assigned > 0) break;
    }
    state.assignmentsLeft--;
    if (job !== null) assignWaiting(state, session, job);
  }
  if (session.isPoll && session.assigned > 0) stopPoll(state, session);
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
    matchOne(state, session, fn);
  }
}

function matchOne(state: State, session: Session, fn: FunctionState): void {
  state.assignmentsLeft--;
  // One command can open the gates of several functions of the session.
  const best = fn.flow === null ? fn : (state.functions.get(nextFunction(state, session)) ?? fn);
  const job = nextJob(state, session, best);
  if (job !== null) assignWaiting(state, session, job);
  if (session.isPoll) matchSession(state, session);
}

/**
 * The job that starts next, of a function whose `best` is not -1, or of another one that has the turn in its shared limit. Null if the
 * choice must be repeated: see `chooseJob` and `admits`.
 */
function nextJob(state: State, session: Session, first: FunctionState): JobRecord | null {
  const limit = first.flow === null ? null : first.flow.shared;
  const fn = limit === null ? first : nextMember(state, limit, isOfferedBy(session))!;
  const priority = fn.best() as PriorityRank;
  const seq = fn.flow === null ? fn.head(priority, state.jobs) : chooseJob(state, fn, priority);
  if (seq === 0) return null;
  const job = recordOf(state, seq);
  return limit === null || admits(state, limit, job) ? job : null;
}

function isOfferedBy({ cls }: Session): (fn: FunctionState) => boolean {
  return (fn) => fn.classes.some((place) => place.cls === cls && !cls.isAtLimit(place.index));
}

function assignWaiting(state: State, first: Session, job: JobRecord): void {
  state.pages.touch(job.page);
  unqueue(state, job);
  const session = preferredSession(state, job, first);
  // The caller fills and stops only the poll `first`.
  if (assignOrFail(state, session, job) && session !== first && session.isPoll) stopPoll(state, session);
}
