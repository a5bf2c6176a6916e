import { findRecord, type JobRecord, recordOf } from '../jobs/record.js';
import type { State } from '../state.js';
import { changeHead, hasLiveChildren, headOf } from '../steps/journal.js';
import { wakeIfReady } from '../steps/suspension.js';
import { addSweep, SWEEP } from '../sweeps/sweep.js';
import { decide, endingOf, noteEnding } from './conditions.js';
import type { Guest } from './guest-table.js';
import type { CountName, Group } from './table.js';
import { GROUP_RETENTION_MS_MIN, type JobEnding } from './types.js';

/*
 *     open ──> closed ──> ended: succeeded, failed or cancelled ──> deleted
 *
 * The state of a group follows from its counts, so the retry of a member returns an ended group to `closed`.
 */

const RETENTION_MS = 86_400_000;
const FAILED_RETENTION_MS = 7 * RETENTION_MS;
/** Ended groups are deleted early when this share of a limit is used, so that new groups and members find room. */
const CROWDED = 0.9;
/** Includes the sweep that releases the members. */
const DELETION_STEPS = 16;

/** Moves one unit between two counts of the group and of its enclosing groups. Null: the unit is new, or gone. */
export function recount(state: State, inner: Group, from: CountName | null, to: CountName | null): void {
  for (let group: Group | null = inner; group !== null; group = group.parent) {
    state.groups.rows.touch(group);
    const { counts } = group;
    const hadEnded = group.hasEnded;
    if (from !== null) counts[from]--;
    if (to !== null) counts[to]++;
    group.revision = state.index;
    if (!hadEnded || !group.hasEnded) {
      group.activeUs = state.elapsedUs;
      group.finishedWall = group.hasEnded ? state.wall : 0;
    }
    if (counts.live === 0) group.cursor = 0;
    if ((to === 'failed' || to === 'faults') && group.options.failFast && !group.hasFailedFast) {
      group.hasFailedFast = true;
      stopMembers(state, group);
    }
    reviewGroup(state, group);
    noteEnding(state, group.seq, group.ending);
    if (counts.live === 0 && group.ownerSeq !== 0) reviewOwner(state, group);
  }
}

function reviewOwner(state: State, group: Group): void {
  const owner = findRecord(state, group.ownerSeq);
  if (group.hasEnded) wakeIfReady(state, owner);
  if (owner === null || !headOf(owner).lingers || hasLiveChildren(state, owner)) return;
  // A chain of parents can be deeper than the stack, so the outermost call handles all of them.
  const { released } = state.groups;
  if (released.push(owner.seq) > 1) return;
  for (const seq of released) stopLingering(state, recordOf(state, seq));
  released.length = 0;
}

/** Lets the successors and the group of a job stop waiting for its children. */
export function stopLingering(state: State, job: JobRecord): void {
  if (!headOf(job).lingers) return;
  changeHead(state, job, { lingers: false });
  noteEnding(state, job.seq, endingOf(job));
  const group = state.groups.get(job.ties?.groupSeq ?? 0);
  // A restore with damaged pages has removed the count.
  if (group !== null && group.counts.open > Number(group.isOpen)) recount(state, group, 'open', null);
}

/** Number of groups that count for `groupsMax`. */
export function countedGroups({ groups, level }: State): number {
  return groups.rows.size - groups.uncountedAt(level);
}

/** Counts a guest by the ending of its job. A stopped group does not wait for it. */
export function recountGuest(state: State, guest: Guest, ofJob: JobEnding): void {
  const group = state.groups.get(guest.groupSeq)!;
  const isStopped = group.path.some(({ isCancelled, hasFailedFast }) => isCancelled || hasFailedFast);
  const before = guest.ending;
  const ending = ofJob === 'notNeeded' || (ofJob === 'live' && isStopped) ? 'skipped' : ofJob;
  if (ending !== before) {
    state.guests.rows.touch(guest);
    guest.ending = ending;
    recount(state, group, before === 'succeeded' ? null : before, ending === 'succeeded' ? null : ending);
  }
  if (ending === 'succeeded' && !group.keep) state.guests.remove(guest);
}

/** Call it when a group is stopped or resumed. */
export function reviewGuests(state: State, outer: Group): void {
  for (const guest of state.guests.within(outer)) {
    state.stepsLeft--;
    if (guest.ending === 'live' || guest.ending === 'skipped')
      recountGuest(state, guest, endingOf(recordOf(state, guest.seq)));
  }
}

/** Updates what derives from the record of a group. */
export function reviewGroup(state: State, group: Group): void {
  const { groups } = state;
  const now = group.state;
  if (now !== group.countedAs) {
    if (group.countedAs !== null) groups.byState[group.countedAs]--;
    groups.byState[now]++;
    group.countedAs = now;
  }
  if (group.hasEnded && group.ownerSeq !== 0) groups.endedOwned.add(group);
  else groups.endedOwned.delete(group);
  leaveHeaps(state, group);
  const { seq, counts, activeUs, options } = group;
  if (group.cursor !== 0) group.stoppingHandle = groups.stopping.add(seq, seq);
  if (group.isOpen && counts.live === 0 && counts.open === 1) {
    group.timer = groups.timers.add(activeUs + options.idleTimeoutMs * 1000, seq);
  } else if (group.hasEnded && group.awaited === 0 && group.ownerSeq === 0 && group.parent?.keep !== true) {
    const retentionMs = options.retentionMs || (now === 'failed' ? FAILED_RETENTION_MS : RETENTION_MS);
    group.timer = groups.timers.add(activeUs + retentionMs * 1000, seq);
    group.endedHandle = groups.ended[group.keep ? 1 : 0].add(activeUs, seq);
  }
}

