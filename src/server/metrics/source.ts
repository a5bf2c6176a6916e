import type { Obstacle } from '../../cluster/node/contract/cluster.js';
import type { QueueReading } from '../../cluster/node/contract/interface.js';
import type { CpuThrottling } from '../../cluster/node/contract/options.js';
import type { PeerTraffic } from '../../cluster/peer/options.js';
import type { Core } from '../../cluster/state/interface.js';
import type { NamespaceView } from '../../cluster/state/types.js';
import type { TransitReading } from '../../shared/base/transit/transit.js';
import type { PortCounts } from '../../shared/tls/types.js';

/**
 * Values that the metrics read from a node once per scrape. All of them come from memory or from the files of a cgroup. All methods
 * except `queues` are synchronous. src/server/process implements this interface.
 */
export interface MetricsSource {
  readonly node: string;
  readonly version: string;
  clusterName(): string;
  phase(): string;
  /** This node's best estimate of the cluster's time, milliseconds since 1970-01-01 UTC. Used to compute ages. */
  wallMs(): number;
  /** Counters of all functions, at most a second old. Null while the node has no state. */
  queues(): Promise<QueueReading | null>;
  /** All functions, ascending by their replicated id. A new function gets the lowest free id. */
  functionsById(): readonly NamedFunction[];
  /** The namespaces with functions or quotas. */
  namespaces(): readonly NamespaceView[];
  /** Null until the node belongs to a cluster. */
  state(): StateReading | null;
  peers(): readonly PeerReading[];
  traffic(): readonly PeerTraffic[];
  /** Number of connections at the peer port that this node closed because of invalid or missing data. */
  droppedConnections(): number;
  /** Number of outgoing frames that were not sent. */
  refusedFrames(): number;
  /** Number of open connections at the Gearman port. */
  gearmanConnections(): number;
  /** Number of client connections refused because too many were open, by listener. */
  refusedConnections(): readonly { readonly listener: string; readonly count: number }[];
  transit(): TransitReading;
  limits(): readonly LimitReading[];
  security(): SecurityReading;
  /** All API tokens. */
  tokens(): readonly TokenReading[];
}

export interface NamedFunction {
  readonly namespace: string;
  readonly name: string;
}

/** The current secret of an API token. Both numbers are 0 if it never expires. */
export interface TokenReading {
  readonly name: string;
  /** Milliseconds since 1970-01-01 UTC. */
  readonly expiresWall: number;
  readonly lifetimeMs: number;
}

export interface SecurityReading {
  readonly ports: readonly PortCounts[];
  /** End of the validity of each file of certificates, milliseconds since 1970-01-01 UTC. */
  readonly expiries: readonly { readonly setting: string; readonly wall: number }[];
  readonly mode: string;
  readonly refusals: readonly {
    readonly code: string;
    readonly refused: number;
    readonly wouldRefuse: number;
  }[];
}

/** Values of the replicated state on this node, and of its log and disk. */
export interface StateReading {
  readonly counts: ReturnType<Core['counts']> & {
    /** Firings of schedules since the cluster formed, by outcome. */
    readonly firings: Readonly<Record<'created' | 'coalesced' | 'skipped' | 'missed' | 'overlapped', number>>;
  };
  readonly evictions: Core['evictions'];
  /** The functions whose jobs keep failing. */
  readonly outages: readonly { readonly namespace: string; readonly function: string }[];
  readonly schedules: {
    /** Time by which the latest firing was late. */
    readonly lateMs: number;
    /** Distinct versions of the time zone data in the replicated state, and in this process. */
    readonly zoneVersions: Readonly<Record<'cluster' | 'node', readonly string[]>>;
  };
  /** Worker sessions connected to this node, and their free credits: the number of jobs that can be assigned to them now. */
  readonly local: { readonly sessions: number; readonly credits: number; readonly stuckSlots: number };
  readonly raft: {
    readonly role: string;
    readonly term: number;
    /** Name of the leader; '' if unknown. */
    readonly leader: string;
    readonly leaderlessMs: number;
    readonly commit: number;
    readonly applied: number;
    readonly lastIndex: number;
    readonly durableIndex: number;
  };
  readonly storage: {
    readonly walBytes: number;
    readonly walSegments: number;
    readonly spillBytes: number;
    /** Newest snapshot; null if there is none. `takenWall`: milliseconds since 1970-01-01 UTC. */
    readonly snapshot: { readonly bytes: number; readonly takenWall: number; readonly index: number } | null;
    /** True if the free space on the disk of this node is below the reserve. */
    readonly memoryShare: number;
    readonly diskLow: boolean;
    /** Age of the oldest pending disk operation; 0: none. */
    readonly diskPendingMs: number;
  };
  /** The resource that has made this node sick; '' if it is well. */
  readonly sickKind: string;
  readonly load: {
    readonly isOverloaded: boolean;
    /** Share of the recent time in which work waited for CPU time. */
    readonly share: number;
    readonly waitingCalls: number;
    /** Null without a CPU limit. */
    readonly throttling: CpuThrottling | null;
  };
  /** Blobs on this node. */
  readonly blobs: {
    readonly held: number;
    readonly bytes: number;
    readonly missing: number;
    readonly fetched: number;
    readonly failedFetches: number;
    readonly uploads: number;
  };
  /**
   * `agrees` is false if the state of another node differs at the same index. `disagreements`: number of such indexes since this
   * node opened its data.
   */
  readonly hash: { readonly index: number; readonly agrees: boolean; readonly disagreements: number };
  /** Number of voters, and of those that can still fail without an outage, as far as this node knows. */
  readonly voters: { readonly count: number; readonly lossesTolerated: number };
  /** Feature level of the cluster, and the highest level that this node supports. */
  readonly featureLevel: { readonly cluster: number; readonly node: number };
  /** Wall ms up to which the newest backup contains all changes; 0: no backup is recorded. */
  readonly lastBackupWall: number;
  /** As `lastBackupWall`, but only for copies of the log. */
  readonly lastFollowWall: number;
  readonly erasure: { readonly erasedWall: number; readonly deadlineMs: number };
}

export interface PeerReading {
  readonly peer: string;
  readonly connected: boolean;
  /** Number of entries committed on this node that the peer has not applied; null if unknown. */
  readonly lagEntries: number | null;
  /** Wall clock of the peer minus the clock of this node, milliseconds; null if unknown. */
  readonly clockOffsetMs: number | null;
  /** True if the peer has committed another log than this node. */
  readonly hasLogConflict: boolean;
  /** Why the peer cannot catch up. Only the leader has that. */
  readonly obstacle: Obstacle | null;
}

export interface LimitReading {
  readonly name: string;
  readonly value: number;
  /** Amount that currently counts towards the limit; null if it is not measured. */
  readonly used: number | null;
}

/** Usage of the limits on ended jobs, by name. It is not in `LimitReading.used`, because alerts treat that usage as a problem. */
export function retentionUsed({ endedJobs, endedBytes }: StateReading['counts']): Record<string, number> {
  return { 'limits.retained-jobs-max': endedJobs, 'limits.retained-bytes-max': endedBytes };
}
