import type { FunctionState } from '../functions.js';
import type { Ties } from '../groups/format.js';
import { removeMember } from '../groups/members.js';
import { FAILED, FIRST_COHORT, FIRST_KEY, JOBS_PER_PAGE, SUCCEEDED } from '../jobs/fields.js';
import type { JobRecord } from '../jobs/record.js';
import { SINCE } from '../levels.js';
import { exceeds } from '../reserves.js';
import type { State } from '../state.js';
import type { PriorityRank } from '../types.js';
import type { Flow } from './flow.js';
import type { Key } from './keys.js';
import { listOf } from './lanes.js';
import { CACHED_KEYS, PREFETCHED, prefetchStarts } from './prefetch.js';
import {
  announceKey,
  countKey,
  ensureKey,
  isCurrent,
  openNamespace,
  reviewFunction,
  reviewKey,
  unlock,
} from './review.js';
import { charge, costOf, reviewShared } from './shared.js';
import { KEY_PAUSE_MS_MAX } from './types.js';

/* The effects of each step in the life of a job on keys, cohorts and gates. No function here runs for a job that uses none. */

/**
 * With more than `RUN_JOBS` waiting jobs and `RUN_KEYS` keys that take turns, the pages of the keys' next jobs may not fit into
 * memory together. A key then keeps its turn for up to `RUN_LENGTH` jobs of one page, so that fewer starts load a page from disk.
 */
const RUN_JOBS = 100_000;
const RUN_KEYS = 1_000;
const RUN_LENGTH = 16;

export function isKeyInUse(state: State, fn: FunctionState | null, text: string): boolean {
  return fn !== null && state.keys.find(fn.id, text)?.isCounted === true;
}

/** True if `keysMax` allows no further key after `more` new ones. Never true after damage, for the reason given at `countedJobs`. */
export function keysFull(state: State, namespace: string, more = 0): boolean {
  return state.lostData === null && exceeds(state, 'keysMax', namespace, state.keys.inUse, more + 1);
}

/** Counts a new job with a key, a schedule or ties, and returns the value of its `U_OWNER`. */
export function takeOwner(
  state: State,
  seq: number,
  fn: FunctionState,
  text: string,
  scheduleId: string,
  ties: Ties | null,
): number {
  const key = text === '' ? null : ensureKey(state, fn, text);
  if (key !== null) {
    key.references++;
    if (key.live++ === 0) countKey(state, fn, key);
    if (scheduleId === '' && ties === null) return FIRST_KEY + key.id;
  }
  const cohort = state.cohorts.intern(fn.id, key?.id ?? 0, scheduleId, ties);
  cohort.references++;
  state.cohorts.setLive(cohort, seq, true);
  return FIRST_COHORT + cohort.id;
}

/** Call it before the record of a job with a key or a cohort is removed. */
export function releaseOwner(state: State, job: JobRecord): void {
  const { fn, key, cohort } = job;
  if (job.ties !== null) removeMember(state, job);
  if (cohort !== null && --cohort.references === 0) state.cohorts.remove(cohort);
  if (key === null) return;
  key.references--;
  if (key.lock === job.seq) {
    unlock(state, key);
    reviewKey(state, fn, key);
  } else if (key.references === 0) {
    countKey(state, fn, key);
  }
}

/** Adds a queued job to its lane. For a job without a key, the caller must have added it to the lists of its function. */
export function joinLane(state: State, job: JobRecord): void {
  const { fn, priority } = job;
  const flow = fn.flow!;
  const key = job.key ?? flow.keyless;
  if (job.key !== null) {
    const entry = flow.add(key, priority, job.order, job.seq);
    job.laneEntry = entry;
    if (notesOrder(state, flow) && job.seq > key.newestInLine) {
      state.keys.rows.touch(key);
      key.newestInLine = job.seq;
    }
    if (entry !== key.lockEntry && entry !== state.lanes.head(listOf(key.id, priority))) return;
  } else if (fn.head(priority, state.jobs) !== job.seq) {
    return;
  }
  const hadTurn = key.priority === priority;
  reviewKey(state, fn, key);
  if (hadTurn) announceKey(state, fn, key);
}

function notesOrder({ level }: State, { settings }: Flow): boolean {
  return settings.ordered && level >= SINCE.overtakenJobs;
}

/** Removes a job from its lane. For a job without a key, the caller must have removed it from the lists of its function. */
export function leaveLane(state: State, job: JobRecord): void {
  const { fn, key } = job;
  if (key !== null) fn.flow!.remove(key, job.priority, job.laneEntry);
  reviewKey(state, fn, key ?? fn.flow!.keyless);
}

/**
 * Seq of the job that starts next at the function's best priority. If changed limits no longer admit the key whose turn it is,
 * reviews that key and returns 0: the caller must choose again.
 */
export function chooseJob(state: State, fn: FunctionState, priority: PriorityRank): number {
  const flow = fn.flow!;
  const running = flow.runKey === 0 ? null : state.keys.rows.get(flow.runKey);
  const key = running?.priority === priority ? running : flow.tiers[priority].fairQueue.first;
  if (flow.keys > CACHED_KEYS && state.lastToken % PREFETCHED === 0) prefetchStarts(state, key, priority);
  if (key === flow.keyless) return fn.head(priority, state.jobs);
  if (isCurrent(flow, key)) return flow.firstJob(key);
  reviewKey(state, fn, key);
  return 0;
}

