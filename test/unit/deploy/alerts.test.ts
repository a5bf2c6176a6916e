import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { RULES_PATH, readRules } from '../../support/alert-rules.js';
import { compose } from '../../support/compose.js';
import { readQuery } from '../../support/promql.js';
import { queryFaults } from '../../support/query-faults.js';
import { ROOT } from '../../support/root.js';
import { textOf } from './scripts.js';

/** Goal: the alert rules match the metrics and the deployments, and the documentation lists each alert with its runbook. */
const { alerts, recordings } = readRules();

/** Returns each mention of an alert in the pages for operators, with the severity before it and the link to its section. */
function documented(): string[] {
  return readdirSync(join(ROOT, 'docs/operating')).flatMap((name) =>
    textOf(`docs/operating/${name}`)
      .split(/^## /m)
      .flatMap((section) => {
        const anchor = section.split('\n')[0]!.toLowerCase().replaceAll(',', '').replaceAll(' ', '-');
        return [...section.matchAll(/Gearmesh[A-Z]\w+/g)].map(({ 0: alert, index }) => {
          const severity = section
            .slice(0, index)
            .match(/Critical|Warning/g)
            ?.at(-1);
          return `${alert} ${severity?.toLowerCase()} docs/operating/${name}#${anchor}`;
        });
      }),
  );
}

describe('the alert rules', () => {
  it('use only existing metrics and labels', () => {
    // The name of a recorded series begins with its labels: "job_node:…".
    const recorded = new Map(
      recordings.map(({ record }) => [record, record.slice(0, record.indexOf(':')).split('_')]),
    );
    // The chart or the operator records this series.
    recorded.set('job_kind:gearmesh_backup_configured', ['job', 'kind']);
    const queries = [...alerts, ...recordings].map(({ expr }) => expr);
    expect(queries.length).toBeGreaterThan(10);
    expect(queries.flatMap((query) => queryFaults(query, recorded))).toEqual([]);
  });

  it('include an alert that fires if a metric needed by other rules is missing', () => {
    const metricsOf = (expr: string): string[] => readQuery(expr).selected.map(({ metric }) => metric);
    const watched = metricsOf(alerts.find(({ alert }) => alert === 'GearmeshMetricsMissing')!.expr);
    const read = [...alerts, ...recordings].flatMap(({ expr }) => metricsOf(expr));
    const others = [...new Set(read)].filter((metric) => !watched.includes(metric) && !metric.includes(':'));
    expect(others.sort()).toEqual(
      [
        // Absent in a cluster without functions or quotas.
        'gearmesh_namespace_quota',
        'gearmesh_namespace_used',
        // Absent in a cluster of one node.
        'gearmesh_peer_connected',
        'gearmesh_peer_cannot_catch_up',
        'gearmesh_peer_clock_offset_seconds',
        'gearmesh_peer_log_conflict',
        // Absent without a deadline.
        'gearmesh_erasure_deadline_seconds',
        // Absent without TLS.
        'gearmesh_tls_certificate_expiry_timestamp_seconds',
        // Absent without API tokens that expire.
        'gearmesh_access_token_expiry_timestamp_seconds',
        'gearmesh_access_token_lifetime_seconds',
        // Absent until a job or a worker names a function.
        'gearmesh_queue_oldest_age_seconds',
        'gearmesh_queue_workers',
        'gearmesh_queue_running_jobs',
        'gearmesh_jobs_started_total',
        'gearmesh_queue_waiting_jobs',
        'gearmesh_queue_unacknowledged_jobs',
        'gearmesh_queue_failing',
        // Absent while no function is summed.
        'gearmesh_queue_unserved_oldest_age_seconds',
        // Absent while no function has limits or keys.
        'gearmesh_queue_held_jobs',
      ].sort(),
    );
  });

  it('are loaded by Prometheus in the compose file', () => {
    const { rule_files } = parse(textOf('deploy/prometheus.yml')) as { rule_files: string[] };
    expect(rule_files.map((name) => `deploy/${name}`)).toEqual([RULES_PATH]);
    const [name] = rule_files;
    expect(compose.services.prometheus!.volumes).toContain(`./${name}:/etc/prometheus/${name}:ro`);
  });

  it('apply only to the scrape jobs of Gearmesh in deploy/ and k8s/', () => {
    const jobs = new Set(
      [...alerts, ...recordings].flatMap(({ expr }) =>
        [...expr.matchAll(/\bup\{job=~"([^"]+)"\}/g)].map((match) => match[1]!),
      ),
    );
    expect(jobs.size).toBe(1);
    const pattern = new RegExp(`^(?:${[...jobs][0]})$`);
    const { scrape_configs } = parse(textOf('deploy/prometheus.yml')) as {
      scrape_configs: { job_name: string }[];
    };
    expect(scrape_configs.map((one) => one.job_name).filter((name) => pattern.test(name))).toEqual([
      'gearmesh',
    ]);
    const { spec } = parse(textOf('k8s/components/monitoring/podmonitor.yaml')) as {
      spec: { podMetricsEndpoints: { relabelings: { targetLabel: string; replacement?: string }[] }[] };
    };
    const relabeled = spec.podMetricsEndpoints[0]!.relabelings.find((one) => one.targetLabel === 'job');
    expect(relabeled?.replacement?.replace('$1', 'some-namespace')).toMatch(pattern);
  });
});

it('the pages for operators name each alert once, with its severity, in the section of its runbook', () => {
  const expected = alerts.map(
    ({ alert, labels, annotations }) => `${alert} ${labels.severity} ${annotations.runbook_url}`,
  );
  expect(documented().sort()).toEqual(expected.sort());
});
