import type { ChannelOptions } from '@grpc/grpc-js';
import type {
  AttemptInfo,
  CheckpointInfo,
  JobErrorInfo,
  QueueDefaults,
  RetryPolicy,
} from './failure-types.js';
import type { FlowInfo, HeldInfo, PlaceInLine, SharedLimitInfo } from './limit-types.js';
import type { PayloadInput } from './payload.js';
import type { AfterInfo, JobRules } from './rule-types.js';
import type { SecurityOptions } from './security-options.js';
import type { JournalEntry } from './step-types.js';

/** Rank of a job among the waiting jobs of its function. */
export type Priority = 'high' | 'normal' | 'low';

/**
 * State of a job. `scheduled`: waits for its start time, its predecessors or the next attempt. `queued`: waits for a worker.
 * `succeeded`, `failed`, `cancelled` and `expired` are terminal.
 */
export type JobState = 'scheduled' | 'queued' | 'running' | 'succeeded' | 'failed' | 'cancelled' | 'expired';

/** Options of a job. All are optional. */
export interface JobOptions extends JobRules {
  /**
   * ULID of the job. Submitting the same id and content again returns the existing job. Default: the SDK generates an id and
   * uses it for all retries, so that a retry never creates a second job.
   */
  readonly id?: string;
  /** Media type of the payload, up to 255 bytes. Default: derived from the type of the payload, see `encodePayload`. */
  readonly contentType?: string;
  /** Key-value pairs for the worker and for operators. Up to 8 KiB in total. */
  readonly metadata?: Readonly<Record<string, string>>;
  /** Default `normal`. */
  readonly priority?: Priority;
  /** Earliest start time. Default: at once. Cannot be combined with `delayMs`. */
  readonly runAt?: Date;
  /** Shortest time between acceptance and start, milliseconds. Up to 3,650 days. Cannot be combined with `runAt`. */
  readonly delayMs?: number;
  /**
   * While a job of the same function with this key waits or runs, a submission returns that job and creates none. Up to 1 KiB.
   * Default: jobs are never coalesced.
   */
  readonly uniqueKey?: string;
  /**
   * Party for whom the job runs, e.g. a tenant. Keys share the workers fairly, and `queues.limit` sets their limits and order. Up to 255
   * bytes. Default: no key.
   */
  readonly key?: string;
  /** Number of attempts, and delays between them. The background jobs of a definition have a longer default: see `defineJob`. */
  readonly retry?: RetryPolicy;
  /**
   * Time limit of one attempt, milliseconds. Up to 365 days. A worker can replace this limit for its own attempts. Default: no
   * limit.
   */
  readonly runTimeoutMs?: number;
  /** The job expires if no attempt has started by this time. Default: never. */
  readonly startDeadline?: Date;
  /**
   * Time for which the job and its result are kept after the job has ended, milliseconds. Up to 365 days; 0: deleted at once. `run` raises
   * a given value to at least 10 s, but does not raise the default. Default: the cluster's setting, which is 1 day. A failed job stays for
   * at least the retention of failures, 7 days by default.
   */
  readonly resultRetentionMs?: number;
  /** W3C trace context, passed to the worker. */
  readonly traceparent?: string;
  /** Estimated cost for a shared limit, e.g. in tokens; below a billion, rounded up. It becomes the metadata `gearmesh-cost`. */
  readonly cost?: number;
}

/** Options of every call. */
export interface CallOptions {
  /** Aborts the call, which then rejects with an `AbortedError`. */
  readonly signal?: AbortSignal;
  /** Time limit of the call including all retries, milliseconds. Default: the client's `timeoutMs`. */
  readonly timeoutMs?: number;
}

/** Options of calls that read. */
export interface ReadOptions extends CallOptions {
  /**
   * `linearizable`, the default, includes every change that was acknowledged before the call. `eventual` returns the state of
   * the node that answers.
   */
  readonly consistency?: 'linearizable' | 'eventual';
  /** Revision of an earlier result. The answer includes at least the changes up to this revision. Default: none. */
  readonly minRevision?: string;
}

export interface SubmitOptions extends JobOptions, CallOptions {}

/**
 * Choice of the endpoint. `listed`: starts with the first endpoint and, after a failure, continues with the next one. `random`:
 * the same, but in a random order, so that clients are spread over the nodes. `leader`: the endpoint of the leader,
 * also after an election. This saves a hop between nodes, but concentrates the load on one node.
 */
