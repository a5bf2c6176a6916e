// Copies the alerts and the dashboard of deploy/ into the chart, which must work without the rest of the repository. With --check,
// fails if a copy differs.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './load-ts.mjs';
import { writePage } from './page.mjs';

for (const [source, copy] of [
  ['deploy/prometheus-rules.yml', 'k8s/chart/files/prometheus-rules.yml'],
  ['deploy/grafana/dashboards/gearmesh.json', 'k8s/chart/files/dashboard.json'],
])
  writePage(copy, readFileSync(join(root, source), 'utf8'));
