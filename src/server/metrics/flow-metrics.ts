/** Metrics of demand, steps, limits and keys. No label contains a key, because the number of keys is too large. */
import { type FlowView, HELD_REASONS, type SharedView } from '../../cluster/state/types.js';
import type { Sample } from './instruments.js';
import { metric, plain, type ScrapedMetric } from './scraped-metric.js';

function perFlow(
  name: string,
  help: string,
  labels: readonly string[],
  read: (flow: FlowView) => readonly Sample[],
): ScrapedMetric {
  return metric(
    name,
    `${help} Absent for functions without limits and keys.`,
    ['namespace', 'function', ...labels],
    ({ functions }) =>
      functions.flatMap((one) =>
        (one.flow === undefined ? [] : read(one.flow)).map((sample) => ({
          ...sample,
          labels: { ...one.labels, ...sample.labels },
        })),
      ),
  );
}

const KINDS = ['running', 'starts', 'cost'] as const;

function perShared(
  name: string,
  help: string,
  read: (limit: SharedView, kind: (typeof KINDS)[number]) => number,
): ScrapedMetric {
  const text = `${help}, by kind: ${KINDS.join(', ')}. Absent for a kind without a limit.`;
  return metric(name, text, ['namespace', 'limit', 'kind'], ({ functions }) => {
    const samples = new Map<string, Sample>();
    for (const {
      flow,
      labels: { namespace },
    } of functions)
      for (const kind of KINDS) {
        if (!flow?.shared?.[`${kind}Max`]) continue;
        const labels = { namespace, limit: flow.shared.name, kind };
        samples.set(JSON.stringify(labels), { labels, value: read(flow.shared, kind) });
      }
    return [...samples.values()];
  });
}

export const FLOW_METRICS: readonly ScrapedMetric[] = [
  metric(
    'gearmesh_queue_demand_slots',
    'Worker slots that the function can use: running jobs, and queued jobs that limits and pauses allow to start now. Absent while the node is not ready or knows no leader.',
    ['namespace', 'function'],
    ({ functions, source, state }) =>
      source.phase() === 'ready' && state?.raft.leader
        ? functions.map(({ labels, demand }) => ({ labels, value: demand }))
        : [],
  ),
  metric(
    'gearmesh_queue_jobs_with_steps',
    'Unfinished jobs that have recorded steps, and so need a worker with a durable handler. Absent for functions without such jobs.',
    ['namespace', 'function'],
    ({ functions }) =>
      functions.flatMap(({ labels, jobsWithSteps: value }) => (value ? { labels, value } : [])),
  ),
  perFlow(
    'gearmesh_queue_held_jobs',
    `Queued jobs that a limit holds back, by reason: ${HELD_REASONS.join(', ')}. More workers would not start them.`,
    ['reason'],
    ({ heldBy }) => HELD_REASONS.map((reason, i) => ({ labels: { reason }, value: heldBy[i]! })),
  ),
  perShared('gearmesh_shared_limit_used', 'What counts against a shared limit', (limit, kind) => limit[kind]),
  perShared('gearmesh_shared_limit_max', 'Value of a shared limit', (limit, kind) => limit[`${kind}Max`]),
  perFlow('gearmesh_queue_keys', 'Keys in use.', [], ({ keys }) => plain(keys)),
  perFlow('gearmesh_queue_running_max', 'Concurrency limit of the function. 0: no limit.', [], ({ all }) =>
    plain(all.runningMax),
  ),
];
