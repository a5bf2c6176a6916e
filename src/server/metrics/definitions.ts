import { BACKOFF_METRICS } from './backoff-metrics.js';
import { ERASURE_METRICS } from './erasure-metrics.js';
import { FLOW_METRICS } from './flow-metrics.js';
import { GROUP_METRICS } from './group-metrics.js';
import { LOAD_METRICS } from './load-metrics.js';
import { NAMESPACE_METRICS } from './namespace-metrics.js';
import {
  ageSeconds,
  labelled,
  metric,
  ofState,
  oneOf,
  perFunction,
  perPriority,
  type ScrapedMetric,
  single,
  total,
  traffic,
} from './scraped-metric.js';
import { SECURITY_METRICS } from './security-metrics.js';
import { type PeerReading, retentionUsed } from './source.js';

const PHASES = ['starting', 'forming', 'catching-up', 'ready', 'draining', 'stopped'];
const SICKNESSES = ['disk', 'cpu', 'network', 'log'];
const OBSTACLES = ['throughput', 'transfer', 'log-limit', 'leader-disk'];
const ROLES = ['leader', 'follower', 'candidate', 'learner'];

const about: readonly ScrapedMetric[] = [
  metric(
    'gearmesh_info',
    'Always 1. The labels contain the name of the node, the name of its cluster, and the version that the node runs.',
    ['node', 'cluster', 'version'],
    ({ source }) => [
      {
        labels: { node: source.node, cluster: source.clusterName(), version: source.version },
        value: 1,
      },
    ],
  ),
  labelled(
    'gearmesh_phase',
    'Phase of the node: 1 for the present phase, 0 for the others.',
    'phase',
    ({ source }) => oneOf(PHASES, source.phase()),
  ),
  labelled(
    'gearmesh_node_sick',
    '1 while this node is much slower than a healthy majority, or recovers from that. The causes are disk, cpu, network and log.',
    'cause',
    ({ state }) => (state === null ? [] : oneOf(SICKNESSES, state.sickKind)),
  ),
  labelled('gearmesh_limit', 'Value of each limit, by the name of its setting.', 'limit', ({ source }) =>
    source.limits().map((one) => [one.name, one.value]),
  ),
  labelled(
    'gearmesh_limit_used',
    'Current usage of each limit, in the unit of gearmesh_limit. Absent for limits whose usage is not counted, and for those in gearmesh_retention_used.',
    'limit',
    ({ source }) => source.limits().map((one) => [one.name, one.used]),
  ),
  labelled(
    'gearmesh_retention_used',
    'Current usage of the two limits on ended jobs, in the unit of gearmesh_limit. They evict jobs and reject nothing, so a busy cluster stays at them.',
    'limit',
    ({ state }) => (state === null ? [] : Object.entries(retentionUsed(state.counts))),
  ),
];

