import { isIP } from 'node:net';
import { SERVED_LEVEL } from '../../cluster/state/levels.js';
import { SETTING_BOUNDS } from '../../cluster/state/settings/setting-bounds.js';
import { DEFAULT_SETTINGS, type Settings } from '../../cluster/state/types.js';
import { DASHBOARD_OPTIONS } from './dashboard-options.js';
import type { Option } from './option.js';
import {
  address,
  bytes,
  choice,
  count,
  ms,
  name,
  onOff,
  optionalAddress,
  orZero,
  peers,
  text,
} from './option.js';
import { PEER_OPTIONS } from './peer-options.js';
import { RELATION_OPTIONS } from './relation-options.js';
import { SECURITY_OPTIONS } from './security-options.js';

const MiB = 2 ** 20;
const GiB = 2 ** 30;
const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const DAY = 24 * 60 * MINUTE;

/** Default settings of a new cluster. `DEFAULT_SETTINGS` must preserve the behaviour of clusters that an older version formed. */
const initial: Settings = {
  ...DEFAULT_SETTINGS,
  retentionMs: DAY,
  retainedBytesMax: 512 * MiB,
  payloadBytesMax: SETTING_BOUNDS.payloadBytesMax.max,
};

/**
 * Table of all settings of a server. The key is the name in YAML, where a dot is one level of nesting. The names of the flag
 * (`--`, with dashes instead of dots) and of the environment variable (`GEARMESH_`, upper case, underscores) derive from the key.
 */
