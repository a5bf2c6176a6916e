/** The job that a group of ended jobs loses first, and whether its result is still fresh. */
import type { State } from '../state.js';
import { recordOf } from './record.js';
import { type Group, SettledJobs } from './retained.js';

/** Time after the end of a job in which its caller is expected to fetch the result. */
export const FETCH_MS = 60_000;
/** Divisor of `retainedJobsMax`. A smaller group does not lose its old jobs for the fresh jobs of a larger one. */
export const SMALL = 100;

/** The first job of a group that is not spared. */
export function firstCounted(state: State, group: Group): number {
  if (group instanceof SettledJobs) return group.first;
  return group.lastSpared === 0 ? group.head : state.jobs.next(group, group.lastSpared);
}

/** Wall ms at which `firstCounted` ended. That job must exist. */
export function firstEndedWall(state: State, group: Group): number {
  if (group instanceof SettledJobs) return group.firstEndedWall;
  if (group.lastSpared !== 0) return recordOf(state, firstCounted(state, group)).finishedWall;
  if (group.firstEndedWall === 0) {
    group.firstEndedWall = recordOf(state, group.head).finishedWall;
  }
  return group.firstEndedWall;
}

export function isFetched(state: State, group: Group): boolean {
  return fetchedWall(state, group) <= state.wall;
}

/** Wall ms from which the first job of the group is no longer fresh. Infinity for null. */
export function fetchedWall(state: State, group: Group | null): number {
  return group === null ? Number.POSITIVE_INFINITY : firstEndedWall(state, group) + FETCH_MS;
}