export type EndpointOrder = 'listed' | 'random' | 'leader';

/** Options of `Client`. Its constructor throws RangeError for a number that is not positive. */
export interface ClientOptions extends SecurityOptions {
  /**
   * `host:port` of one or more nodes, as a list or separated by commas. Name several, so that the client survives the loss of
   * a node. The constructor throws TypeError for an invalid address.
   */
  readonly endpoints: string | readonly string[];
  /** Namespace of all calls. Default: `GEARMESH_NAMESPACE`, or `default`. */
  readonly namespace?: string;
  /**
   * Number of HTTP/2 connections for submissions. With more than one, only jobs with a `key` or an option of `JobRules` keep their
   * order. Default 1.
   */
  readonly connections?: number;
  /**
   * Maximum number of uploads, downloads and jobs that are followed by a call of their own, on one HTTP/2 connection. Above it,
   * another connection is opened. Default 900, because a node accepts 1,000 concurrent calls on a connection. Some proxies
   * accept 100.
   */
  readonly callsPerConnection?: number;
  /** Choice of the endpoint. Default `random`. */
  readonly order?: EndpointOrder;
  /** Time limit of a call including all retries, milliseconds. Default 30,000. */
  readonly timeoutMs?: number;
  /** Time limit for connecting to one endpoint, milliseconds. Then the next endpoint is tried. Default 1,000. */
  readonly connectTimeoutMs?: number;
  /**
   * Time for which every endpoint may refuse connections before a call fails with CONNECTION_FAILED, milliseconds. By default
   * only `timeoutMs` applies, so that calls survive a restart of the cluster.
   */
  readonly refusedMs?: number;
  /** Size of the largest result that is loaded into memory, bytes. Read larger ones with `stream()`. Default 64 MiB. */
  readonly payloadBytesMax?: number;
  /**
   * Channel options of @grpc/grpc-js, which override those of the SDK. Connections use a proxy only if the environment variable
   * `grpc_proxy` names one, and never for loopback addresses. `{ 'grpc.enable_http_proxy': 1 }` also follows `https_proxy` and
   * `http_proxy`.
   */
  readonly channelOptions?: ChannelOptions;
  /**
   * Transport of submissions, large payloads and large results. `auto`: a WebSocket if the node offers one, which needs less CPU time; otherwise gRPC.
   * Default: `GEARMESH_TRANSPORT`, or `auto`.
   */
  readonly transport?: 'auto' | 'grpc';
}

export interface SubmitResult {
  /** Id of the job. Differs from the submitted id if the submission joined another job. */
  readonly jobId: string;
  /**
   * `created`: a new job. `same-id`: the job had already been accepted. `coalesced`: another job with the same unique key
   * waits or runs, or its window is open. `replaced`: as `coalesced`, and that job now has the payload of this submission.
   */
  readonly disposition: 'created' | 'same-id' | 'coalesced' | 'replaced';
  /** State of the job at `revision`. */
  readonly state: JobState;
  /**
   * Log position of the latest change of the job. For a new job, that is its creation. Opaque; can be passed as `minRevision`.
   */
  readonly revision: string;
}

/** Result of a change. */
export interface Change {
  /** Log position of the change. Opaque; can be passed as `minRevision`. */
  readonly revision: string;
}

export interface JobProgress {
  /** Amount of work that is done. */
  readonly numerator: number;
  /** 0 if the total is unknown. */
  readonly denominator: number;
  readonly message: string;
}

/** A payload or result that is too large for a message. Read it with `Client.download`. */
export interface BlobInfo {
  readonly id: string;
  /** Bytes. */
  readonly size: number;
  readonly sha256: Uint8Array;
}

/** Submitted fields of a job, or of the jobs of a schedule. */
export interface SubmittedFields {
  readonly function: string;
  readonly priority: Priority;
  /** Only in the view `full`; empty if there is a `payloadBlob`. */
  readonly payload: Uint8Array;
  /** Bytes. */
  readonly payloadSize: number;
  readonly contentType: string;
  readonly metadata: Readonly<Record<string, string>>;
  readonly traceparent: string;
  readonly uniqueKey: string;
  /** '' if the job has no key. */
  readonly key: string;
  readonly runTimeoutMs: number | undefined;
  readonly resultRetentionMs: number | undefined;
}

