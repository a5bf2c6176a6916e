import { releaseBlobs } from '../blobs/blob-claims.js';
import { endInKey, releaseOwner } from '../flow/job-steps.js';
import { type FunctionState, TOTAL } from '../functions.js';
import { awaitedEnding, endingOf, isUnmet, noteEnding, outcomeWord } from '../groups/conditions.js';
import { noteGuestEnding, removeGuest } from '../groups/guests.js';
import { endMember, mustKeep, reviewKept } from '../groups/members.js';
import { SINCE } from '../levels.js';
import { firstEnded } from '../old/eviction-order.js';
import { countUse } from '../quotas/use.js';
import { repetitionDigestOfJob } from '../repeats/repetition.js';
import type { State } from '../state.js';
import { endSteps, lingerForChildren, removeSteps } from '../steps/ending.js';
import { settleUnread } from '../steps/unread.js';
import { mixId, mixText } from '../tables/hash.js';
import { FOLLOWED_RETENTION_MS_MIN, type QueueDefaults } from '../types.js';
import { takeStanding } from '../unique/rivals.js';
import { setTimer } from './due.js';
import { awaitsRepair, countEnded, listEnded, unlistEnded } from './ended-lists.js';
import { groupOverCount } from './eviction-order.js';
import { type EvictionCause, evictionsOf } from './evictions.js';
import { NO_WAITERS } from './extras.js';
import { noteFailure } from './failure-handler.js';
import { CANCELLED, FAILED, FLAG_FOREGROUND, FLAG_KEPT, FLAG_SPARED, SUCCEEDED } from './fields.js';
import { firstCounted } from './first-ended.js';
import { addToTotal, clearRunner, enterState } from './lifecycle.js';
import { type JobRecord, recordOf } from './record.js';
import { type Group, SettledJobs } from './retained.js';
import { defaultsOf } from './retry-policy.js';

/*
 * Ended jobs (see lifecycle.ts for all states of a job): they are kept for their retention, or deleted earlier when a limit
 * is reached. A tombstone replaces a deleted record, so that repeated submissions and outcomes are still recognised.
 */

/** Ends a job that is in no list and has no timer. `next` is the end state. The cursor `job` may be invalid afterwards. */
export function end(state: State, job: JobRecord, next: number): void {
  enterState(state, job, next);
  countUse(state, job, -1);
  job.order = ++state.lastOrder;
  job.finishedWall = state.wall;
  job.dueUs = 0;
  // A job that is revived must still wait for its time.
  if (job.ties === null || !isUnmet(endingOf(job))) job.runAtWall = 0;
  const { extras } = job;
  if (extras !== null) {
    extras.cancelDueUs = 0;
    extras.waiters = NO_WAITERS;
    extras.droppable = false;
    if (extras.uniqueKey !== '') {
      state.uniqueKeys.remove(mixText(extras.uniqueKey, job.fn.id), job.seq);
    }
    if (extras.journal !== null) settleUnread(state, job);
  }
  addToTotal(
    state,
    job.fn,
    next === SUCCEEDED
      ? TOTAL.succeeded
      : next === FAILED
        ? TOTAL.failed
        : next === CANCELLED
          ? TOTAL.cancelled
          : TOTAL.expired,
  );
  if (job.cohort !== null) state.cohorts.setLive(job.cohort, job.seq, false);
  if (job.key !== null) endInKey(state, job, job.key);
  if (next !== SUCCEEDED) noteUnsuccessful(state, job);
  if (next === FAILED) noteFailure(state, job);
  const defaults = defaultsOf(job);
  if (defaults !== null) takeDefaultRetention(state, job, defaults);
  if (extras !== null && job.hasSteps) lingerForChildren(state, job);
  if (job.ties !== null) {
    endMember(state, job);
    // Predecessors that are no longer kept have joined the lists meanwhile, and a restore sorts the lists by `order`.
    job.order = ++state.lastOrder;
  }
  if (job.ties !== null || state.predecessors.get(job.seq) !== undefined || state.guests.has(job.seq)) {
    noteEnding(state, job.seq, awaitedEnding(job));
    noteGuestEnding(state, job.seq, endingOf(job));
    if (mustKeep(state, job)) job.flags |= FLAG_KEPT;
  }
  if (job.fn.keepsEnded) job.flags |= FLAG_KEPT;
  if (extras !== null && job.hasSteps) endSteps(state, job);
  listEnded(state, job);
  state.ends.add(job);
  state.effects.job(job.seq, 'ended');
  if (job.isKept) return;
  if (retentionOf(state, job) === 0) {
    replaceByTombstone(state, job);
    return;
  }
  setTimer(state, job);
  const group = groupOverCount(state);
  if (group !== null) evictOverCount(state, group);
}

