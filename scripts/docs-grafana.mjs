// Generates the dashboard for Grafana from the panels in grafana/. The chart gets a copy, because it must work without the rest of the
// repository. With --check, fails if the files are out of date.
import { HEALTH } from './grafana/health.mjs';
import { JOBS } from './grafana/jobs.mjs';
import { NAMESPACES } from './grafana/namespaces.mjs';
import { NODES } from './grafana/nodes.mjs';
import { arranged, datasource, inCluster } from './grafana/panels.mjs';
import { writePage } from './page.mjs';

const ONE = { multi: false, includeAll: false };
const MANY = { multi: true, includeAll: true, allValue: '.*', current: { text: ['All'], value: ['$__all'] } };

function variable(name, label, definition, choice) {
  const query = { query: definition, refId: 'v' };
  return { name, label, type: 'query', datasource, query, definition, refresh: 2, sort: 1, ...choice };
}

const dashboard = {
  uid: 'gearmesh',
  title: 'Gearmesh',
  tags: ['gearmesh'],
  description:
    'For operators of a cluster. The first row shows whether the cluster is healthy; the other rows help to find the cause of a problem.',
  schemaVersion: 39,
  version: 1,
  editable: true,
  graphTooltip: 1,
  refresh: '10s',
  time: { from: 'now-1h', to: 'now' },
  timezone: 'browser',
  annotations: {
    list: [
      {
        name: 'Leader changes',
        enable: true,
        datasource,
        expr: inCluster('changes(gearmesh_raft_term[$__rate_interval]) > 0'),
        step: '15s',
        titleFormat: 'election',
        textFormat: '{{instance}}',
        iconColor: 'orange',
      },
    ],
  },
  links: [],
  templating: {
    list: [
      { name: 'datasource', label: 'Prometheus', type: 'datasource', query: 'prometheus' },
      variable('job', 'Cluster (scrape job)', 'label_values(gearmesh_info, job)', ONE),
      variable(
        'namespace',
        'Namespace',
        inCluster('label_values(gearmesh_queue_waiting_jobs, namespace)'),
        MANY,
      ),
      variable(
        'function',
        'Function',
        inCluster('label_values(gearmesh_queue_waiting_jobs{namespace=~"$namespace"}, function)'),
        MANY,
      ),
    ],
  },
  panels: arranged([...HEALTH, ...JOBS, ...NAMESPACES, ...NODES]),
};

const text = `${JSON.stringify(dashboard, null, 2)}\n`;
writePage('deploy/grafana/dashboards/gearmesh.json', text);
writePage('k8s/chart/files/dashboard.json', text);
