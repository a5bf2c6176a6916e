import { firstAtLeast } from '../../../shared/base/search.js';
import { loseLease, loseUnacknowledged, WORKER_LOST } from '../jobs/attempts.js';
import { awaitAcknowledgements, holderOf, isUndelivered } from '../jobs/leases.js';
import { recordOf } from '../jobs/record.js';
import { isAtMostOnce } from '../jobs/retry-policy.js';
import { stopPoll, updateAvailability } from '../matching/availability.js';
import type { Session } from '../matching/class.js';
import { clearTimer, removeIfDone, setTimer } from '../matching/classes.js';
import type { State } from '../state.js';
import { addSweep, SWEEP, type Sweep } from '../sweeps/sweep.js';

/*
 * How sessions end:
 *
 *     attached ──detach──> detached ──attach──> attached (next epoch)
 *        │                    │ grace period has ended
 *        └──close, or detach of a session that is not resumable──> closing ──holds no jobs──> removed
 */

/** Starts to close a session: it gets no more jobs. The caller must then release the jobs that it holds with `releaseJobs`. */
export function beginClose(state: State, session: Session): void {
  if (session.closing) return;
  state.pages.touch(session.page);
  session.closing = true;
  updateAvailability(state, session);
  removeIfDone(state, session);
}

/**
 * Releases the jobs of a closing session, as many as `State.stepsLeft` allows, but at least one. If `counted` is true, their
 * attempts count as failed. Returns true if the session is removed.
 */
export function releaseJobs(state: State, session: Session, counted: boolean): boolean {
  while (session.held.size > 0) {
    const job = recordOf(state, session.held.head);
    // Only the node of a worker knows whether a reserved job has begun.
    if (counted && job.isReserved && state.nodes.live(session.incarnation) === null)
      loseUnacknowledged(state, job, 'detached');
    else loseLease(state, job.seq, counted ? 'detached' : 'released', counted ? WORKER_LOST : null);
    if (state.stepsLeft-- <= 0) break;
  }
  return session.removed;
}

/**
 * Releases the leases that the worker did not list when it attached the session, as many as `State.stepsLeft` allows. Returns
 * true if none are left. Also returns true if the session has attached again, because the new attach does its own check.
 */
export function releaseUnclaimed(state: State, sweep: Sweep): boolean {
  const session = state.sessions.get(sweep.subject);
  if (session === null || session.epoch !== sweep.detail) return true;
  const newest = sweep.tokens[0]!;
  const seen = state.tokens.get(sweep.cursor);
  // `session.held` is sorted by token. If the last checked lease has ended, the search starts again at the head.
  const canContinue = seen !== 0 && holderOf(state, seen) === session.id;
  let seq = canContinue ? state.jobs.next(session.held, seen) : session.held.head;
  while (seq !== 0) {
    const job = recordOf(state, seq);
    const { token } = job;
    if (token > newest) return true;
    if (state.stepsLeft-- <= 0) return false;
    const next = state.jobs.next(session.held, seq);
    if (isClaimed(sweep.tokens, token)) {
      sweep.cursor = token;
    } else if (isAtMostOnce(job) && isUndelivered(state, session, job)) {
      loseLease(state, seq, 'released', null, true);
    } else if (!job.isAcknowledged && !job.isReserved) {
      loseUnacknowledged(state, job, 'released');
    } else {
      loseLease(state, seq, 'released', job.isAcknowledged ? WORKER_LOST : null);
    }
    seq = next;
  }
  return true;
}

/** True if the worker listed this token. The listed tokens are in `tokens` from index 1 on, in ascending order. */
function isClaimed(tokens: readonly number[], token: number): boolean {
  return tokens[firstAtLeast(tokens, token, 1)] === token;
}

/** Closes a session that is not resumable after its connection was lost. Only the jobs that its worker received cost an attempt. */
export function closeDisconnected(state: State, session: Session): void {
  beginClose(state, session);
  for (let seq = session.reserves ? session.held.head : 0; seq !== 0; ) {
    const next = state.jobs.next(session.held, seq);
    if (isUndelivered(state, session, recordOf(state, seq))) loseLease(state, seq, 'detached', null, true);
    seq = next;
  }
  releaseOrSweep(state, session, true);
}

/** Closes a session at the request of its worker. Its jobs cost no attempt. */
export function close(state: State, session: Session): void {
  if (session.closing) return;
  clearTimer(state, session);
  beginClose(state, session);
  releaseOrSweep(state, session, false);
}

/** If this entry cannot release all jobs of the closing session, a sweep releases the rest. */
function releaseOrSweep(state: State, session: Session, counted: boolean): void {
  if (!session.removed && !releaseJobs(state, session, counted)) {
    addSweep(state, SWEEP.release, session.id, counted ? 1 : 0);
  }
}

/**
 * Detaches a session whose connection or node is lost. A session that is not resumable is closing afterwards, and the caller must
 * release its jobs.
 */
export function detach(state: State, session: Session): void {
  const { incarnation } = session;
  if (incarnation === 0 || session.closing) return;
  if (session.isPoll) {
    // The leases of a long poll last for their fixed duration, but the poll receives no more jobs.
    stopPoll(state, session);
    removeIfDone(state, session);
    return;
  }
  state.pages.touch(session.page);
  state.effects.sessionDetached(session.id, session.epoch, incarnation);
  if (!session.resumable) {
    beginClose(state, session);
    return;
  }
  session.incarnation = 0;
  session.stalled = false;
  session.granted = 0;
  session.assigned = 0;
  setTimer(state, session, state.settings.sessionGraceMs);
  awaitAcknowledgements(state, session);
  updateAvailability(state, session);
}
