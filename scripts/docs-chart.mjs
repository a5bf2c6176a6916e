// Copies the dashboard of deploy/ into the chart, which must work without the rest of the repository. With --check,
// fails if the copy differs.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './load-ts.mjs';
import { writePage } from './page.mjs';

const source = 'deploy/grafana/dashboards/gearmesh.json';
writePage('k8s/chart/files/dashboard.json', readFileSync(join(root, source), 'utf8'));
