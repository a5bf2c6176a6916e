// Generates docs/reference/metrics.md from the definitions of the metrics. With --check, fails if the page is out of date.
import { loadTs } from './load-ts.mjs';
import { writePage } from './page.mjs';

/** Titles of the sections, and patterns for the names of their metrics. The last section has all remaining metrics. */
const SECTIONS = [
  [
    'Jobs and queues',
    /^gearmesh_(jobs?|queue|functions|leases|attempts|dedupe|payload|schedules?|groups|cohorts|unique)(_|$)/,
  ],
  ['Workers', /^gearmesh_(node_)?(sessions|credits)$/],
  ['Replication', /^gearmesh_(raft|state_hash|proposal|batch|entries)_/],
  ['Disk', /^gearmesh_(wal|snapshots?|disk|spill|spilled|blobs?)(_|$)/],
  ['Peers', /^gearmesh_peer_/],
  ['Security', /^gearmesh_(tls|access|plain)_/],
  ['The node', /./],
];

const { FOLD_LIMITS } = await loadTs('src/server/metrics/fold.ts');
const { functionsMax, perNamespace, namespacesMax } = FOLD_LIMITS;

const HEAD = `# Metrics

<!-- Generated from src/server/metrics by scripts/docs-metrics.mjs. Edit src/server/metrics instead. -->

Every node serves its metrics at \`http://HOST:7732/metrics\` (\`--listen-http\`), in the text format of Prometheus.
[monitoring.md](../operating/monitoring.md) describes which metrics to monitor. \`deploy/grafana\` contains a dashboard,
\`deploy/prometheus.yml\` a scrape configuration, and \`deploy/prometheus-rules.yml\` the alerts.

Counts of queues, jobs, schedules and worker sessions describe the whole cluster, unless their description names this node. They
have the same value on every node that is up to date: aggregate them with \`max\`, not with \`sum\`. All other metrics describe a
single node. [glossary.md](glossary.md) explains terms such as batch, blob and feature level.

Nodes also serve the metrics that \`prom-client\` collects for every Node.js process: \`process_…\` and \`nodejs_…\` (memory, CPU,
garbage collection, open files).

## Functions with their own series

The first ${functionsMax} functions of the cluster have their own series, and so have the first ${perNamespace} of each namespace. The others are
summed within their namespace, under the function \`(other)\`. The alerts also cover these sums, and \`gearmesh doctor\` names the function.

- All nodes make the same choice, also after a restart. A new function takes the place of a deleted one.
- Only the first ${namespacesMax} namespaces have the ${perNamespace} functions and a sum. A further one with [quotas](../operating/quotas.md) has a sum. The others share the namespace \`(other)\`.
`;

const { createMetrics } = await loadTs('src/server/metrics/index.ts');
const metrics = createMetrics();
// The metrics of prom-client are left out, because they differ between operating systems.
const rows = metrics.table().filter((metric) => metric.name.startsWith('gearmesh_'));
metrics.close();

const cell = (text) => text.replaceAll('|', '\\|');
const row = ({ name, type, labels, help }) =>
  `| \`${name}\` | ${type} | ${labels.map((label) => `\`${label}\``).join(', ')} | ${cell(help)} |`;

const left = new Set(rows);
const parts = SECTIONS.map(([title, pattern]) => {
  const own = rows.filter((metric) => left.has(metric) && pattern.test(metric.name));
  for (const metric of own) left.delete(metric);
  return own.length === 0
    ? ''
    : `\n## ${title}\n\n| name | type | labels | description |\n|---|---|---|---|\n${own.map(row).join('\n')}\n`;
});
const buckets = `
## Buckets

A share such as "95 % start within 30 s" is exact if its time is the bound of a bucket. A quantile is only an estimate within its bucket.

| histogram | upper bounds (\`le\`), besides \`+Inf\` |
|---|---|
${rows.flatMap(({ name, bounds }) => (bounds ? `| \`${name}\` | ${bounds.join(', ')} |` : [])).join('\n')}
`;
writePage('docs/reference/metrics.md', HEAD + parts.join('') + buckets);
