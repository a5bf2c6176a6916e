import type { QueueView } from '../types.js';

/** Columns of a queue's counters, in the order of the fields of `QueueView`. */
export const COLUMN = {
  waiting: 0,
  scheduled: 3,
  running: 4,
  ended: 5,
  oldestWaitingWall: 9,
  workers: 10,
  credits: 11,
  paused: 12,
  jobsMax: 13,
  totals: 16,
  failedEvicted: 26,
  unacknowledged: 27,
  demand: 28,
  inBackoff: 29,
} as const;
export const COLUMNS = 30;

/** The fields of a queue that are no counters, and that few queues have. */
export type QueueDetails = Pick<
  QueueView,
  | 'flow'
  | 'defaults'
  | 'declaredDefaults'
  | 'resultEviction'
  | 'pausedByRestore'
  | 'jobsWithSteps'
  | 'drainedWorkers'
>;

/** Counters of queues in rows of numbers, so that no object is created for each queue. */
export class QueueCounters {
  /** Namespace and function of each row. */
  readonly namespaces: string[] = [];
  readonly functions: string[] = [];
  /** By the number of the row. */
  readonly details = new Map<number, QueueDetails>();
  /** `COLUMNS` numbers for each row. The content after the last row is undefined. */
  counters: Float64Array;

  /** `rows`: expected number of rows. */
  constructor(rows: number) {
    this.counters = new Float64Array(Math.max(1, rows) * COLUMNS);
  }

  get size(): number {
    return this.functions.length;
  }

  /** Adds a row and returns the index of its first number. */
  add(namespace: string, fn: string): number {
    const at = this.size * COLUMNS;
    if (at === this.counters.length) {
      const more = new Float64Array(at * 2);
      more.set(this.counters);
      this.counters = more;
    }
    this.namespaces.push(namespace);
    this.functions.push(fn);
    return at;
  }
}

/** Creates the view of a queue whose row of counters starts at `at`. */
export function viewAt(c: Float64Array, at: number, namespace: string, fn: string): QueueView {
  const totals = at + COLUMN.totals;
  const jobsMax = at + COLUMN.jobsMax;
  const ended = at + COLUMN.ended;
  return {
    namespace,
    function: fn,
    waiting: [c[at]!, c[at + 1]!, c[at + 2]!],
    scheduled: c[at + COLUMN.scheduled]!,
    inBackoff: c[at + COLUMN.inBackoff]!,
    running: c[at + COLUMN.running]!,
    succeeded: c[ended]!,
    failed: c[ended + 1]!,
    cancelled: c[ended + 2]!,
    expired: c[ended + 3]!,
    unacknowledged: c[at + COLUMN.unacknowledged]!,
    oldestWaitingWall: c[at + COLUMN.oldestWaitingWall]!,
    workers: c[at + COLUMN.workers]!,
    credits: c[at + COLUMN.credits]!,
    demand: c[at + COLUMN.demand]!,
    paused: c[at + COLUMN.paused] !== 0,
    jobsMax: [c[jobsMax]!, c[jobsMax + 1]!, c[jobsMax + 2]!],
    totals: {
      submitted: c[totals]!,
      coalesced: c[totals + 1]!,
      started: c[totals + 2]!,
      succeeded: c[totals + 3]!,
      failedAttempts: c[totals + 4]!,
      failed: c[totals + 5]!,
      retried: c[totals + 6]!,
      cancelled: c[totals + 7]!,
      expired: c[totals + 8]!,
      leasesLost: c[totals + 9]!,
      failedEvicted: c[at + COLUMN.failedEvicted]!,
    },
  };
}