const jobs: readonly ScrapedMetric[] = [
  total('gearmesh_jobs_submitted_total', 'Accepted jobs.', 'submitted'),
  total(
    'gearmesh_jobs_coalesced_total',
    'Submissions that joined a job with the same unique key.',
    'coalesced',
  ),
  total(
    'gearmesh_jobs_started_total',
    'Attempts that started. A released job that starts again counts once.',
    'started',
  ),
  total('gearmesh_jobs_succeeded_total', 'Jobs that succeeded.', 'succeeded'),
  total(
    'gearmesh_jobs_failed_total',
    'Jobs that ended as failed, after their last attempt or an error that is not retryable.',
    'failed',
  ),
  total(
    'gearmesh_jobs_failed_evicted_total',
    'Failed jobs that were deleted early because of limits.retained-jobs-max or limits.retained-bytes-max.',
    'failedEvicted',
  ),
  metric(
    'gearmesh_jobs_evicted_total',
    'Ended jobs that were deleted before the end of their retention. cause: limits.retained-jobs-max, limits.retained-bytes-max or memory. state: failed or other; an acknowledged failure is other. Cluster-wide total, the same on every node.',
    ['cause', 'state'],
    ({ state }) =>
      (state?.evictions ?? []).map(({ cause, isFailed, jobs: value }) => ({
        labels: { cause, state: isFailed ? 'failed' : 'other' },
        value,
      })),
  ),
  total(
    'gearmesh_jobs_cancelled_total',
    'Cancelled jobs, including those of gearmesh_jobs_skipped_total.',
    'cancelled',
  ),
  total(
    'gearmesh_jobs_expired_total',
    'Jobs that expired because they did not start before their deadline.',
    'expired',
  ),
  total(
    'gearmesh_jobs_retried_total',
    'Retries: further attempts after a failed one, and retries by hand.',
    'retried',
  ),
  total('gearmesh_attempts_failed_total', 'Failed attempts.', 'failedAttempts'),
  total('gearmesh_leases_lost_total', 'Leases that ended without an outcome.', 'leasesLost'),
  perPriority(
    'gearmesh_queue_waiting_jobs',
    'Queued jobs, including jobs reserved for a worker.',
    (one) => one.waiting,
  ),
  perPriority(
    'gearmesh_queue_jobs_max',
    'Limit of the queue: submissions of this priority are rejected while the function has at least this many unfinished and unacknowledged jobs. 0: no limit.',
    (one) => one.jobsMax,
  ),
  perFunction(
    'gearmesh_queue_scheduled_jobs',
    'Jobs that are waiting for their start time, their conditions or the next attempt.',
    (q) => q.scheduled,
  ),
  ...BACKOFF_METRICS,
  perFunction('gearmesh_queue_running_jobs', 'Running jobs.', (q) => q.running),
  perFunction(
    'gearmesh_queue_unacknowledged_jobs',
    'Failed jobs that have not been retried, deleted or acknowledged.',
    (q) => q.unacknowledged,
  ),
  perFunction(
    'gearmesh_queue_oldest_age_seconds',
    'Time for which the oldest queued job has been in the queue. 0 if no job is queued.',
    (q, { source }) => ageSeconds(q.oldestWaitingWall, source),
  ),
  perFunction(
    'gearmesh_queue_unserved_oldest_age_seconds',
    'Only for "(other)": as gearmesh_queue_oldest_age_seconds, among the summed functions that have no worker, no running job, and a job that no limit holds back.',
    ({ oldestUnservedWall: wall }, { source }) => (wall === undefined ? null : ageSeconds(wall, source)),
  ),
  perFunction(
    'gearmesh_queue_workers',
    'Workers that offer the function, with or without a stream.',
    (q) => q.workers,
  ),
  perFunction(
    'gearmesh_queue_credits',
    'Free credits of the worker sessions that offer the function: the number of further jobs that they can take now. A session with several functions counts for each of its functions.',
    (q) => q.credits,
  ),
  perFunction(
    'gearmesh_queue_paused',
    '1 while the queue is paused. For "(other)": the number of paused queues.',
    (q) => q.paused,
  ),
  single(
    'gearmesh_functions_folded',
    'Functions that have no series of their own. Their values are summed by namespace under "(other)".',
    ({ folded }) => folded,
  ),
  ofState('gearmesh_jobs', 'Jobs in the cluster, including ended jobs that are kept.', (s) => s.counts.jobs),
  ofState(
    'gearmesh_jobs_waiting',
    'Queued jobs of all functions, including jobs reserved for a worker.',
    (s) => s.counts.waiting,
  ),
  ofState('gearmesh_jobs_running', 'Running jobs of all functions.', (s) => s.counts.running),
  ofState('gearmesh_functions', 'Functions in the cluster.', (s) => s.counts.functions),
  ofState('gearmesh_sessions', 'Worker sessions in the cluster.', (s) => s.counts.sessions),
  ofState('gearmesh_node_sessions', 'Worker sessions connected to this node.', (s) => s.local.sessions),
  ofState(
    'gearmesh_node_credits',
    'Free credits of the worker sessions connected to this node: the number of further jobs that they can take now.',
    (s) => s.local.credits,
  ),
  ofState(
    'gearmesh_node_stuck_slots',
    'Slots of the workers connected to this node whose handlers still run 10 s or more after the end of their attempts.',
    (s) => s.local.stuckSlots,
  ),
  ofState(
    'gearmesh_dedupe_entries',
    'Job ids that are remembered to recognise repeated submissions.',
    (s) => s.counts.dedupeEntries,
  ),
  ofState(
    'gearmesh_payload_bytes',
    'Size of the payloads and results in the memory of this node.',
    (s) => s.counts.payloadBytes,
  ),
  ofState(
    'gearmesh_spilled_jobs',
    'Jobs that this node keeps only on disk, because the memory for jobs (--jobs-memory-bytes) is full.',
    (s) => s.counts.spilledJobs,
  ),
  ofState(
    'gearmesh_spill_loads_total',
    'Pages of up to 256 jobs that were loaded from disk into memory again.',
    (s) => s.counts.spillLoads,
  ),
  ofState(
    'gearmesh_spill_bytes',
    'Size of the files with jobs that were moved from memory to disk.',
    (s) => s.storage.spillBytes,
  ),
  ofState('gearmesh_schedules', 'Schedules in the cluster.', (s) => s.counts.schedules),
  labelled(
    'gearmesh_schedule_firings_total',
    'Firings of schedules, by outcome: a job was created, the firing joined a job with the same unique key (coalesced), a limit prevented the job (skipped), the time was too long ago for the catch-up (missed), or an earlier job had not ended (overlapped).',
    'outcome',
    ({ state }) => Object.entries(state?.counts.firings ?? {}),
  ),
  ofState(
    'gearmesh_schedule_late_seconds',
    'Time by which the latest firing of a schedule was late. 0 until this node has applied a firing.',
    (s) => s.schedules.lateMs / 1_000,
  ),
  metric(
    'gearmesh_zone_data_info',
    'Always 1. of="cluster": each version of the time zone data that schedules use. of="node": the version in the Node.js of this node.',
    ['of', 'version'],
    ({ state }) =>
      Object.entries(state?.schedules.zoneVersions ?? {}).flatMap(([of, versions]) =>
        versions.map((version) => ({ labels: { of, version }, value: 1 })),
      ),
  ),
];