/** State of a job at `revision`. */
export interface JobInfo extends SubmittedFields {
  readonly id: string;
  readonly namespace: string;
  readonly state: JobState;
  readonly payloadBlob: BlobInfo | undefined;
  /** Id of the schedule that submitted the job; '' if there is none. */
  readonly scheduleId: string;
  /** Time for which the schedule submitted the job, without jitter. */
  readonly nominalAt: Date | undefined;
  /** Id of the group of which the job is a member; '' if there is none. */
  readonly groupId: string;
  /** Conditions of the job. A debounced job has one for the job that was running at its submission. */
  readonly after: readonly AfterInfo[];
  /** Limit that holds the queued job back. */
  readonly held: HeldInfo | undefined;
  /** Position of the queued job. Only `get` returns it. */
  readonly place: PlaceInLine | undefined;
  /** True if the job was submitted by `run`, or as a foreground job of Gearman. */
  readonly foreground: boolean;
  /** Policy in force, with all defaults filled in. */
  readonly retry: RetryPolicy;
  readonly startDeadline: Date | undefined;
  /** Number of the running or last attempt; 0 before the first. Released attempts do not count. */
  readonly attempt: number;
  /** The most recent attempts, oldest first. Released attempts are not listed. */
  readonly attempts: readonly AttemptInfo[];
  /** Attempts from before the latest `retry`, oldest first. */
  readonly earlierAttempts: readonly AttemptInfo[];
  /** Log of the running or last attempt. Only in the view `full`. */
  readonly log: string;
  readonly checkpoint: CheckpointInfo | undefined;
  /** Durable steps and signals, oldest first. Undefined if there are none. */
  readonly journal?: readonly JournalEntry[] | undefined;
  readonly snoozes: number;
  /** True if the job has failed and needs attention. */
  readonly unacknowledged: boolean;
  /** Token of the current lease; 0 if there is none. */
  readonly leaseToken: number;
  /** Time at which the running attempt loses its lease. Not set if the lease lasts as long as the session of its worker. */
  readonly leaseEndsAt?: Date | undefined;
  /** Time of acceptance. */
  readonly createdAt: Date | undefined;
  /** Time at which the job will be queued. Set only while the job is `scheduled` and its conditions are met. */
  readonly dueAt: Date | undefined;
  /** Start of the running or last attempt. */
  readonly startedAt: Date | undefined;
  /** Time at which the job ended. */
  readonly finishedAt: Date | undefined;
  /** Latest report of `ctx.progress`. */
  readonly progress: JobProgress | undefined;
  readonly cancelRequested: boolean;
  readonly cancelReason: string;
  /** Only in the view `full`; empty if there is a `resultBlob`. */
  readonly result: Uint8Array;
  readonly resultBlob: BlobInfo | undefined;
  /** Bytes. */
  readonly resultSize: number;
  readonly resultContentType: string;
  readonly error: JobErrorInfo | undefined;
  /** Code and message of `error`, with `*` in place of numbers, ids and addresses; '' without an error. */
  readonly errorSignature: string;
  /** Number of data chunks that the last attempt sent, as its worker reported with the outcome. */
  readonly dataCount: number;
  /** Handle of the job for Gearman clients. */
  readonly gearmanHandle: string;
  /** Log position of the last change. Opaque; can be passed as `minRevision`. */
  readonly revision: string;
}

