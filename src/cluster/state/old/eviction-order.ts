/** The orders of eviction below `SINCE.attentionEvictedLast`. The callers have found their limit exceeded. */
import { fetchedWall, isFetched, SMALL } from '../jobs/first-ended.js';
import { recordOf } from '../jobs/record.js';
import type { Group, RetainedJobs } from '../jobs/retained.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';

export function oldGroupOverCount(state: State): Group | null {
  const max = state.settings.retainedJobsMax;
  const { byJobs } = state.retained;
  if (state.level < SINCE.failedEvictedLast) return byJobs.largest(state.functions, 'failed');
  const { guarded, largest } = partsOf(state, byJobs, max);
  if (guarded !== null || largest === null) return guarded;
  if (isFetched(state, largest)) return largest;
  const old = byJobs.others.largestOf(state.functions, max / SMALL, (group) => isFetched(state, group));
  return old ?? (byJobs.others.total > max / 2 ? largest : null);
}

export function oldGroupOverBytes(state: State): Group | null {
  const { byBytes } = state.retained;
  if (state.level < SINCE.failedEvictedLast) return byBytes.largest(state.functions, 'failed');
  const { guarded, largest } = partsOf(state, byBytes, state.settings.retainedBytesMax);
  return fetchedWall(state, guarded) < fetchedWall(state, largest) ? guarded : largest;
}

/** All failed jobs are protected unless they alone exceed the limit. The other jobs keep a tenth of it. */
function partsOf(
  { functions }: State,
  { failed, others }: RetainedJobs['byJobs'],
  max: number,
): { guarded: Group | null; largest: Group | null } {
  return {
    guarded: failed.total > max ? failed.largest(functions) : null,
    largest: others.total > max / 10 ? others.largest(functions) : null,
  };
}

/** Below `SINCE.evictionFromLargest`, the limit on the count evicts the job that ended first in the whole cluster. */
export function firstEnded(state: State): number {
  const { endedDefault, endedFailed, endedCustom } = state;
  return earlierEnd(state, earlierEnd(state, endedDefault.head, endedFailed.head), endedCustom.head);
}

/** Returns the job that ended first of the two. 0 stands for no job. */
function earlierEnd(state: State, a: number, b: number): number {
  if (a === 0 || b === 0) return a + b;
  return recordOf(state, a).order < recordOf(state, b).order ? a : b;
}