const raft: readonly ScrapedMetric[] = [
  labelled(
    'gearmesh_raft_role',
    'Raft role of this node: 1 for the present role, 0 for the others.',
    'role',
    ({ state }) => (state === null ? [] : oneOf(ROLES, state.raft.role)),
  ),
  ofState('gearmesh_raft_term', 'Current Raft term.', (s) => s.raft.term),
  ofState('gearmesh_raft_leader_known', '1 while this node knows a leader.', (s) =>
    s.raft.leader === '' ? 0 : 1,
  ),
  ofState(
    'gearmesh_raft_leaderless_seconds',
    'Time for which this node has known no leader. 0 while the node knows a leader.',
    (s) => s.raft.leaderlessMs / 1_000,
  ),
  ofState(
    'gearmesh_raft_commit_index',
    'Index of the last log entry that this node knows to be committed.',
    (s) => s.raft.commit,
  ),
  ofState(
    'gearmesh_raft_applied_index',
    'Index of the last log entry that this node has applied.',
    (s) => s.raft.applied,
  ),
  ofState('gearmesh_raft_last_index', 'Index of the last log entry of this node.', (s) => s.raft.lastIndex),
  ofState(
    'gearmesh_raft_durable_index',
    'Index of the last log entry on the disk of this node.',
    (s) => s.raft.durableIndex,
  ),
  ofState(
    'gearmesh_raft_apply_lag_entries',
    'Number of log entries that are committed but not yet applied on this node.',
    (s) => Math.max(0, s.raft.commit - s.raft.applied),
  ),
  ofState(
    'gearmesh_state_hash_agreement',
    'Normally 1. 0 indicates an error: this node and another node have different states at the same log index.',
    (s) => (s.hash.agrees ? 1 : 0),
  ),
  ofState(
    'gearmesh_state_hash_disagreements_total',
    'Number of log indexes at which the state of another node differed.',
    (s) => s.hash.disagreements,
  ),
  labelled(
    'gearmesh_feature_level',
    'of="cluster": feature level of the cluster. of="node": highest feature level that this node supports.',
    'of',
    ({ state }) => Object.entries(state?.featureLevel ?? {}),
  ),
  ofState('gearmesh_voters', 'Number of members that have a vote.', (s) => s.voters.count),
  ofState(
    'gearmesh_losses_tolerated',
    'Number of further voters that can fail before the cluster stops accepting jobs, as far as this node knows.',
    (s) => s.voters.lossesTolerated,
  ),
  ofState('gearmesh_state_hash_index', 'Log index at which the state was last hashed.', (s) => s.hash.index),
];

