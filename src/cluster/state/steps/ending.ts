/** The effects of the end and the deletion of a job with steps. */

import { releaseBlob } from '../blobs/blob-claims.js';
import { cancelGroup, recount, reviewGroup, stopLingering } from '../groups/lifecycle.js';
import { CANCELLED, SUCCEEDED } from '../jobs/fields.js';
import type { JobRecord } from '../jobs/record.js';
import { SINCE } from '../levels.js';
import { announceJob } from '../matching/availability.js';
import type { State } from '../state.js';
import { addSweep, SWEEP } from '../sweeps/sweep.js';
import {
  blobsOfSteps,
  changeEntry,
  changeHead,
  type Entry,
  entriesOf,
  hasLiveChildren,
  ownedGroup,
  ownedGroups,
  storeEntries,
} from './journal.js';
import { isStep } from './types.js';

/** A job that can be retried keeps its groups. After its failure, its children continue. */
export function endSteps(state: State, job: JobRecord): void {
  const { fn } = job;
  const best = fn.best();
  if (--fn.jobsWithSteps === 0 && best !== -1 && fn.classes.some(({ cls, index }) => !cls.hasSteps(index))) {
    announceJob(fn, best, fn.headOrder(best, state.jobs));
    addSweep(state, SWEEP.matchFunction, fn.id, 0);
  }
  if (job.state === SUCCEEDED) freeFailedChildren(state, job);
  if (job.state === SUCCEEDED || job.state === CANCELLED) stopChildren(state, job, job.state === SUCCEEDED);
}

/** Cancels the unfinished groups of a job. With `releases`, their retention begins. */
export function stopChildren(state: State, job: JobRecord, releases: boolean): void {
  for (const group of ownedGroups(state, job)) {
    state.groups.rows.touch(group);
    if (releases) group.parentSeq = 0;
    if (!group.hasEnded) cancelGroup(state, group, false);
    reviewGroup(state, group);
  }
}

/** Call it before the group of an ending job counts that end. The job then counts there as an open group, until `stopLingering`. */
export function lingerForChildren(state: State, job: JobRecord): void {
  if (state.level < SINCE.protectedChildren || job.state === SUCCEEDED || !hasLiveChildren(state, job))
    return;
  changeHead(state, job, { lingers: true });
  const group = state.groups.get(job.ties?.groupSeq ?? 0);
  if (group !== null) recount(state, group, null, 'open');
}

/** Call it before the record of a job with a journal is removed. */
export function removeSteps(state: State, job: JobRecord): void {
  for (const blob of blobsOfSteps(job)) releaseBlob(state, blob);
  stopLingering(state, job);
  if (job.state === SUCCEEDED) return;
  freeFailedChildren(state, job);
  stopChildren(state, job, true);
}

/**
 * Call it when a job can no longer continue. A failed group after whose end the job has taken no step becomes an ordinary group, so a
 * bulk retry runs its jobs. If a job has failed after it caught the error, its reaction may have begun without a record.
 */
function freeFailedChildren(state: State, job: JobRecord): void {
  if (state.level < SINCE.freedChildren) return;
  const entries = entriesOf(job);
  for (const call of entries) {
    const group = call.kind === 'call' ? ownedGroup(state, job, call.name) : null;
    if (!group?.hasEnded || group.isCancelled || group.counts.failed === 0) continue;
    const isReaction = (entry: Entry): boolean =>
      entry.kind === 'cancel' || (entry !== call && isStep(entry) && entry.wall >= group.finishedWall);
    if ((call.error !== null && job.state !== SUCCEEDED) || entries.some(isReaction)) continue;
    state.groups.rows.touch(group);
    Object.assign(group, { isStep: false, parentSeq: 0 });
    reviewGroup(state, group);
  }
}

/** Cancels the children whose timeout has passed. This happens once, so that a retry by hand can finish them. */
export function expireChildren(state: State, job: JobRecord, entries = entriesOf(job)): void {
  if (entries.every(({ timeoutMs }) => timeoutMs === undefined)) return;
  const groups = entries.flatMap((entry) => {
    const { name, wall, timeoutMs = Infinity, hasExpired } = entry;
    const group = hasExpired || wall + timeoutMs > state.wall ? null : ownedGroup(state, job, name);
    if (group === null || group.isOpen || group.hasEnded) return [];
    changeEntry(entries, entry, { hasExpired: true });
    return group;
  });
  if (groups.length > 0) storeEntries(state, job, entries);
  for (const group of groups) cancelGroup(state, group, false);
}
