/** The jobs of steps that bulk changes and purges skip. A call with the id of such a job is accepted. */
import type { FunctionState } from '../functions.js';
import type { Group } from '../groups/table.js';
import { RUNNING } from '../jobs/fields.js';
import { findRecord, type JobRecord } from '../jobs/record.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import { entriesOf } from './journal.js';

/** True if the parent has reacted to the failure of this child, or has gone on without it. See also `freeFailedChildren`. */
export function isLeftByParent(state: State, { ties }: JobRecord): boolean {
  if (state.level < SINCE.protectedChildren || ties === null) return false;
  const group = state.groups.get(ties.groupSeq);
  if (group === null) return ties.isChild;
  if (!group.isStep || group.parent !== null) return false;
  const parent = findRecord(state, group.ownerSeq);
  if (parent === null) return true;
  const entries = entriesOf(parent);
  const at = entries.findIndex(({ kind, name }) => kind === 'call' && name === group.options.name);
  return entries[at]?.error !== null || at < entries.findIndex(({ kind }) => kind === 'cancel');
}

function hasLiveOwner(state: State, group: Group | null): boolean {
  if (state.level < SINCE.protectedChildren || !group?.ownerSeq) return false;
  return (findRecord(state, group.ownerSeq)?.state ?? Infinity) <= RUNNING;
}

/** True if the replays of an unfinished job read this ended one. */
export function isReadByParent(state: State, job: JobRecord): boolean {
  return job.isKept && hasLiveOwner(state, state.groups.get(job.ties?.groupSeq ?? 0));
}

/** The groups of unfinished parents that have jobs of this function. */
export function groupsRead(state: State, { kept, namespace, name }: FunctionState): Group[] {
  if (kept === null) return [];
  return state.groups
    .all()
    .filter(
      (group) =>
        group.namespace === namespace && group.functions.includes(name) && hasLiveOwner(state, group),
    );
}