const storage: readonly ScrapedMetric[] = [
  ofState(
    'gearmesh_last_backup_timestamp_seconds',
    'Time up to which the newest backup contains all changes. 0: no backup is recorded.',
    (s) => s.lastBackupWall / 1000,
  ),
  ofState(
    'gearmesh_last_log_backup_timestamp_seconds',
    'Time up to which backup follow has stored the log and read it back. 0: no such time is recorded.',
    (s) => s.lastFollowWall / 1000,
  ),
  ofState('gearmesh_wal_bytes', 'Size of the log on disk.', (s) => s.storage.walBytes),
  ofState('gearmesh_wal_segments', 'Number of files of the log.', (s) => s.storage.walSegments),
  single(
    'gearmesh_snapshot_age_seconds',
    'Age of the newest snapshot. Absent if there is no snapshot.',
    (scrape) => {
      const snapshot = scrape.state?.storage.snapshot ?? null;
      return snapshot === null ? null : Math.max(0, scrape.source.wallMs() - snapshot.takenWall) / 1_000;
    },
  ),
  ofState(
    'gearmesh_snapshot_bytes',
    'Size of the newest snapshot.',
    (s) => s.storage.snapshot?.bytes ?? null,
  ),
  ofState(
    'gearmesh_snapshot_index',
    'Log index of the newest snapshot.',
    (s) => s.storage.snapshot?.index ?? null,
  ),
  ofState(
    'gearmesh_memory_used_ratio',
    'Used share of the memory budget of this node. From 0.8 on, the node rejects what would stay in memory; from 1 on, all new jobs.',
    (s) => s.storage.memoryShare,
  ),
  ofState(
    'gearmesh_disk_low',
    '1 while the free space on the disk of this node is below the reserve (--disk-reserve-bytes).',
    (s) => (s.storage.diskLow ? 1 : 0),
  ),
  ofState(
    'gearmesh_disk_pending_seconds',
    'Age of the oldest pending disk operation of this node; 0 if there is none.',
    (s) => s.storage.diskPendingMs / 1_000,
  ),
];

const blobs: readonly ScrapedMetric[] = [
  ofState(
    'gearmesh_blobs',
    'Blobs on the disk of this node: payloads and results that are stored as files outside the log.',
    (s) => s.blobs.held,
  ),
  ofState('gearmesh_blob_bytes', 'Total size of the blobs on the disk of this node.', (s) => s.blobs.bytes),
  ofState(
    'gearmesh_blobs_missing',
    'Blobs of existing jobs that this node does not have yet. The node fetches them from other nodes.',
    (s) => s.blobs.missing,
  ),
  ofState('gearmesh_blob_fetches_total', 'Blobs fetched from other nodes.', (s) => s.blobs.fetched),
  ofState(
    'gearmesh_blob_fetches_failed_total',
    'Failed attempts to fetch a blob from another node. They are retried.',
    (s) => s.blobs.failedFetches,
  ),
  ofState(
    'gearmesh_blob_uploads',
    'Blobs that clients and workers are uploading to this node.',
    (s) => s.blobs.uploads,
  ),
];

const perPeer = (name: string, help: string, read: (peer: PeerReading) => number | null): ScrapedMetric =>
  labelled(name, help, 'peer', ({ source }) => source.peers().map((one) => [one.peer, read(one)]));

