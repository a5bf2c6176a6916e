import { describe, expect, it } from 'vitest';
import { RULES_PATH, readRules } from '../../support/alert-rules.js';
import { promtool, testRules, whyNoPromtool } from '../../support/promtool.js';
import {
  type InputSeries,
  type Life,
  life,
  type NodeState,
  SCRAPE_SECONDS,
  type ScrapedCluster,
  scraped,
} from '../../support/scraped-cluster.js';

/**
 * Goal: each alert fires when its condition holds, names the right cluster and node, and ends with the condition. No alert
 * fires while an operator restarts a healthy cluster node by node. Prometheus' own promtool evaluates the rules.
 *
 * @module-tag long
 */
const missing = whyNoPromtool();
const { alerts } = readRules();

/** Times in this file are numbers of scrapes. */
const MINUTE = 60 / SCRAPE_SECONDS;
const HOUR = 60 * MINUTE;
/** States of a healthy node, one for each scrape. The series is longer than all time windows and delays of the rules. */
const HEALTHY = life(['ready', 90 * MINUTE]);
const HEALTHY_NODES = { n1: HEALTHY, n2: HEALTHY, n3: HEALTHY };
/** Cluster of one node, for which no alert must fire. */
const OTHER: ScrapedCluster = { job: 'gearmesh/other', nodes: { n1: HEALTHY } };

const time = (scrape: number, seconds = SCRAPE_SECONDS): string => `${scrape * seconds}s`;

/** Returns a copy of `whole` in which `part` replaces the states from scrape `from` on. */
const except = (whole: Life, from: number, part: Life): Life => [
  ...whole.slice(0, from),
  ...part,
  ...whole.slice(from + part.length),
];

/** Alert as Prometheus sends it. `value`: the number that its texts contain. */
interface Fired {
  readonly labels: Readonly<Record<string, string>>;
  readonly value?: string;
}

function expected(name: string, { labels, value }: Fired): object {
  const { annotations, labels: own } = alerts.find((one) => one.alert === name)!;
  const render = (text: string): string =>
    text.replace(/\{\{ \$(?:labels\.(\w+)|value)[^}]*\}\}/g, (_, label?: string) => {
      const shown = label === undefined ? value : labels[label];
      if (shown === undefined) throw new Error(`${name}: no ${label ?? 'value'} for "${text}"`);
      return shown;
    });
  return {
    exp_labels: { ...labels, ...own },
    exp_annotations: Object.fromEntries(
      Object.entries(annotations).map(([key, text]) => [key, render(text)]),
    ),
  };
}

/** Series of a cluster with the times of its backups. `kind`: what is declared as configured. */
function backedUp(job: string, { base = '0x30', log = '0x30', kind = '' }): InputSeries[] {
  return [
    { series: `gearmesh_last_backup_timestamp_seconds{job="${job}"}`, values: base },
    { series: `gearmesh_last_log_backup_timestamp_seconds{job="${job}"}`, values: log },
    ...(kind
      ? [{ series: `job_kind:gearmesh_backup_configured{job="${job}",kind="${kind}"}`, values: '1x30' }]
      : []),
  ];
}

interface Case {
  readonly what: string;
  readonly alert: string;
  readonly clusters: readonly ScrapedCluster[];
  /** Series in addition to those of the clusters. */
  readonly more?: readonly InputSeries[];
  /** Seconds between two scrapes, for a case that lasts many hours. */
  readonly seconds?: number;
  /** Scrape at which the alert is expected, and the alerts that fire then. */
  readonly at: number;
  readonly fired: readonly Fired[];
  /** Scrape at which the alert has ended. Absent if the condition does not end. */
  readonly ended?: number;
}

/** Runs a case with promtool. Returns the differences from the expected alerts; '' if there are none. */
function faultsOf({ alert, clusters, more = [], seconds, at, fired, ended }: Case): Promise<string> {
  const tests = [
    { alertname: alert, eval_time: time(at, seconds), exp_alerts: fired.map((one) => expected(alert, one)) },
  ];
  if (ended !== undefined) tests.push({ alertname: alert, eval_time: time(ended, seconds), exp_alerts: [] });
  return testRules({
    interval: time(1, seconds),
    input_series: [...clusters.flatMap(scraped), ...more],
    alert_rule_test: tests,
  });
}

