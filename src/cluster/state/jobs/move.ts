import { IMPORT_KEY_PREFIX } from '../../../shared/base/text/import-key.js';
import { endInKey, releaseOwner, takeOwner } from '../flow/job-steps.js';
import type { FunctionState } from '../functions.js';
import { FROM_ACCEPTANCE } from '../groups/format.js';
import { countJob } from '../groups/members.js';
import { repetitionDigestOfJob } from '../repeats/repetition.js';
import type { State } from '../state.js';
import { mixText } from '../tables/hash.js';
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

/** Gives a movable job to another function. It keeps its record, and goes to the end of the queue. Invalidates the cursor `job`. */
export function moveJob(state: State, job: JobRecord, to: FunctionState): void {
  const { seq, fn: from, key, page, state: was } = job;
  const uniqueKey = job.extras?.uniqueKey ?? '';
  for (const touched of [page, from.page, to.page]) state.pages.touch(touched);
  const submissionDigest = repetitionDigestOfJob(state, job);
  unqueue(state, job);
  if (job.ties !== null) countJob(state, job, 'live', -1);
  if (key !== null) endInKey(state, job, key);
  releaseOwner(state, job);
  page.u[job.row * U_FIELDS + U_OWNER] = key === null ? to.id : takeOwner(state, seq, to, key.text, '', null);
  from.counts[was] = from.counts[was]! - 1;
  to.counts[was] = to.counts[was]! + 1;
  if (uniqueKey !== '') {
    state.uniqueKeys.remove(mixText(uniqueKey, from.id), seq);
    state.uniqueKeys.add(mixText(uniqueKey, to.id), seq);
  }
  const moved = recordOf(state, seq);
  moved.ensureExtras().submissionDigest = submissionDigest;
  refreshDigest(state, moved);
  if (was === QUEUED) queue(state, moved);
  else schedule(state, moved);
}
