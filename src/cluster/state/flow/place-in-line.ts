import type { FunctionState } from '../functions.js';
import { QUEUED } from '../jobs/fields.js';
import { findRecord, type JobRecord, recordOf } from '../jobs/record.js';
import type { JobList } from '../jobs/table.js';
import type { State } from '../state.js';
import { PRIORITIES } from './flow.js';
import type { Key } from './keys.js';
import { listOf } from './lanes.js';
import type { PlaceInLine } from './types.js';

/** Maximum numbers of jobs or functions that are counted, and of pages that are loaded from disk, from each end of a list. */
const COUNTED_MAX = 1_000;
const LOADS_MAX = 2;
const RIVALS_MAX = 5;

interface Count {
  ahead: number;
  isExact: boolean;
}

/** Null unless the job is queued without a lease. */
export function placeInLine(state: State, seq: number): PlaceInLine | null {
  const job = findRecord(state, seq);
  if (job === null || job.state !== QUEUED || job.token !== 0) return null;
  const count: Count = { ahead: 0, isExact: true };
  if (job.key === null) countInQueue(state, job, count);
  else countInLane(state, job, job.key, count);
  const { flow } = job.fn;
  const otherFunctions = rivalsOf(state, job);
  if (flow === null) return { ...count, otherKeys: 0, otherFunctions };
  const own = (job.key ?? flow.keyless).priority === -1 ? 0 : 1;
  return {
    ...count,
    otherKeys: flow.tiers.reduce((sum, { fairQueue }) => sum + fairQueue.size, 0) - own,
    otherFunctions,
  };
}

/** Returns `PlaceInLine.otherFunctions`, the longest queues first. */
function rivalsOf(state: State, { fn, priority }: JobRecord): string[] {
  const rivals = new Set<FunctionState>();
  let left = COUNTED_MAX;
  for (const { cls } of fn.classes) {
    for (let local = 0; local < cls.functions.length && left-- > 0; local++) {
      const other = state.functions.byId(cls.functions[local]!.id);
      const best = other.best();
      if (other !== fn && best !== -1 && best <= priority) rivals.add(other);
    }
  }
  return [...rivals]
    .sort((a, b) => b.counts[QUEUED]! - a.counts[QUEUED]! || a.id - b.id)
    .slice(0, RIVALS_MAX)
    .map(({ name }) => name);
}

function countInQueue(state: State, { fn, priority, order }: JobRecord, count: Count): void {
  for (const higher of PRIORITIES) {
    if (higher < priority) count.ahead += fn.waiting[higher].size + fn.returned.count(higher);
  }
  count.ahead += fn.returned.countBefore(priority, order);
  const list = fn.waiting[priority];
  countOlder(count, order, list.size, (backwards) => ordersIn(state, list, backwards));
}

function* ordersIn(state: State, list: JobList, backwards: boolean): Iterable<number> {
  const { jobs } = state;
  const loadsMax = jobs.spill.loads + LOADS_MAX;
  let seq = backwards ? list.tail : list.head;
  while (seq !== 0 && jobs.spill.loads < loadsMax) {
    yield recordOf(state, seq).order;
    seq = backwards ? jobs.previous(list, seq) : jobs.next(list, seq);
  }
}

function countInLane({ lanes }: State, job: JobRecord, key: Key, count: Count): void {
  if (key.lock === job.seq) return;
  // The job with the lock starts first, even if it was queued again later.
  if (key.lockEntry !== 0 && lanes.order(key.lockEntry) > job.order) count.ahead++;
  for (const priority of PRIORITIES) {
    const list = listOf(key.id, priority);
    if (priority === job.priority || job.fn.flow!.settings.ordered) {
      countOlder(count, job.order, lanes.size(list), (backwards) => lanes.orders(list, backwards));
    } else if (priority < job.priority) {
      count.ahead += lanes.size(list);
    }
  }
}

/** Adds the number of jobs below `order` in a sorted list of `size` jobs. Searches from the head, then from the tail. */
function countOlder(
  count: Count,
  order: number,
  size: number,
  orders: (backwards: boolean) => Iterable<number>,
): void {
  const older = countWhile(orders(false), (other) => other < order);
  if (older.hasEnded || older.jobs === size) {
    count.ahead += older.jobs;
    return;
  }
  const rest = countWhile(orders(true), (other) => other >= order);
  count.ahead += rest.hasEnded ? size - rest.jobs : older.jobs;
  count.isExact &&= rest.hasEnded;
}

/** `hasEnded` is true if an order was found that does not match. */
function countWhile(
  orders: Iterable<number>,
  matches: (order: number) => boolean,
): { readonly jobs: number; readonly hasEnded: boolean } {
  let jobs = 0;
  for (const order of orders) {
    if (!matches(order)) return { jobs, hasEnded: true };
    if (++jobs === COUNTED_MAX) break;
  }
  return { jobs, hasEnded: false };
}
