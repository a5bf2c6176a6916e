import { ulidOf } from '../encoding/ulid-words.js';
import type { FunctionState } from '../functions.js';
import { QUEUED } from '../jobs/fields.js';
import { findRecord, type JobRecord, recordOf } from '../jobs/record.js';
import type { State } from '../state.js';
import { type Flow, PRIORITIES } from './flow.js';
import { type Gate, HOLD } from './gate.js';
import { Key } from './keys.js';
import { listOf } from './lanes.js';
import type { SharedLimit } from './shared-table.js';
import {
  type FlowLimit,
  type FlowView,
  HELD_REASONS,
  type Held,
  type KeyPage,
  type KeyQuery,
  type KeyView,
  type SharedView,
} from './types.js';

/** Loading a page of jobs from disk uses as much of a listing's budget as examining this number of records. */
const LOAD_COST = 256;
const NOTHING = { used: 0, max: 0, perMs: 0, untilWall: 0, blockedBy: '' };

/** Null if the function has neither limits nor keys in use. */
export function flowView(state: State, fn: FunctionState): FlowView | null {
  const { flow } = fn;
  if (flow === null || (flow.keysInUse === 0 && !flow.isLimited)) return null;
  const heldBy = flow.held.slice();
  const byKeys = heldBy.reduce((sum, jobs) => sum + jobs, 0);
  const isOpen = flow.hold === HOLD.open;
  const held = isOpen ? byKeys : flow.waiting + fn.waitingCount;
  if (!isOpen) heldBy[flow.hold] = held - byKeys;
  const { all, perKey, ordered, stopAfterFailure } = flow.settings;
  const view = { all, perKey, ordered, stopAfterFailure, keys: flow.keysInUse, held, heldBy };
  return flow.shared === null ? view : { ...view, shared: sharedView(state, flow.shared) };
}

function sharedView(state: State, limit: SharedLimit): SharedView {
  const { name, settings, leases: running } = limit;
  const [starts, cost] = [
    limit.usedAt(settings, state.elapsedUs),
    limit.costs.usedAt(settings, state.elapsedUs),
  ];
  return { name, ...settings, running, starts, cost, pausedUntilWall: wallOf(state, limit.pausedUntilUs) };
}

export function heldOfJob(state: State, job: JobRecord): Held | undefined {
  const { flow } = job.fn;
  if (flow === null || job.state !== QUEUED || job.token !== 0) return undefined;
  return heldOfKey(state, flow, job.key ?? flow.keyless) ?? undefined;
}

function heldOfKey(state: State, flow: Flow, key: Key): Held | null {
  if (key.hold !== HOLD.open) return heldAt(state, key, flow.limitOf(key), key.lock);
  const { gate, shared, space } = flow;
  if (gate.hold !== HOLD.open) return heldAt(state, gate, flow.settings.all, 0);
  if (shared === null || shared.hold === HOLD.open)
    return space.isFull
      ? { ...NOTHING, reason: 'quota-running', used: space.running, max: space.quota.running }
      : null;
  const held = { ...heldAt(state, shared, shared.settings, 0), sharedLimit: shared.name };
  return shared.hold === HOLD.sharedCost
    ? { ...held, used: shared.costs.rateUsed, max: shared.settings.costMax }
    : held;
}

function heldAt(state: State, gate: Gate, limit: FlowLimit, lock: number): Held {
  const reason = HELD_REASONS[gate.hold]!;
  const held: Held = { ...NOTHING, reason };
  const untilWall = wallOf(state, gate.dueUs);
  switch (reason) {
    case 'running':
    case 'key-running':
    case 'shared-running':
      return { ...held, used: gate.leases, max: limit.runningMax };
    case 'rate':
    case 'key-rate':
    case 'shared-rate':
    case 'shared-cost':
      return { ...held, used: gate.rateUsed, max: limit.startsMax, perMs: limit.perMs, untilWall };
    case 'key-paused':
    case 'shared-paused':
      return { ...held, untilWall };
    default: {
      const job = findRecord(state, lock);
      return job === null ? held : { ...held, blockedBy: ulidOf((word) => job.idWord(word)) };
    }
  }
}

function wallOf(state: State, us: number): number {
  return us === 0 ? 0 : Math.ceil(state.wall + (us - state.elapsedUs) / 1000);
}

export function findKeyView(state: State, namespace: string, name: string, text: string): KeyView {
  const fn = state.functions.find(namespace, name);
  const key = fn === null ? null : state.keys.find(fn.id, text);
  return keyView(state, fn?.flow ?? null, key ?? new Key(0, 0, text));
}

function keyView(state: State, flow: Flow | null, key: Key): KeyView {
  return {
    key: key.text,
    scheduled: key.live - key.waiting - key.leases,
    waiting: key.waiting,
    running: key.leases,
    oldestWaitingWall: key.waiting === 0 ? 0 : oldestWaitingWall(state, key),
    limit: key.limit,
    weight: key.weight,
    pausedUntilWall: wallOf(state, key.pausedUntilUs),
    held: flow === null ? null : heldOfKey(state, flow, key),
  };
}

function oldestWaitingWall(state: State, key: Key): number {
  const { lanes } = state;
  let oldest = 0;
  for (const priority of PRIORITIES) {
    const head = lanes.head(listOf(key.id, priority));
    if (head !== 0 && (oldest === 0 || lanes.order(head) < lanes.order(oldest))) oldest = head;
  }
  return recordOf(state, lanes.seq(oldest)).queuedWall;
}

/** Lists the keys in use, ascending by id. */
export function listKeys(state: State, query: KeyQuery): KeyPage {
  const keys: KeyView[] = [];
  const fn = state.functions.find(query.namespace, query.function);
  if (fn === null || fn.flow === null) return { keys, next: 0 };
  const { spill } = state.jobs;
  const { loads } = spill;
  let examined = 0;
  for (const key of state.keys.rows.after(query.after)) {
    if (key.functionId === fn.id && key.isCounted) keys.push(keyView(state, fn.flow, key));
    if (keys.length === fn.flow.keysInUse) break;
    const cost = ++examined + (spill.loads - loads) * LOAD_COST;
    if (keys.length >= query.pageSize || cost >= query.budget) return { keys, next: key.id };
  }
  return { keys, next: 0 };
}
