import { SUCCEEDED } from '../jobs/fields.js';
import { findRecord, type JobRecord } from '../jobs/record.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import { mayWait } from './admission.js';
import { endingOf } from './conditions.js';
import { recount, recountGuest, resumeGroup } from './lifecycle.js';
import { groupOf, noteFunction, reviewKept } from './members.js';
import type { Group } from './table.js';
import type { JobEnding } from './types.js';

/*
 * The submission of a member can join a job outside its group by the unique key. That job becomes a *guest*: the group waits for it,
 * shares its failure, and with `keep` offers its result. The group never stops a guest, because its first submitter needs it too.
 */

/** Maximum number of conditions that one search for a cycle reads. */
const SEARCHED_MAX = 200;

/** False also for the children of a job: the guest could be that job. */
export function takesGuests(state: State, group: Group | null): boolean {
  return state.level >= SINCE.guests && !group?.path[0]?.ownerSeq;
}

/** Such a group gets no member, and none of its members can wait again. */
function hasSucceeded({ ending, counts }: Group): boolean {
  return ending === 'succeeded' && counts.notNeeded === 0;
}

/** False if the job waits for the group, or for a younger group, which can still get a member that does. */
export function mayAwait(state: State, group: Group, seq: number): boolean {
  const seqs = [seq];
  for (const one of seqs) {
    if (seqs.length > SEARCHED_MAX) return false;
    const other = state.groups.get(one);
    if (other !== null && !hasSucceeded(other) && !mayWait(group, other.parent, one)) return false;
    const job = findRecord(state, one);
    if (job === null || job.state === SUCCEEDED || mayWait(group, groupOf(state, job), one)) continue;
    for (const condition of job.ties?.after ?? []) seqs.push(condition.seq);
  }
  return true;
}

export function addGuest(state: State, group: Group, job: JobRecord): void {
  if (groupOf(state, job)?.isWithin(group) || !mayAwait(state, group, job.seq)) return;
  noteFunction(group, job.fn.name);
  recountGuest(state, state.guests.intern(job.seq, group.seq), endingOf(job));
  reviewKept(state, job);
}

/** Call it when a job ends or becomes live again. The retry of a guest repairs a failure, but takes back no cancellation. */
export function noteGuestEnding(state: State, seq: number, ending: JobEnding): void {
  if (!state.guests.has(seq)) return;
  const guests = state.guests.of(seq);
  for (const guest of guests) {
    const group = state.groups.get(guest.groupSeq)!;
    const isRepair = guest.ending === 'failed' && !group.path.some(({ isCancelled }) => isCancelled);
    if (isRepair) resumeGroup(state, group, 0);
  }
  for (const guest of guests) recountGuest(state, guest, ending);
}

/** Call it when the record of a job is removed. The counts of its groups stay. */
export function removeGuest(state: State, seq: number): void {
  for (const guest of state.guests.of(seq)) {
    state.guests.remove(guest);
    if (guest.ending === 'succeeded') recount(state, state.groups.get(guest.groupSeq)!, null, 'lostResults');
  }
}
