import type { FunctionState } from '../functions.js';
import { RUNNING } from '../jobs/fields.js';
import { recordOf } from '../jobs/record.js';
import type { State } from '../state.js';
import type { Flow } from './flow.js';
import { HOLD } from './gate.js';
import type { Key } from './keys.js';
import { costOf } from './shared.js';
import type { SharedLimit } from './shared-table.js';

/** Maximum number of keys that one reading examines. Each further key that waits for its turn counts as one job. */
const KEYS_MAX = 1_000;
/** Maximum number of jobs whose costs one reading examines. */
const COSTS_MAX = 64;

/** Returns the number of jobs that would have a lease if workers had unlimited room. Changes nothing. */
export function demandOf(state: State, fn: FunctionState): number {
  const nowUs = state.elapsedUs;
  const leases = fn.counts[RUNNING]! + fn.reserved.size;
  if (fn.paused || fn.purging) return leases;
  const { flow } = fn;
  if (flow === null) return leases + fn.waitingCount;
  const share = flow.shared === null ? Infinity : shareOf(state, flow.shared, fn);
  const { quota, running } = fn.space;
  // As in a shared limit, a function without a lease needs a worker to get its turn.
  const inQuota = Math.max((quota.running || Infinity) - running, leases === 0 ? 1 : 0);
  const room = Math.min(flow.gate.room(flow.settings.all, nowUs), share, inQuota);
  let startable = fn.waitingCount;
  // The jobs without a key take turns too, and are already counted.
  let unread = flow.keyless.priority === -1 ? 0 : -1;
  let budget = KEYS_MAX;
  for (const { fairQueue } of flow.tiers) {
    unread += fairQueue.size;
    for (const key of fairQueue.keys()) {
      if (key === flow.keyless) continue;
      if (startable >= room || budget-- <= 0) break;
      startable += startableOf(flow, key, nowUs);
      unread--;
    }
  }
  return leases + Math.min(room, startable + unread);
}

function startableOf(flow: Flow, key: Key, nowUs: number): number {
  const jobs = Math.min(key.waiting, key.room(flow.limitOf(key), nowUs));
  return flow.settings.ordered ? Math.min(jobs, key.leases === 0 ? 1 : 0) : jobs;
}

/**
 * The part of the room in a shared limit that turns would give to a function. A function without a lease gets one slot unless the limit
 * is paused, because without a worker it would never get its turn.
 */
function shareOf(state: State, limit: SharedLimit, fn: FunctionState): number {
  if (limit.hold === HOLD.sharedPaused) return 0;
  const wants = limit.members.map((id) => ({ id, jobs: wantedBy(state, state.functions.byId(id)) }));
  let room =
    limit.hold === HOLD.open
      ? Math.min(limit.room(limit.settings, state.elapsedUs), affordable(state, limit, wants))
      : 0;
  let share = 0;
  for (const [at, { id, jobs }] of wants.sort((a, b) => a.jobs - b.jobs).entries()) {
    share = Math.min(jobs, Math.floor(room / (wants.length - at)));
    if (id === fn.id) break;
    room -= share;
  }
  return Math.max(share, fn.flow!.gate.leases === 0 ? 1 : 0);
}

/**
 * Returns the number of the next jobs that fit into the cost budget. Jobs behind the first `COSTS_MAX` have their mean cost. If the
 * budget ends earlier, each of `wants` is lowered to its jobs that fit.
 */
function affordable(
  state: State,
  limit: SharedLimit,
  wants: readonly { id: number; jobs: number }[],
): number {
  const { costMax } = limit.settings;
  if (costMax === 0) return Infinity;
  const room = limit.costs.room(limit.budget, state.elapsedUs);
  const turns = wants.map((want) => ({
    want,
    fitting: 0,
    seqs: nextJobs(state, state.functions.byId(want.id)),
  }));
  let [jobs, cost] = [0, 0];
  for (const turn of turns) {
    const { done, value: seq } = turn.seqs.next();
    if (done || turn.fitting >= turn.want.jobs) continue;
    cost += Math.min(costOf(state, limit, recordOf(state, seq)), costMax);
    if (cost > room) {
      for (const { want, fitting } of turns) want.jobs = fitting;
      return jobs;
    }
    turn.fitting++;
    if (++jobs === COSTS_MAX) break;
    turns.push(turn);
  }
  return cost === 0 ? Infinity : Math.floor((room * jobs) / cost);
}

/** Seqs of the waiting jobs without a key, and of the first job of each key that may start one. */
function* nextJobs(state: State, fn: FunctionState): Generator<number, void> {
  const flow = fn.flow!;
  for (const [priority, list] of fn.waiting.entries()) {
    for (const key of flow.tiers[priority]!.fairQueue.keys())
      if (key !== flow.keyless) yield flow.firstJob(key);
    for (let seq = list.head; seq !== 0; seq = state.jobs.next(list, seq)) yield seq;
  }
}

/** Upper bound of the jobs that the own limits of a function admit. */
function wantedBy(state: State, fn: FunctionState): number {
  const { gate, settings, waiting, held } = fn.flow!;
  const jobs = held.reduce((left, behindKeys) => left - behindKeys, fn.waitingCount + waiting);
  return fn.isClosed ? 0 : Math.min(jobs, gate.room(settings.all, state.elapsedUs));
}
