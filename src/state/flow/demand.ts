import type { FunctionState } from '../functions.js';
import { RUNNING } from '../jobs/fields.js';
import type { Flow } from './flow.js';
import type { Key } from './keys.js';

/** Maximum number of keys that one reading examines. Each further key that waits for its turn counts as one job. */
const KEYS_MAX = 1_000;

/** Returns the number of jobs that would have a lease if workers had unlimited room. Changes nothing, and reads no job. */
export function demandOf(fn: FunctionState, nowUs: number): number {
  const leases = fn.counts[RUNNING]! + fn.reserved.size;
  if (fn.paused || fn.purging) return leases;
  const { flow } = fn;
  if (flow === null) return leases + fn.waitingCount;
  const room = flow.gate.room(flow.settings.all, nowUs);
  let startable = fn.waitingCount;
  // The jobs without a key take turns too, and are already counted.
  let unread = flow.keyless.priority === -1 ? 0 : -1;
  let budget = KEYS_MAX;
  for (const { turns } of flow.tiers) {
    unread += turns.size;
    for (const key of turns.keys()) {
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
