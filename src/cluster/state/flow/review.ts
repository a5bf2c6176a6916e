import type { FunctionState } from '../functions.js';
import { RUNNING } from '../jobs/fields.js';
import { SINCE } from '../levels.js';
import { announceJob } from '../matching/availability.js';
import type { State } from '../state.js';
import type { PriorityRank } from '../types.js';
import { Flow } from './flow.js';
import { type Gate, HOLD } from './gate.js';
import type { Key } from './keys.js';
import { listOf } from './lanes.js';
import type { FlowLimit } from './types.js';

/*
 * A review follows every change of a gate or a lane. It decides whether the gate is open, and updates the turn and the timer.
 * A review never assigns a job: it adds the function to `State.opened`, and `matchAll` assigns jobs after the command.
 */

/** Returns the flow of a function, and creates it if necessary. */
export function ensureFlow(state: State, fn: FunctionState): Flow {
  if (fn.flow !== null) return fn.flow;
  state.pages.touch(fn.page);
  const flow = new Flow(state.lanes, fn.space);
  flow.gate.reserved = fn.reserved.size;
  // `counts` holds floating-point numbers. After one of them, V8 would store `leases` and `share` of every key in separate objects.
  flow.gate.leases = (fn.counts[RUNNING]! + fn.reserved.size) | 0;
  flow.keyless.reserved = flow.gate.reserved;
  flow.keyless.leases = flow.gate.leases;
  fn.flow = flow;
  reviewKey(state, fn, flow.keyless);
  return flow;
}

/** Removes the flow of a function without keys and limits. */
export function dropUnusedFlow(state: State, fn: FunctionState): void {
  if (fn.flow === null || fn.flow.keys > 0 || fn.flow.isLimited) return;
  state.pages.touch(fn.page);
  fn.flow = null;
}

/** Returns a key, and creates it if necessary. The caller must then add a job or review the key. */
export function ensureKey(state: State, fn: FunctionState, text: string): Key {
  const known = state.keys.find(fn.id, text);
  if (known !== null) return known;
  ensureFlow(state, fn).keys++;
  const key = state.keys.create(fn.id, text);
  state.lanes.provide(key.id);
  return key;
}

/** Updates the number of keys in use. Removes the key if it is not in use and no record refers to it. */
export function countKey(state: State, fn: FunctionState, key: Key): void {
  const flow = fn.flow!;
  const { isInUse } = key;
  if (isInUse !== key.isCounted) {
    key.isCounted = isInUse;
    flow.keysInUse += isInUse ? 1 : -1;
    state.keys.inUse += isInUse ? 1 : -1;
  }
  if (isInUse || key.references > 0) return;
  state.keys.remove(key);
  flow.keys--;
  dropUnusedFlow(state, fn);
}

export function reviewFunction(state: State, fn: FunctionState): void {
  const { gate, settings } = fn.flow!;
  const { all } = settings;
  const wasClosed = gate.hold !== HOLD.open;
  state.pages.touch(fn.page);
  gate.expireStarts(all, state.elapsedUs);
  gate.hold = gate.isFull(all) ? HOLD.running : gate.isAtRate(all) ? HOLD.rate : HOLD.open;
  setDue(
    state,
    gate,
    -fn.id,
    gate.hold === HOLD.rate ? gate.rateFallsUs(all, all.startsMax) : roomGrowsUs(state, gate, all),
  );
  if (wasClosed) markOpened(state, fn);
}

/** Reviews a key, or `Flow.keyless`. An unused key is removed, and the flow of the function may be removed with it. */
export function reviewKey(state: State, fn: FunctionState, key: Key): void {
  const flow = fn.flow!;
  if (key === flow.keyless) {
    state.pages.touch(fn.page);
    setTurn(state, fn, key, fn.bestKeyless());
    return;
  }
  state.keys.rows.touch(key);
  key.expireStarts(flow.limitOf(key), state.elapsedUs);
  if (key.pausedUntilUs !== 0 && key.pausedUntilUs <= state.elapsedUs) key.pausedUntilUs = 0;
  if (key.lock !== 0 && !(key.hasFailed ? flow.settings.stopAfterFailure : flow.settings.ordered))
    unlock(state, key);
  flow.setHold(key, holdOf(flow, key));
  setDue(state, key, key.id, dueOf(state, flow, key));
  setTurn(state, fn, key, key.hold === HOLD.open ? flow.firstPriority(key) : -1);
  countKey(state, fn, key);
}

