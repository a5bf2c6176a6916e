import { loseLease } from '../jobs/attempts.js';
import { FLAG_AHEAD } from '../jobs/fields.js';
import { reserve } from '../jobs/leases.js';
import { unqueue } from '../jobs/lifecycle.js';
import { recordOf } from '../jobs/record.js';
import { isAtMostOnce, mustNotStart, takePolicy } from '../jobs/retry-policy.js';
import type { State } from '../state.js';
import { matchLater, nextFunction, updateAvailability } from './availability.js';
import type { Session } from './class.js';
import { hasFailedAt } from './retries.js';

/*
 * A job that is reserved *ahead* has a lease before its worker has room for it. The worker's node hands it over as soon as the
 * worker has room, without waiting for the log. The state learns of the start a few milliseconds later, so it must assume that such
 * a job may be running: a cancellation starts it first, an update waits, and a newer submission with its unique key follows it.
 *
 * Each such job counts in `Session.assigned`, and so uses up credit that the worker grants later.
 */

/**
 * Reserves waiting jobs until the session has `count` jobs beyond its credit. An idle session has already received each job that it
 * could take. Stops at the first job that cannot be reserved ahead, so that no job passes it.
 */
export function fillAhead(state: State, session: Session, count: number): void {
  if (!takesAhead(state, session)) return;
  while (session.assigned < session.granted + count && state.assignmentsLeft > 0) {
    const fn = state.functions.get(nextFunction(state, session));
    if (fn === null || fn.flow !== null) return;
    const priority = fn.best();
    const last = session.held.size === 0 ? null : recordOf(state, session.held.tail);
    // The job would wait behind jobs of a lower priority. The node returns those instead.
    if (priority === -1 || (last?.isReserved === true && last.priority > priority)) return;
    const job = recordOf(state, fn.head(priority, state.jobs));
    // Deadlines and conditions end a queued job as "not started".
    if (job.ties !== null || (job.extras?.startDeadlineWall ?? 0) !== 0) return;
    if (isAtMostOnce(job) || session.cls.isAtMostOnce(fn)) return;
    // Another worker may have room before this one.
    if (hasFailedAt(state, job, session)) return;
    state.assignmentsLeft--;
    state.pages.touch(job.page);
    unqueue(state, job);
    job.flags |= FLAG_AHEAD;
    takePolicy(session, job);
    reserve(state, session, job);
  }
}

/** Returns the jobs that are reserved ahead under a token above `after` to their queues, and frees their credit. Returns their number. */
export function emptyAhead(state: State, session: Session, after: number): number {
  const jobs: number[] = [];
  for (let seq = session.held.head; seq !== 0; seq = state.jobs.next(session.held, seq)) {
    const job = recordOf(state, seq);
    if (job.isAhead && job.token > after) jobs.push(seq);
  }
  for (const seq of jobs) loseLease(state, seq, 'released', null);
  state.pages.touch(session.page);
  session.assigned -= jobs.length;
  updateAvailability(state, session);
  matchLater(state, session);
  return jobs.length;
}

function takesAhead(state: State, session: Session): boolean {
  return session.takesJobs && !session.isPoll && session.cls.limits === null && state.lostData === null;
}

/** False if `fillAhead` would find no job. Changes nothing. */
export function mayFillAhead(state: State, id: number): boolean {
  const session = state.sessions.get(id);
  if (session === null || !takesAhead(state, session)) return false;
  const fn = state.functions.get(session.cls.firstFunction);
  return fn !== null && fn.flow === null && fn.best() !== -1;
}

/**
 * False if the job must return to its queue: the queue was paused or has got limits or become at most once, a job of a higher
 * priority may be waiting, or the worker is drained or rests.
 */
export function mayStartAhead(state: State, seq: number): boolean {
  const job = recordOf(state, seq);
  const { cls, isDrained, isResting } = state.sessions.get(job.session)!;
  if (isDrained || isResting || mustNotStart(state, job)) return false;
  return !job.fn.isClosed && job.fn.flow === null && cls.firstPriority >= job.priority;
}
