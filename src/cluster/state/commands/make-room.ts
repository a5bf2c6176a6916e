import { u32 } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { deleteGroup, toEvict } from '../groups/lifecycle.js';
import { evict, evictFrom } from '../jobs/ended.js';
import { endedCount, spareBlobBytes } from '../jobs/eviction-order.js';
import { FAILED } from '../jobs/fields.js';
import { FETCH_MS } from '../jobs/first-ended.js';
import { recordOf } from '../jobs/record.js';
import type { JobList } from '../jobs/table.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import { declare } from './declare.js';

/** Divisor of the ended groups and jobs: the part that one command deletes. */
const PART = 200;

/** Number of keys and cohorts that only ended jobs keep in memory, or less. The jobs themselves can move to disk. */
function pinnedRows({ keys, cohorts }: State): number {
  return keys.rows.size - keys.inUse + Math.max(0, cohorts.rows.size - cohorts.liveWeight);
}

/**
 * Deletes some of the oldest ended groups and jobs early, as their limits do, because memory is getting low. Up to `spared` groups, and
 * as many keys and cohorts, are not worth that. Failed jobs stay, because they may need a retry.
 */
export const makeRoom = declare({
  number: 86,
  fields: record({ spared: u32 }),
  answers: 0,
  apply(state, { spared }) {
    const { ended, keptJobs } = state.groups;
    const groups = ended[0].size + ended[1].size;
    for (let left = Math.max(groups, keptJobs) > spared ? groups / PART : 0; left > 0; left--) {
      const group = state.groups.get(toEvict(state, true));
      if (group === null) break;
      deleteGroup(state, group);
    }
    const { byJobs } = state.retained;
    for (let left = endedCount(state) / PART; left > 0 && pinnedRows(state) > spared; left--) {
      const largest =
        state.level >= SINCE.failedEvictedLast
          ? byJobs.others.largest(state.functions)
          : byJobs.largest(state.functions, 'failed');
      if (largest === null) break;
      const job = recordOf(state, (largest as JobList).head);
      if (job.state === FAILED || job.finishedWall + FETCH_MS > state.wall) break;
      evict(state, job, 'memory');
    }
  },
});

/** Most jobs that one `evictFiles` deletes. */
const FILES_MAX = 1_000;

/** Evicts jobs with `bytes` of spare files, because a disk is running short. */
export const evictFiles = declare({
  number: 112,
  fields: record({ bytes: u32 }),
  answers: 0,
  apply(state, { bytes }) {
    const rest = Math.max(0, spareBlobBytes(state) - bytes);
    for (let left = FILES_MAX; left > 0 && spareBlobBytes(state) > rest; left--)
      evictFrom(state, state.retained.files.largest(state.functions)!, 'limits.retained-bytes-max');
  },
});
