import type { QueueReading } from '../../cluster/node/contract/interface.js';
import type { QueueTotals, QueueView } from '../../cluster/state/types.js';
import { OTHER } from './instruments.js';
import type { NamedFunction } from './source.js';

/** The labels of the series of a function, or of a sum of functions. */
export type FunctionLabels = Readonly<Record<'namespace' | 'function', string>>;

/** Values of the series of a function, or of the functions that are summed under `(other)`. */
export interface FunctionReading
  extends Pick<
    QueueView,
    JobFigure | 'workers' | 'credits' | 'demand' | 'jobsMax' | 'flow' | 'jobsWithSteps'
  > {
  readonly labels: FunctionLabels;
  /** Number of paused queues: 0 or 1 for a single function. */
  readonly paused: number;
  /** Only for a sum: see `QueueSum`. */
  readonly oldestUnservedWall?: number;
}

type JobFigure =
  | 'waiting'
  | 'scheduled'
  | 'inBackoff'
  | 'running'
  | 'unacknowledged'
  | 'oldestWaitingWall'
  | 'totals';

export interface FoldLimits {
  /** Number of the first functions of the cluster that have their own series. */
  readonly functionsMax: number;
  /** Number of the first functions of a namespace that have their own series, also above `functionsMax`. */
  readonly perNamespace: number;
  /** Number of the first namespaces to which `perNamespace` applies, and that have their own sum. */
  readonly namespacesMax: number;
}

export const FOLD_LIMITS: FoldLimits = { functionsMax: 200, perNamespace: 20, namespacesMax: 50 };

export function keyOf(name: FunctionLabels): string {
  return `${name.namespace}\0${name.function}`;
}

/**
 * Limits the number of series: functions above the limits are summed by namespace. The choice depends only on the replicated state,
 * so it is the same on every node and after a restart.
 */
export class FunctionFold {
  readonly limits: FoldLimits;
  /** Functions with their own series, by namespace. */
  #own = new Map<string, Set<string>>();
  /** Namespaces with their own sum, and the numbers of their functions. */
  #namespaces = new Map<string, number>();
  /** The functions that had their own series at the last scrape. */
  #lastOwn: readonly FunctionReading[] = [];
  /** For each sum, by its label `namespace`: the totals of its functions at the last scrape, and the values of its counters. */
  readonly #sums = new Map<string, { readonly last: QueueTotals; readonly shown: QueueTotals }>();

  constructor(limits: FoldLimits) {
    this.limits = limits;
  }

  /** Returns the labels of the series that contain a function, as of the last scrape. */
  labelsOf({ namespace, function: fn }: FunctionLabels): FunctionLabels {
    return this.#isOwn(namespace, fn)
      ? { namespace, function: fn }
      : { namespace: this.#sumOf(namespace), function: OTHER };
  }

  /** `ranked`: see `MetricsSource.functionsById`. The namespaces in `withQuota` have their own sum, also above `namespacesMax`. */
  fold(
    queues: QueueReading,
    ranked: readonly NamedFunction[],
    withQuota: readonly string[],
  ): { readonly readings: readonly FunctionReading[]; readonly folded: number } {
    this.#choose(ranked);
    for (const namespace of withQuota)
      if (!this.#namespaces.has(namespace)) this.#namespaces.set(namespace, 0);
    const own: FunctionReading[] = [];
    const summed = new Map<string, number[]>();
    const { namespaces, functions } = queues.names;
    for (const [row, fn] of functions.entries()) {
      const namespace = namespaces[row]!;
      if (this.#isOwn(namespace, fn)) {
        const view = queues.view(row);
        own.push({ ...view, labels: { namespace, function: fn }, paused: view.paused ? 1 : 0 });
        continue;
      }
      const label = this.#sumOf(namespace);
      if (summed.get(label)?.push(row) === undefined) summed.set(label, [row]);
    }
    const sums = [...summed].map(([namespace, rows]) => {
      const { counters, ...rest } = queues.sum(rows);
      const totals = this.#rising(namespace, counters.totals);
      return { ...counters, ...rest, labels: { namespace, function: OTHER }, totals };
    });
    for (const label of this.#sums.keys()) if (this.#sumOf(label) !== label) this.#sums.delete(label);
    this.#lastOwn = own;
    return { readings: [...own, ...sums], folded: functions.length - own.length };
  }

  #isOwn(namespace: string, fn: string): boolean {
    return this.#own.get(namespace)?.has(fn) === true;
  }

  #sumOf(namespace: string): string {
    return this.#namespaces.has(namespace) ? namespace : OTHER;
  }

  #choose(ranked: readonly NamedFunction[]): void {
    const { functionsMax, perNamespace, namespacesMax } = this.limits;
    this.#own = new Map();
    this.#namespaces = new Map();
    for (const [rank, { namespace, name }] of ranked.entries()) {
      const before = this.#namespaces.get(namespace) ?? 0;
      const hasSum = before > 0 || this.#namespaces.size < namespacesMax;
      if (hasSum) this.#namespaces.set(namespace, before + 1);
      if (rank < functionsMax || (hasSum && before < perNamespace))
        this.#own.set(namespace, (this.#own.get(namespace) ?? new Set<string>()).add(name));
    }
  }

  /**
   * Returns the counters of a sum. They do not fall when a function leaves the sum, and do not jump by the past of a function that
   * has lost its own series.
   */
  #rising(namespace: string, totals: QueueTotals): QueueTotals {
    const joined = this.#lastOwn.filter(
      ({ labels }) =>
        !this.#isOwn(labels.namespace, labels.function) && this.#sumOf(labels.namespace) === namespace,
    );
    const before = this.#sums.get(namespace);
    const shown = { ...totals };
    if (before !== undefined) {
      for (const key of Object.keys(totals) as (keyof QueueTotals)[]) {
        const past = joined.reduce((sum, one) => sum + one.totals[key], before.last[key]);
        shown[key] = before.shown[key] + Math.max(0, totals[key] - past);
      }
    }
    this.#sums.set(namespace, { last: totals, shown });
    return shown;
  }
}
