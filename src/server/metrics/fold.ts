import type { QueueReading } from '../../cluster/node/contract/interface.js';
import type { QueueTotals, QueueView } from '../../cluster/state/types.js';
import { OTHER } from './instruments.js';

/** Values of the series of a function, or of all functions that are summed under `(other)`. */
export interface FunctionReading
  extends Pick<
    QueueView,
    JobFigure | 'workers' | 'credits' | 'demand' | 'jobsMax' | 'flow' | 'jobsWithSteps'
  > {
  readonly labels: { readonly namespace: string; readonly function: string };
  /** Number of paused queues: 0 or 1 for a single function. */
  readonly paused: number;
}

type JobFigure =
  | 'waiting'
  | 'scheduled'
  | 'inBackoff'
  | 'running'
  | 'unacknowledged'
  | 'oldestWaitingWall'
  | 'totals';

/**
 * Limits the number of series. The first `functionsMax` functions get their own series; all others are summed. A deleted function
 * still counts towards `functionsMax`. Otherwise one of the summed functions would get its own series, and its counts would leave
 * the sum. The sum would then fall, which a counter must never do.
 */
export class FunctionFold {
  readonly functionsMax: number;
  /** Functions with their own series, by namespace. */
  readonly #own = new Map<string, Set<string>>();
  #ownCount = 0;
  /**
   * For each counter of the summed functions: `last` is the sum at the last scrape, and `deleted` is the total by which the sum
   * has fallen between scrapes because functions were deleted.
   */
  readonly #others = new Map<keyof QueueTotals, { readonly last: number; readonly deleted: number }>();

  constructor(functionsMax: number) {
    this.functionsMax = functionsMax;
  }

  /** Number of further functions that can get their own series. */
  get free(): number {
    return this.functionsMax - this.#ownCount;
  }

  /** Returns true if a scrape has given the function its own series. */
  has(namespace: string, fn: string): boolean {
    return this.#own.get(namespace)?.has(fn) === true;
  }

  fold(queues: QueueReading): {
    readonly readings: readonly FunctionReading[];
    readonly folded: number;
  } {
    const readings: FunctionReading[] = [];
    const others: number[] = [];
    const { namespaces, functions } = queues.names;
    for (const [row, fn] of functions.entries()) {
      const namespace = namespaces[row]!;
      if (!this.#isOwn(namespace, fn)) {
        others.push(row);
        continue;
      }
      const view = queues.view(row);
      readings.push({ ...view, labels: { namespace, function: fn }, paused: view.paused ? 1 : 0 });
    }
    if (others.length > 0) {
      const { counters, paused } = queues.sum(others);
      const labels = { namespace: OTHER, function: OTHER };
      readings.push({ ...counters, labels, paused, totals: this.#rising(counters.totals) });
    }
    return { readings, folded: others.length };
  }

  /**
   * Returns true if the function has its own series. A new function gets its own series while fewer than `functionsMax` functions
   * have them.
   */
  #isOwn(namespace: string, fn: string): boolean {
    let own = this.#own.get(namespace);
    if (own?.has(fn)) return true;
    if (this.free === 0) return false;
    if (own === undefined) {
      own = new Set();
      this.#own.set(namespace, own);
    }
    own.add(fn);
    this.#ownCount++;
    return true;
  }

  /** Adds the counts of deleted functions to the totals, so that the sums never fall. */
  #rising(totals: QueueTotals): QueueTotals {
    const out: Record<string, number> = {};
    for (const [key, now] of Object.entries(totals) as [keyof QueueTotals, number][]) {
      const { last, deleted } = this.#others.get(key) ?? { last: 0, deleted: 0 };
      const added = deleted + Math.max(0, last - now);
      this.#others.set(key, { last: now, deleted: added });
      out[key] = now + added;
    }
    return out as unknown as QueueTotals;
  }
}