export const OPTIONS = {
  id: name('n1', {
    section: 'Node',
    help: 'Name of this node, unique in its cluster. The name is stored in the data directory and cannot be changed later.',
  }),
  'id-from-hostname': onOff(false, {
    section: 'Node',
    help: 'Use the host name of the machine, up to its first dot, as the name of the node. Intended for the pods of a StatefulSet.',
  }),
  'data-dir': text('.gearmesh/data', {
    section: 'Node',
    placeholder: 'DIR',
    expected: 'a path',
    valid: (value) => value !== '' && !value.includes('\0'),
    help: 'Directory for the log, snapshots and blobs of this node. A missing directory is created only if the flag or an absolute path names it. Each node needs its own directory.',
  }),
  'cluster-name': name('gearmesh', {
    section: 'Node',
    help: 'Name of the cluster, the same on all of its nodes. This node rejects nodes with another cluster name.',
  }),

  'listen-grpc': address('127.0.0.1:7730', {
    section: 'Addresses',
    help: 'Address on which the node accepts clients and workers (gRPC).',
  }),
  'listen-peer': address('127.0.0.1:7731', {
    section: 'Addresses',
    help: 'Address on which the node accepts the other nodes of the cluster.',
  }),
  'listen-http': address('127.0.0.1:7732', {
    section: 'Addresses',
    help: 'Address on which the node serves the dashboard, the HTTP API, /metrics, /livez, /readyz and /startupz.',
  }),
  'listen-gearman': optionalAddress(
    {
      section: 'Addresses',
      help: 'Address on which the node accepts Gearman clients, workers and administrators. Empty: no Gearman port.',
    },
    '127.0.0.1:4730',
  ),
  'pod-ip': text('', {
    section: 'Addresses',
    placeholder: 'IP',
    expected: 'an IPv4 or IPv6 address without brackets, or an empty value',
    valid: (value) => value === '' || isIP(value) !== 0,
    help: 'IP address of the pod, which the manifests for Kubernetes set. If it is an IPv6 address, the host 0.0.0.0 in a listen address stands for [::], which accepts IPv6 and IPv4.',
  }),
  'advertise-grpc': optionalAddress({
    section: 'Addresses',
    help: 'Address at which clients and workers on other machines reach this node. If empty, the address in --listen-grpc is used; a wildcard host such as 0.0.0.0 in that address is replaced by the host of --advertise-peer.',
  }),
  'advertise-peer': optionalAddress({
    section: 'Addresses',
    help: 'Address at which other nodes reach this node. If empty, the address of this node in --peers is used. Without a list of peers, the address in --listen-peer is used.',
  }),
  'advertise-http': optionalAddress({
    section: 'Addresses',
    help: 'Address at which browsers and monitoring reach this node. If empty, the address in --listen-http is used; a wildcard host such as 0.0.0.0 in that address is replaced by the host of --advertise-peer.',
  }),
  insecure: onOff(false, {
    section: 'Addresses',
    help: 'Allow listen addresses other than loopback, without encryption and authentication. For trusted networks only. A node with certificates then also accepts plain text. A node with credentials counts unauthorised calls but executes them, unless access control is enforced for the whole cluster ("gearmesh access enforce").',
  }),

  ...SECURITY_OPTIONS,
  ...DASHBOARD_OPTIONS,

  peers: peers({
    section: 'Cluster',
    help: 'Names and peer addresses of the nodes that form the cluster, including this one unless --join is set. Empty: a cluster of one node. A member learns the addresses of nodes that were added later.',
  }),
  join: onOff(false, {
    section: 'Cluster',
    help: 'Allow this node to be missing from --peers: it then waits for "gearmesh cluster add". After its removal the node keeps running, and at its next start it deletes its data and waits again.',
  }),
  'peers-template': text('', {
    section: 'Cluster',
    placeholder: 'HOST-{i}:PORT',
    expected: 'a peer address that contains {i}, e.g. gearmesh-{i}.gearmesh-peers:7731',
    valid: (value) => value === '' || value.includes('{i}'),
    help: 'Pattern for the peer addresses of all nodes, as an alternative to --peers. {i} stands for the number of a node: with --replicas 3, the numbers are 0, 1 and 2. The name of a node is the part of its host name before the first dot.',
  }),
  replicas: count(0, {
    section: 'Cluster',
    min: 0,
    max: 99,
    help: 'Number of nodes in the list that --peers-template generates.',
  }),
  'scale-with': text('', {
    section: 'Cluster',
    placeholder: 'STATEFULSET',
    expected: 'the name of a StatefulSet, e.g. gearmesh',
    valid: (value) => /^([a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?)?$/.test(value),
    help: 'StatefulSet of Kubernetes that runs this node. The leader adds and removes members to match its replicas, but removes none if replicas is below 3. After SIGTERM, the node delays its stop while the majority needs it. The service account of the pod needs "get" on the subresource scale.',
  }),
  'election-timeout-ms': ms(400, {
    section: 'Cluster',
    min: 50,
    max: MINUTE,
    help: 'Time without a heartbeat from the leader after which a node starts an election. Each node adds a random time of up to the same length. Above 750 ms, the time limits for handshakes, silence and requests between nodes grow in proportion.',
  }),
  'heartbeat-ms': ms(50, {
    section: 'Cluster',
    min: 5,
    max: 10 * SECOND,
    help: "Interval between the leader's heartbeats. At most a quarter of --election-timeout-ms.",
  }),
  'node-down-ms': ms(2 * SECOND, {
    section: 'Cluster',
    min: 100,
    max: 10 * MINUTE,
    help: 'Time without contact to a node after which the leader marks the node as down. The grace period of its workers (workers.session-grace-ms) then starts. Above the default, the time limits between nodes grow in proportion.',
  }),
  'node-stalled-ms': ms(SECOND, {
    section: 'Cluster',
    min: 100,
    max: 10 * MINUTE,
    help: 'Time within which a node must apply a log entry after the entry was committed. The workers of a slower node get no jobs until the node has caught up.',
  }),
  'node-sick-ms': ms(600, {
    section: 'Cluster',
    min: 0,
    max: 10 * MINUTE,
    help: 'Time for which the disk or a link of a node may hang while a majority of the other nodes is healthy. The node then hands over its leadership and sends its clients elsewhere. Repeated delays of more than a sixth of this time add up. The node uses at least 1.5 times election-timeout-ms. From 2 s on, the SDKs do not leave a node because of a short silence. 0: the node keeps its clients and lets their calls wait.',
  }),
  'redirect-ms': ms(3 * SECOND, {
    section: 'Cluster',
    min: 100,
    max: 10 * MINUTE,
    help: 'Time after which a node that cannot serve, for example because it reaches no leader, sends its clients and workers to other nodes.',
  }),
  'clock-skew-max-ms': ms(2 * SECOND, {
    section: 'Cluster',
    min: 100,
    max: 60 * MINUTE,
    help: "Largest allowed difference between the leader's clock and the median of the voters' clocks. With a larger difference, the leader hands over leadership to a voter whose clock is closer to the median.",
  }),
  'upgrade-settle-ms': ms(60 * MINUTE, {
    section: 'Cluster',
    min: 0,
    max: 365 * DAY,
    help: 'Time that the leader waits before it raises the feature level. The wait begins once all nodes support the next level. After the raise, the nodes cannot return to the older version.',
  }),
  'feature-level-max': orZero(
    count(0, {
      section: 'Cluster',
      min: SERVED_LEVEL,
      max: 1_000_000,
      help: 'Highest feature level that the cluster may reach while this node is a member. 0: no limit.',
    }),
  ),
  'pending-bytes-max': bytes(64 * MiB, {
    section: 'Cluster',
    min: 2 * MiB,
    max: 4 * GiB,
    help: 'Largest total size of the changes that this node has received and that are not committed yet. At the limit, the node rejects further changes. Large requests, and all jobs and results on the Gearman port, wait instead, and use up to a quarter of this size.',
  }),

  'segment-bytes': bytes(64 * MiB, {
    section: 'Storage',
    min: 4 * MiB,
    max: GiB,
    help: 'Size of each file of the write-ahead log.',
  }),
  'grow-segments': onOff(false, {
    section: 'Storage',
    help: 'Begin the log with a file of 1 MiB, and double the size of each further file up to segment-bytes. A node with little work then needs little disk space, but has also reserved less for the time when its disk is full. "gearmesh dev", "gearmesh demo" and startNode turn it on.',
  }),
  'snapshot-log-bytes': bytes(256 * MiB, {
    section: 'Storage',
    min: MiB,
    max: 64 * GiB,
    help: 'Number of bytes by which the log on disk grows before the node takes the next snapshot. If the last snapshot wrote more bytes than that, the node waits until the log has grown by as many bytes as that snapshot wrote. At the latest, a snapshot is due when the log has grown by four times this setting.',
  }),
  'keep-log-bytes': bytes(32 * MiB, {
    section: 'Storage',
    min: 0,
    max: 16 * GiB,
    help: 'Size of the newest part of the log that stays on disk after a snapshot. With it, another node that is slightly behind can catch up without receiving the snapshot.',
  }),
  'memory-limit-bytes': bytes(0, {
    section: 'Storage',
    min: 0,
    max: 1024 * GiB,
    help: 'Total memory that this node may use, at least 384MiB. 0: the memory limit of the container, if there is one; otherwise no limit.',
  }),
  'log-memory-bytes': bytes(16 * MiB, {
    section: 'Storage',
    min: 0,
    max: 16 * GiB,
    help: 'Size of the newest part of the log that is kept in memory. Older entries are read from disk when another node that is behind needs them.',
  }),
  'jobs-memory-bytes': bytes(256 * MiB, {
    section: 'Storage',
    min: MiB,
    max: 1024 * GiB,
    help: 'Memory for the records, payloads and results of jobs. If the node has a memory limit (memory-limit-bytes), the default is a quarter of that limit, and a value that does not fit is lowered with a warning. Jobs that do not fit are moved to disk, beginning with those at the end of the queues.',
  }),
  'disk-reserve-bytes': bytes(256 * MiB, {
    section: 'Storage',
    min: 0,
    max: 1024 * GiB,
    help: 'Free disk space below which the node hands over leadership and rejects uploads. If at least half of the voters have less free space than this, all nodes reject new jobs.',
  }),

  ...PEER_OPTIONS,

  'log-level': choice('info', ['debug', 'info', 'warn', 'error'], {
    section: 'Logs',
    help: 'Lowest level of the log lines that are written.',
  }),
  'log-format': choice('json', ['json', 'text'], {
    section: 'Logs',
    help: 'Format of the log. json: one JSON object per line. text: lines for people.',
  }),

  'drain-timeout-ms': ms(20 * SECOND, {
    section: 'Stopping',
    min: 0,
    max: 60 * MINUTE,
    help: 'Longest time for which a stopping node waits for running jobs and calls before it closes their connections.',
  }),

  'jobs.retention-ms': ms(initial.retentionMs, {
    section: 'Jobs',
    ...SETTING_BOUNDS.retentionMs,
    help: 'Time for which a job that succeeded, was cancelled or expired is kept with its result, unless the job sets its own retention.',
  }),
  'jobs.failed-retention-ms': ms(initial.failedRetentionMs, {
    section: 'Jobs',
    ...SETTING_BOUNDS.failedRetentionMs,
    help: 'Time for which a failed job is kept after its last attempt, unless the job sets its own retention.',
  }),
  'jobs.cancel-grace-ms': ms(initial.cancelGraceMs, {
    section: 'Jobs',
    ...SETTING_BOUNDS.cancelGraceMs,
    help: 'Time that a worker has to stop a cancelled job before its lease is revoked.',
  }),
  'jobs.dedupe-window-ms': ms(initial.dedupeWindowMs, {
    section: 'Jobs',
    ...SETTING_BOUNDS.dedupeWindowMs,
    help: 'Time within which a repeated submission with the same job id returns the same job, counted from the timestamp in the id.',
  }),
  'jobs.dedupe-window-min-ms': ms(initial.dedupeWindowMinMs, {
    section: 'Jobs',
    ...SETTING_BOUNDS.dedupeWindowMinMs,
    help: 'Minimum length of the dedupe window (jobs.dedupe-window-ms). When limits.dedupe-entries-max is reached, the cluster shortens the window, but not below this length.',
  }),

  'retry.max-attempts': count(initial.maxAttempts, {
    section: 'Retries',
    ...SETTING_BOUNDS.maxAttempts,
    help: 'Maximum number of attempts of a job, including the first one, unless the job sets its own maximum.',
  }),
  'retry.initial-backoff-ms': ms(initial.initialBackoffMs, {
    section: 'Retries',
    ...SETTING_BOUNDS.initialBackoffMs,
    help: 'Delay between the first and the second attempt of a job, unless the job sets its own delay.',
  }),
  'retry.max-backoff-ms': ms(initial.maxBackoffMs, {
    section: 'Retries',
    ...SETTING_BOUNDS.maxBackoffMs,
    help: 'Longest delay between two attempts, before the random variation (retry.jitter-permille) is applied.',
  }),
  'retry.multiplier-permille': count(initial.multiplierPermille, {
    section: 'Retries',
    unit: 'permille',
    ...SETTING_BOUNDS.multiplierPermille,
    help: 'Factor by which the delay between attempts grows after each attempt, in permille: 2000 doubles the delay.',
  }),
  'retry.jitter-permille': count(initial.jitterPermille, {
    section: 'Retries',
    unit: 'permille',
    ...SETTING_BOUNDS.jitterPermille,
    help: 'Random variation of the delay between attempts, in permille: with 200, the delay is up to 20 % shorter or longer.',
  }),

  'retry.attempts-kept': count(initial.attemptsKept, {
    section: 'Retries',
    ...SETTING_BOUNDS.attemptsKept,
    help: 'Maximum number of unsuccessful attempts that each job keeps, with their errors. A running or successful attempt does not count.',
  }),

  'workers.session-grace-ms': ms(initial.sessionGraceMs, {
    section: 'Workers',
    ...SETTING_BOUNDS.sessionGraceMs,
    help: 'Time for which a worker that lost its connection keeps its jobs. Within this time it can reconnect to any node.',
  }),
  'workers.ack-timeout-ms': ms(initial.ackTimeoutMs, {
    section: 'Workers',
    ...SETTING_BOUNDS.ackTimeoutMs,
    help: 'Time after which a job returns to its queue if its worker is silent or disconnected, and has not acknowledged it. That costs no attempt, unless workers.session-grace-ms ends first. Large payloads get more time.',
  }),

  'gearman-job-retries': count(0, {
    section: 'Gearman',
    min: 0,
    max: 10_000,
    help: 'Maximum number of attempts of a job from a Gearman client, including the first one. The job fails if the last of these attempts loses its worker or exceeds its time limit. 0: no maximum.',
  }),
  'gearman-exceptions': onOff(false, {
    section: 'Gearman',
    help: 'Send WORK_EXCEPTION to every Gearman client, not only to those that request it with OPTION_REQ.',
  }),
  'gearman-shutdown': onOff(false, {
    section: 'Gearman',
    help: 'Allow the Gearman text command `shutdown`, which stops this node. If access control is enforced, the caller needs the role admin. Otherwise every client that can connect may send the command.',
  }),

  'limits.payload-bytes-max': bytes(initial.payloadBytesMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.payloadBytesMax,
    help: 'Size up to which a payload or result is stored in the log. A larger one is stored as a blob, a file outside the log (see limits.blob-bytes-max). Data chunks, error details and the payloads of schedules cannot be blobs, so this setting is their maximum size.',
  }),
  'limits.jobs-max': count(initial.jobsMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.jobsMax,
    help: 'Maximum number of unfinished jobs in the whole cluster.',
  }),
  'limits.jobs-per-function-max': count(initial.jobsPerFunctionMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.jobsPerFunctionMax,
    help: 'Maximum number of unfinished jobs and unacknowledged failed jobs of one function.',
  }),
  'limits.retained-jobs-max': count(initial.retainedJobsMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.retainedJobsMax,
    help: 'Maximum number of ended jobs that are kept with their results. Ended jobs with the same function and state form a group. Above the limit, the cluster deletes the oldest job of one of the largest groups. Unacknowledged failed jobs are neither counted nor deleted.',
  }),
  'limits.retained-bytes-max': bytes(initial.retainedBytesMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.retainedBytesMax,
    help: 'Largest total size of the payloads, results, stacks, logs and checkpoints of ended jobs. 0: no limit. Ended jobs with the same function and state form a group. Above the limit, the cluster picks one of the groups with the most bytes and deletes its oldest job. Jobs that ended within the last minute are kept. Unacknowledged failed jobs are neither counted nor deleted, but a function rejects submissions while its own have this size, without their blobs.',
  }),
  'limits.dedupe-entries-max': count(initial.dedupeEntriesMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.dedupeEntriesMax,
    help: 'Maximum number of ids that are remembered to recognise repeated submissions. The ids of jobs that are still stored do not count.',
  }),
  'limits.functions-max': count(initial.functionsMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.functionsMax,
    help: 'Maximum number of functions (queues) in the cluster. Above 80 % of this number, unused functions are deleted: those that have no jobs, no workers and no limits, and are not paused.',
  }),
  'limits.sessions-max': count(initial.sessionsMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.sessionsMax,
    help: 'Maximum number of worker sessions in the cluster.',
  }),
  'limits.functions-per-session-max': count(initial.functionsPerSessionMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.functionsPerSessionMax,
    help: 'Maximum number of functions that one worker may offer.',
  }),
  'limits.credits-per-session-max': count(initial.creditsPerSessionMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.creditsPerSessionMax,
    help: 'Maximum free credit of one worker: the number of further jobs that it can agree to take, in addition to the jobs that it already has.',
  }),
  'blob-uploads-max': count(64, {
    section: 'Limits',
    min: 1,
    max: 1_000,
    help: 'Maximum number of blobs that clients and workers may upload to this node at the same time.',
  }),
  'limits.blob-bytes-max': bytes(initial.blobBytesMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.blobBytesMax,
    help: 'Maximum size of a payload or result. Above limits.payload-bytes-max, a payload or result is stored as a blob: a file outside the log.',
  }),
  'limits.blobs-total-bytes-max': bytes(initial.blobsTotalBytesMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.blobsTotalBytesMax,
    help: 'Largest total size of the blobs of all jobs in the cluster. Every node stores all of them.',
  }),
  'limits.sweep-steps': count(initial.sweepSteps, {
    section: 'Limits',
    ...SETTING_BOUNDS.sweepSteps,
    help: 'Maximum number of steps per log entry for a large operation, such as a purge or the cleanup after the loss of a node. A step is, for example, the deletion of one job. The operation continues in later log entries.',
  }),
  'limits.keys-max': count(initial.keysMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.keysMax,
    help: 'Maximum number of keys in use, in all functions together. A key is in use while it has unfinished jobs, settings of its own, a pause, a failed job that blocks it, or starts that count for a rate limit. Each key needs about 330 bytes of heap on every node.',
  }),
  ...RELATION_OPTIONS,
  'limits.schedules-max': count(initial.schedulesMax, {
    section: 'Limits',
    ...SETTING_BOUNDS.schedulesMax,
    help: 'Maximum number of schedules in the cluster.',
  }),
} as const satisfies Readonly<Record<string, Option<unknown>>>;