/** Returns '' if no alert fired in the first 45 minutes. Otherwise returns the report of promtool, which names the alerts. */
function anyFired(clusters: readonly ScrapedCluster[], more: readonly object[] = []): Promise<string> {
  return testRules({
    interval: time(1),
    input_series: [...clusters.flatMap(scraped), ...more],
    promql_expr_test: [
      {
        expr: 'count by (alertname) (max_over_time(ALERTS{alertstate="firing"}[1h]))',
        eval_time: time(45 * MINUTE),
        exp_samples: [],
      },
    ],
  });
}

/** The condition of an alert holds from scrape `BEGIN` to scrape `END`. */
const BEGIN = 12 * MINUTE;
const END = 30 * MINUTE;
/** Returns `value` while the condition holds, and `otherwise` at other times. */
const lasting = (value: number, otherwise: number) => (_: string, scrape: number) =>
  scrape >= BEGIN && scrape < END ? value : otherwise;
/** Returns the value for one node, and `otherwise` for the others. */
const onNode =
  (only: string, value: (node: string, scrape: number) => number, otherwise: number) =>
  (node: string, scrape: number) =>
    node === only ? value(node, scrape) : otherwise;
const during = (state: NodeState): Life => except(HEALTHY, BEGIN, life([state, END - BEGIN]));
const all = (each: Life): ScrapedCluster['nodes'] => ({ n1: each, n2: each, n3: each });
/** Returns a cluster with these values and nodes, and the healthy cluster `OTHER`. */
const clustersWith = (
  values: ScrapedCluster['values'],
  nodes: ScrapedCluster['nodes'] = HEALTHY_NODES,
): readonly ScrapedCluster[] => [
  { job: 'gearmesh', nodes, ...(values === undefined ? {} : { values }) },
  OTHER,
];

const queue = '{namespace="default",function="resize"}';

const EXPIRY = 'gearmesh_tls_certificate_expiry_timestamp_seconds';
const NODE_EXPIRY = `${EXPIRY}{setting="tls-cert"}`;
const DAY_SECONDS = 86_400;

/** Returns the series of a certificate that Prometheus has seen for 300 days, and that expires in `days` days. */
function oldCertificate(instance: string, days: number): InputSeries[] {
  const labels = `{job="gearmesh",instance="${instance}",setting="tls-cert"}`;
  return [
    { series: EXPIRY + labels, values: `${days * DAY_SECONDS}x${HOUR}` },
    {
      series: `job_instance_setting:gearmesh_certificate_expiry:max${labels}`,
      values: `${days * DAY_SECONDS}`,
    },
    {
      series: `job_instance_setting:gearmesh_certificate_first_seen:time${labels}`,
      values: `${-300 * DAY_SECONDS}`,
    },
  ];
}

/** Returns the series of an API token that expires in `days` days, and is rotated at the scrape `END`. */
function token(name: string, days: number, lifetimeDays: number): InputSeries[] {
  const labels = `{job="gearmesh",instance="n1",token="${name}"}`;
  const lifetime = `${lifetimeDays * DAY_SECONDS}x${HOUR}`;
  return [
    {
      series: `gearmesh_access_token_expiry_timestamp_seconds${labels}`,
      values: `${days * DAY_SECONDS}x${END} ${lifetime}`,
    },
    { series: `gearmesh_access_token_lifetime_seconds${labels}`, values: lifetime },
  ];
}

