import { MalformedBytesError } from '../../../shared/base/bytes.js';
import { RUNNING, SUCCEEDED } from '../jobs/fields.js';
import type { JobRecord } from '../jobs/record.js';
import type { State } from '../state.js';
import type { PriorityRank } from '../types.js';
import type { Flow } from './flow.js';
import type { Gate } from './gate.js';
import type { Key } from './keys.js';
import { countKey, dropUnusedFlow, reviewFunction, reviewKey, unlock } from './review.js';
import { reviewShared } from './shared.js';
import { SHARED_TIMERS } from './shared-table.js';

/* Derives counts, turns and timers of keys and gates in a restore. `snapshot/rebuild.ts` calls these functions in this order. */

const KEYS_PER_STEP = 1_024;

/**
 * Connects keys and shared limits to their functions, before any job is listed. After damage the stored turns are discarded, because their jobs
 * may be lost. Throws MalformedBytesError.
 */
export function* prepareKeys(state: State): Iterable<void> {
  const isDamaged = state.lostData !== null;
  for (const key of state.keys.rows.after(0)) {
    const flow = state.functions.get(key.functionId)?.flow ?? null;
    if (flow === null)
      throw new MalformedBytesError(`key ${key.id} refers to the missing function ${key.functionId}`);
    flow.keys++;
    state.lanes.provide(key.id);
    restoreTimer(state, key, key.id);
    if (isDamaged) key.priority = -1;
    if (key.id % KEYS_PER_STEP === 0) yield;
  }
  for (const limit of state.limits.rows.after(0)) {
    restoreTimer(state, limit, SHARED_TIMERS + limit.id);
    for (const id of limit.members) {
      const flow = state.functions.get(id)?.flow ?? null;
      if (flow === null)
        throw new MalformedBytesError(`limit ${limit.id} refers to the missing function ${id}`);
      flow.shared = limit;
    }
  }
  for (const { id, flow } of state.functions.all()) {
    if (flow === null) continue;
    restoreTimer(state, flow.gate, -id);
    if (!isDamaged) continue;
    flow.keyless.priority = -1;
    flow.runKey = 0;
  }
}

function restoreTimer(state: State, gate: Gate, timerKey: number): void {
  if (gate.dueUs !== 0) gate.timer = state.gateTimers.add(gate.dueUs, timerKey);
}

/** Counts a job in its cohort, its key and its gates. */
export function countJob(state: State, job: JobRecord): void {
  const { key, cohort } = job;
  const { flow } = job.fn;
  if (cohort !== null) cohort.references++;
  if (cohort !== null && job.state <= RUNNING) state.cohorts.setLive(cohort, job.seq, true);
  if (job.ties !== null && job.state <= RUNNING) cohort!.live++;
  if (job.ties !== null && job.state !== SUCCEEDED) cohort!.unsucceeded++;
  if (key !== null) key.references++;
  if (key !== null && job.state <= RUNNING) key.live++;
  if (flow === null || job.token === 0) return;
  if (flow.shared !== null) flow.shared.leases++;
  for (const gate of [flow.gate, key ?? flow.keyless]) {
    gate.leases++;
    if (job.isReserved) gate.reserved++;
  }
}

/** Restores the order of turns, after all jobs were counted and listed. */
export function* restoreTurns(state: State): Iterable<void> {
  if (state.lostData !== null) {
    reviewAll(state);
    return;
  }
  const waiting: { readonly turn: number; readonly flow: Flow; readonly key: Key }[] = [];
  const collect = (flow: Flow, key: Key): void => {
    if (key.priority !== -1) waiting.push({ turn: key.turn, flow, key });
  };
  for (const { flow } of state.functions.all()) if (flow !== null) collect(flow, flow.keyless);
  for (const key of state.keys.rows.after(0)) {
    const fn = state.functions.byId(key.functionId);
    collect(fn.flow!, key);
    countKey(state, fn, key);
    if (key.id % KEYS_PER_STEP === 0) yield;
  }
  for (const { flow, key } of waiting.sort((a, b) => a.turn - b.turn)) {
    flow.tiers[key.priority as PriorityRank].fairQueue.add(key);
    if (key.id % KEYS_PER_STEP === 0) yield;
  }
}

/** Reviews all gates, and removes the locks, cohorts and keys of lost jobs. */
function reviewAll(state: State): void {
  for (const cohort of state.cohorts.rows.after(0)) if (cohort.references === 0) state.cohorts.remove(cohort);
  for (const key of state.keys.rows.after(0)) {
    if (key.lock !== 0 && !state.jobs.has(key.lock)) unlock(state, key);
    reviewKey(state, state.functions.byId(key.functionId), key);
  }
  for (const fn of state.functions.all()) {
    if (fn.flow === null) continue;
    reviewKey(state, fn, fn.flow.keyless);
    reviewFunction(state, fn);
    dropUnusedFlow(state, fn);
  }
  for (const limit of state.limits.rows.after(0)) reviewShared(state, limit);
}
