import { endingOf, listSkipped } from '../groups/conditions.js';
import { SINCE } from '../levels.js';
import { countUse } from '../quotas/use.js';
import type { State } from '../state.js';
import { indexNewest } from '../unique/rivals.js';
import { clearTimer, setTimer } from './due.js';
import { CANCELLED, FAILED, FLAG_KEPT, FLAG_MOVED, FLAG_SPARED, SUCCEEDED } from './fields.js';
import type { JobRecord } from './record.js';
import type { JobList } from './table.js';

/* The lists and amounts in which an ended job is counted. */

/** Size in bytes of an ended job's payload and result as bodies, and of its attachments. */
function inlineBytes(state: State, job: JobRecord): number {
  let bytes = 0;
  for (let column = 0; column < 2; column++) {
    const handle = job.body(column);
    if (handle !== 0) bytes += state.payloads.length(handle);
  }
  if (job.extras === null) return bytes;
  const { page, seq, row } = job;
  return bytes + page.attachments.bytesOf(seq - page.first, page.attachmentIds(row));
}

function blobBytes({ extras }: JobRecord): number {
  if (extras === null) return 0;
  return (extras.payloadBlob?.size ?? 0) + (extras.resultBlob?.size ?? 0) + (extras.journal?.blobBytes ?? 0);
}

/** True if the retention for failed jobs applies. A skipped job needs it, because the retry of its predecessor revives it. */
export function awaitsRepair(job: JobRecord): boolean {
  return job.state === FAILED || (job.state === CANCELLED && endingOf(job) === 'skipped');
}

function endedList(state: State, job: JobRecord): JobList {
  if (job.ownRetentionMs >= 0) return state.endedCustom;
  return awaitsRepair(job) ? state.endedFailed : state.endedDefault;
}

/** Adds a listed job to the amounts of ended jobs, or subtracts it. */
export function countEnded(state: State, job: JobRecord, jobs: 1 | -1): void {
  if (!job.isSpared) {
    const inBlobs = blobBytes(job);
    state.retained.change(job, jobs, inlineBytes(state, job) + inBlobs, inBlobs);
    return;
  }
  const list = job.fn.endedList(FAILED);
  state.retained.spared += jobs;
  if (jobs === 1) list.lastSpared = job.seq;
  else if (list.lastSpared === job.seq) list.lastSpared = state.jobs.previous(list, job.seq);
}

/** Appends an ended job to the lists of ended jobs. Jobs must be added in ascending `JobRecord.order`. */
export function listEnded(state: State, job: JobRecord): void {
  if (job.state === FAILED) state.failureGroups.add(job);
  if (job.isUnacknowledged) countUse(state, job, 1);
  if (job.state !== SUCCEEDED) indexNewest(state, job, 'add');
  state.outages.add(job);
  if (job.ties !== null) listSkipped(state, job, true);
  if (job.isKept) {
    state.jobs.push(job.fn.keptList(job.state), job);
    return;
  }
  state.jobs.push(endedList(state, job), job);
  state.jobs.push(job.fn.endedList(job.state), job);
  countEnded(state, job, 1);
}

/** Removes an ended job from the lists of ended jobs. */
export function unlistEnded(state: State, job: JobRecord): void {
  if (job.state === FAILED) state.failureGroups.remove(job);
  if (job.isUnacknowledged) countUse(state, job, -1);
  if (job.state !== SUCCEEDED) indexNewest(state, job, 'remove');
  clearTimer(state, job);
  if (job.ties !== null) listSkipped(state, job, false);
  if (job.isKept) {
    state.jobs.unlink(job.fn.keptList(job.state), job);
  } else {
    countEnded(state, job, -1);
    state.jobs.unlink(endedList(state, job), job);
    state.jobs.unlink(job.fn.endedList(job.state), job);
  }
  job.flags &= ~(FLAG_SPARED | FLAG_KEPT | FLAG_MOVED);
  job.rankHandle = 0;
}

/** Moves an ended job to the end of the kept jobs or of the others. There it may outlast its retention by up to that retention. */
export function setKept(state: State, job: JobRecord, isKept: boolean): void {
  state.pages.touch(job.page);
  unlistEnded(state, job);
  job.flags |= FLAG_MOVED | (isKept ? FLAG_KEPT : 0);
  const keepsPlace = state.level >= SINCE.endFeed;
  if (keepsPlace) job.dueUs = job.endOrder;
  else state.ends.remove(job);
  job.order = ++state.lastOrder;
  if (!keepsPlace) state.ends.add(job);
  listEnded(state, job);
  setTimer(state, job);
}