const CASES: readonly Case[] = [
  {
    what: 'no node knows a leader',
    alert: 'GearmeshNoLeader',
    clusters: clustersWith(undefined, all(during('leaderless'))),
    at: BEGIN + 2 * MINUTE,
    fired: [{ labels: { job: 'gearmesh' }, value: '3' }],
    ended: END + 1,
  },
  {
    what: 'no node answers',
    alert: 'GearmeshNoLeader',
    clusters: clustersWith(undefined, all(during('down'))),
    at: BEGIN + 2 * MINUTE,
    fired: [{ labels: { job: 'gearmesh' }, value: '0' }],
    ended: END + 1,
  },
  {
    what: 'service discovery lists no node any more',
    alert: 'GearmeshNoLeader',
    clusters: clustersWith(undefined, all(during('gone'))),
    at: BEGIN + 2 * MINUTE,
    fired: [{ labels: { job: 'gearmesh' }, value: '0' }],
    ended: END + 1,
  },
  {
    what: 'the nodes answer without the metric gearmesh_raft_leader_known',
    alert: 'GearmeshNoLeader',
    clusters: clustersWith({ 'gearmesh_raft_leader_known{}': (_, at) => (at < BEGIN ? 1 : undefined) }),
    at: BEGIN + 2 * MINUTE,
    fired: [{ labels: { job: 'gearmesh' }, value: '3' }],
  },
  {
    what: 'one node is down',
    alert: 'GearmeshRedundancyLost',
    clusters: clustersWith(undefined, { ...HEALTHY_NODES, n2: during('down') }),
    at: BEGIN + 6 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', node: 'n2' } }],
    ended: END + 1,
  },
  {
    what: 'service discovery does not list one node',
    alert: 'GearmeshRedundancyLost',
    clusters: clustersWith(undefined, { ...HEALTHY_NODES, n2: during('gone') }),
    at: BEGIN + 6 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', node: 'n2' } }],
    ended: END + 1,
  },
  {
    what: 'one node answers and does not become ready',
    alert: 'GearmeshRedundancyLost',
    clusters: clustersWith(undefined, { ...HEALTHY_NODES, n2: during('starting') }),
    at: BEGIN + 6 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', node: 'n2' } }],
    ended: END + 1,
  },
  {
    what: 'one node is cut off from the leader',
    alert: 'GearmeshRedundancyLost',
    clusters: clustersWith(undefined, { ...HEALTHY_NODES, n2: during('leaderless') }),
    at: BEGIN + 6 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', node: 'n2' } }],
    ended: END + 1,
  },
  {
    what: 'a ready voter lags behind',
    alert: 'GearmeshNoLossTolerated',
    clusters: clustersWith({ 'gearmesh_losses_tolerated{}': lasting(0, 1) }),
    at: BEGIN + 11 * MINUTE,
    fired: [{ labels: { job: 'gearmesh' } }],
    ended: END + 1,
  },
  {
    what: 'a cluster has two voters',
    alert: 'GearmeshNoLossTolerated',
    clusters: clustersWith(undefined, { n1: HEALTHY, n2: HEALTHY }),
    at: 11 * MINUTE,
    fired: [{ labels: { job: 'gearmesh' } }],
  },
  {
    what: 'one node is sick at every second scrape',
    alert: 'GearmeshNodeSick',
    clusters: clustersWith({
      'gearmesh_node_sick{cause="disk"}': onNode('n2', (_, at) => (at >= BEGIN && at < END ? at % 2 : 0), 0),
    }),
    at: BEGIN + 3 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', instance: 'n2', node: 'n2', cause: 'disk' } }],
    ended: END + 2 * MINUTE,
  },
  {
    what: 'one node stays sick',
    alert: 'GearmeshRedundancyLost',
    clusters: clustersWith({ 'gearmesh_node_sick{cause="disk"}': onNode('n2', lasting(1, 0), 0) }),
    at: BEGIN + 6 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', node: 'n2' } }],
    ended: END + 1,
  },
  {
    what: 'the disk of a node hangs that is not sick',
    alert: 'GearmeshDiskHangs',
    clusters: clustersWith({ 'gearmesh_disk_pending_seconds{}': onNode('n2', lasting(44.2, 0), 14) }),
    at: BEGIN + 1,
    fired: [{ labels: { job: 'gearmesh', instance: 'n2', node: 'n2' }, value: '44' }],
    ended: END + 1,
  },
  {
    what: 'one node has little free memory',
    alert: 'GearmeshMemoryLow',
    clusters: clustersWith({ 'gearmesh_memory_used_ratio{}': onNode('n3', lasting(0.9, 0.3), 0.3) }),
    at: BEGIN + 2 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', instance: 'n3' } }],
    ended: END + 1,
  },
  {
    what: 'one node has little free disk space',
    alert: 'GearmeshDiskLow',
    clusters: clustersWith({ 'gearmesh_disk_low{}': onNode('n3', lasting(1, 0), 0) }),
    at: BEGIN + 2 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', instance: 'n3' } }],
    ended: END + 1,
  },
  {
    what: 'one node aborts its snapshots',
    alert: 'GearmeshSnapshotsFailing',
    clusters: clustersWith({
      'gearmesh_snapshots_failed_total{}': onNode('n3', (_, at) => Math.min(Math.max(0, at - BEGIN), 5), 0),
    }),
    at: BEGIN + 2,
    fired: [{ labels: { job: 'gearmesh', instance: 'n3' } }],
    ended: BEGIN + 5 + 11 * MINUTE,
  },
  {
    what: 'replicas differed between two scrapes',
    alert: 'GearmeshReplicasDiffer',
    clusters: clustersWith({
      'gearmesh_state_hash_disagreements_total{}': onNode('n1', (_, at) => (at < BEGIN ? 0 : 1), 0),
    }),
    at: BEGIN + 2,
    fired: [{ labels: { job: 'gearmesh' } }],
    ended: BEGIN + HOUR + MINUTE,
  },
  {
    what: 'replicas of release 0.1.0 differ',
    alert: 'GearmeshReplicasDiffer',
    clusters: clustersWith({
      'gearmesh_state_hash_disagreements_total{}': () => undefined,
      'gearmesh_state_hash_agreement{}': onNode('n1', lasting(0, 1), 1),
    }),
    at: BEGIN + 1,
    fired: [{ labels: { job: 'gearmesh' } }],
    ended: END + 1,
  },
  {
    what: 'the log of one node conflicts with that of the others',
    alert: 'GearmeshLogsConflict',
    clusters: clustersWith({ 'gearmesh_peer_log_conflict{peer="n1"}': lasting(1, 0) }),
    at: BEGIN + 1,
    fired: [{ labels: { job: 'gearmesh' } }],
    ended: END + 1,
  },
  {
    what: 'the leader cannot send its snapshot to a node',
    alert: 'GearmeshNodeCannotCatchUp',
    clusters: clustersWith({
      'gearmesh_peer_cannot_catch_up{peer="n3",cause="transfer"}': onNode('n1', lasting(1, 0), 0),
    }),
    at: BEGIN + 11 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', peer: 'n3', cause: 'transfer' } }],
    ended: END + 6 * MINUTE,
  },
  {
    what: 'handlers keep slots after their attempts',
    alert: 'GearmeshWorkerSlotsStuck',
    clusters: clustersWith({ 'gearmesh_node_stuck_slots{}': onNode('n2', lasting(2, 0), 0) }),
    at: BEGIN + 6 * MINUTE,
    fired: [{ labels: { job: 'gearmesh' }, value: '2' }],
    ended: END + 1,
  },
  {
    what: 'failed jobs are not dealt with',
    alert: 'GearmeshJobsFailed',
    clusters: clustersWith({ [`gearmesh_queue_unacknowledged_jobs${queue}`]: lasting(562, 0) }),
    at: BEGIN + 6 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', namespace: 'default', function: 'resize' }, value: '562' }],
    ended: END + 1,
  },
  {
    what: 'jobs stay in backoff without a success',
    alert: 'GearmeshFunctionFailing',
    clusters: clustersWith({ [`gearmesh_queue_failing${queue}`]: lasting(1, 0) }),
    at: BEGIN + 6 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', namespace: 'default', function: 'resize' }, value: '1' }],
    ended: END + 1,
  },
  {
    what: 'old jobs wait and no worker offers their function',
    alert: 'GearmeshJobsWithoutWorkers',
    clusters: clustersWith({
      [`gearmesh_queue_oldest_age_seconds${queue}`]: lasting(600, 0),
      [`gearmesh_queue_workers${queue}`]: lasting(0, 2),
    }),
    at: BEGIN + 6 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', namespace: 'default', function: 'resize' }, value: '10m 0s' }],
    ended: END + 1,
  },
  {
    what: 'one of the summed functions of a namespace has no worker',
    alert: 'GearmeshJobsWithoutWorkers',
    clusters: clustersWith(undefined),
    more: [
      {
        series:
          'gearmesh_queue_unserved_oldest_age_seconds{job="gearmesh",instance="n1",namespace="ml",function="(other)"}',
        values: `0x${BEGIN - 1} 600x${END - BEGIN - 1} 0x20`,
      },
    ],
    at: BEGIN + 6 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', namespace: 'ml', function: '(other)' }, value: '10m 0s' }],
    ended: END + 1,
  },
  {
    what: 'one clock is wrong: the alert names only this node, although the others report the same offset',
    alert: 'GearmeshClockWrong',
    clusters: clustersWith({
      'gearmesh_peer_clock_offset_seconds{peer="n3"}': lasting(4, 0),
      'gearmesh_peer_clock_offset_seconds{peer="n1"}': onNode('n3', lasting(-4, 0), 0),
      'gearmesh_peer_clock_offset_seconds{peer="n2"}': onNode('n3', lasting(-4, 0), 0),
    }),
    at: BEGIN + 6 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', peer: 'n3' }, value: '4s' }],
    ended: END + 1,
  },
  {
    what: 'firings of schedules were skipped because of a limit',
    alert: 'GearmeshSchedulesSkipped',
    clusters: clustersWith({
      'gearmesh_schedule_firings_total{outcome="skipped"}': (_, at) => (at < BEGIN ? 7 : 9),
    }),
    at: BEGIN + 1,
    fired: [{ labels: { job: 'gearmesh' }, value: '2' }],
    ended: BEGIN + 11 * MINUTE,
  },
  {
    what: 'failed jobs were evicted, beside other jobs',
    alert: 'GearmeshFailedJobsEvicted',
    clusters: clustersWith({
      'gearmesh_jobs_evicted_total{cause="limits.retained-jobs-max",state="failed"}': (_, at) =>
        at < BEGIN ? 7 : 9,
      'gearmesh_jobs_evicted_total{cause="limits.retained-jobs-max",state="other"}': (_, at) => at,
    }),
    at: BEGIN + 1,
    fired: [{ labels: { job: 'gearmesh', cause: 'limits.retained-jobs-max' }, value: '2' }],
    ended: BEGIN + 11 * MINUTE,
  },
  {
    what: 'a limit is almost reached',
    alert: 'GearmeshLimitNear',
    clusters: clustersWith({ 'gearmesh_limit_used{limit="limits.jobs-max"}': lasting(900, 10) }),
    at: BEGIN + 6 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', limit: 'limits.jobs-max' }, value: '90%' }],
    ended: END + 1,
  },
  {
    what: 'the early deletion of ended groups no longer keeps their number at 90% of the limit',
    alert: 'GearmeshLimitNear',
    clusters: clustersWith({ 'gearmesh_limit_used{limit="limits.groups-max"}': lasting(950, 901) }),
    at: BEGIN + 6 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', limit: 'limits.groups-max' }, value: '95%' }],
    ended: END + 1,
  },
  {
    what: 'a namespace has almost reached its quota on jobs, and stays at that on running jobs',
    alert: 'GearmeshQuotaNear',
    clusters: clustersWith({
      'gearmesh_namespace_used{namespace="ml",kind="jobs"}': lasting(900, 10),
    }),
    at: BEGIN + 6 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', namespace: 'ml', kind: 'jobs' }, value: '90%' }],
    ended: END + 1,
  },
  {
    what: 'one node cannot fetch payloads',
    alert: 'GearmeshBlobsMissing',
    clusters: clustersWith({ 'gearmesh_blobs_missing{}': onNode('n2', lasting(3, 0), 0) }),
    at: BEGIN + 16 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', instance: 'n2' }, value: '3' }],
    ended: END + 1,
  },
  {
    what: 'one node is overloaded, with short breaks',
    alert: 'GearmeshNodeOverloaded',
    clusters: clustersWith({
      'gearmesh_node_overloaded{}': (node, at) =>
        Number(node === 'n2' && at >= BEGIN && at < END && at % 5 !== 3),
    }),
    at: BEGIN + 11 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', instance: 'n2' } }],
    ended: END + 2 * MINUTE,
  },
  {
    what: 'the event loop of one node is overloaded',
    alert: 'GearmeshNodeOverloaded',
    clusters: clustersWith({
      'gearmesh_event_loop_delay_seconds{quantile="0.99"}': onNode('n1', lasting(0.25, 0.02), 0.02),
    }),
    at: BEGIN + 11 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', instance: 'n1' } }],
    ended: END + 1,
  },
  {
    what: 'one port of one node refuses a burst of connections',
    alert: 'GearmeshConnectionsRefused',
    clusters: clustersWith({
      'gearmesh_connections_refused_total{listener="http"}': onNode(
        'n2',
        (_, at) => (at < BEGIN ? 0 : 120),
        7,
      ),
    }),
    at: BEGIN + 2,
    fired: [{ labels: { job: 'gearmesh', instance: 'n2', listener: 'http' } }],
    ended: BEGIN + 11 * MINUTE,
  },
  {
    what: 'a long-lived certificate has less than 14 days left',
    alert: 'GearmeshCertificateExpiring',
    clusters: [],
    more: [...oldCertificate('n1', 13), ...oldCertificate('n2', 15)],
    at: 6 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', instance: 'n1', setting: 'tls-cert' }, value: '12d 23h 54m 0s' }],
  },
  {
    what: 'a certificate for one hour is renewed late, and its node was down in between',
    alert: 'GearmeshCertificateExpiring',
    clusters: clustersWith(
      { [NODE_EXPIRY]: (_, at) => (at < 58 * MINUTE ? 3_600 : 7_200) },
      { n1: during('down') },
    ),
    at: 55 * MINUTE,
    fired: [{ labels: { job: 'gearmesh', instance: 'n1', setting: 'tls-cert' }, value: '5m 0s' }],
    ended: 59 * MINUTE,
  },
  {
    what: 'a token has less than 14 days or a fifth of its lifetime left, until it is rotated',
    alert: 'GearmeshTokenExpiring',
    clusters: [],
    more: [
      ...token('long', 13, 90),
      ...token('later', 15, 90),
      ...token('short', 1, 7),
      ...token('young', 2, 7),
    ],
    at: 6 * MINUTE,
    fired: [
      { labels: { job: 'gearmesh', token: 'long' }, value: '12d 23h 54m 0s' },
      { labels: { job: 'gearmesh', token: 'short' }, value: '23h 54m 0s' },
    ],
    ended: END + 2,
  },
  {
    what: 'a node has counted unauthorised calls for a day; a recent move and the mode off cause no alert',
    alert: 'GearmeshAccessNotEnforced',
    clusters: [],
    more: [
      { series: 'gearmesh_access_mode{job="gearmesh",mode="count"}', values: '1x25 0' },
      {
        series: 'gearmesh_access_mode{job="gearmesh/recent",mode="count"}',
        values: '0 0 1x23 0',
      },
      { series: 'gearmesh_access_mode{job="gearmesh/plain",mode="off"}', values: '1x26' },
    ],
    seconds: 3_600,
    at: 25,
    fired: [{ labels: { job: 'gearmesh' }, value: '1' }],
    ended: 26,
  },
  {
    what: 'a node stops erasing; a node without a deadline causes no alert',
    alert: 'GearmeshErasureOverdue',
    clusters: [],
    more: [
      { series: 'gearmesh_erased_timestamp_seconds{job="gearmesh",instance="n1"}', values: '0x95 5700' },
      { series: 'gearmesh_erasure_deadline_seconds{job="gearmesh",instance="n1"}', values: '3600x96' },
      { series: 'gearmesh_erased_timestamp_seconds{job="gearmesh",instance="n2"}', values: '0+60x96' },
      { series: 'gearmesh_erasure_deadline_seconds{job="gearmesh",instance="n2"}', values: '3600x96' },
      { series: 'gearmesh_erased_timestamp_seconds{job="gearmesh/other",instance="n1"}', values: '0x96' },
    ],
    seconds: 60,
    at: 90,
    fired: [{ labels: { job: 'gearmesh', instance: 'n1' } }],
    ended: 96,
  },
  {
    what: 'the daily backup fails once; a cluster that never had a backup causes no alert',
    alert: 'GearmeshBackupOld',
    clusters: [],
    more: [
      { series: 'gearmesh_last_backup_timestamp_seconds{job="gearmesh"}', values: '3600x29 104400' },
      { series: 'gearmesh_last_backup_timestamp_seconds{job="gearmesh/daily"}', values: '1x25 86400x4' },
      { series: 'gearmesh_last_backup_timestamp_seconds{job="gearmesh/never"}', values: '0x30' },
    ],
    seconds: 3_600,
    at: 29,
    fired: [{ labels: { job: 'gearmesh' }, value: '1d 4h 0m 0s' }],
    ended: 30,
  },
  {
    what: 'configured backups never work, or not after a restore',
    alert: 'GearmeshBackupMissing',
    clusters: [],
    more: [
      ...backedUp('gearmesh', { kind: 'base', base: '0x29 104400' }),
      ...backedUp('gearmesh/restored', { base: '1 0x28 104400' }),
      ...backedUp('gearmesh/first-night', { kind: 'base', base: '0x24 86400x5' }),
      ...backedUp('gearmesh/none', {}),
    ],
    seconds: 3_600,
    at: 29,
    fired: [{ labels: { job: 'gearmesh' } }, { labels: { job: 'gearmesh/restored' } }],
    ended: 30,
  },
  {
    what: 'follow stops, never works or loses its store, while bases continue',
    alert: 'GearmeshLogBackupStopped',
    clusters: [],
    more: [
      ...backedUp('gearmesh', { base: '1+60x30', log: '1x29 1800' }),
      ...backedUp('gearmesh/never', { base: '1+60x30', log: '0x29 1800', kind: 'log' }),
      ...backedUp('gearmesh/lost', { base: '1+60x30', log: '1 0x28 1800' }),
      ...backedUp('gearmesh/running', { log: '1+60x30', kind: 'log' }),
      ...backedUp('gearmesh/only-bases', { kind: 'base' }),
    ],
    seconds: 60,
    at: 29,
    fired: ['gearmesh', 'gearmesh/never', 'gearmesh/lost'].map((job) => ({ labels: { job } })),
    ended: 30,
  },
  {
    what: 'a metric disappears from all nodes',
    alert: 'GearmeshMetricsMissing',
    clusters: clustersWith({ 'gearmesh_disk_low{}': (_, at) => (at >= BEGIN && at < END ? undefined : 0) }),
    at: BEGIN + 11 * MINUTE,
    fired: [{ labels: { job: 'gearmesh' } }],
    ended: END + 1,
  },
  {
    what: 'Prometheus has no target at all',
    alert: 'GearmeshMetricsMissing',
    clusters: [{ job: 'gearmesh', nodes: all(during('gone')) }],
    at: BEGIN + 11 * MINUTE,
    fired: [{ labels: { job: 'gearmesh' } }],
    ended: END + 1,
  },
];

