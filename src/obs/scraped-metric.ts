/** Types and helpers for metrics that are read from the node at each scrape. */
import type { QueueTotals } from '../state/types.js';
import type { FunctionReading } from './fold.js';
import type { Sample } from './instruments.js';
import type { MetricsSource, StateReading, TrafficReading } from './source.js';

/** Description of a metric: a row of `docs/reference/metrics.md`. */
export interface MetricInfo {
  readonly name: string;
  readonly type: 'counter' | 'gauge' | 'histogram' | 'summary';
  readonly help: string;
  readonly labels: readonly string[];
}

/** Values from which the metrics of one scrape are computed. */
export interface Scrape {
  readonly source: MetricsSource;
  readonly state: StateReading | null;
  readonly functions: readonly FunctionReading[];
  /** Number of functions that are summed under `(other)`. */
  readonly folded: number;
}

/** Metric that is read from the node at each scrape. */
export interface ScrapedMetric extends MetricInfo {
  read(scrape: Scrape): readonly Sample[];
}

export const plain = (value: number): readonly Sample[] => [{ labels: {}, value }];

/** Returns one sample for each label value in `values`. The sample is 1 for `present`, and 0 for all others. */
export const oneOf = (label: string, values: readonly string[], present: string): readonly Sample[] =>
  values.map((value) => ({ labels: { [label]: value }, value: value === present ? 1 : 0 }));

/** A gauge without labels. It has no sample while `read` returns null. */
export function gauge(name: string, help: string, read: (scrape: Scrape) => number | null): ScrapedMetric {
  const readPlain = (scrape: Scrape) => {
    const value = read(scrape);
    return value === null ? [] : plain(value);
  };
  return { name, type: 'gauge', help, labels: [], read: readPlain };
}

/** A gauge that is read from the state of the node. It has no sample until the node belongs to a cluster. */
export const ofState = (
  name: string,
  help: string,
  read: (state: StateReading) => number | null,
): ScrapedMetric => gauge(name, help, ({ state }) => (state === null ? null : read(state)));

export function perFunction(
  type: 'counter' | 'gauge',
  name: string,
  help: string,
  read: (reading: FunctionReading, scrape: Scrape) => number,
): ScrapedMetric {
  return {
    name,
    type,
    help,
    labels: ['namespace', 'function'],
    read: (scrape) => scrape.functions.map((one) => ({ labels: one.labels, value: read(one, scrape) })),
  };
}

const PRIORITIES = ['high', 'normal', 'low'] as const;

/** A gauge for each function and priority. `read` returns the values from high to low priority. */
export function perPriority(
  name: string,
  help: string,
  read: (reading: FunctionReading) => readonly number[],
): ScrapedMetric {
  return {
    name,
    type: 'gauge',
    help,
    labels: ['namespace', 'function', 'priority'],
    read: ({ functions }) =>
      functions.flatMap((one) =>
        PRIORITIES.map((priority, rank) => ({
          labels: { ...one.labels, priority },
          value: read(one)[rank] ?? 0,
        })),
      ),
  };
}

export const total = (name: string, help: string, key: keyof QueueTotals): ScrapedMetric =>
  perFunction(
    'counter',
    name,
    `${help} Cluster-wide total since the queue was created, the same on every node.`,
    (one) => {
      return one.totals[key];
    },
  );

export function traffic(
  name: string,
  help: string,
  read: (reading: TrafficReading) => number,
): ScrapedMetric {
  return {
    name,
    type: 'counter',
    help,
    labels: ['peer', 'channel'],
    read: ({ source }) =>
      source.traffic().map((one) => ({
        labels: { peer: one.peer, channel: one.channel },
        value: read(one),
      })),
  };
}
