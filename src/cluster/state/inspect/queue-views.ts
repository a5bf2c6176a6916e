import { attemptsInForce } from '../../../shared/base/time/retries.js';
import { demandOf } from '../flow/demand.js';
import { flowView } from '../flow/views.js';
import type { FunctionState } from '../functions.js';
import type { QueueName, QueuePage, QueueQuery } from '../interface.js';
import { failedRetentionOf } from '../jobs/ended.js';
import { JOBS_PER_PAGE, RUNNING, SCHEDULED, SUCCEEDED } from '../jobs/fields.js';
import { recordOf } from '../jobs/record.js';
import type { State } from '../state.js';
import type { PriorityRank, QueueView } from '../types.js';
import { COLUMN, COLUMNS, type QueueCounters, type QueueDetails, viewAt } from './tally.js';

const PRIORITIES = 3;
/** Succeeded, failed, cancelled, expired. */
const ENDED_STATES = 4;

/** Row of counters that `queueView` uses. */
const singleRow = new Float64Array(COLUMNS);

export function queueView(state: State, fn: FunctionState): QueueView {
  count(state, fn, singleRow, 0);
  return Object.assign(viewAt(singleRow, 0, fn.namespace, fn.name), detailsOf(state, fn));
}

function detailsOf(state: State, fn: FunctionState): QueueDetails | null {
  const flow = flowView(state, fn);
  const { declaredDefaults, pausedByRestore, jobsWithSteps } = fn;
  const defaults = fn.defaults && { ...fn.defaults, failedRetentionMs: failedRetentionOf(state, fn) };
  const resultEviction = resultEvictionOf(state, fn);
  const drainedWorkers = state.drains.size === 0 ? 0 : drainedWorkersOf(state, fn);
  if (!(flow || defaults || resultEviction || pausedByRestore || jobsWithSteps || drainedWorkers))
    return null;
  const maxAttempts = defaults?.retryForMs && attemptsInForce(null, defaults, state.settings);
  return {
    ...(flow && { flow }),
    ...(defaults && { defaults: maxAttempts ? { ...defaults, maxAttempts } : defaults }),
    ...(declaredDefaults && { declaredDefaults }),
    ...(resultEviction && { resultEviction }),
    ...(pausedByRestore && { pausedByRestore }),
    ...(jobsWithSteps !== 0 && { jobsWithSteps }),
    ...(drainedWorkers !== 0 && { drainedWorkers }),
  };
}

function drainedWorkersOf(state: State, { classes, namespace, name }: FunctionState): number {
  const streams = classes.reduce((sum, { cls }) => sum + cls.drainedStreams, 0);
  const polls = classes.reduce((sum, { cls }) => sum + cls.drainedPolls, 0);
  return streams + Math.max(polls, state.pollers.count(namespace, name, 'drained'));
}

function resultEvictionOf(
  state: State,
  { evictedResult, defaults }: FunctionState,
): QueueView['resultEviction'] {
  if (evictedResult === null) return undefined;
  const keptMs = state.wall - evictedResult.finishedWall;
  const retentionMs = defaults?.retentionMs ?? state.settings.retentionMs;
  return keptMs < retentionMs ? { keptMs, cause: evictedResult.cause } : undefined;
}

/** The queues of a namespace (null: of all namespaces), ascending by namespace and function. */
export function queueViews(state: State, namespace: string | null): readonly QueueView[] {
  return listQueues(state, { namespace, after: null, pageSize: Number.POSITIVE_INFINITY }).queues;
}

export function listQueues(state: State, { namespace, after, pageSize }: QueueQuery): QueuePage {
  const queues: QueueView[] = [];
  let next: QueueName | null = null;
  state.functions.sorted.visit(after?.namespace ?? namespace ?? '', after?.function ?? '', (fn) => {
    if (namespace !== null && fn.namespace !== namespace) return false;
    if (queues.length < pageSize) {
      queues.push(queueView(state, fn));
      return true;
    }
    next = queues.at(-1)!;
    return false;
  });
  return { queues, next };
}

