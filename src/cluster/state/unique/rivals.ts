import type { FunctionState } from '../functions.js';
import { type JobRecord, recordOf } from '../jobs/record.js';
import type { State } from '../state.js';
import { mixText } from '../tables/hash.js';
import type { HashIndex } from '../tables/hash-index.js';

/*
 * The content of a job is outdated once a newer job with its unique key was accepted, even if that job is deleted by now. Of the jobs
 * with one unique key that have ended without success, at most one therefore has the standing `newest`, and the others are `overtaken`.
 */

/** Call it for a job that has just ended without success, before it is listed. */
export function takeStanding(state: State, job: JobRecord): void {
  const { fn, seq, extras } = job;
  if (extras === null || extras.uniqueKey === '') return;
  const hasNewer = (index: HashIndex): boolean => find(state, index, fn, extras.uniqueKey, seq) !== 0;
  overtake(state, fn, extras.uniqueKey, seq);
  extras.standing = hasNewer(state.uniqueKeys) || hasNewer(state.newestUnsuccessful) ? 'overtaken' : 'newest';
}

/** Call it when the job `by` with this unique key has entered the function. */
export function overtake(state: State, fn: FunctionState, uniqueKey: string, by: number): void {
  const seq = find(state, state.newestUnsuccessful, fn, uniqueKey);
  if (seq === 0 || seq > by) return;
  const job = recordOf(state, seq);
  state.pages.touch(job.page);
  indexNewest(state, job, 'remove');
  job.extras!.standing = 'overtaken';
}

/** Call it when an unsuccessful job joins or leaves the lists of ended jobs. */
export function indexNewest(state: State, { fn, seq, extras }: JobRecord, change: 'add' | 'remove'): void {
  if (extras?.standing === 'newest') state.newestUnsuccessful[change](mixText(extras.uniqueKey, fn.id), seq);
}

/** Seq of a job in the index with this unique key and a seq above `after`; 0: none. */
function find(state: State, index: HashIndex, fn: FunctionState, uniqueKey: string, after = 0): number {
  return index.find(mixText(uniqueKey, fn.id), uniqueKey, (key, seq) => {
    if (seq <= after) return false;
    const job = recordOf(state, seq);
    return job.fn === fn && job.extras?.uniqueKey === key;
  });
}
