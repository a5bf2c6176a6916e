/** Use and quotas of namespaces. Their jobs and seconds of work are the sums of the series of their functions. */
import { type NamespaceView, QUOTA_KINDS } from '../../cluster/state/types.js';
import { OTHER, type Sample } from './instruments.js';
import { metric, type Scrape, type ScrapedMetric } from './scraped-metric.js';

/** Sums the namespaces that have no series of their own. */
function summed({ source, fold }: Scrape, read: (view: NamespaceView) => readonly number[]): Sample[] {
  const sums = new Map<string, readonly number[]>();
  for (const view of source.namespaces()) {
    const { namespace } = fold.labelsOf({ namespace: view.name, function: OTHER });
    const before = sums.get(namespace);
    sums.set(
      namespace,
      read(view).map((value, at) => value + (before?.[at] ?? 0)),
    );
  }
  return [...sums].flatMap(([namespace, values]) =>
    values.map((value, at) => ({ labels: { namespace, kind: QUOTA_KINDS[at]! }, value })),
  );
}

export const NAMESPACE_METRICS: readonly ScrapedMetric[] = [
  metric(
    'gearmesh_namespace_used',
    'What counts against the quotas of a namespace, also if it has none. kind: jobs (unfinished, or failed and unacknowledged), bytes (their payloads, those of schedules, and all large payloads and results), functions or running.',
    ['namespace', 'kind'],
    (scrape) => summed(scrape, ({ used }) => QUOTA_KINDS.map((kind) => used[kind])),
  ),
  metric(
    'gearmesh_namespace_quota',
    'Value of a quota, in the unit of gearmesh_namespace_used. Absent for a kind without a quota.',
    ['namespace', 'kind'],
    (scrape) =>
      summed(scrape, ({ quota }) => QUOTA_KINDS.map((kind) => quota[kind])).filter(
        ({ value }) => value !== 0,
      ),
  ),
];
