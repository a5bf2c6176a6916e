/** A *suspended* job is scheduled until one of its awaited steps has ended. */

import type { FunctionState } from '../functions.js';
import { setTimer } from '../jobs/due.js';
import { SCHEDULED } from '../jobs/fields.js';
import { findRecord, type JobRecord } from '../jobs/record.js';
import type { State } from '../state.js';
import { entriesOf, hasLiveChildren } from './journal.js';
import { journalView } from './view.js';

/**
 * Wall ms at which the job must be queued; 0: only the end of a group wakes it. A step that is missing or open needs the handler.
 * Without awaited steps, the job waits for all its children, before its clean-up.
 */
export function wakeWall(state: State, job: JobRecord, awaited: readonly string[]): number {
  if (awaited.length === 0 && job.hasBegunCleanUp) return hasLiveChildren(state, job) ? 0 : state.wall;
  const entries = entriesOf(job);
  const expired = new Set(entries.filter(({ hasExpired }) => hasExpired).map(({ name }) => name));
  const names = new Set(awaited);
  const waiting = journalView(state, job, entries, names).filter((step) => step.state === 'waiting');
  if (waiting.length < names.size) return state.wall;
  const first = Math.min(...waiting.map(({ name, dueWall }) => (!expired.has(name) && dueWall) || Infinity));
  return first === Infinity ? 0 : first;
}

/** Call it after a signal, or the end of an owned group. The timer queues the job, because the caller may be ending another job. */
export function wakeIfReady(state: State, job: JobRecord | null): void {
  const awaited = job?.extras?.journal?.awaited;
  if (job?.state !== SCHEDULED || !awaited || wakeWall(state, job, awaited) !== state.wall) return;
  state.pages.touch(job.page);
  job.runAtWall = state.wall;
  setTimer(state, job);
}

/** True if a member of this group could never start, because a job that waits for the group has the turn in its ordered key. */
export function isLockedByOwner(state: State, fn: FunctionState, key: string, groupId: string): boolean {
  const lock = key === '' ? 0 : (state.keys.find(fn.id, key)?.lock ?? 0);
  let group = lock === 0 ? null : state.groups.find(fn.namespace, groupId);
  // An owner is older than its group, so the seqs fall.
  while (group !== null && group.path[0]!.ownerSeq > lock)
    group = state.groups.get(findRecord(state, group.path[0]!.ownerSeq)?.ties?.groupSeq ?? 0);
  return group?.path[0]?.ownerSeq === lock;
}
