// Generates the alerts of k8s/ from the rule file of Prometheus. With --check, fails if they are out of date.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { root } from './load-ts.mjs';
import { writePage } from './page.mjs';

const SOURCE = 'deploy/prometheus-rules.yml';

const NOTE = `# Generated from ${SOURCE} by scripts/docs-alerts.mjs. Edit ${SOURCE} instead.\n`;
const HEAD = `apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: gearmesh
  labels:
    app.kubernetes.io/name: gearmesh
spec:
`;

/**
 * An AlertmanagerConfig gets only the alerts whose label `namespace` is its Kubernetes namespace. The rules watch all clusters, so
 * they take that from the job `gearmesh/NAMESPACE`. Where the label is the namespace of jobs, it stays unless the user replaces it.
 */
function withNamespace(rule) {
  const label = rule.includes('$labels.namespace')
    ? 'exported_namespace: "{{ $labels.namespace }}"'
    : `namespace: '{{ reReplaceAll "^gearmesh/?" "" $labels.job }}'`;
  return rule.replace(/^( +)severity: .*\n/m, (line, indent) => `${line}${indent}${label}\n`);
}

const text = readFileSync(join(root, SOURCE), 'utf8');
const groups = text
  .slice(text.indexOf('\ngroups:') + 1)
  .split(/(?=- alert: )/)
  .map(withNamespace)
  .join('');
writePage('k8s/components/monitoring/prometheusrule.yaml', NOTE + HEAD + groups.replace(/^(?=.)/gm, '  '));
writePage('k8s/chart/files/prometheus-rules.yml', NOTE + groups);