function leaveHeaps({ groups }: State, group: Group): void {
  if (group.timer !== 0) groups.timers.remove(group.timer);
  if (group.endedHandle !== 0) groups.ended[group.keep ? 1 : 0].remove(group.endedHandle);
  if (group.stoppingHandle !== 0) groups.stopping.remove(group.stoppingHandle);
  group.timer = 0;
  group.endedHandle = 0;
  group.stoppingHandle = 0;
}

function decideAll(state: State, groups: readonly Group[]): void {
  for (const { cohorts } of groups) for (const cohort of cohorts ?? []) decide(state, cohort);
}

/** Lets `settle.ts` stop the live members. The group must have been touched, and needs a review. */
function stopMembers(state: State, group: Group): void {
  group.cursor = group.counts.live === 0 ? 0 : group.seq;
  decideAll(state, group.subtree);
}

export function closeGroup(state: State, group: Group): void {
  if (!group.isOpen) return;
  state.groups.rows.touch(group);
  group.isOpen = false;
  recount(state, group, 'open', null);
}

/** With `windsDown`, the clean-up still runs. A closed nested group then ends as its members do, like a step of one job. */
export function cancelGroup(state: State, outer: Group, windsDown: boolean): void {
  const depth = outer.path.length;
  const isAffected = (group: Group): boolean =>
    windsDown
      ? !group.isCancelled && (group === outer || (group.isOpen && group.cleanUpDepth < depth))
      : !group.isCancelled || group.windsDown;
  const live = outer.subtree.filter((group) => !group.hasEnded && isAffected(group));
  for (const group of live) {
    const fault = group.isCancelled ? null : 'faults';
    state.groups.rows.touch(group);
    group.isCancelled = true;
    group.windsDown = windsDown;
    recount(state, group, null, fault);
  }
  stopMembers(state, outer);
  reviewGroup(state, outer);
  for (const group of live) closeGroup(state, group);
}

/** Lets the members of a stopped group run again, after one of them was retried by hand. The retry of a clean-up does not. */
export function resumeGroup(state: State, inner: Group, cleanUpDepth: number): void {
  for (const [depth, group] of inner.path.entries()) {
    const { isCancelled, hasFailedFast } = group;
    if (!isCancelled && !hasFailedFast) continue;
    if (depth < cleanUpDepth && (isCancelled ? group.windsDown : group.counts.failed > 0)) continue;
    state.groups.rows.touch(group);
    group.isCancelled = false;
    group.windsDown = false;
    group.hasFailedFast = false;
    // The cursor goes on, because it also stands for nested groups that stay cancelled.
    recount(state, group, isCancelled ? 'faults' : null, null);
    decideAll(state, group.subtree);
    reviewGuests(state, group);
  }
}

/** Deletes an ended group that no live job awaits, with its nested groups. */
export function deleteGroup(state: State, outer: Group): void {
  const all = outer.subtree;
  // The seqs of the jobs that the groups may have kept are above `first`, and at most `last`.
  let { seq: first, lastMember: last } = outer;
  const guests = state.guests.within(outer);
  for (const guest of guests) {
    state.guests.remove(guest);
    first = Math.min(first, guest.seq - 1);
    last = Math.max(last, guest.seq);
  }
  for (const group of all) {
    leaveHeaps(state, group);
    state.groups.remove(group);
  }
  decideAll(state, all);
  if (all.some((group) => group.ownJobs > 0 || (group.keep && guests.length > 0)))
    addSweep(state, SWEEP.releaseKept, last, 0, first);
  state.stepsLeft -= DELETION_STEPS;
}

/** Closes idle groups and deletes old ones, as far as `State.stepsLeft` allows. */
export function fireGroups(state: State): void {
  const { groups } = state;
  while (groups.timers.due <= state.elapsedUs && state.stepsLeft > 0) {
    const group = groups.get(groups.timers.key)!;
    const isHeld = (name: string): boolean =>
      state.functions.find(group.namespace, name)?.keepsEnded === true;
    if (group.hasEnded && !group.functions.some(isHeld)) {
      deleteGroup(state, group);
      continue;
    }
    state.stepsLeft--;
    groups.rows.touch(group);
    if (group.hasEnded) {
      // A restore holds its members, so its retention begins again.
      group.activeUs = state.elapsedUs;
      reviewGroup(state, group);
      continue;
    }
    group.isAbandoned = true;
    recount(state, group, null, 'faults');
    closeGroup(state, group);
  }
  for (let seq = toEvict(state); seq !== 0 && state.stepsLeft > 0; seq = toEvict(state)) {
    deleteGroup(state, groups.get(seq)!);
  }
}

/** Seq of the ended group that must make room next; 0: none. */
export function toEvict(state: State, lacksMemory = false): number {
  const { groups, settings, elapsedUs } = state;
  const [plain, keeping] = groups.ended;
  const hasManyGroups = lacksMemory || countedGroups(state) > settings.groupsMax * CROWDED;
  if (!hasManyGroups && groups.keptJobs <= settings.keptJobsMax * CROWDED) return 0;
  const oldest = hasManyGroups && plain.due < keeping.due ? plain : keeping;
  return oldest.due + GROUP_RETENTION_MS_MIN * 1000 <= elapsedUs ? oldest.key : 0;
}
