import { SINCE } from '../levels.js';
import { oldGroupOverBytes, oldGroupOverCount } from '../old/eviction-order.js';
import type { Namespace } from '../quotas/table.js';
import type { State } from '../state.js';
import { fetchedWall, isFetched, SMALL } from './first-ended.js';
import type { Group, RetainedJobs } from './retained.js';

/*
 * Chooses the ended jobs that are deleted when `retainedJobsMax` or `retainedBytesMax` is exceeded. A large group loses its oldest job,
 * so that a busy function does not evict the results of the others. Many functions could share that load, so quotas first
 * choose the namespace.
 *
 * A job that needs attention may be the only record of work that was not done. These limits therefore neither count nor delete it:
 * see `failure-room.ts`. Below `SINCE.failuresStay`, such jobs are evicted if they alone exceed a limit, and the other jobs keep a part
 * of that limit.
 */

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
  if (level < SINCE.attentionEvictedLast) return oldGroupOverCount(state);
  const space = largestNamespace(state, 'endedJobs', endedCount(state));
  const { guarded, largest } = partsOf(state, byJobs, max, space);
  if (guarded !== null || largest === null) return guarded;
  if (isFetched(state, largest)) return largest;
  const isOld = (group: Group): boolean => isFetched(state, group);
  const old = byJobs.others.largestOf(functions, max / SMALL, isOld, space);
  return byJobs.settled.largestOf(functions, max / SMALL, isOld, space) ?? old ?? largest;
}

/** The group that must lose a job at its `fetchedWall` because of `retainedBytesMax`; null: none. */
export function groupOverBytes(state: State): Group | null {
  const max = state.settings.retainedBytesMax;
  const { byBytes } = state.retained;
  if (max === 0 || endedBytes(state) <= max) return null;
  if (state.level < SINCE.attentionEvictedLast) return oldGroupOverBytes(state);
  const { guarded, largest } = partsOf(
    state,
    byBytes,
    max,
    largestNamespace(state, 'endedBytes', endedBytes(state)),
  );
  return fetchedWall(state, guarded) < fetchedWall(state, largest) ? guarded : largest;
}

/** The namespace with quotas that has the largest part of `total`. Null if the namespaces without quotas together have as much. */
function largestNamespace(
  { namespaces }: State,
  amount: 'endedJobs' | 'endedBytes',
  total: number,
): Namespace | null {
  if (namespaces.withQuota.size === 0) return null;
  let largest: Namespace | null = null;
  let rest = total;
  for (const space of namespaces.withQuota) {
    rest -= space[amount];
    const lead = largest === null ? 1 : space[amount] - largest[amount];
    if (lead > 0 || (lead === 0 && space.name < largest!.name)) largest = space;
  }
  return largest![amount] > rest ? largest : null;
}

/** For an exceeded limit: the largest group of protected jobs if these alone exceed it, and that of the others if they exceed their room. */
function partsOf(
  { functions, level }: State,
  measure: RetainedJobs['byJobs'],
  max: number,
  space: Namespace | null,
): { guarded: Group | null; largest: Group | null } {
  if (space !== null) return { guarded: null, largest: measure.largestIn(functions, space) };
  const { others, attention, settled } = measure;
  return {
    guarded: level < SINCE.failuresStay && attention.total > max ? attention.largest(functions) : null,
    largest: others.total + settled.total > max / 2 ? measure.largest(functions, 'settled') : null,
  };
}

/** Size of the blobs that give way to new ones: those of jobs that need attention, beyond `retainedBytesMax`. Only at the level of `SINCE.attentionEvictedLast`. */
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