export type OptionKey = keyof typeof OPTIONS;

/** Values of all options, by key. */
export type Values = {
  readonly [K in OptionKey]: (typeof OPTIONS)[K] extends Option<infer T> ? T : never;
};

/** Maps each replicated setting to the key of its option. */
export const OPTION_OF_SETTING = {
  sessionGraceMs: 'workers.session-grace-ms',
  ackTimeoutMs: 'workers.ack-timeout-ms',
  cancelGraceMs: 'jobs.cancel-grace-ms',
  retentionMs: 'jobs.retention-ms',
  failedRetentionMs: 'jobs.failed-retention-ms',
  dedupeWindowMs: 'jobs.dedupe-window-ms',
  dedupeWindowMinMs: 'jobs.dedupe-window-min-ms',
  dedupeEntriesMax: 'limits.dedupe-entries-max',
  maxAttempts: 'retry.max-attempts',
  initialBackoffMs: 'retry.initial-backoff-ms',
  maxBackoffMs: 'retry.max-backoff-ms',
  multiplierPermille: 'retry.multiplier-permille',
  jitterPermille: 'retry.jitter-permille',
  jobsMax: 'limits.jobs-max',
  jobsPerFunctionMax: 'limits.jobs-per-function-max',
  retainedJobsMax: 'limits.retained-jobs-max',
  payloadBytesMax: 'limits.payload-bytes-max',
  functionsMax: 'limits.functions-max',
  sessionsMax: 'limits.sessions-max',
  functionsPerSessionMax: 'limits.functions-per-session-max',
  creditsPerSessionMax: 'limits.credits-per-session-max',
  sweepSteps: 'limits.sweep-steps',
  keysMax: 'limits.keys-max',
  groupsMax: 'limits.groups-max',
  keptJobsMax: 'limits.kept-jobs-max',
  cohortsMax: 'limits.cohorts-max',
  windowsMax: 'limits.windows-max',
  journalStepsMax: 'limits.journal-steps-max',
  erasureDeadlineMs: 'jobs.erasure-deadline-ms',
  journalBytesMax: 'limits.journal-bytes-max',
  schedulesMax: 'limits.schedules-max',
  blobBytesMax: 'limits.blob-bytes-max',
  blobsTotalBytesMax: 'limits.blobs-total-bytes-max',
  attemptsKept: 'retry.attempts-kept',
  retainedBytesMax: 'limits.retained-bytes-max',
} as const satisfies { readonly [K in keyof Settings]: OptionKey };

const REPLICATED_KEYS: ReadonlySet<string> = new Set(Object.values(OPTION_OF_SETTING));

export function isReplicated(key: string): boolean {
  return REPLICATED_KEYS.has(key);
}

export function flagOf(key: string): string {
  return `--${key.replaceAll('.', '-')}`;
}

export function environmentNameOf(key: string): string {
  return `GEARMESH_${key.replaceAll(/[.-]/g, '_').toUpperCase()}`;
}