/** Appends the counters of up to `most` queues that follow the last queue in `into`. Returns false at the end. */
export function tally(state: State, into: QueueCounters, most: number): boolean {
  const last = into.size - 1;
  let left = most;
  state.functions.sorted.visit(into.namespaces[last] ?? '', into.functions[last] ?? '', (fn) => {
    if (left-- === 0) return false;
    const at = into.add(fn.namespace, fn.name);
    count(state, fn, into.counters, at);
    const details = detailsOf(state, fn);
    if (details !== null) into.details.set(into.size - 1, details);
    return true;
  });
  return left < 0;
}

/** Writes a row of counters. Most functions have no waiting jobs, and for these no job record is read. */
function count(state: State, fn: FunctionState, into: Float64Array, at: number): void {
  const { waiting, returned, reserved, counts, totals, jobsMax, classes } = fn;
  const isListed = returned.size === 0 && reserved.size === 0 && fn.flow === null;
  let oldest = 0;
  for (let i = 0; i < PRIORITIES; i++) {
    const priority = i as PriorityRank;
    const queued = isListed ? waiting[priority].size : fn.queuedCount(priority);
    into[at + COLUMN.waiting + i] = queued;
    into[at + COLUMN.jobsMax + i] = jobsMax[priority];
    if (queued === 0) continue;
    oldest = older(oldest, waitingSince(state, fn, i * 6, fn.head(priority, state.jobs)));
    oldest = older(oldest, waitingSince(state, fn, i * 6 + 2, reserved.first(priority)));
    oldest = older(oldest, waitingSince(state, fn, i * 6 + 4, fn.oldestInLanes(priority)));
  }
  let workers = 0;
  let polls = 0;
  let credits = 0;
  for (let i = 0; i < classes.length; i++) {
    const { cls, index } = classes[i]!;
    if (cls.lacksSteps(index)) continue;
    workers += cls.workers;
    polls += cls.polls;
    credits += cls.credits;
  }
  into[at + COLUMN.scheduled] = counts[SCHEDULED]!;
  into[at + COLUMN.inBackoff] = fn.inBackoff;
  into[at + COLUMN.running] = counts[RUNNING]!;
  for (let i = 0; i < ENDED_STATES; i++) into[at + COLUMN.ended + i] = counts[SUCCEEDED + i]!;
  into[at + COLUMN.oldestWaitingWall] = oldest;
  // A worker without a stream can be in both numbers. The list does not show whether it can continue jobs with steps.
  const recent = fn.jobsWithSteps === 0 ? state.pollers.count(fn.namespace, fn.name, 'serving') : 0;
  into[at + COLUMN.workers] = workers + Math.max(polls, recent);
  into[at + COLUMN.credits] = credits;
  into[at + COLUMN.demand] = demandOf(state, fn);
  into[at + COLUMN.paused] = fn.paused ? 1 : 0;
  into[at + COLUMN.failedEvicted] = fn.failedEvicted;
  into[at + COLUMN.unacknowledged] = fn.unacknowledged;
  for (let i = 0; i < totals.length; i++) into[at + COLUMN.totals + i] = totals[i]!;
}

/** The earlier of two times; 0 means no time. */
function older(a: number, b: number): number {
  return a === 0 || (b !== 0 && b < a) ? b : a;
}

/**
 * Returns the wall ms at which job `seq` was queued; 0 if `seq` is 0. The value is cached in `fn.firstWaiting` at index `at`, so
 * that reading the counters does not load the page of the same job from disk every time.
 */
function waitingSince(state: State, fn: FunctionState, at: number, seq: number): number {
  if (seq === 0) return 0;
  const { firstWaiting } = fn;
  const isOnDisk = state.jobs.peek(Math.floor(seq / JOBS_PER_PAGE))?.spilledTo !== null;
  if (isOnDisk && firstWaiting[at] === seq) return firstWaiting[at + 1]!;
  firstWaiting[at] = seq;
  firstWaiting[at + 1] = recordOf(state, seq).queuedWall;
  return firstWaiting[at + 1]!;
}
