import type { Cohort } from '../flow/cohorts.js';
import { QUEUED, RUNNING } from '../jobs/fields.js';
import { unqueue } from '../jobs/lifecycle.js';
import { block } from '../jobs/queueing.js';
import { type JobRecord, recordOf } from '../jobs/record.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import { purges } from '../sweeps/sweep.js';
import { groupOf, groupsAwaiting } from './members.js';

/* A retry and the reactions to the failure compete. A reaction that has not started waits again; an undo that has started wins. */

/** A reserved job counts, because its worker may have begun. */
function hasStarted(job: JobRecord): boolean {
  return job.token !== 0 || job.startedWall !== 0 || job.key?.lock === job.seq;
}

/** The cohorts with jobs that a failure of this job, or of a group around it, has released. `seq` is that of the job or group. */
function* reactions(state: State, job: JobRecord): Iterable<[cohort: Cohort, seq: number]> {
  if (state.level < SINCE.retryBlocksAgain) return;
  for (const { seq } of [job, ...groupsAwaiting(state, job)]) {
    for (const cohort of state.predecessors.get(seq)?.dependents ?? []) {
      const { reacting, blocked, skipped } = cohort;
      if ((reacting?.size ?? 0) > (blocked?.size ?? 0) + (skipped?.size ?? 0)) yield [cohort, seq];
    }
  }
}

function undoes({ ties }: Cohort, failed: number): boolean {
  return ties!.after.some(({ seq, on }) => seq === failed && on === 'undo');
}

/** True if an undo waits for the job, or for its map. */
export function hasUndo(state: State, job: JobRecord): boolean {
  const group = groupOf(state, job);
  return (group?.isStep ? [job, group] : [job]).some(({ seq }) =>
    [...(state.predecessors.get(seq)?.dependents ?? [])].some((cohort) => undoes(cohort, seq)),
  );
}

/** True if the cancellation of this job by a caller takes effect only after its predecessors. A grace period of 0 ends it at once. */
export function defersCancellation(state: State, job: JobRecord, graceMs: number): boolean {
  if (state.level < SINCE.undoAwaitsTurn || graceMs === 0) return false;
  return job.isBlocked && job.ties!.isStep && hasUndo(state, job);
}

export function isUndone(state: State, job: JobRecord): boolean {
  for (const [cohort, failed] of reactions(state, job)) {
    if (!undoes(cohort, failed)) continue;
    for (const seq of cohort.reacting!) if (hasStarted(recordOf(state, seq))) return true;
  }
  return false;
}

/** Returns a function that blocks the reactions to this ended job again. Call that function when the job is live. */
export function prepareRecall(state: State, failed: JobRecord): () => void {
  const released = [...reactions(state, failed)]
    .map(([cohort]) => cohort)
    .filter(({ decision }) => decision === 'met');
  return () => {
    const seqs = released.flatMap(({ decision, reacting }) => (decision === 'met' ? [] : [...reacting!]));
    for (const seq of seqs.sort((a, b) => a - b)) recall(state, recordOf(state, seq));
  };
}

function recall(state: State, job: JobRecord): void {
  if (job.state >= RUNNING || job.isBlocked || hasStarted(job)) return;
  // A new place in the lists would hide the job from a purge that selects it.
  if (state.sweeps.some((sweep) => purges(sweep, job.fn.id, job))) return;
  state.pages.touch(job.page);
  const wasQueued = job.state === QUEUED;
  unqueue(state, job);
  if (job.ties!.delayMs > 0) job.runAtWall = 0;
  block(state, job);
  // As after a revival, watchers get this event with the state `scheduled`.
  if (wasQueued) state.effects.job(job.seq, 'queued');
}
