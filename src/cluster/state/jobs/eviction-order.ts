import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import { recordOf } from './record.js';
import { type Group, type RetainedJobs, SettledJobs } from './retained.js';

/*
 * Chooses the ended jobs that are deleted when `retainedJobsMax` or `retainedBytesMax` is exceeded. A large group loses its oldest job,
 * so that a busy function does not evict the results of the others.
 *
 * A job that needs attention may be the only record of work that was not done. These limits therefore neither count nor delete it:
 * see `failure-room.ts`. Below `SINCE.failuresStay`, such jobs are evicted if they alone exceed a limit, and the other jobs keep a part
 * of that limit.
 */

/** Time after the end of a job in which its caller is expected to fetch the result. */
export const FETCH_MS = 60_000;
/** Divisor of `retainedJobsMax`. A smaller group does not lose its old jobs for the fresh jobs of a larger one. */
const SMALL = 100;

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

/** Number of ended jobs that count for `retainedJobsMax`. */
export function endedCount(state: State): number {
  const { spared, byJobs } = state.retained;
  const uncounted = spared + (state.level < SINCE.failuresStay ? 0 : byJobs.attention.total);
  return state.endedDefault.size + state.endedFailed.size + state.endedCustom.size - uncounted;
}

/** Size of the ended jobs that counts for `retainedBytesMax`. */
export function endedBytes({ level, retained }: State): number {
  const { byBytes, files } = retained;
  if (level >= SINCE.failuresStay) return byBytes.others.total + byBytes.settled.total;
  return byBytes.total - (level < SINCE.attentionEvictedLast ? 0 : files.total);
}

/** The group that must lose a job now because of `retainedJobsMax`; null: none. */
export function groupOverCount(state: State): Group | null {
  const max = state.settings.retainedJobsMax;
  if (endedCount(state) <= max) return null;
  const { functions, level } = state;
  const { byJobs } = state.retained;
  if (level < SINCE.failedEvictedLast) return byJobs.largest(functions, 'failed');
  const { guarded, rest, largest } = partsOf(state, byJobs, max);
  if (guarded !== null || largest === null) return guarded;
  if (isFetched(state, largest)) return largest;
  const isOld = (group: Group): boolean => isFetched(state, group);
  const old = byJobs.others.largestOf(functions, max / SMALL, isOld);
  if (level < SINCE.attentionEvictedLast) return old ?? (rest > max / 2 ? largest : null);
  return byJobs.settled.largestOf(functions, max / SMALL, isOld) ?? old ?? largest;
}

/** The group that must lose a job at its `fetchedWall` because of `retainedBytesMax`; null: none. */
export function groupOverBytes(state: State): Group | null {
  const max = state.settings.retainedBytesMax;
  const { byBytes } = state.retained;
  if (max === 0 || endedBytes(state) <= max) return null;
  if (state.level < SINCE.failedEvictedLast) return byBytes.largest(state.functions, 'failed');
  const { guarded, largest } = partsOf(state, byBytes, max);
  return fetchedWall(state, guarded) < fetchedWall(state, largest) ? guarded : largest;
}

/**
 * For an exceeded limit: the largest group of protected jobs if these alone exceed it, the amount of the other jobs, and their largest
 * group if they exceed their room. Below `SINCE.attentionEvictedLast` all failed jobs are protected, and the room is a tenth.
 */
function partsOf(
  { functions, level }: State,
  measure: RetainedJobs['byJobs'],
  max: number,
): { guarded: Group | null; rest: number; largest: Group | null } {
  const { failed, others, attention, settled } = measure;
  const isOlder = level < SINCE.attentionEvictedLast;
  const last = isOlder ? failed : attention;
  const guarded = level < SINCE.failuresStay && last.total > max ? last.largest(functions) : null;
  const rest = others.total + (isOlder ? 0 : settled.total);
  if (rest <= max / (isOlder ? 10 : 2)) return { guarded, rest, largest: null };
  return {
    guarded,
    rest,
    largest: isOlder ? others.largest(functions) : measure.largest(functions, 'settled'),
  };
}

/** Size of the blobs that give way to new ones: those of jobs that need attention, beyond `retainedBytesMax`. Only at level 10. */
export function spareBlobBytes({ level, settings, retained }: State): number {
  const max = settings.retainedBytesMax;
  const givesWay = level >= SINCE.attentionEvictedLast && level < SINCE.failuresStay && max !== 0;
  return givesWay ? Math.max(0, retained.files.total - max) : 0;
}

/** The group that must lose a job now because new blobs need the room of its spare ones; null: none. */
export function groupOverFiles(state: State): Group | null {
  const isFull = state.blobs.bytes > state.settings.blobsTotalBytesMax;
  return isFull && spareBlobBytes(state) > 0 ? state.retained.files.largest(state.functions) : null;
}

function isFetched(state: State, group: Group): boolean {
  return fetchedWall(state, group) <= state.wall;
}

/** Wall ms from which the first job of the group is no longer fresh. Infinity for null. */
export function fetchedWall(state: State, group: Group | null): number {
  return group === null ? Number.POSITIVE_INFINITY : firstEndedWall(state, group) + FETCH_MS;
}
