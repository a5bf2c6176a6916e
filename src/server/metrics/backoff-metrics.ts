import { OTHER } from './instruments.js';
import { metric, perFunction, type ScrapedMetric } from './scraped-metric.js';

const keyOf = (name: { readonly namespace: string; readonly function: string }): string =>
  `${name.namespace}\0${name.function}`;

export const BACKOFF_METRICS: readonly ScrapedMetric[] = [
  perFunction(
    'gearmesh_queue_backoff_jobs',
    'Scheduled jobs that wait for their next attempt after a failed one.',
    (q) => q.inBackoff,
  ),
  metric(
    'gearmesh_queue_failing',
    '1 once three jobs that failed after the latest success are in backoff. 0 again after a success, or with fewer than three jobs in backoff, queued or running. For "(other)": the number of such functions.',
    ['namespace', 'function'],
    ({ functions, state }) => {
      const failing = new Set(state?.outages.map(keyOf));
      // "(other)" comes last, and gets the functions that remain.
      return functions.map(({ labels }) => ({
        labels,
        value: Number(failing.delete(keyOf(labels))) || (labels.function === OTHER ? failing.size : 0),
      }));
    },
  ),
];
