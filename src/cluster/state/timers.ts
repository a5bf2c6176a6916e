import { CACHED_KEYS, PREFETCHED, prefetchDeletions } from './flow/prefetch.js';
import { gatesDueUs, reviewDue } from './flow/upkeep.js';
import { fireGroups } from './groups/lifecycle.js';
import { hasUnsettled } from './groups/settle.js';
import type { NextDue } from './interface.js';
import { LEASE_ENDED, loseLease, loseUnacknowledged, TIMED_OUT } from './jobs/attempts.js';
import { evictFrom, evictOverCount, expireEnded } from './jobs/ended.js';
import { groupOverBytes, groupOverCount, groupOverFiles } from './jobs/eviction-order.js';
import { EXPIRED, QUEUED, RUNNING, SCHEDULED } from './jobs/fields.js';
import { fetchedWall, firstEndedWall } from './jobs/first-ended.js';
import { unqueue } from './jobs/lifecycle.js';
import { endWaiting, queueAt, schedule } from './jobs/queueing.js';
import { type JobRecord, recordOf } from './jobs/record.js';
import type { JobList } from './jobs/table.js';
import type { Session } from './matching/class.js';
import { matchAll, waitingSession } from './matching/match.js';
import { waitForBetterMs } from './matching/retries.js';
import { acksDueUs, fireAcks } from './old/ack-timer.js';
import { fireSchedule } from './schedules/fire.js';
import type { State } from './state.js';
import { expireChildren } from './steps/ending.js';
import { purgeEarly } from './sweeps/purge.js';
import { addSweep, SWEEP } from './sweeps/sweep.js';
import { endRest } from './workers/rests.js';
import { beginClose, releaseJobs } from './workers/sessions-end.js';

const WINDOW_PAGE_STEPS = 16;

/**
 * Fires the timers that are due at the time of this entry, as many as `State.stepsLeft` allows. Later entries fire the rest.
 * Timers of one kind fire in the order of their due times, and at equal times in the order of their keys. The kinds are handled
 * one after the other, because due times of different clocks cannot be compared.
 */
export function fireDue(state: State): void {
  fireAcks(state);
  endWaiterGraces(state);
  while (state.elapsedTimers.due <= state.elapsedUs && state.stepsLeft-- > 0) {
    const { key } = state.elapsedTimers;
    if (key < 0) fireSession(state, state.sessions.get(-key)!);
    else fireElapsed(state, key);
    matchAll(state);
  }
  // Firings have a budget of their own, so that a long series of them leaves steps for gates, retention and sweeps.
  let firingSteps = state.settings.sweepSteps;
  while (state.wallTimers.due <= state.wall && firingSteps > 0 && state.stepsLeft-- > 0) {
    const { key } = state.wallTimers;
    if (key < 0) firingSteps -= fireSchedule(state, key);
    else fireWall(state, key);
    matchAll(state);
  }
  reviewDue(state);
  fireGroups(state);
  for (
    ;
    state.windows.timers.due <= state.elapsedUs && state.stepsLeft > 0;
    state.stepsLeft -= WINDOW_PAGE_STEPS
  ) {
    state.windows.expire(state.elapsedUs);
  }
  deleteExpired(state, state.endedDefault, state.settings.retentionMs);
  deleteExpired(state, state.endedFailed, state.settings.failedRetentionMs);
  for (
    let group = groupOverCount(state);
    group !== null && state.stepsLeft-- > 0;
    group = groupOverCount(state)
  ) {
    evictOverCount(state, group);
  }
  while (byteLimitDueWall(state) <= state.wall && state.stepsLeft-- > 0) {
    evictFrom(state, groupOverBytes(state)!, 'limits.retained-bytes-max');
  }
  while (groupOverFiles(state) !== null && state.stepsLeft-- > 0) {
    evictFrom(state, groupOverFiles(state)!, 'limits.retained-bytes-max');
  }
  state.dedupe.expire(state.wall, state.settings);
  if (state.opened.length > 0) matchAll(state);
}

/**
 * Returns the next due time of each clock; Infinity: none. Deletions of expired records are reported separately, in `expiryWall`.
 */
