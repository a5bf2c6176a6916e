import { createMetrics } from '../../src/server/metrics/index.js';
import { readQuery } from './promql.js';

interface Info {
  readonly labels: readonly string[];
  readonly help: string;
}

/** Labels that Prometheus adds when it scrapes. */
const ADDED = ['job', 'instance'];

const metrics = createMetrics();
const table = new Map(metrics.table().map((info) => [info.name, info]));
metrics.close();

/**
 * Returns the labels and help text of a sample of `/metrics`. The name of a histogram's sample must end with `_bucket`, `_sum` or
 * `_count`, and the label `le` is added. Returns undefined for an unknown name.
 */
export function infoOf(sample: string): Info | undefined {
  const plain = table.get(sample);
  if (plain !== undefined) return plain.type === 'histogram' ? undefined : plain;
  const of = table.get(sample.replace(/_(bucket|sum|count)$/, ''));
  return of?.type === 'histogram' ? { ...of, labels: [...of.labels, 'le'] } : undefined;
}

/**
 * Lists the unknown metrics and labels that a query uses. `recorded` maps the name of each series that a recording rule creates
 * to its labels.
 */
export function queryFaults(
  query: string,
  recorded: ReadonlyMap<string, readonly string[]> = new Map(),
): string[] {
  const { selected, grouping } = readQuery(query);
  const known = new Set(ADDED);
  const found: string[] = [];
  for (const { metric, labels } of selected) {
    const own = metric === 'up' ? [] : (recorded.get(metric) ?? infoOf(metric)?.labels);
    if (own === undefined) {
      found.push(`${metric}: no such metric`);
      continue;
    }
    for (const label of own) known.add(label);
    found.push(
      ...labels
        .filter((label) => !own.includes(label) && !ADDED.includes(label))
        .map((label) => `${metric} has no label ${label}`),
    );
  }
  return [...found, ...grouping.filter((label) => !known.has(label)).map((label) => `no label ${label}`)];
}
