import { IMPORT_KEY_PREFIX } from '../../../shared/base/text/import-key.js';
import { endInKey, releaseOwner, takeOwner } from '../flow/job-steps.js';
import { listOf } from '../flow/lanes.js';
import { reviewKey } from '../flow/review.js';
import type { FunctionState } from '../functions.js';
import { FROM_ACCEPTANCE } from '../groups/format.js';
import { countJob } from '../groups/members.js';
import { SINCE } from '../levels.js';
import { repetitionDigestOfJob } from '../repeats/repetition.js';
import type { State } from '../state.js';
import { mixText } from '../tables/hash.js';
import type { PriorityRank } from '../types.js';
import { overtake } from '../unique/rivals.js';
import { QUEUED, U_FIELDS, U_OWNER } from './fields.js';
import { unqueue } from './lifecycle.js';
import { queue, schedule } from './queueing.js';
import { type JobRecord, recordOf } from './record.js';
import { refreshDigest } from './update.js';

/**
 * True for a waiting job that no worker has reserved, and that nothing ties to its function: no steps, signals, group, conditions,
 * successors, schedule or window. The window of an import does not count, because it must stay with the function of that import.
 */
export function isMovable(state: State, job: JobRecord): boolean {
  const { seq, ties, extras } = job;
  if (job.state > QUEUED || job.token !== 0 || extras?.journal || job.cohort?.scheduleId) return false;
  if (state.guests.has(seq) || state.predecessors.get(seq) !== undefined) return false;
  return (
    ties === null ||
    (ties.groupId === '' &&
      ties.after.length === 0 &&
      ties.windowMs === FROM_ACCEPTANCE &&
      extras!.uniqueKey.startsWith(IMPORT_KEY_PREFIX))
  );
}

/** True if the job that locks the ordered key of this one cannot move. */
export function isBehindStayer(state: State, { key }: JobRecord): boolean {
  return key !== null && key.lock !== 0 && !isMovable(state, recordOf(state, key.lock));
}

/**
 * False if the move would let a job of an ordered key overtake another one. A key moves from its first job on, so that the rest waits
 * in the paused queue. A delayed job has no place yet.
 */
export function keepsOrder(state: State, job: JobRecord, to: FunctionState): boolean {
  const { key, fn, seq } = job;
  if (key === null || !fn.flow!.settings.ordered || state.level < SINCE.overtakenJobs) return true;
  if (!fn.paused || to.flow?.settings.ordered !== true || (key.lock !== 0 && key.lock !== seq)) return false;
  if (key.lock === 0 && job.state !== QUEUED) return true;
  const target = state.keys.find(to.id, key.text);
  if (target?.hasOvertaken(seq)) return false;
  if (key.lock === seq) return target === null || target.lock + target.waiting + target.leases === 0;
  return job.laneEntry === state.lanes.head(listOf(key.id, fn.flow!.firstPriority(key) as PriorityRank));
}

/**
 * Gives a movable job to another function. It keeps its record and the lock of its key, and goes to the end of the queue.
 * Invalidates the cursor `job`.
 */
export function moveJob(state: State, job: JobRecord, to: FunctionState): void {
  const { seq, fn: from, key, page, state: was } = job;
  const uniqueKey = job.extras?.uniqueKey ?? '';
  for (const touched of [page, from.page, to.page]) state.pages.touch(touched);
  const keepsLock = key?.lock === seq && state.level >= SINCE.overtakenJobs;
  const submissionDigest = repetitionDigestOfJob(state, job);
  unqueue(state, job);
  if (job.ties !== null) countJob(state, job, 'live', -1);
  if (key !== null) endInKey(state, job, key);
  releaseOwner(state, job);
  page.u[job.row * U_FIELDS + U_OWNER] = key === null ? to.id : takeOwner(state, seq, to, key.text, '', null);
  from.counts[was] = from.counts[was]! - 1;
  to.counts[was] = to.counts[was]! + 1;
  state.outages.review(from, seq);
  if (uniqueKey !== '') {
    state.uniqueKeys.remove(mixText(uniqueKey, from.id), seq);
    state.uniqueKeys.add(mixText(uniqueKey, to.id), seq);
    overtake(state, to, uniqueKey, seq);
  }
  const moved = recordOf(state, seq);
  moved.ensureExtras().submissionDigest = submissionDigest;
  refreshDigest(state, moved);
  if (keepsLock) {
    state.keys.rows.touch(moved.key!);
    moved.key!.lock = seq;
    reviewKey(state, to, moved.key!);
  }
  if (was === QUEUED) queue(state, moved);
  else schedule(state, moved);
}