function noteUnsuccessful(state: State, job: JobRecord): void {
  if (state.level >= SINCE.overtakenJobs) takeStanding(state, job);
  const own = job.ownRetentionMs;
  if (state.level < SINCE.failuresKeepRetention || own < 0 || !awaitsRepair(job)) return;
  if (own >= (failedRetentionOf(state, job.fn, defaultsOf(job)) ?? state.settings.failedRetentionMs)) return;
  job.ensureExtras().resultRetentionMs = own;
  job.setOwnRetention(-1);
}

/** The default of a function for its failed jobs. A definition gives its retention of results there, so that can only be longer. */
export function failedRetentionOf(
  state: State,
  fn: FunctionState,
  defaults = fn.defaults,
): number | undefined {
  const ms = defaults?.failedRetentionMs;
  if (state.level < SINCE.failuresKeepRetention || fn.defaultsByHand?.failedRetentionMs !== undefined)
    return ms;
  return ms !== undefined && ms >= state.settings.failedRetentionMs ? ms : undefined;
}

/** Gives an ended job the retention of its function. It then has a timer, because the lists of ended jobs have one retention each. */
function takeDefaultRetention(state: State, job: JobRecord, defaults: QueueDefaults): void {
  const ms = awaitsRepair(job) ? failedRetentionOf(state, job.fn, defaults) : defaults.retentionMs;
  if (ms === undefined || job.ownRetentionMs >= 0) return;
  job.setOwnRetention((job.flags & FLAG_FOREGROUND) === 0 ? ms : Math.max(ms, FOLLOWED_RETENTION_MS_MIN));
  if (job.state !== SUCCEEDED) job.ensureExtras().hasDefaultRetention = true;
}

/** Retention of the job in milliseconds: its own, or the default for its state. */
function retentionOf(state: State, job: JobRecord): number {
  const own = job.ownRetentionMs;
  if (own >= 0) return own;
  return awaitsRepair(job) ? state.settings.failedRetentionMs : state.settings.retentionMs;
}

/** Evicts a job of the result of `groupOverCount`. */
export function evictOverCount(state: State, group: Group): void {
  if (state.level >= SINCE.evictionFromLargest) evictFrom(state, group, 'limits.retained-jobs-max');
  else deleteEnded(state, firstEnded(state));
}

/** Deletes the oldest job of a group. A job that stops its key is spared instead, because its deletion would continue the key. */
export function evictFrom(state: State, group: Group, cause: EvictionCause): void {
  const job = recordOf(state, firstCounted(state, group));
  if (state.level < SINCE.keyStopperSpared || !job.stopsKey) {
    evict(state, job, cause);
    return;
  }
  state.pages.touch(job.page);
  countEnded(state, job, -1);
  // Spared jobs are the first of their list, which a settled job need not be.
  if (group instanceof SettledJobs) job.ensureExtras().hasStoppedKey = true;
  else job.flags |= FLAG_SPARED;
  countEnded(state, job, 1);
}