export interface QueueInfo {
  readonly namespace: string;
  readonly function: string;
  /** Number of queued jobs of each priority. */
  readonly waiting: { readonly high: number; readonly normal: number; readonly low: number };
  /** Jobs that wait for their start time or for the next attempt. */
  readonly scheduled: number;
  /** Those of `scheduled` that wait for their next attempt after a failed one. */
  readonly inBackoff: number;
  readonly running: number;
  /** Number of ended jobs in each state that have not been deleted yet. */
  readonly kept: {
    readonly succeeded: number;
    readonly failed: number;
    readonly cancelled: number;
    readonly expired: number;
  };
  /** Time at which the oldest waiting job was queued. */
  readonly oldestWaitingSince: Date | undefined;
  /** Connected workers that offer the function, and are not drained. */
  readonly workers: number;
  /** Drained workers that offer the function, if there are any. */
  readonly drainedWorkers?: number;
  /** Jobs that these workers could accept now. */
  readonly credits: number;
  /** Slots of these workers whose handlers still run after the end of their attempts. Only `queues.get` sets it, if there are any. */
  readonly stuckSlots?: number;
  /** Names of up to five of the workers with `stuckSlots`. Empty if you may not read workers. */
  readonly stuckWorkers?: readonly string[];
  readonly paused: boolean;
  /** True if the queue is paused because the cluster was restored from a backup: see `queues.resumeRestored`. */
  readonly pausedByRestore: boolean;
  /** Limits set with `queues.limit`. The priority of a submitted job selects the limit that applies. 0: no limit. */
  readonly jobsMax: { readonly high: number; readonly normal: number; readonly low: number };
  /** Concurrency limits, rate limits and order, as set with `queues.limit`. */
  readonly flow: FlowInfo;
  /** Number of queued jobs that these limits hold back. */
  readonly held: number;
  /** Number of running jobs, and of queued jobs that could start now. */
  readonly demand?: number | undefined;
  readonly sharedLimit?: SharedLimitInfo | undefined;
  /** Number of keys in use. */
  readonly keys: number;
  /** Those of `queues.setDefaults` and of a declaration, without the options of any worker. */
  readonly defaults: QueueDefaults;
  /** What release 0.8.0 or the RPC DeclareQueueDefaults has declared. Absent: there is no declaration. */
  readonly declaredDefaults?: QueueDefaults;
  /** Present while results are evicted before the end of their retention: how long they last, and the limit or `memory` as the cause. */
  readonly resultEviction?: { readonly keptForMs: number; readonly cause: string };
  /** Number of failed jobs that need attention. */
  readonly unacknowledged: number;
  /** Counters since the queue was created. */
  readonly totals: {
    readonly submitted: number;
    readonly coalesced: number;
    readonly started: number;
    readonly succeeded: number;
    readonly failedAttempts: number;
    readonly failed: number;
    readonly retried: number;
    readonly cancelled: number;
    readonly expired: number;
    readonly leasesLost: number;
    /** Failed jobs that a limit on ended jobs has deleted early. */
    readonly failedEvicted: number;
  };
}

export interface NodeInfo {
  readonly name: string;
  /** Id of the data directory. */
  readonly diskId: string;
  readonly role: 'leader' | 'follower' | 'candidate' | 'learner' | 'unknown';
  /** True if the answering node is connected to this node. */
  readonly reachable: boolean;
  /** Time at which `reachable` last changed. */
  readonly reachableSince: Date | undefined;
  /** `host:port` for clients and workers. */
  readonly grpcAddress: string;
  /** `host:port` of the dashboard, HTTP API, probes and metrics. */
  readonly httpAddress: string;
  /** `host:port` for other nodes. */
  readonly peerAddress: string;
  /** Version of the software. */
  readonly version: string;
  /** Last log entry that the node has applied. */
  readonly appliedIndex: number;
  /** Last log entry that the node knows to be committed. */
  readonly commitIndex: number;
  /** Size of the log on disk, bytes. */
  readonly logBytes: number;
  /** Hash of the node's state after the log entry `stateHashIndex`. Equal on all nodes for the same entry. */
  readonly stateHash: string;
  /** 0 if there is no hash yet. */
  readonly stateHashIndex: number;
  /** True if the cluster considers the node to be running. */
  readonly up: boolean;
  /** True if the node answers but applies no log entries. Its workers get no jobs. */
  readonly stalled: boolean;
  /**
   * Condition as seen by the answering node. `empty`: a process with this node's name runs with a disk that does not belong to
   * the cluster, and waits for `client.cluster.replace`.
   */
  readonly condition: NodeCondition;
  /** Highest feature level that the node supports; 0 if unknown. */
  readonly supportedFeatureLevel: number;
  /** Why the node is much slower than a healthy majority, e.g. "a sync has been pending for 14 s"; '' if it is well. */
  readonly sickness: string;
  /** Why the node has more work than CPU time, e.g. "it gets only 0.2 CPU cores from its machine"; '' if it is not overloaded. */
  readonly overload?: string;
  /** Age of the node's oldest pending disk operation; 0 if there is none, or if it is unknown. */
  readonly diskPendingMs: number;
  /** True if the node's disk is nearly full, so that it accepts no new jobs itself. */
  readonly diskLow?: boolean;
  /** Slots of the workers at this node whose handlers still run after the end of their attempts. */
  readonly stuckSlots?: number;
  /** The latest request of `cluster.requestErasure` that the node has carried out, what delays the next one, and the folders that it leaves. */
  readonly erasure?: {
    readonly index: number;
    readonly erasedBefore: Date | undefined;
    readonly obstacle: string;
    readonly setAside: readonly string[];
  };
}