const peers: readonly ScrapedMetric[] = [
  perPeer('gearmesh_peer_connected', '1 while all channels to the peer are open.', (one) =>
    Number(one.connected),
  ),
  perPeer(
    'gearmesh_peer_log_conflict',
    'Normally 0. 1 while this node and the peer ignore each other, because they have committed different logs.',
    (one) => Number(one.hasLogConflict),
  ),
  metric(
    'gearmesh_peer_cannot_catch_up',
    'Normally 0. At the leader, 1 while a connected peer cannot catch up with the log. The causes are throughput, transfer, log-limit and leader-disk.',
    ['peer', 'cause'],
    ({ source }) =>
      source
        .peers()
        .flatMap(({ peer, obstacle }) =>
          OBSTACLES.map((cause) => ({ labels: { peer, cause }, value: Number(cause === obstacle?.cause) })),
        ),
  ),
  perPeer(
    'gearmesh_peer_clock_offset_seconds',
    'Clock of the peer minus clock of this node. The measurement is accurate to half of the round-trip time.',
    (one) => (one.clockOffsetMs === null ? null : one.clockOffsetMs / 1000),
  ),
  perPeer(
    'gearmesh_peer_lag_entries',
    'Number of log entries by which the peer is behind: the commit index of this node minus the applied index that the peer last reported.',
    (one) => one.lagEntries,
  ),
  traffic('gearmesh_peer_sent_bytes_total', 'Bytes of frames sent to a peer.', (t) => t.sentBytes),
  traffic(
    'gearmesh_peer_received_bytes_total',
    'Bytes of frames received from a peer.',
    (t) => t.receivedBytes,
  ),
  traffic('gearmesh_peer_sent_frames_total', 'Frames sent to a peer.', (t) => t.sentFrames),
  traffic('gearmesh_peer_received_frames_total', 'Frames received from a peer.', (t) => t.receivedFrames),
  single(
    'gearmesh_peer_refused_frames_total',
    'Outgoing frames that were not sent because the queue of a peer was full or the frame exceeded the size limit.',
    ({ source }) => source.refusedFrames(),
  ),
  single(
    'gearmesh_peer_dropped_connections_total',
    'Connections at the peer port that this node closed because of invalid or missing data.',
    ({ source }) => source.droppedConnections(),
  ),
];

const gearman: readonly ScrapedMetric[] = [
  single('gearmesh_gearman_connections', 'Open connections at the Gearman port of this node.', ({ source }) =>
    source.gearmanConnections(),
  ),
];

const listeners: readonly ScrapedMetric[] = [
  labelled(
    'gearmesh_connections_refused_total',
    'Client connections that were refused because the listener reached its connection limit or the process reached its limit of open files.',
    'listener',
    ({ source }) => source.refusedConnections().map(({ listener, count }) => [listener, count]),
  ),
  labelled(
    'gearmesh_transit_bytes',
    'Bytes on their way from and to clients, by their share of the budget.',
    'share',
    ({ source }) => source.transit().shares.map(({ name, usedBytes }) => [name, usedBytes]),
  ),
  labelled('gearmesh_transit_limit_bytes', 'Size of each share of that budget.', 'share', ({ source }) =>
    source.transit().shares.map(({ name, maxBytes }) => [name, maxBytes]),
  ),
  labelled(
    'gearmesh_transit_waiting',
    'Calls and connections that wait for room in a share.',
    'share',
    ({ source }) => source.transit().queues.map(({ name, waiting }) => [name, waiting]),
  ),
  labelled(
    'gearmesh_transit_full_seconds_total',
    'Time in which at least one call or connection waited for room in a share.',
    'share',
    ({ source }) => source.transit().queues.map(({ name, totalMs }) => [name, totalMs / 1_000]),
  ),
  single(
    'gearmesh_transit_disconnects_total',
    'Clients that were disconnected to make room, because they had stalled or were far behind.',
    ({ source }) => source.transit().cuts,
  ),
];

/** Metrics that are read from the node at each scrape, in the order of the output. */
export const SCRAPED_METRICS: readonly ScrapedMetric[] = [
  ...about,
  ...LOAD_METRICS,
  ...ERASURE_METRICS,
  ...jobs,
  ...FLOW_METRICS,
  ...NAMESPACE_METRICS,
  ...GROUP_METRICS,
  ...raft,
  ...storage,
  ...blobs,
  ...peers,
  ...gearman,
  ...listeners,
  ...SECURITY_METRICS,
];
