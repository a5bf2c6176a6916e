// Copies the alerts and the Grafana dashboard into the chart, because a chart cannot read files outside its folder. With --check,
// fails if a copy is out of date.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './load-ts.mjs';
import { writePage } from './page.mjs';

const RULES = 'deploy/prometheus-rules.yml';
const textOf = (path) => readFileSync(join(root, path), 'utf8');

const rules = textOf(RULES);
writePage(
  'k8s/chart/files/prometheus-rules.yml',
  `# Generated from ${RULES} by scripts/docs-chart.mjs. Edit ${RULES} instead.${rules.slice(rules.indexOf('\ngroups:'))}`,
);
writePage('k8s/chart/files/dashboard.json', textOf('deploy/grafana/dashboards/gearmesh.json'));