export type NodeCondition =
  | 'serving'
  | 'stalled'
  | 'draining'
  | 'starting'
  | 'catching-up'
  | 'empty'
  | 'unreachable';

/** Report of a recovery from one node: which data is restored and which is lost. */
export interface RecoveryInfo {
  readonly node: string;
  /** Number of restored jobs, ended ones included. */
  readonly jobs: number;
  /** Time of the newest log entry of the node. */
  readonly asOf: Date | undefined;
  /** Index of the newest log entry of the node. */
  readonly logIndex: number;
  /** Minimum number of log entries after `logIndex`. These entries are lost. */
  readonly lostLogEntries: number;
  /** Upper bound of the number of jobs lost with damaged pages of the snapshot. */
  readonly lostJobsMax: number;
  /** Upper bound of the number of schedules lost with damaged pages of the snapshot. */
  readonly lostSchedulesMax: number;
  /** Description of the restored data. */
  readonly summary: string;
  /** Description of each loss. */
  readonly losses: readonly string[];
  /** Id of the new cluster; '' if nothing was changed. */
  readonly clusterId: string;
  /** Revision of the recovery: reads at this revision or later show the recovered state. '' if nothing was changed. */
  readonly revision: string;
  /** `host:port` of the node for clients. */
  readonly grpcAddress: string;
  /** Names of the other members. After a recovery each of them must be replaced. */
  readonly others: readonly string[];
}

export interface ClusterInfo {
  readonly id: string;
  readonly name: string;
  /** Name of the leader; '' if none is known. */
  readonly leader: string;
  /** Raft term. */
  readonly term: number;
  readonly nodes: readonly NodeInfo[];
  /** Description of a difference between the replicated states of the nodes; '' if all compared states are equal. */
  readonly hashDisagreement: string;
  /** Name of the node that answered. */
  readonly answeredBy: string;
  /** Feature level in use. */
  readonly featureLevel: number;
  /** Feature level after the next raise; equal to `featureLevel` if no member supports a higher one. */
  readonly nextFeatureLevel: number;
  /** Time until the leader raises the feature level, milliseconds. Undefined if no raise is due. */
  readonly featureLevelRaiseInMs: number | undefined;
  /** Members that prevent the raise, each with the reason in parentheses. */
  readonly featureLevelWaitsFor: readonly string[];
  /** Nodes that wait for `add`, or for `replace` if they have the name of a member. */
  readonly joining: readonly { readonly name: string; readonly peerAddress: string }[];
  /** Time up to which the newest backup contains all changes. Undefined if no backup is recorded. */
  readonly lastBackupAt: Date | undefined;
}

export interface CancelOptions extends CallOptions {
  /** Text for the worker and for operators, up to 4 KiB. */
  readonly reason?: string;
  /**
   * Time for which a running job may continue, milliseconds. Up to 365 days; 0: its lease ends at once. Default: the
   * cluster's setting, 30 s.
   */
  readonly graceMs?: number;
}

export type * from './failure-types.js';

/** Changes of a waiting job. Absent fields stay unchanged. */
export interface JobChanges {
  /** A queued job goes to the end of its new priority. */
  readonly priority?: Priority;
  /** Earliest start, which also replaces a backoff. Cannot be combined with `delayMs`. */
  readonly runAt?: Date;
  /** As `runAt`, counted from now, milliseconds. 0: at once. */
  readonly delayMs?: number;
  /** Must fit into a message, by default 512 KiB. Its type determines the content type. Deletes the checkpoint. */
  readonly payload?: PayloadInput;
  /** Requires `payload`. */
  readonly contentType?: string;
  /** The update rejects with WRONG_STATE unless this is the `revision` of the job. */
  readonly ifRevision?: string;
}