/** Deletes an ended job before its retention ends, and counts that. */
export function evict(state: State, job: JobRecord, cause: EvictionCause): void {
  if (state.level >= SINCE.jobRepairs && job.state === FAILED) {
    state.pages.touch(job.fn.page);
    job.fn.failedEvicted++;
  }
  if (state.level >= SINCE.attentionEvictedLast && job.state === SUCCEEDED) {
    state.pages.touch(job.fn.page);
    job.fn.evictedResult = { finishedWall: job.finishedWall, cause };
  }
  if (state.level >= SINCE.evictedTimes) noteEvicted(state, job);
  if (state.level >= SINCE.failedEvictedLast) {
    const isFailed = state.level < SINCE.attentionEvictedLast ? job.state === FAILED : job.isUnacknowledged;
    const evictions = evictionsOf(state.evictions, cause, isFailed);
    evictions.jobs++;
    evictions.lastWall = state.wall;
    evictions.lastKeptMs = state.wall - job.finishedWall;
  }
  deleteEnded(state, job.seq);
}

function noteEvicted(state: State, job: JobRecord): void {
  const { fn, finishedWall } = job;
  state.pages.touch(fn.page);
  let times = fn.evictedTimes?.find((one) => one.state === job.state);
  if (times === undefined) {
    times = { state: job.state, finishedWall: 0, dueWall: 0 };
    fn.evictedTimes = [...(fn.evictedTimes ?? []), times];
  }
  times.finishedWall = Math.max(times.finishedWall, finishedWall);
  times.dueWall = Math.max(times.dueWall, finishedWall + retentionOf(state, job));
}

/** Deletes a job at the end of its retention, unless a restore holds its function. */
export function expireEnded(state: State, seq: number): void {
  if (state.restoredWall !== 0) {
    const job = recordOf(state, seq);
    if (job.fn.keepsEnded && reviewKept(state, job)) return;
  }
  deleteEnded(state, seq);
}

/** Deletes an ended job and reports it to its watchers. */
export function deleteEnded(state: State, seq: number): void {
  state.effects.job(seq, 'deleted');
  replaceByTombstone(state, recordOf(state, seq));
}

/** Returns false if the job is not unacknowledged. */
export function acknowledgeFailure(state: State, job: JobRecord): boolean {
  if (!job.isUnacknowledged) return false;
  state.pages.touch(job.page);
  state.failureGroups.countUnacknowledged(job, -1);
  countUse(state, job, -1);
  const isCounted = !job.isKept && !job.isSpared;
  if (isCounted) countEnded(state, job, -1);
  job.ensureExtras().isFailureAcknowledged = true;
  if (isCounted) countEnded(state, job, 1);
  job.revision = state.index;
  return true;
}

/** Replaces the record of an ended job by a tombstone. */
function replaceByTombstone(state: State, job: JobRecord): void {
  state.pages.touch(job.page);
  unlistEnded(state, job);
  state.ends.remove(job);
  const a = job.idWord(0);
  const b = job.idWord(1);
  const c = job.idWord(2);
  const d = job.idWord(3);
  const was = job.state;
  state.dedupe.add(
    state.wall,
    state.settings,
    a,
    b,
    c,
    d,
    job.seq,
    was,
    job.lastToken,
    job.lastToken === 0 ? job.revision : job.lastRevision,
    repetitionDigestOfJob(state, job),
    outcomeWord(job),
    state.level < SINCE.scopeChecks ? null : job.fn.namespace,
  );
  clearRunner(state, job);
  state.ids.remove(mixId(a, b, c, d), job.seq);
  job.fn.counts[was] = job.fn.counts[was]! - 1;
  state.byState[was] = state.byState[was]! - 1;
  const { extras } = job;
  if (extras !== null) releaseBlobs(state, extras);
  if (extras?.journal) removeSteps(state, job);
  if (job.key !== null || job.cohort !== null) releaseOwner(state, job);
  if (state.guests.has(job.seq)) removeGuest(state, job.seq);
  state.jobs.remove(job);
}
