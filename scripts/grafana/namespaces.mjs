// The row of the dashboard for Grafana about namespaces and their quotas.
import { graph, row } from './panels.mjs';
import { chosen, current, perSecond } from './queries.mjs';

const gauge = (name, more = '') =>
  `max by (namespace, kind) (${current(`${name}{namespace=~"$namespace"${more}}`)})`;

/** The rate of replicated counters of functions, summed for each namespace. */
const rateOf = (...counters) =>
  `topk(20, ${counters.map((counter) => `sum by (namespace) (${perSecond(chosen(counter))})`).join(' + ')})`;

export const NAMESPACES = [
  row(140, 'Namespaces'),
  graph({
    id: 141,
    title: 'Use of quotas',
    description:
      'Used share of each quota. At 100 %, the cluster rejects requests of the namespace, or lets its further jobs wait (running).',
    width: 6,
    unit: 'percentunit',
    limit: 1,
    lines: {
      '{{namespace}}: {{kind}}': `topk(20, ${gauge('gearmesh_namespace_used')} / ${gauge('gearmesh_namespace_quota')})`,
    },
  }),
  graph({
    id: 142,
    title: 'Stored bytes',
    description:
      'Payloads of unfinished jobs and unacknowledged failures, and all large payloads and results.',
    width: 6,
    unit: 'bytes',
    stacked: true,
    lines: { '{{namespace}}': `topk(20, ${gauge('gearmesh_namespace_used', ', kind="bytes"')})` },
  }),
  graph({
    id: 143,
    title: 'Accepted and ended jobs',
    description:
      'Jobs of each namespace that were accepted, and that succeeded, failed, were cancelled or expired.',
    width: 6,
    unit: 'ops',
    interval: '1m',
    lines: {
      '{{namespace}} accepted': rateOf('gearmesh_jobs_submitted_total'),
      '{{namespace}} ended': rateOf(
        ...['succeeded', 'failed', 'cancelled', 'expired'].map((end) => `gearmesh_jobs_${end}_total`),
      ),
    },
  }),
  graph({
    id: 144,
    title: 'Seconds of work',
    description:
      'Seconds of work per second: the mean number of busy worker slots. An attempt counts when its worker reports the outcome.',
    width: 6,
    stacked: true,
    lines: {
      '{{namespace}}': `topk(20, sum by (namespace) (rate(${chosen('gearmesh_job_run_seconds_sum')}[$__rate_interval])))`,
    },
  }),
];
