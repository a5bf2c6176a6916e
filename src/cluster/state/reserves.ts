import type { FunctionState } from './functions.js';
import { SINCE } from './levels.js';
import type { QuotaLimit } from './quotas/types.js';
import { exceededByFunctions } from './quotas/use.js';
import type { CommonLimit } from './settings/setting-types.js';
import type { State } from './state.js';

/*
 * All namespaces share the limits of the cluster. A namespace that uses little of a limit may exceed it, so that no other one can
 * lock it out. The reserve lies above the limit, so a single namespace keeps its capacity. Quotas cannot replace it: a cluster need
 * not have any, and they cover only two of these limits.
 */

/** Divisors of a limit: the use that counts as little, and the reserve of all namespaces together. */
const LITTLE = 100;
const RESERVE = 10;
/** A namespace with more functions counts as having many jobs. This bounds the time of a refusal. */
const SUMMED_FUNCTIONS_MAX = 1_000;

function sum(state: State, namespace: string, countOf: (fn: FunctionState) => number): number {
  const functions = state.functions.inNamespace(namespace);
  if (functions.size > SUMMED_FUNCTIONS_MAX) return Number.POSITIVE_INFINITY;
  let total = 0;
  for (const fn of functions.values()) total += countOf(fn);
  return total;
}

const USE: Record<CommonLimit, (state: State, namespace: string) => number> = {
  jobsMax: (state, namespace) => sum(state, namespace, (fn) => fn.live),
  functionsMax: (state, namespace) => state.functions.inNamespace(namespace).size,
  keysMax: (state, namespace) => sum(state, namespace, (fn) => fn.flow?.keysInUse ?? 0),
  sessionsMax: (state, namespace) => state.sessions.byNamespace.of(namespace),
  schedulesMax: (state, namespace) => state.schedules.byNamespace.of(namespace),
  groupsMax: (state, namespace) => state.groups.byNamespace.of(namespace),
  keptJobsMax: (state, namespace) => state.groups.keptByNamespace.of(namespace),
  cohortsMax: (state, namespace) => state.cohorts.weightByNamespace.of(namespace),
  // A window stores no namespace, so the stored jobs stand for the windows.
  windowsMax: (state, namespace) => sum(state, namespace, (fn) => fn.counts.reduce((a, b) => a + b)),
};

export function useOf(state: State, limit: CommonLimit, namespace: string): number {
  return USE[limit](state, namespace);
}

/** True if the limit, of which the cluster uses `used`, has no room for `added` more in this namespace. */
export function exceeds(
  state: State,
  limit: CommonLimit,
  namespace: string,
  used: number,
  added = 1,
): boolean {
  const max = state.settings[limit];
  if (used + added <= max) return false;
  if (state.level < SINCE.namespaceReserves) return true;
  return (
    added > 0 && (used + added > max + max / RESERVE || useOf(state, limit, namespace) + added > max / LITTLE)
  );
}

/** Returns the quota or the limit that has no room for these new functions; null: none. */
export function functionsLimit(
  state: State,
  namespace: string,
  added = 1,
): QuotaLimit | 'functionsMax' | null {
  const isFull = exceeds(state, 'functionsMax', namespace, state.functions.size, added);
  return exceededByFunctions(state, namespace, added) ?? (isFull ? 'functionsMax' : null);
}