/** True if a key that waits for its turn may start a job there. False only for a key that the sweep `reviewKeys` has not reached. */
export function isCurrent(flow: Flow, key: Key): boolean {
  return holdOf(flow, key) === HOLD.open && flow.firstPriority(key) === key.priority;
}

/** Releases the lock of an ordered key. The caller must review the key. */
export function unlock(state: State, key: Key): void {
  state.keys.rows.touch(key);
  key.lock = 0;
  key.lockEntry = 0;
  key.hasFailed = false;
}

function holdOf(flow: Flow, key: Key): number {
  if (key.pausedUntilUs !== 0) return HOLD.keyPaused;
  if (key.hasFailed) return HOLD.keyFailed;
  // Leases without the lock date from the time before the function was ordered.
  if (flow.settings.ordered && (key.leases > 0 || (key.lock !== 0 && key.lockEntry === 0)))
    return HOLD.keyOrder;
  const limit = flow.limitOf(key);
  return key.isFull(limit) ? HOLD.keyRunning : key.isAtRate(limit) ? HOLD.keyRate : HOLD.open;
}

/** Elapsed µs at which the gate of a key may open, or at which a key without jobs forgets its last start; 0: no such time. */
function dueOf(state: State, flow: Flow, key: Key): number {
  if (key.pausedUntilUs !== 0 || key.starts === null) return key.pausedUntilUs;
  const limit = flow.limitOf(key);
  if (key.hold === HOLD.keyRate) return key.rateFallsUs(limit, limit.startsMax);
  if (key.live === 0) return key.rateFallsUs(limit, 1);
  return key.waiting > 0 ? roomGrowsUs(state, key, limit) : 0;
}

/** Elapsed µs at which the oldest starts of an open gate expire; 0: none. Time passes only with entries, and the demand needs it. */
function roomGrowsUs(state: State, { hold, starts }: Gate, { perMs }: FlowLimit): number {
  return starts === null || hold !== HOLD.open || state.level < SINCE.openGateTimer
    ? 0
    : starts[0]! + perMs * 1000;
}

export function setDue(state: State, gate: Gate, timerKey: number, dueUs: number): void {
  if (gate.dueUs === dueUs) return;
  if (gate.timer !== 0) state.gateTimers.remove(gate.timer);
  gate.dueUs = dueUs;
  gate.timer = dueUs === 0 ? 0 : state.gateTimers.add(dueUs, timerKey);
}

/** A key keeps its turn while its priority and its share stay the same. */
function setTurn(state: State, fn: FunctionState, key: Key, priority: PriorityRank | -1): void {
  const before = key.priority;
  if (before === priority && (priority === -1 || key.share === key.leases / key.weight)) return;
  const flow = fn.flow!;
  flow.move(key, priority);
  key.turn = priority === -1 ? 0 : ++state.lastStamp;
  if (before === priority) return;
  if (flow.runKey === key.id) {
    state.pages.touch(fn.page);
    flow.runKey = 0;
  }
  announceKey(state, fn, key);
}

/** Marks the function as opened if this key may have the oldest of the jobs that can start next. */
export function announceKey(state: State, fn: FunctionState, key: Key): void {
  const { priority } = key;
  if (priority === -1 || fn.best() !== priority) return;
  const { keyless, tiers } = fn.flow!;
  if (key === keyless || tiers[priority].startable.first === listOf(key.id, priority)) markOpened(state, fn);
}

export function markOpened(state: State, fn: FunctionState): void {
  const best = fn.best();
  if (best === -1) return;
  announceJob(fn, best, fn.headOrder(best, state.jobs));
  const flow = fn.flow!;
  if (flow.isOpened) return;
  flow.isOpened = true;
  state.opened.push(fn);
}

/** Call it when the quota on running jobs has room again. That gate stores nothing: `Flow.hold` compares the leases with the quota. */
export function openNamespace(state: State, namespace: string): void {
  const startable: FunctionState[] = [];
  for (const fn of state.functions.inNamespace(namespace).values()) if (fn.best() !== -1) startable.push(fn);
  // The order of the names differs after a restore.
  for (const fn of startable.sort((a, b) => a.id - b.id)) markOpened(state, fn);
}
