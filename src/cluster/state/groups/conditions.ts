import type { Cohort } from '../flow/cohorts.js';
import { CANCELLED, FLAG_BLOCKED, RUNNING, SUCCEEDED } from '../jobs/fields.js';
import { findRecord, type JobRecord, recordOf } from '../jobs/record.js';
import { JobList } from '../jobs/table.js';
import type { State } from '../state.js';
import { SeqSet } from '../tables/seq-set.js';
import type { Condition, Ties } from './format.js';
import { reactsToFailure } from './roles.js';
import type { Group } from './table.js';
import { type Decision, ENDINGS, type End, type Ending, endOf, type JobEnding } from './types.js';

/*
 * A cohort decides the conditions of all its jobs at once. The decision derives from the endings of its predecessors and from its
 * group, so the retry of a predecessor opens it again. Nothing here changes the state of a job: cohorts with jobs to release, skip
 * or revive wait in `CohortTable.ready` for `settle.ts`.
 */

const DECISIONS: Record<Ending, Record<End, Decision>> = {
  live: { succeeded: 'open', ended: 'open', failed: 'open' },
  failing: { succeeded: 'open', ended: 'open', failed: 'met' },
  succeeded: { succeeded: 'met', ended: 'met', failed: 'notNeeded' },
  failed: { succeeded: 'skipped', ended: 'met', failed: 'met' },
  skipped: { succeeded: 'skipped', ended: 'met', failed: 'notNeeded' },
  notNeeded: { succeeded: 'notNeeded', ended: 'met', failed: 'notNeeded' },
};
/** The first of these that one condition has is the decision of all. */
const PRECEDENCE = ['skipped', 'notNeeded', 'open'] as const;

export const SKIP_CODES = { skipped: 'SKIPPED', notNeeded: 'NOT_NEEDED' } as const;

/** Code of a job whose place a newer job with the same unique key has taken. */
export const SUPERSEDED = 'SUPERSEDED';

/** Position in `ready` of cohorts with jobs to revive. They come first, so that a group does not end between two of its revivals. */
const REVIVING = -1;

export function isUnmet(decision: Decision | Ending): decision is keyof typeof SKIP_CODES {
  return decision === 'skipped' || decision === 'notNeeded';
}

export function isSuperseded(job: JobRecord): boolean {
  return job.state === CANCELLED && job.extras?.error?.code === SUPERSEDED;
}

export function endingOf(job: JobRecord): JobEnding {
  if (job.state <= RUNNING) return 'live';
  if (job.state === SUCCEEDED) return 'succeeded';
  const code = job.state === CANCELLED && job.ties !== null ? job.extras?.error?.code : '';
  return code === SKIP_CODES.skipped ? 'skipped' : code === SKIP_CODES.notNeeded ? 'notNeeded' : 'failed';
}

/** The ending that the successors of a job see. */
export function awaitedEnding(job: JobRecord): JobEnding {
  return job.extras?.journal?.lingers ? 'live' : endingOf(job);
}

/** The word of a tombstone that has the digest of the last outcome. For a job with ties and without an outcome, it has the ending. */
export function outcomeWord(job: JobRecord): number {
  return job.ties !== null && job.lastToken === 0 ? ENDINGS.indexOf(endingOf(job)) : job.outcomeDigest;
}

/** The ending of a group, or of a job with a record or a tombstone. What is lost counts as failed. */
export function currentEnding(state: State, { seq, isGroup }: Condition): Ending {
  if (isGroup) return state.groups.get(seq)?.ending ?? 'failed';
  const job = findRecord(state, seq);
  if (job !== null) return awaitedEnding(job);
  const tomb = state.dedupe.findSeq(seq);
  if (tomb?.state === SUCCEEDED) return 'succeeded';
  return tomb?.token === 0 && tomb.outcome !== 0 ? ENDINGS[tomb.outcome]! : 'failed';
}

export function decisionOf(state: State, { seq, on }: Condition): Decision {
  return DECISIONS[state.predecessors.get(seq)!.ending][endOf(on)];
}