/** Takes the slots for a new lease, and the lock of an ordered key. */
export function takeSlots(state: State, job: JobRecord): void {
  const { fn, key, isReserved } = job;
  const flow = fn.flow!;
  if (key !== null && flow.settings.ordered) {
    state.keys.rows.touch(key);
    key.lock = job.seq;
  }
  if (!isReserved) countStart(state, job);
  changeSlots(state, job, 1, isReserved ? 1 : 0);
  if (key !== null) continueRun(flow, key, job.seq);
}

/** Turns the reservation of a job into a start. */
export function startSlots(state: State, job: JobRecord): void {
  countStart(state, job);
  changeSlots(state, job, 0, -1);
}

/** Releases the slots of a lease. The job must still have its token, and its namespace must no longer count it. */
export function releaseSlots(state: State, job: JobRecord): void {
  const { name, running, quota } = job.fn.space;
  changeSlots(state, job, -1, job.isReserved ? -1 : 0);
  if (running + 1 === quota.running) openNamespace(state, name);
}

function countStart(state: State, job: JobRecord): void {
  const { fn, key } = job;
  const flow = fn.flow!;
  if (flow.shared !== null) charge(state, flow.shared, job);
  state.pages.touch(fn.page);
  flow.gate.countStart(flow.settings.all, state.elapsedUs);
  if (key === null) return;
  state.keys.rows.touch(key);
  key.countStart(flow.limitOf(key), state.elapsedUs);
}

/** Takes back the start at `startedUs` of a job that has returned to its queue without having run. */
export function refundStart(state: State, job: JobRecord, startedUs: number): void {
  const { fn, key } = job;
  const { flow } = fn;
  if (flow === null || state.level < SINCE.returnedStartsFree || startedUs <= state.limitsChangedUs) return;
  const { shared } = flow;
  state.pages.touch(fn.page);
  flow.gate.uncount(flow.settings.all, startedUs, 1);
  if (key !== null) {
    state.keys.rows.touch(key);
    key.uncount(flow.limitOf(key), startedUs, 1);
  }
  if (shared !== null) {
    state.limits.rows.touch(shared);
    shared.uncount(shared.settings, startedUs, 1);
    if (shared.settings.costMax !== 0)
      shared.costs.uncount(shared.budget, startedUs, costOf(state, shared, job));
  }
  // This reviews all three gates.
  changeSlots(state, job, 0, 0);
}

function changeSlots(state: State, job: JobRecord, leases: number, reserved: number): void {
  const { fn } = job;
  const { gate, keyless, shared } = fn.flow!;
  const key = job.key ?? keyless;
  gate.leases += leases;
  gate.reserved += reserved;
  key.leases += leases;
  key.reserved += reserved;
  reviewKey(state, fn, key);
  reviewFunction(state, fn);
  if (shared === null) return;
  shared.leases += leases;
  reviewShared(state, shared);
}

/** Decides whether a key keeps its turn after the job `seq`. The page of the function must have been touched. */
function continueRun(flow: Flow, key: Key, seq: number): void {
  flow.runLength = flow.runKey === key.id ? flow.runLength + 1 : 1;
  const continues =
    key.priority !== -1 &&
    flow.runLength < RUN_LENGTH &&
    flow.waiting > RUN_JOBS &&
    flow.tiers[key.priority].fairQueue.size > RUN_KEYS &&
    Math.floor(flow.firstJob(key) / JOBS_PER_PAGE) === Math.floor(seq / JOBS_PER_PAGE);
  flow.runKey = continues ? key.id : 0;
}

/** Call it when a job with this key has entered its end state, or leaves for another function. */
export function endInKey(state: State, job: JobRecord, key: Key): void {
  const { fn } = job;
  const hasLock = key.lock === job.seq;
  if (hasLock && job.state === FAILED && fn.flow!.settings.stopAfterFailure) {
    state.keys.rows.touch(key);
    key.hasFailed = true;
  } else if (hasLock) {
    unlock(state, key);
  }
  if (notesOrder(state, fn.flow!)) {
    state.keys.rows.touch(key);
    if (job.state <= SUCCEEDED) key.newestGone = Math.max(key.newestGone, job.seq);
    if (key.waiting + key.leases === 0 && (key.lock === 0 || key.hasFailed)) key.newestInLine = 0;
  }
  if (--key.live === 0 || hasLock) reviewKey(state, fn, key);
}

/** Call it before an ended job with this key is queued again. A failed job that blocks the key stays its first job. */
export function retryInKey(state: State, job: JobRecord, key: Key): void {
  state.keys.rows.touch(key);
  key.live++;
  if (key.lock === job.seq) key.hasFailed = false;
  reviewKey(state, job.fn, key);
}

/** Pauses the key of a job at the request of its worker. A longer pause stays. */
export function pauseKeyOf(state: State, { fn, key }: JobRecord, pauseMs: number): void {
  if (key === null) return;
  state.keys.rows.touch(key);
  key.pausedUntilUs = Math.max(
    key.pausedUntilUs,
    state.elapsedUs + Math.min(pauseMs, KEY_PAUSE_MS_MAX) * 1000,
  );
  reviewKey(state, fn, key);
}