export function nextDue(state: State): NextDue {
  const { settings } = state;
  let elapsedUs = Math.min(
    state.elapsedTimers.due,
    gatesDueUs(state),
    state.groups.timers.due,
    state.windows.timers.due,
    acksDueUs(state),
  );
  for (const { dueUs } of state.waiterGraces) elapsedUs = Math.min(elapsedUs, dueUs);
  const wall = state.wallTimers.due;
  const expiryWall = Math.min(
    expiryOf(state, state.endedDefault, settings.retentionMs),
    expiryOf(state, state.endedFailed, settings.failedRetentionMs),
    byteLimitDueWall(state),
    state.dedupe.dueWall(settings),
  );
  const hasWork =
    state.sweeps.length > 0 ||
    hasUnsettled(state) ||
    elapsedUs <= state.elapsedUs ||
    Math.min(wall, expiryWall) <= state.wall ||
    groupOverCount(state) !== null ||
    groupOverFiles(state) !== null;
  return { elapsedUs, wall, expiryWall, hasWork };
}

/** Starts sweeps that remove the waiting clients of incarnations whose grace period has ended. */
function endWaiterGraces(state: State): void {
  if (state.waiterGraces.length === 0) return;
  state.waiterGraces = state.waiterGraces.filter(({ incarnation, dueUs }) => {
    if (dueUs > state.elapsedUs) return true;
    addSweep(state, SWEEP.waiters, incarnation, 0);
    return false;
  });
}

/** Ends a rest, or closes a session whose worker did not return in time. Its timer then stays due until it holds no jobs and is removed. */
function fireSession(state: State, session: Session): void {
  if (session.isResting) {
    endRest(state, session);
    return;
  }
  beginClose(state, session);
  if (!session.removed) releaseJobs(state, session, true);
}

function fireElapsed(state: State, seq: number): void {
  const job = recordOf(state, seq);
  const now = state.elapsedUs;
  if (job.state !== RUNNING) {
    queueScheduled(state, job);
    return;
  }
  const cancelDueUs = job.extras?.cancelDueUs ?? 0;
  const runDueUs = job.dueUs;
  if (cancelDueUs !== 0 && cancelDueUs <= now) loseLease(state, seq, 'cancelled', null);
  else if (runDueUs !== 0 && runDueUs <= now) loseLease(state, seq, 'timeout', TIMED_OUT);
  else if (job.isAcknowledged) loseLease(state, seq, 'timeout', LEASE_ENDED);
  else loseUnacknowledged(state, job, 'unacknowledged');
}

function fireWall(state: State, seq: number): void {
  const job = recordOf(state, seq);
  if (job.state > RUNNING) {
    expireEnded(state, seq);
    return;
  }
  if (job.state === QUEUED || job.isOverdue(state.wall)) endWaiting(state, seq, EXPIRED, '');
  else if (job.state === SCHEDULED) queueScheduled(state, job);
}

/** Queues a scheduled job whose time has come, unless its backoff is extended. */
function queueScheduled(state: State, job: JobRecord): void {
  if (purgeEarly(state, job.fn, job.seq)) return;
  state.pages.touch(job.page);
  if (job.hasSteps) expireChildren(state, job);
  const waitMs = job.extras === null ? 0 : waitForBetterMs(state, job, waitingSession(state, job.fn));
  unqueue(state, job);
  if (waitMs === 0) {
    queueAt(state, job, 0);
    return;
  }
  job.dueUs = state.elapsedUs + waitMs * 1000;
  schedule(state, job);
}

function expiryOf(state: State, list: JobList, retentionMs: number): number {
  return list.head === 0 ? Number.POSITIVE_INFINITY : firstEndedWall(state, list) + retentionMs;
}

/** If ended jobs exceed `retainedBytesMax`, returns the wall ms at which the next one is deleted. Otherwise Infinity. */
function byteLimitDueWall(state: State): number {
  return fetchedWall(state, groupOverBytes(state));
}

function deleteExpired(state: State, list: JobList, retentionMs: number): void {
  const hasManyKeys = state.keys.rows.size > CACHED_KEYS;
  for (
    let deleted = 0;
    expiryOf(state, list, retentionMs) <= state.wall && state.stepsLeft-- > 0;
    deleted++
  ) {
    if (hasManyKeys && deleted % PREFETCHED === 0) prefetchDeletions(state, list);
    expireEnded(state, list.head);
  }
}
