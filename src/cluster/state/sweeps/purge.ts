import type { FunctionState } from '../functions.js';
import { deleteEnded } from '../jobs/ended.js';
import { setKept } from '../jobs/ended-lists.js';
import { CANCELLED, EXPIRED, QUEUED, SCHEDULED } from '../jobs/fields.js';
import { endWaiting } from '../jobs/queueing.js';
import { recordOf } from '../jobs/record.js';
import { reopen } from '../matching/match.js';
import type { State } from '../state.js';
import { isReadByParent } from '../steps/children.js';
import type { PriorityRank } from '../types.js';
import { CLOSES, PACED, purges, SWEEP, type Sweep } from './sweep.js';

/** Steps that the removal of one job costs in a paced purge. */
const PACED_STEPS = 16;

/**
 * Removes the jobs that a purge selects. Jobs that were scheduled, queued or ended after the request stay: their `order` is above
 * `sweep.cursor`. Returns true when the purge is complete.
 */
export function purge(state: State, sweep: Sweep): boolean {
  const fn = state.functions.get(sweep.subject);
  // The function was dropped meanwhile.
  if (fn === null) return true;
  if (!removePurged(state, fn, sweep)) return false;
  if ((sweep.detail & CLOSES) === 0) return true;
  // The queue stays closed only if a later purge also closes it. Earlier purges have finished, even if they are still listed.
  fn.purging = state.sweeps.findLast((other) => closesQueue(other, fn)) !== sweep;
  reopen(state, fn);
  return true;
}

function closesQueue(sweep: Sweep, fn: FunctionState): boolean {
  return sweep.kind === SWEEP.purge && sweep.subject === fn.id && (sweep.detail & CLOSES) !== 0;
}

/** Closes the queues that are being purged. Call it after the sweeps were restored and before jobs are assigned. */
export function closePurged(state: State): void {
  for (const { kind, subject, detail } of state.sweeps) {
    const fn = kind === SWEEP.purge && (detail & CLOSES) !== 0 ? state.functions.get(subject) : null;
    if (fn !== null) fn.purging = true;
  }
}

/**
 * Cancels the purges that keep the queue of a dropped function closed. The id of the function will be reused, and these purges
 * would otherwise close the queue of the new function.
 */
export function dropPurges(state: State, fn: FunctionState): void {
  if (fn.purging) state.sweeps = state.sweeps.filter((sweep) => !closesQueue(sweep, fn));
}

/** Removes a waiting job at once if a running purge selects it. Returns false if the job stays. */
export function purgeEarly(state: State, fn: FunctionState, seq: number): boolean {
  if (!fn.purging) return false;
  const job = recordOf(state, seq);
  if (!state.sweeps.some((sweep) => closesQueue(sweep, fn) && purges(sweep, fn.id, job))) return false;
  removeWaiting(state, seq);
  return true;
}

function removeWaiting(state: State, seq: number): void {
  endWaiting(state, seq, CANCELLED, 'purged');
  if (state.jobs.has(seq)) deleteEnded(state, seq);
}

/** Removes the jobs that the purge selects. Returns false if `State.stepsLeft` ran out first. */
function removePurged(state: State, fn: FunctionState, sweep: Sweep): boolean {
  const isClosing = (sweep.detail & CLOSES) !== 0;
  for (const priority of [0, 1, 2] as const) {
    // Reserved jobs first, because their workers may start them.
    if (isClosing && !purgeReserved(state, fn, sweep, priority)) return false;
  }
  for (let number = SCHEDULED; number <= EXPIRED; number++) {
    if ((sweep.detail & (1 << number)) === 0) continue;
    if (number !== QUEUED) {
      const kept = number === SCHEDULED || fn.kept === null ? null : fn.keptList(number);
      if (kept !== null && !purgeFirst(state, sweep, () => kept.head)) return false;
      const list = number === SCHEDULED ? fn.scheduled : fn.endedList(number);
      if (!purgeFirst(state, sweep, () => list.head)) return false;
      continue;
    }
    for (const priority of [0, 1, 2] as const) {
      if (!purgeFirst(state, sweep, () => fn.head(priority, state.jobs))) return false;
      if (!purgeFirst(state, sweep, () => fn.oldestInLanes(priority))) return false;
      if (!purgeReserved(state, fn, sweep, priority)) return false;
    }
  }
  return true;
}

function purgeReserved(state: State, fn: FunctionState, sweep: Sweep, priority: PriorityRank): boolean {
  if ((sweep.detail & (1 << QUEUED)) === 0) return true;
  return purgeFirst(state, sweep, () => fn.reserved.first(priority));
}

/** Repeatedly removes the job that `first` returns, until none is left to purge. Returns false if the steps ran out. */
function purgeFirst(state: State, sweep: Sweep, first: () => number): boolean {
  // Other kinds of sweeps, such as the release of a lost worker's jobs, wait behind a purge.
  const isPaced = (sweep.detail & PACED) !== 0 && state.sweeps.every(({ kind }) => kind === SWEEP.purge);
  for (let seq = first(); seq !== 0; seq = first()) {
    const job = recordOf(state, seq);
    if (job.order > sweep.cursor) break;
    if (state.stepsLeft-- <= 0) return false;
    if (isPaced) state.stepsLeft -= PACED_STEPS - 1;
    if (job.state <= QUEUED) removeWaiting(state, seq);
    // Its new place is behind the selected jobs.
    else if (isReadByParent(state, job)) setKept(state, job, true);
    else deleteEnded(state, seq);
  }
  return true;
}
