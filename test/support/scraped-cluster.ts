/** Seconds between two scrapes. */
export const SCRAPE_SECONDS = 30;

/**
 * State of a node at a scrape. `starting`: the node answers but has not read its data yet. `leaderless`: the node is in
 * the cluster and knows no leader. `down`: it does not answer. `gone`: service discovery does not list it.
 */
export type NodeState = 'ready' | 'leaderless' | 'draining' | 'starting' | 'down' | 'gone';

/** One state for each scrape. */
export type Life = readonly NodeState[];

export interface ScrapedCluster {
  /** Name of the scrape job. */
  readonly job: string;
  readonly nodes: Readonly<Record<string, Life>>;
  /**
   * Values that differ from those of a healthy cluster. The keys are series names in the notation of `PROCESS_SERIES`. If the
   * function returns `undefined`, the node does not export the series.
   */
  readonly values?: Readonly<Record<string, (node: string, scrape: number) => number | undefined>>;
}

/** Series in promtool's notation. */
export interface InputSeries {
  readonly series: string;
  readonly values: string;
}

/** Builds a list of states. Each part gives a state and the number of scrapes for which it lasts. */
export function life(...parts: readonly (readonly [NodeState, number])[]): Life {
  return parts.flatMap(([state, scrapes]) => Array<NodeState>(scrapes).fill(state));
}

/** Values of a healthy node for series that it exports whenever it answers. */
const PROCESS_SERIES: Readonly<Record<string, number>> = {
  'gearmesh_snapshots_failed_total{}': 0,
  'gearmesh_connections_refused_total{listener="http"}': 0,
  'gearmesh_tls_certificate_expiry_timestamp_seconds{setting="tls-cert"}': 90 * 86_400,
  'gearmesh_event_loop_delay_seconds{quantile="0.99"}': 0.02,
  'gearmesh_limit{limit="limits.jobs-max"}': 1_000,
  'gearmesh_limit{limit="limits.groups-max"}': 1_000,
  'gearmesh_limit{limit="limits.blobs-total-bytes-max"}': 0,
};

/** Values of a healthy node for series that it exports once it has read its data. */
const STATE_SERIES: Readonly<Record<string, number>> = {
  'gearmesh_disk_low{}': 0,
  'gearmesh_memory_used_ratio{}': 0.3,
  'gearmesh_disk_pending_seconds{}': 0,
  'gearmesh_node_sick{cause="disk"}': 0,
  'gearmesh_state_hash_agreement{}': 1,
  'gearmesh_state_hash_disagreements_total{}': 0,
  'gearmesh_schedule_firings_total{outcome="skipped"}': 7,
  'gearmesh_jobs_evicted_total{cause="limits.retained-jobs-max",state="failed"}': 7,
  'gearmesh_jobs_evicted_total{cause="limits.retained-jobs-max",state="other"}': 7,
  'gearmesh_limit_used{limit="limits.jobs-max"}': 10,
  'gearmesh_limit_used{limit="limits.groups-max"}': 900,
  'gearmesh_limit_used{limit="limits.blobs-total-bytes-max"}': 5,
  'gearmesh_namespace_used{namespace="ml",kind="jobs"}': 10,
  'gearmesh_namespace_quota{namespace="ml",kind="jobs"}': 1_000,
  'gearmesh_namespace_used{namespace="ml",kind="running"}': 5,
  'gearmesh_namespace_quota{namespace="ml",kind="running"}': 5,
  'gearmesh_blobs_missing{}': 0,
  'gearmesh_node_stuck_slots{}': 0,
  'gearmesh_node_overloaded{}': 0,
  'gearmesh_access_mode{mode="enforce"}': 1,
  'gearmesh_erased_timestamp_seconds{}': 0,
  'gearmesh_last_backup_timestamp_seconds{}': 0,
  'gearmesh_last_log_backup_timestamp_seconds{}': 0,
  'gearmesh_queue_oldest_age_seconds{namespace="default",function="resize"}': 0,
  'gearmesh_queue_workers{namespace="default",function="resize"}': 2,
  'gearmesh_queue_failing{namespace="default",function="resize"}': 0,
  'gearmesh_queue_unacknowledged_jobs{namespace="default",function="resize"}': 0,
};

const answers = (state: NodeState): boolean => state !== 'down' && state !== 'gone';
const hasState = (state: NodeState): boolean => answers(state) && state !== 'starting';

/**
 * Converts samples to promtool's notation. A missing sample is `_`, or `stale` directly after an existing one, because Prometheus
 * writes a stale marker when a series disappears.
 */
function notation(samples: readonly (number | undefined)[]): string {
  return samples
    .map((value, at) => value ?? (at > 0 && samples[at - 1] !== undefined ? 'stale' : '_'))
    .join(' ');
}

/** Returns the series that Prometheus stores for a cluster, limited to those that the rules read. */
export function scraped({ job, nodes, values = {} }: ScrapedCluster): InputSeries[] {
  const names = Object.keys(nodes);
  return names.flatMap((node) => {
    const states = nodes[node]!;
    const target = `job="${job}",instance="${node}"`;
    const series = (
      name: string,
      shown: (state: NodeState) => boolean,
      value: (state: NodeState, scrape: number) => number | undefined,
    ): InputSeries => ({
      series: name.replace('{', `{${target}${name.endsWith('{}') ? '' : ','}`),
      values: notation(
        states.map((state, at) => {
          if (!shown(state)) return undefined;
          const other = values[name];
          return other === undefined ? value(state, at) : other(node, at);
        }),
      ),
    });
    const ofPeers = names
      .filter((peer) => peer !== node)
      .flatMap((peer) => [
        series(`gearmesh_peer_connected{peer="${peer}"}`, answers, (_, at) =>
          answers(nodes[peer]![at]!) ? 1 : 0,
        ),
        series(`gearmesh_peer_clock_offset_seconds{peer="${peer}"}`, hasState, () => 0.001),
        series(`gearmesh_peer_cannot_catch_up{peer="${peer}",cause="transfer"}`, answers, () => 0),
        series(`gearmesh_peer_log_conflict{peer="${peer}"}`, answers, () => 0),
      ]);
    return [
      series(
        'up{}',
        (state) => state !== 'gone',
        (state) => (answers(state) ? 1 : 0),
      ),
      series(`gearmesh_info{node="${node}",cluster="test",version="1"}`, answers, () => 1),
      series('gearmesh_phase{phase="ready"}', answers, (state) =>
        state === 'ready' || state === 'leaderless' ? 1 : 0,
      ),
      series('gearmesh_raft_leader_known{}', hasState, (state) => (state === 'leaderless' ? 0 : 1)),
      ...Object.entries(PROCESS_SERIES).map(([name, value]) => series(name, answers, () => value)),
      ...Object.entries(STATE_SERIES).map(([name, value]) => series(name, hasState, () => value)),
      series('gearmesh_voters{}', hasState, () => names.length),
      series('gearmesh_losses_tolerated{}', hasState, (_, at) =>
        Math.max(0, names.filter((one) => hasState(nodes[one]![at]!)).length - (names.length >> 1) - 1),
      ),
      ...ofPeers,
    ];
  });
}