/** Three consecutive restarts. Each lasts as long as a node may take to stop, start and catch up. */
function rollingRestart(): ScrapedCluster['nodes'] {
  const restart = life(['draining', 2], ['down', 2], ['starting', 3]);
  const next = restart.length + MINUTE;
  return Object.fromEntries(
    ['n3', 'n2', 'n1'].map((node, i) => [node, except(HEALTHY, BEGIN + i * next, restart)]),
  );
}

describe.skipIf(missing !== null)(`the alerts${missing === null ? '' : ` (skipped: ${missing})`}`, () => {
  it('are valid rules for Prometheus', async () => {
    expect(await promtool('check', 'rules', RULES_PATH)).toBe('');
  });

  it.each(CASES.map((one) => [one.alert, one.what, one] as const))('%s: %s', async (_alert, _what, one) => {
    expect(await faultsOf(one)).toBe('');
  });

  it('all have a test case', () => {
    expect([...new Set(CASES.map((one) => one.alert))].sort()).toEqual(alerts.map((one) => one.alert).sort());
  });

  it('do not fire in a healthy cluster', async () => {
    expect(await anyFired([{ job: 'gearmesh', nodes: HEALTHY_NODES }, OTHER])).toBe('');
  });

  it('do not fire while the nodes restart one by one and their counters are reset', async () => {
    const nodes = rollingRestart();
    const isBefore = (node: string, scrape: number): boolean => scrape < nodes[node]!.indexOf('down');
    const isBack = (node: string, scrape: number): boolean =>
      scrape > nodes[node]!.lastIndexOf('starting') + 1;
    const values: ScrapedCluster['values'] = {
      'gearmesh_snapshots_failed_total{}': (node, at) => (isBefore(node, at) ? 3 : 0),
      'gearmesh_connections_refused_total{listener="http"}': (node, at) => (isBefore(node, at) ? 3 : 0),
      // The first scrape after the start has the state from before the node caught up.
      'gearmesh_schedule_firings_total{outcome="skipped"}': (node, at) =>
        isBefore(node, at) || isBack(node, at) ? 7 : 5,
    };
    expect(await anyFired([{ job: 'gearmesh', nodes, values }])).toBe('');
  });

  it('do not fire for skipped schedules when a node replays the log after an outage', async () => {
    const outage = except(HEALTHY, BEGIN, life(['down', 4], ['starting', 2]));
    const back = outage.lastIndexOf('starting') + 1;
    const clusters = [
      {
        job: 'gearmesh',
        nodes: all(outage),
        values: {
          'gearmesh_schedule_firings_total{outcome="skipped"}': (_: string, at: number) =>
            at === back ? 5 : 7,
        },
      },
    ];
    for (const at of [back + 1, back + 10 * MINUTE]) {
      expect(await faultsOf({ alert: 'GearmeshSchedulesSkipped', what: '', clusters, at, fired: [] })).toBe(
        '',
      );
    }
  });

  it('do not fire for short-lived certificates that are renewed in time and replace a long-lived one', async () => {
    // Each certificate is valid for 9 minutes and is replaced after 6.
    const expiry = (_: string, at: number): number =>
      at < 6 * MINUTE ? 90 * DAY_SECONDS : (at - (at % (6 * MINUTE)) + 9 * MINUTE) * SCRAPE_SECONDS;
    expect(await anyFired(clustersWith({ [NODE_EXPIRY]: expiry }))).toBe('');
  });

  it('do not fire for old jobs without workers if limits hold back all of them', async () => {
    const clusters = clustersWith({
      [`gearmesh_queue_oldest_age_seconds${queue}`]: lasting(600, 0),
      [`gearmesh_queue_workers${queue}`]: lasting(0, 2),
    });
    const labels = 'job="gearmesh",instance="n1",namespace="default",function="resize"';
    const firedWith = (held: number) =>
      anyFired(clusters, [
        { series: `gearmesh_queue_waiting_jobs{${labels},priority="normal"}`, values: '5x400' },
        { series: `gearmesh_queue_held_jobs{${labels},reason="key-paused"}`, values: `${held}x400` },
      ]);
    expect(await firedWith(5)).toBe('');
    expect(await firedWith(4)).toContain('GearmeshJobsWithoutWorkers');
  });

  it.each([
    ['a job is running', 'gearmesh_queue_running_jobs', '1x400', '0x400'],
    ['jobs start between the scrapes', 'gearmesh_jobs_started_total', '0+1x400', '7x400'],
  ])('do not fire for old jobs without connected workers if %s', async (_what, metric, busy, idle) => {
    const clusters = clustersWith({
      [`gearmesh_queue_oldest_age_seconds${queue}`]: lasting(600, 0),
      [`gearmesh_queue_workers${queue}`]: lasting(0, 2),
    });
    const series = `${metric}{job="gearmesh",instance="n1",namespace="default",function="resize"}`;
    expect(await anyFired(clusters, [{ series, values: busy }])).toBe('');
    expect(await anyFired(clusters, [{ series, values: idle }])).toContain('GearmeshJobsWithoutWorkers');
  });

  it('do not fire for failed jobs that are acknowledged soon', async () => {
    const briefly = (_: string, at: number): number => (at % (4 * MINUTE) === 0 ? 0 : 3);
    expect(await anyFired(clustersWith({ [`gearmesh_queue_unacknowledged_jobs${queue}`]: briefly }))).toBe(
      '',
    );
  });

  it('report a node that is down only once', async () => {
    const fired = await anyFired(clustersWith(undefined, { ...HEALTHY_NODES, n2: during('down') }));
    expect(fired).toContain('GearmeshRedundancyLost');
    expect(fired).not.toContain('GearmeshNoLossTolerated');
  });

  it('do not fire when the leader changes', async () => {
    const election = except(HEALTHY, BEGIN, life(['leaderless', 2]));
    expect(await anyFired([{ job: 'gearmesh', nodes: all(election) }])).toBe('');
  });

  it('do not fire if a node has series of two versions, as after an upgrade in Kubernetes', async () => {
    const old = {
      series: 'gearmesh_info{job="gearmesh",instance="n1",node="n1",version="0"}',
      values: '1x400',
    };
    expect(await anyFired([{ job: 'gearmesh', nodes: HEALTHY_NODES }], [old])).toBe('');
  });
});
