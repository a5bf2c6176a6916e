import type { Cohort } from '../flow/cohorts.js';
import { setKept } from '../jobs/ended-lists.js';
import { RUNNING, SUCCEEDED } from '../jobs/fields.js';
import { findRecord, type JobRecord } from '../jobs/record.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import { purges } from '../sweeps/sweep.js';
import { currentEnding, decide, endingOf, isSuperseded } from './conditions.js';
import type { Ties } from './format.js';
import { recount, resumeGroup, reviewGroup } from './lifecycle.js';
import { reactsToFailure } from './roles.js';
import type { Group } from './table.js';
import { STEPS_MAX } from './types.js';

/* The effects of each step in the life of a job with ties on its group and its predecessors. */

export function groupOf(state: State, job: JobRecord): Group | null {
  return job.ties === null ? null : state.groups.get(job.ties.groupSeq);
}

/** The group of a job, the groups whose guest it is, and their enclosing groups. */
export function groupsAwaiting(state: State, job: JobRecord): Group[] {
  const hosts = state.guests.of(job.seq).map(({ groupSeq }) => state.groups.get(groupSeq));
  return [groupOf(state, job), ...hosts].flatMap((group) => group?.path ?? []);
}

/**
 * True if an ended job must outlast its retention. A result also stays for a job that may be retried. Only a success is kept that
 * long, because a chain of failures would otherwise keep all its jobs.
 */
export function mustKeep(state: State, job: JobRecord): boolean {
  if (job.fn.keepsEnded) return true;
  const predecessor = state.predecessors.get(job.seq);
  if (predecessor !== undefined && (job.state === SUCCEEDED ? predecessor.unsucceeded : predecessor.live) > 0)
    return true;
  if (state.guests.has(job.seq)) return groupsAwaiting(state, job).some(({ keep }) => keep);
  return groupOf(state, job)?.keep === true;
}

/** Returns true if the job was changed. */
export function reviewKept(state: State, job: JobRecord): boolean {
  if (job.state <= RUNNING || job.isKept === mustKeep(state, job)) return false;
  // A new place in the lists would hide the job from a purge that selects it.
  if (state.sweeps.some((sweep) => purges(sweep, job.fn.id, job))) return false;
  setKept(state, job, !job.isKept);
  return true;
}

/** Connects a new or restored cohort to its predecessors and its group. */
export function linkCohort(state: State, cohort: Cohort, ties: Ties): void {
  const { predecessors } = state;
  for (const condition of ties.after) {
    const { seq } = condition;
    (predecessors.get(seq) ?? predecessors.add(seq, currentEnding(state, condition))).dependents.add(cohort);
  }
  const group = state.groups.get(ties.groupSeq);
  if (group !== null) {
    group.cohorts ??= new Set();
    group.cohorts.add(cohort);
  }
  decide(state, cohort);
}

/** Counts the conditions of a cohort at their predecessors, when it gets its first such job (1) or loses its last one (-1). */
export function countConditions(
  state: State,
  cohort: Cohort,
  kind: 'live' | 'unsucceeded',
  change: 1 | -1,
): void {
  const ties = cohort.ties!;
  if (kind === 'live') {
    const weight = change * Math.max(1, ties.after.length);
    state.cohorts.liveWeight += weight;
    state.cohorts.weightByNamespace.add(state.functions.byId(cohort.functionId).namespace, weight);
  }
  for (const { seq, isGroup } of ties.after) {
    state.predecessors.get(seq)![kind] += change;
    if (!isGroup || kind !== 'live') continue;
    for (const group of state.groups.get(seq)?.path ?? []) {
      group.awaited += change;
      reviewGroup(state, group);
    }
  }
}

export function countJob(state: State, job: JobRecord, kind: 'live' | 'unsucceeded', change: 1 | -1): void {
  const cohort = job.cohort!;
  cohort[kind] += change;
  if (cohort[kind] !== (change === 1 ? 1 : 0)) return;
  countConditions(state, cohort, kind, change);
  for (const { seq, isGroup } of job.ties!.after) {
    const predecessor = isGroup ? null : findRecord(state, seq);
    if (predecessor !== null) reviewKept(state, predecessor);
  }
}