export function decideConditions(state: State, { after, isStep }: Ties): Decision {
  const all = after.map((condition) => decisionOf(state, condition));
  if (isStep && all.includes('open')) return 'open';
  return PRECEDENCE.find((decision) => all.includes(decision)) ?? 'met';
}

/** The enclosing group because of which such jobs must not run. Only a plain cancellation also stops the clean-up. */
export function stoppedBy(state: State, ties: Ties): Group | undefined {
  const path = state.groups.get(ties.groupSeq)?.path ?? [];
  const unspared = path.slice(ties.cleanUpDepth);
  return (
    path.find((group) => group.isCancelled && !group.windsDown) ??
    unspared.find((group) => group.windsDown) ??
    unspared.find((group) => group.hasFailedFast && !reactsToFailure(ties))
  );
}

/** True if a stopped step still waits for its predecessors, which are stopped too, because a clean-up may follow it. */
export function awaitsTurn({ isStep }: Ties, cause: Group): boolean {
  return isStep && cause.parent === null && (cause.windsDown || !cause.isCancelled);
}

export function decide(state: State, cohort: Cohort): void {
  const ties = cohort.ties!;
  const cause = stoppedBy(state, ties);
  const decision = decideConditions(state, ties);
  cohort.decision =
    cause === undefined || (decision === 'open' && awaitsTurn(ties, cause)) ? decision : 'skipped';
  reviewReady(state, cohort);
}

/** Records the ending of a job or group, if a condition names it. */
export function noteEnding(state: State, seq: number, ending: Ending): void {
  const predecessor = state.predecessors.get(seq);
  if (predecessor === undefined || predecessor.ending === ending) return;
  state.predecessors.rows.touch(predecessor);
  predecessor.ending = ending;
  for (const cohort of predecessor.dependents) decide(state, cohort);
}

/** True if skipped jobs of the cohort can wait again. After the deletion of their group, the reason for the skip is unknown. */
export function revives(state: State, { skipped, decision, ties }: Cohort): boolean {
  if (skipped === null || isUnmet(decision)) return false;
  return ties!.groupSeq === 0 || state.groups.get(ties!.groupSeq) !== null;
}

/** Cohorts take turns by the order of their first blocked jobs, so that the jobs of several cohorts keep their order. */
function reviewReady(state: State, cohort: Cohort): void {
  const { ready } = state.cohorts;
  if (cohort.readyHandle !== 0) ready.remove(cohort.readyHandle);
  cohort.readyHandle = 0;
  if (revives(state, cohort)) cohort.readyHandle = ready.add(REVIVING, cohort.id);
  else if (cohort.blocked !== null && cohort.decision !== 'open')
    cohort.readyHandle = ready.add(recordOf(state, cohort.blocked.head).order, cohort.id);
}

/** Adds a scheduled job with `FLAG_BLOCKED` to its cohort. Jobs must come in ascending `JobRecord.order`. */
export function listBlocked(state: State, job: JobRecord): void {
  const cohort = job.cohort!;
  cohort.blocked ??= new JobList(true);
  state.jobs.push(cohort.blocked, job);
  state.cohorts.blockedJobs++;
  if (cohort.blocked.size === 1) reviewReady(state, cohort);
}

export function unblock(state: State, job: JobRecord): void {
  const cohort = job.cohort!;
  const blocked = cohort.blocked!;
  state.jobs.unlink(blocked, job);
  state.cohorts.blockedJobs--;
  job.rankHandle = 0;
  job.flags &= ~FLAG_BLOCKED;
  if (blocked.size === 0) cohort.blocked = null;
  reviewReady(state, cohort);
}

/** Call it when an ended job with ties joins or leaves the lists of ended jobs. */
export function listSkipped(state: State, job: JobRecord, isListed: boolean): void {
  if (!isUnmet(endingOf(job))) return;
  const cohort = job.cohort!;
  cohort.skipped ??= new SeqSet();
  if (isListed) cohort.skipped.add(job.seq);
  else cohort.skipped.delete(job.seq);
  if (cohort.skipped.size === 0) cohort.skipped = null;
  reviewReady(state, cohort);
}
