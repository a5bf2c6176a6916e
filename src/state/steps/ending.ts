/** The effects of the end and the deletion of a job with steps. */
import { cancelGroup, reviewGroup } from '../groups/lifecycle.js';
import { CANCELLED, SUCCEEDED } from '../jobs/fields.js';
import type { JobRecord } from '../jobs/record.js';
import { announceJob } from '../matching/availability.js';
import type { State } from '../state.js';
import { addSweep, SWEEP } from '../sweep.js';
import { entriesOf, ownedGroup } from './journal.js';

/** A job that can be retried keeps its groups. After its failure, its children continue. */
export function endSteps(state: State, job: JobRecord): void {
  const { fn } = job;
  const best = fn.best();
  if (--fn.jobsWithSteps === 0 && best !== -1 && fn.classes.some(({ cls, index }) => !cls.hasSteps(index))) {
    announceJob(fn, best, fn.headOrder(best, state.jobs));
    addSweep(state, SWEEP.matchFunction, fn.id, 0);
  }
  if (job.state === SUCCEEDED || job.state === CANCELLED) stopChildren(state, job, job.state === SUCCEEDED);
}

/** Cancels the unfinished groups of a job. With `releases`, their retention begins. */
export function stopChildren(state: State, job: JobRecord, releases: boolean): void {
  for (const { kind, name } of entriesOf(job)) {
    const group = kind === 'call' ? ownedGroup(state, job, name) : null;
    if (group === null) continue;
    state.groups.rows.touch(group);
    if (releases) group.parentSeq = 0;
    if (!group.hasEnded) cancelGroup(state, group, false);
    reviewGroup(state, group);
  }
}