/** Adds a job with ties to the derived sets of its cohort and groups. Call it for a new or restored job, and after a failed attempt. */
export function indexMember(state: State, job: JobRecord): void {
  const cohort = job.cohort!;
  if (reactsToFailure(job.ties!)) cohort.reacting = (cohort.reacting ?? new Set<number>()).add(job.seq);
  if (job.state > RUNNING || !job.extras?.error) return;
  for (const group of groupOf(state, job)?.path ?? [])
    group.retrying = (group.retrying ?? new Set<number>()).add(job.seq);
}

/** True if other members have taken the place of this one, so that it is neither counted nor an input. */
export function hasGivenWay(state: State, job: JobRecord): boolean {
  return job.ties!.isTemplate
    ? job.state === SUCCEEDED
    : state.level >= SINCE.workflowRoles && isSuperseded(job);
}

/** Call it for a new job, before it is queued or blocked. */
export function addMember(state: State, job: JobRecord): void {
  const { seq, cohort, fn } = job;
  if (cohort!.references === 1) linkCohort(state, cohort!, job.ties!);
  indexMember(state, job);
  countJob(state, job, 'unsucceeded', 1);
  countJob(state, job, 'live', 1);
  const inner = groupOf(state, job);
  if (inner === null) return;
  recount(state, inner, null, 'live');
  if (inner.lastMember === 0) inner.cleanUpDepth = Math.min(job.ties!.cleanUpDepth, inner.path.length - 1);
  for (let group: Group | null = inner; group !== null; group = group.parent) group.lastMember = seq;
  noteFunction(inner, fn.name);
  if (!inner.keep) return;
  state.groups.countKept(inner, 1);
  if (inner.ownJobs++ < STEPS_MAX) inner.firstJobs.push(seq);
}

/** The group and its enclosing groups must have been touched. */
export function noteFunction(inner: Group, name: string): void {
  for (let group: Group | null = inner; group !== null; group = group.parent)
    if (!group.functions.includes(name)) group.functions.push(name);
}

/** Call it when the job has entered its end state, and has its error. */
export function endMember(state: State, job: JobRecord): void {
  const ending = endingOf(job);
  if (ending === 'succeeded') countJob(state, job, 'unsucceeded', -1);
  countJob(state, job, 'live', -1);
  const group = groupOf(state, job);
  for (let outer = group; outer !== null; outer = outer.parent) outer.retrying?.delete(job.seq);
  if (group !== null) recount(state, group, 'live', hasGivenWay(state, job) ? null : ending);
  if (job.ties!.windowMs !== 0) state.windows.jobEnded(job, state.elapsedUs);
}

/** Call it before an ended job becomes live again. */
export function retryMember(state: State, job: JobRecord, isByHand: boolean): void {
  countJob(state, job, 'live', 1);
  const group = groupOf(state, job);
  if (group === null) return;
  recount(state, group, endingOf(job), 'live');
  if (isByHand) resumeGroup(state, group, job.ties!.cleanUpDepth);
}

/** Call it before the record of an ended job is removed, while the cohort still counts it. */
export function removeMember(state: State, job: JobRecord): void {
  const cohort = job.cohort!;
  const group = groupOf(state, job);
  if (job.state !== SUCCEEDED) countJob(state, job, 'unsucceeded', -1);
  if (group?.keep === true)
    recount(
      state,
      group,
      null,
      job.state === SUCCEEDED && !job.ties!.isTemplate ? 'lostResults' : 'lostOthers',
    );
  cohort.reacting?.delete(job.seq);
  if (cohort.references > 1) return;
  group?.cohorts?.delete(cohort);
  for (const { seq } of job.ties!.after) {
    const predecessor = state.predecessors.get(seq);
    predecessor?.dependents.delete(cohort);
    if (predecessor?.dependents.size === 0) state.predecessors.remove(predecessor);
  }
}
