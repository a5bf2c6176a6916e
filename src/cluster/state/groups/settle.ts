import { cancelLive, queueAgain } from '../commands/jobs.js';
import type { Cohort } from '../flow/cohorts.js';
import { deleteEnded } from '../jobs/ended.js';
import { CANCELLED, EXPIRED, JOBS_PER_PAGE, RUNNING } from '../jobs/fields.js';
import { unqueue } from '../jobs/lifecycle.js';
import { endWaiting, queueAt } from '../jobs/queueing.js';
import { type JobRecord, recordIn, recordOf } from '../jobs/record.js';
import type { State } from '../state.js';
import { purgeEarly } from '../sweeps/purge.js';
import type { Sweep } from '../sweeps/sweep.js';
import { uniqueHolder } from '../unique/holders.js';
import {
  awaitsTurn,
  decideConditions,
  decisionOf,
  isUnmet,
  revives,
  SKIP_CODES,
  stoppedBy,
} from './conditions.js';
import { fanOut } from './fan-out.js';
import type { Ties } from './format.js';
import { reviewGroup, reviewGuests } from './lifecycle.js';
import { groupOf, reviewKept } from './members.js';
import { hasUndo } from './repair.js';
import type { Group } from './table.js';
import { endOf } from './types.js';

/* Carries out what groups and cohorts have decided, one job at a time, so that a cascade needs no recursion. */

/** Steps for reading a page of jobs. Each replica counts them, whether or not it must load the page from disk. */
const PAGE_STEPS = 8;

export function hasUnsettled({ groups, cohorts }: State): boolean {
  return groups.stopping.size + cohorts.ready.size > 0;
}

/** Works as far as `State.stepsLeft` allows. Groups are stopped first, so that none of their members is released meanwhile. */
export function settle(state: State): void {
  const { groups, cohorts } = state;
  while (hasUnsettled(state) && state.stepsLeft > 0) {
    if (groups.stopping.size > 0) {
      stopGroup(state, groups.get(groups.stopping.key)!);
    } else {
      state.stepsLeft--;
      settleJob(state, cohorts.rows.get(cohorts.ready.key)!);
    }
  }
}

function settleJob(state: State, cohort: Cohort): void {
  if (revives(state, cohort)) {
    const job = recordOf(state, cohort.skipped!.first);
    // A newer job with the unique key has taken the place of the skipped one.
    if (job.fn.dropped || uniqueHolder(state, job.fn, job.extras!.uniqueKey) !== 0)
      deleteEnded(state, job.seq);
    else queueAgain(state, job, false);
    return;
  }
  const job = recordOf(state, cohort.blocked!.head);
  const { decision, ties } = cohort;
  if (purgeEarly(state, job.fn, job.seq)) return;
  if (isUnmet(decision)) {
    skip(state, job, decision);
  } else if (job.isCancelRequested) {
    endWaiting(state, job.seq, CANCELLED, job.extras!.cancelReason);
  } else if (job.isOverdue(state.wall)) {
    endWaiting(state, job.seq, EXPIRED, '');
  } else if (ties!.isTemplate) {
    fanOut(state, job);
  } else {
    state.pages.touch(job.page);
    unqueue(state, job);
    queueAt(state, job, job.runAtWall || state.wall + ties!.delayMs);
  }
}

/** True if the stop of its group counts as a failure of this waiting job, so that its undo runs. It must be the job's turn. */
function failsByStop(state: State, job: JobRecord): boolean {
  const cause = stoppedBy(state, job.ties!);
  return (
    cause !== undefined &&
    (cause.windsDown || hasUndo(state, job)) &&
    decideConditions(state, job.ties!) === 'met'
  );
}

function skip(state: State, job: JobRecord, decision: keyof typeof SKIP_CODES): void {
  if (failsByStop(state, job)) {
    endWaiting(state, job.seq, CANCELLED, reasonOf(state, job.ties!, decision));
    return;
  }
  if (decision === 'skipped') state.jobsSkipped++;
  else state.jobsNotNeeded++;
  endWaiting(state, job.seq, CANCELLED, reasonOf(state, job.ties!, decision), SKIP_CODES[decision]);
}

function reasonOf(state: State, ties: Ties, decision: keyof typeof SKIP_CODES): string {
  const group = stoppedBy(state, ties);
  if (group !== undefined)
    return `group ${group.text} ${group.isCancelled ? 'was cancelled' : 'failed fast'}`;
  const { isGroup, id, on } = ties.after.find((condition) => decisionOf(state, condition) === decision)!;
  const what =
    endOf(on) === 'failed' ? 'did not fail' : decision === 'skipped' ? 'did not succeed' : 'was not needed';
  return `${isGroup ? 'group' : 'job'} ${id} ${what}`;
}

function stopGroup(state: State, group: Group): void {
  const place = { cursor: group.cursor };
  const isDone = visitMembers(state, place, group.lastMember, (job) => {
    const cause = job.state <= RUNNING && groupOf(state, job)?.isWithin(group) && stoppedBy(state, job.ties!);
    if (!cause) return false;
    // The cohort ends these jobs.
    if (job.isBlocked && (cause.windsDown || awaitsTurn(job.ties!, cause))) return false;
    if (job.state < RUNNING && !cause.isCancelled && !job.extras?.journal?.cleansUp)
      skip(state, job, 'skipped');
    else cancelLive(state, job, reasonOf(state, job.ties!, 'skipped'), state.settings.cancelGraceMs);
    return true;
  });
  if (isDone) reviewGuests(state, group);
  state.groups.rows.touch(group);
  group.cursor = isDone || group.counts.live === 0 ? 0 : place.cursor;
  reviewGroup(state, group);
}

/** Lets the jobs expire that need not be kept any more. Returns false if the steps ran out. */
export function releaseKept(state: State, sweep: Sweep): boolean {
  return visitMembers(state, sweep, sweep.subject, (job) => job.isKept && reviewKept(state, job));
}

/** Visits the jobs after `place.cursor`, up to the seq `last`. `act` returns true if it has used a step. Returns true at the end. */
function visitMembers(
  state: State,
  place: { cursor: number },
  last: number,
  act: (job: JobRecord) => boolean,
): boolean {
  const { jobs } = state;
  let page = jobs.peekFrom(Math.floor((place.cursor + 1) / JOBS_PER_PAGE));
  for (; page !== null && page.first <= last; page = jobs.peekFrom(page.number + 1)) {
    if (state.stepsLeft <= 0) return false;
    state.stepsLeft -= PAGE_STEPS;
    jobs.ensureLoaded(page);
    const end = Math.min(last, page.first + JOBS_PER_PAGE - 1);
    for (let seq = Math.max(place.cursor + 1, page.first); seq <= end; seq++) {
      const job = recordIn(state, page, seq);
      place.cursor = seq;
      if (job !== null && act(job) && --state.stepsLeft <= 0) return false;
    }
  }
  return true;
}
