import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import { recordOf } from './record.js';
import type { JobList } from './table.js';

/*
 * Chooses the ended jobs that are deleted when `retainedJobsMax` or `retainedBytesMax` is exceeded. The jobs with one function and end
 * state form a group. A large group loses its oldest job, so that a busy function does not evict the results of the others.
 *
 * A failed job may be the only record of work that was not done. From `SINCE.failedEvictedLast` on, it is therefore evicted only if the
 * failed jobs alone exceed a limit. The other jobs then keep some room above the limit, so that callers can still read results.
 */

/** Time after the end of a job in which its caller is expected to fetch the result. */
export const FETCH_MS = 60_000;
/** Divisors of a limit: the room that failed jobs cannot take from the other jobs, and from those that ended within `FETCH_MS`. */
const ROOM = 10;
const FRESH_ROOM = 2;
/** Divisor of `retainedJobsMax`. A smaller group does not lose its old jobs for the fresh jobs of a larger one. */
const SMALL = 100;

/** The first job of a list of ended jobs that is not spared. */
export function firstCounted(state: State, list: JobList): number {
  return list.lastSpared === 0 ? list.head : state.jobs.next(list, list.lastSpared);
}

/** Wall ms at which `firstCounted` ended. That job must exist. */
export function firstEndedWall(state: State, list: JobList): number {
  if (list.lastSpared !== 0) return recordOf(state, firstCounted(state, list)).finishedWall;
  if (list.firstEndedWall === 0) {
    list.firstEndedWall = recordOf(state, list.head).finishedWall;
  }
  return list.firstEndedWall;
}

/** Number of ended jobs that count for `retainedJobsMax`. */
export function endedCount(state: State): number {
  return state.endedDefault.size + state.endedFailed.size + state.endedCustom.size - state.retained.spared;
}

/** The group that must lose a job now because of `retainedJobsMax`; null: none. */
export function groupOverCount(state: State): JobList | null {
  const max = state.settings.retainedJobsMax;
  if (endedCount(state) <= max) return null;
  const { functions } = state;
  const { byJobs } = state.retained;
  if (state.level < SINCE.failedEvictedLast) return byJobs.largest(functions);
  const { failed, others } = byJobs;
  if (failed.total > max) return failed.largest(functions);
  if (others.total <= max / ROOM) return null;
  const largest = others.largest(functions)!;
  if (isFetched(state, largest)) return largest;
  const old = others.largestOf(functions, max / SMALL, (group) => isFetched(state, group));
  return old ?? (others.total > max / FRESH_ROOM ? largest : null);
}

function isFetched(state: State, group: JobList): boolean {
  return fetchedWall(state, group) <= state.wall;
}

/** Wall ms from which the first job of the group is no longer fresh. Infinity for null. */
export function fetchedWall(state: State, group: JobList | null): number {
  return group === null ? Number.POSITIVE_INFINITY : firstEndedWall(state, group) + FETCH_MS;
}

/** The group that must lose a job at its `fetchedWall` because of `retainedBytesMax`; null: none. */
export function groupOverBytes(state: State): JobList | null {
  const max = state.settings.retainedBytesMax;
  const { byBytes } = state.retained;
  if (max === 0 || byBytes.total <= max) return null;
  const { functions } = state;
  if (state.level < SINCE.failedEvictedLast) return byBytes.largest(functions);
  const failed = byBytes.failed.total > max ? byBytes.failed.largest(functions) : null;
  const other = byBytes.others.total > max / ROOM ? byBytes.others.largest(functions) : null;
  return fetchedWall(state, failed) < fetchedWall(state, other) ? failed : other;
}
