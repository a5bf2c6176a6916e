// The rows of the dashboard for Grafana about the nodes themselves.
import { graph, row } from './panels.mjs';
import { quantile } from './queries.mjs';

export const NODES = [
  row(23, 'Replication'),
  graph({
    id: 24,
    title: 'Elections and changes of the leader',
    description:
      'Elections that a node has seen, and changes of the leader. Without restarts there should be none. If there are, look for long syncs, delays of the event loop and lost connections directly before them.',
    width: 6,
    lines: {
      elections: 'max(increase(gearmesh_raft_elections_total[$__rate_interval]))',
      'leader changes': 'max(increase(gearmesh_raft_leader_changes_total[$__rate_interval]))',
      'leader losses': 'max(increase(gearmesh_raft_leader_losses_total[$__rate_interval]))',
    },
  }),
  graph({
    id: 25,
    title: 'Term',
    description:
      'The term rises by one with each election. If the terms of two nodes differ for a long time, these nodes cannot reach each other.',
    width: 6,
    unit: 'none',
    signed: true,
    lines: { '{{instance}}': 'gearmesh_raft_term' },
  }),
  graph({
    id: 26,
    title: 'Lag behind the cluster',
    description:
      'Log entries that are committed according to at least one node, and that this node has not applied yet.',
    width: 6,
    lines: { '{{instance}}': 'scalar(max(gearmesh_raft_commit_index)) - gearmesh_raft_applied_index' },
  }),
  graph({
    id: 27,
    title: 'Entries committed but not applied',
    description:
      'Log entries that the node knows as committed and has not applied yet. If the number stays high, the processor is too slow or the event loop is blocked.',
    width: 6,
    lines: { '{{instance}}': 'gearmesh_raft_apply_lag_entries' },
  }),
  graph({
    id: 28,
    title: 'Proposal latency',
    description:
      'Time from the first send of a batch of commands until its node has applied it. It includes at least a round trip and the syncs of a majority.',
    width: 6,
    unit: 's',
    lines: {
      '{{instance}} p50': quantile(0.5, 'gearmesh_proposal_seconds_bucket', 'le, instance'),
      '{{instance}} p99': quantile(0.99, 'gearmesh_proposal_seconds_bucket', 'le, instance'),
    },
  }),
  graph({
    id: 29,
    title: 'Commands per batch',
    description:
      'Median number of commands in a batch for which a caller expects a response, and log entries per second. Batches grow with the load, which keeps the cost per job low.',
    width: 6,
    lines: {
      '{{instance}}': quantile(0.5, 'gearmesh_batch_answers_bucket', 'le, instance'),
      'entries/s': 'sum(rate(gearmesh_entries_applied_total[$__rate_interval])) / count(up)',
    },
  }),
  graph({
    id: 30,
    title: 'Connections between the nodes',
    description:
      '1 if all channels to the peer are open, otherwise 0. Also shows frames that were not sent because a queue was full.',
    width: 6,
    lines: {
      '{{instance}} → {{peer}}': 'gearmesh_peer_connected',
      '{{instance}} frames not sent/s':
        'sum by (instance) (rate(gearmesh_peer_refused_frames_total[$__rate_interval]))',
    },
  }),
  graph({
    id: 80,
    title: 'Voters',
    description:
      'Number of voters, and of those that can still fail before the cluster stops accepting jobs.',
    width: 6,
    lines: { voters: 'max(gearmesh_voters)', 'losses tolerated': 'max(gearmesh_losses_tolerated)' },
  }),
  graph({
    id: 43,
    title: 'Leader known',
    description:
      '1 while the node knows a leader. 0 on one node: it cannot reach the others. 0 on all nodes: a majority is missing, and no job is accepted.',
    width: 5,
    lines: { '{{instance}}': 'gearmesh_raft_leader_known' },
  }),
  graph({
    id: 44,
    title: 'Entries that a peer has not applied',
    description:
      'Number of committed log entries that the peer has not applied, as measured by the other nodes. If it keeps growing, the peer or its network is too slow.',
    width: 5,
    lines: {
      '{{instance}} → {{peer}}': 'gearmesh_peer_lag_entries',
      '{{peer}} cannot catch up: {{cause}}': 'gearmesh_peer_cannot_catch_up > 0',
    },
  }),
  graph({
    id: 45,
    title: 'Clock offset',
    description:
      'Clock of the peer minus the clock of the node. If most nodes differ from the same peer, the clock of this peer is wrong.',
    width: 5,
    unit: 's',
    signed: true,
    lines: { '{{instance}} → {{peer}}': 'gearmesh_peer_clock_offset_seconds' },
  }),
  graph({
    id: 46,
    title: 'Replica differences',
    description:
      'Log indexes at which another node had a different state. Any value above 0 is a defect. Also shows pairs of nodes whose logs conflict.',
    width: 5,
    lines: {
      '{{instance}}': 'increase(gearmesh_state_hash_disagreements_total[$__rate_interval])',
      'logs of {{instance}} and {{peer}} conflict': 'gearmesh_peer_log_conflict > 0',
    },
  }),
  graph({
    id: 47,
    title: 'Versions and feature levels',
    description:
      'Number of nodes of each version, the feature level that the cluster uses, and the highest level that each node supports. During an upgrade, these values can differ.',
    width: 4,
    lines: {
      'nodes of {{version}}': 'count by (version) (gearmesh_info)',
      '{{instance}} level, {{of}}': 'gearmesh_feature_level',
    },
  }),

  row(31, 'Disk'),
  graph({
    id: 32,
    title: 'Sync of the log, p99',
    description:
      'Duration of one write of the log, including fdatasync. Every submission waits for it on a majority of the nodes, so that slow disks slow down the cluster.',
    width: 5,
    unit: 's',
    lines: { '{{instance}}': quantile(0.99, 'gearmesh_wal_sync_seconds_bucket', 'le, instance') },
  }),
  graph({
    id: 33,
    title: 'Log on disk',
    description: 'Size of the log. It falls after each snapshot. If it keeps growing, snapshots fail.',
    width: 5,
    unit: 'bytes',
    lines: { '{{instance}}': 'gearmesh_wal_bytes' },
  }),
  graph({
    id: 34,
    title: 'Age of the newest snapshot',
    description:
      'A node takes a snapshot when the log has grown by snapshot-log-bytes. Without load, the newest snapshot can therefore be old.',
    width: 5,
    unit: 's',
    lines: { '{{instance}}': 'gearmesh_snapshot_age_seconds' },
  }),
  graph({
    id: 35,
    title: 'Size of the newest snapshot',
    description: 'Size of the snapshot that is sent to a node that is far behind.',
    width: 5,
    unit: 'bytes',
    lines: { '{{instance}}': 'gearmesh_snapshot_bytes' },
  }),
  graph({
    id: 41,
    title: 'Jobs moved from memory to disk',
    description:
      'Jobs whose records and payloads are only on the disk of a node, and pages of such jobs that are loaded per second. If many pages are loaded for a long time, jobs-memory-bytes is too small.',
    width: 4,
    lines: {
      '{{instance}}': 'gearmesh_spilled_jobs',
      '{{instance}} pages loaded/s': 'rate(gearmesh_spill_loads_total[$__rate_interval])',
    },
  }),
  graph({
    id: 48,
    title: 'Failed snapshots',
    description: 'Snapshots that failed because the disk was full. Until a snapshot succeeds, the log grows.',
    width: 4,
    lines: { '{{instance}}': 'increase(gearmesh_snapshots_failed_total[$__rate_interval])' },
  }),
  graph({
    id: 49,
    title: 'Files of jobs moved to disk',
    description: 'Size of the folder spill/ on each node.',
    width: 4,
    unit: 'bytes',
    lines: { '{{instance}}': 'gearmesh_spill_bytes' },
  }),
  graph({
    id: 50,
    title: 'Payloads and results outside the log',
    description: 'Size of the folder blobs/ on each node. All nodes have the same files.',
    width: 4,
    unit: 'bytes',
    lines: { '{{instance}}': 'gearmesh_blob_bytes' },
  }),
  graph({
    id: 51,
    title: 'Missing payloads and results',
    description:
      'Payloads and results outside the log that are missing on a node. The node fetches them from the others. Missing files are normal for some time after the node was down.',
    width: 4,
    lines: { '{{instance}}': 'gearmesh_blobs_missing' },
  }),
  graph({
    id: 90,
    title: 'Age of the newest backup',
    description: 'Time since the state that the newest backup contains. Empty if no backup is recorded.',
    width: 4,
    unit: 's',
    lines: {
      'base or log': 'time() - (max(gearmesh_last_backup_timestamp_seconds) > 0)',
      log: 'time() - (max(gearmesh_last_log_backup_timestamp_seconds) > 0)',
    },
  }),
  graph({
    id: 120,
    title: 'Age of the latest erasure',
    description:
      'A job that was deleted longer ago has no bytes on that node. Empty before the first erasure.',
    width: 4,
    unit: 's',
    lines: {
      '{{instance}}': 'time() - (gearmesh_erased_timestamp_seconds > 0)',
      deadline: 'max(gearmesh_erasure_deadline_seconds)',
    },
  }),

  row(36, 'Processes and limits'),
  graph({
    id: 37,
    title: 'Delay of the event loop',
    description:
      'Longest delay since the previous scrape, and its 99th percentile. If the delay of the leader is near election-timeout-ms, the leader loses its leadership.',
    width: 6,
    unit: 's',
    limit: 0.4,
    lines: {
      '{{instance}} worst': 'gearmesh_event_loop_delay_seconds{quantile="1"}',
      '{{instance}} p99': 'gearmesh_event_loop_delay_seconds{quantile="0.99"}',
    },
  }),
  graph({
    id: 38,
    title: 'Processor',
    description: 'Cores in use by each node, and the CPU limit of its container.',
    width: 6,
    lines: {
      '{{instance}}': 'rate(process_cpu_seconds_total[$__rate_interval])',
      '{{instance}} limit': 'gearmesh_cpu_limit_cores',
    },
  }),
  graph({
    id: 39,
    title: 'Memory',
    description: 'Resident memory of each node, and the part of it that contains payloads.',
    width: 6,
    unit: 'bytes',
    lines: {
      '{{instance}}': 'process_resident_memory_bytes',
      '{{instance}} payloads': 'gearmesh_payload_bytes',
    },
  }),
  graph({
    id: 40,
    title: 'Use of limits',
    description:
      'Use of up to ten limits, as a share of their value. At 100 %, requests are rejected with LIMIT_REACHED and the name of the limit. A full queue to a peer drops or delays frames instead. Accepted jobs are not affected.',
    width: 6,
    unit: 'percentunit',
    limit: 0.8,
    lines: {
      '{{limit}}':
        'topk(10, max by (limit) (gearmesh_limit_used / on (job, instance, limit) gearmesh_limit))',
      memory: { query: 'max(gearmesh_memory_used_ratio)', refId: 'M' },
    },
  }),
  graph({
    id: 118,
    title: 'CPU overload',
    description:
      'Share of the time in which work waits for CPU time, and share of the periods in which the CPU limit of the container throttles the node. The line "overloaded" is at 100% during an overload.',
    width: 12,
    unit: 'percentunit',
    lines: {
      '{{instance}} work waits': 'gearmesh_cpu_wait_ratio',
      '{{instance}} throttled':
        'rate(gearmesh_cpu_throttled_periods_total[$__rate_interval]) / rate(gearmesh_cpu_periods_total[$__rate_interval])',
      '{{instance}} overloaded': 'max_over_time(gearmesh_node_overloaded[$__rate_interval]) == 1',
    },
  }),
  graph({
    id: 119,
    title: 'Calls that wait for CPU time',
    description: 'Calls that wait in each node. Further calls can wait in the clients and their sockets.',
    width: 12,
    lines: { '{{instance}}': 'gearmesh_cpu_waiting_calls' },
  }),
  graph({
    id: 52,
    title: 'Open files and refused connections',
    description:
      'Share of the open-file limit that is in use, and connections that the node refused in order to keep file descriptors for its own files.',
    width: 8,
    unit: 'percentunit',
    rightAxis: 'B',
    lines: {
      '{{instance}} open files': 'process_open_fds / process_max_fds',
      '{{instance}} refused':
        'sum by (instance) (increase(gearmesh_connections_refused_total[$__rate_interval]))',
    },
  }),
  graph({
    id: 109,
    title: 'Bytes in transit',
    description:
      'Use of each share of the budget for requests and answers. At 100 %, large messages wait for their turn. A full share slow disconnects stalled clients.',
    width: 8,
    unit: 'percentunit',
    lines: { '{{instance}} {{share}}': 'gearmesh_transit_bytes / gearmesh_transit_limit_bytes' },
  }),
  graph({
    id: 110,
    title: 'Waiting for room',
    description:
      'Calls and connections whose large messages wait for their turn, and stalled clients that were disconnected to make room.',
    width: 8,
    lines: {
      '{{instance}} {{share}}': 'gearmesh_transit_waiting',
      '{{instance}} disconnected': 'increase(gearmesh_transit_disconnects_total[$__rate_interval])',
    },
  }),

  row(53, 'Security'),
  graph({
    id: 54,
    title: 'Nodes by access mode',
    description:
      '"enforce": unauthorised calls are rejected. "count": they are executed and counted. "off": calls are not checked.',
    width: 8,
    lines: { '{{mode}}': 'sum by (mode) (gearmesh_access_mode)' },
  }),
  graph({
    id: 55,
    title: 'Unauthorised calls',
    description:
      'Calls per second with an invalid credential or without a permission. Remove --insecure only when none are executed any more.',
    width: 8,
    unit: 'ops',
    lines: {
      'rejected: {{reason}}': 'sum by (reason) (rate(gearmesh_access_refused_total[$__rate_interval]))',
      'executed: {{reason}}': 'sum by (reason) (rate(gearmesh_access_would_refuse_total[$__rate_interval]))',
    },
  }),
  graph({
    id: 56,
    title: 'Connections without TLS',
    description: 'Open connections in plain text. At the HTTP port, probes are among them.',
    width: 8,
    lines: { '{{listener}}': 'sum by (listener) (gearmesh_plain_connections)' },
  }),
  graph({
    id: 57,
    title: 'Remaining validity of certificates',
    description:
      'Time until the first certificate in the file of each setting expires, at any node. Empty without TLS.',
    width: 8,
    unit: 's',
    lines: { '{{setting}}': 'min by (setting) (gearmesh_tls_certificate_expiry_timestamp_seconds) - time()' },
  }),
  graph({
    id: 58,
    title: 'TLS handshakes',
    description:
      'Handshakes per second. Rejected plain text counts as failed. The log of the node gives the reasons.',
    width: 8,
    unit: 'ops',
    lines: {
      '{{listener}} completed': 'sum by (listener) (rate(gearmesh_tls_handshakes_total[$__rate_interval]))',
      '{{listener}} failed':
        'sum by (listener) (rate(gearmesh_tls_handshakes_failed_total[$__rate_interval]))',
    },
  }),
  graph({
    id: 59,
    title: 'Waiting TLS handshakes',
    description:
      'Connections that wait because the node limits its time for handshakes. A short peak after a restart is normal.',
    width: 8,
    lines: { '{{instance}}': 'sum by (instance) (gearmesh_tls_handshakes_waiting)' },
  }),
  graph({
    id: 66,
    title: 'Remaining validity of API tokens',
    description:
      'Time until each API token expires, and the lifetime of its current secret. Only tokens that were issued for more than a day.',
    width: 24,
    unit: 's',
    lines: {
      '{{token}}': 'max by (token) (gearmesh_access_token_expiry_timestamp_seconds) - time()',
      '{{token}}: lifetime': 'max by (token) (gearmesh_access_token_lifetime_seconds)',
    },
  }),
];
