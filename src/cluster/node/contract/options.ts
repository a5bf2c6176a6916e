import type { Intake } from '../../../shared/base/intake/intake.js';
import type { Log } from '../../../shared/base/log.js';
import type { Clock } from '../../../shared/base/time/clock.js';
import type { ZoneData } from '../../../shared/base/time/zone.js';
import type { Random } from '../../../shared/common/random.js';
import type { PeerAddress, Transport } from '../../peer/types.js';
import type { Settings } from '../../state/types.js';
import type { Disk } from '../../storage/disk.js';

export interface JobFunction {
  readonly namespace: string;
  readonly function: string;
}

/**
 * Receives the measurements that a node makes while it works. All other metrics are read from the node when they are
 * scraped.
 */
export interface NodeObserver {
  /** Duration of one sync of the log (fdatasync). */
  synced(milliseconds: number): void;
  /** A batch of this node was applied here, `milliseconds` after it was encoded. `answers` counts the answers to its commands. */
  proposed(milliseconds: number, answers: number): void;
  /** This many log entries were applied. */
  applied(entries: number): void;
  /** `leader` is '' if no leader is known. */
  leaderChanged(leader: string, term: number): void;
  /** A job started on a worker of this node. The time is that from its entry into the queue to its start. */
  started(microseconds: number, job: JobFunction): void;
  /** A worker of this node sent the outcome of an attempt. The time is that from its start. */
  ran(milliseconds: number, job: JobFunction): void;
  /** A worker of this node sent an outcome that ended its job. The argument is the time from submission to end. */
  ended(microseconds: number): void;
  snapshotTaken(milliseconds: number, bytes: number): void;
  /** Taking or receiving a snapshot was aborted because the disk is full. */
  snapshotFailed(): void;
}

export interface NodeTimings {
  /** Minimum time without a leader before a node starts an election; the maximum is twice that. Milliseconds. */
  readonly electionTimeoutMs: number;
  /** Interval between the leader's heartbeats. */
  readonly heartbeatMs: number;
  /** Time without contact after which the leader marks a node as down. Milliseconds. */
  readonly nodeDownMs: number;
  /** A node that takes longer than this to apply committed entries gets no more jobs. Milliseconds. */
  readonly stalledMs: number;
  /** Time for which a disk or link may hang before the node is sick; 0: never. Milliseconds. */
  readonly sickMs: number;
  /** Time without a leader after which workers are redirected to other nodes. Milliseconds. */
  readonly redirectMs: number;
  /**
   * The leader transfers its leadership if its wall clock differs from the median of the voters' clocks by more than this.
   * Milliseconds.
   */
  readonly clockSkewMaxMs: number;
}

/** Time for which a disk or link may hang. It also grows with the timeouts of Raft, which operators raise for slow machines. */
export function hangMsOf({ sickMs, electionTimeoutMs, heartbeatMs }: NodeTimings): number {
  return Math.max(sickMs, electionTimeoutMs * 1.5, heartbeatMs * 6);
}

/** Time after which the SDKs notice a silent node even without reports of its fitness. */
const CLIENT_PATIENCE_MS = 2_000;

/** See `NodeApi.reportsFitness`. */
export function reportsFitness(timings: NodeTimings): boolean {
  return timings.sickMs !== 0 && hangMsOf(timings) < CLIENT_PATIENCE_MS;
}

/** Factor for the time limits between nodes. It is above 1 if operators have raised the timeouts for slow machines or lines. */
export function slownessOf({
  electionTimeoutMs,
  nodeDownMs,
}: Pick<NodeTimings, 'electionTimeoutMs' | 'nodeDownMs'>): number {
  return Math.max(1, electionTimeoutMs / 750, nodeDownMs / DEFAULT_TIMINGS.nodeDownMs);
}

export const DEFAULT_TIMINGS: NodeTimings = {
  electionTimeoutMs: 400,
  heartbeatMs: 50,
  nodeDownMs: 2_000,
  stalledMs: 1_000,
  sickMs: 600,
  redirectMs: 3_000,
  clockSkewMaxMs: 2_000,
};

/**
 * `forming`: the node waits until its cluster forms, adds it, or reaches a level that it serves. `serving`: the node has loaded its
 * state and accepts calls. Calls that need a leader wait for one. `leaving`: the node hands over its work, because its removal was
 * decided. `removed`: the node is no member any more, and does nothing until it is stopped.
 */
export type Stage = 'forming' | 'serving' | 'leaving' | 'removed';

/** Measures the memory that the process cannot free by itself. */
export interface MemoryGauge {
  /** The limit from which the budget derives. */
  readonly limitBytes: number;
  /** See `SpillOptions`. */
  readonly bodyShare?: () => number;
  /** Memory that nothing needs at present, by the latest `read`. */
  readonly spareBytes?: () => number;
  /** The used share of the budget, and its rest. Above a share of 1, the process is at risk. `dueBytes` of heap count as used. */
  read(dueBytes?: number, connections?: number): { readonly share: number; readonly freeBytes: number };
}

/** Share of the budget from which memory is low: see `MemoryRoom`. */
export const MEMORY_LOW_SHARE = 0.8;
/** Share from which the leader deletes unused functions and old ended work early. */
export const MEMORY_CROWDED_SHARE = 0.7;

/** The CPU limit of a container. The counts only grow. */
export interface CpuThrottling {
  readonly limitCores: number;
  /** Periods of the scheduler in which the container ran, and those in which it reached its limit. */
  readonly periods: number;
  readonly throttledPeriods: number;
}

export interface NodeOptions {
  /** The calls of clients that wait for a turn of the event loop. */
  readonly intake?: Pick<Intake, 'waiting' | 'isPaced'> | undefined;
  /** Returns null if the process has no CPU limit. */
  readonly cpuThrottling?: (() => CpuThrottling | null) | undefined;
  /** Absent: memory is unlimited. */
  readonly memory?: MemoryGauge | undefined;
  readonly name: string;
  readonly clusterName: string;
  readonly version: string;
  readonly disk: Disk;
  /** Path of the data directory. */
  readonly directory: string;
  readonly clock: Clock;
  readonly random: Random;
  /** Source of the UTC offsets that this node proposes. Default: the time zone data of Node.js. */
  readonly zoneData?: ZoneData;
  readonly transport: Transport;
  /** The nodes that form the cluster. Empty, or only this node: a cluster of one. A node that is not listed waits to be added. */
  readonly peers: readonly PeerAddress[];
  /** True if this node would form a cluster of its own on an empty disk. It then refuses to be one of several members. */
  readonly foundsAlone?: boolean;
  /** True if a node that finds at its start that it was removed deletes its data and waits to be added again. */
  readonly rejoins?: boolean;
  /** The leader makes the nodes `PREFIX-0` to `PREFIX-(replicas - 1)` members, and removes those with higher numbers. */
  readonly scale?: { readonly prefix: string; replicas(): Promise<number> };
  /** Addresses of this node for clients, operators and other nodes, `host:port`. */
  readonly advertised: { readonly grpc: string; readonly http: string; readonly peer: string };
  /** Initial values of the replicated settings. Used only when the cluster forms. */
  readonly settings: Partial<Settings>;
  readonly timings: NodeTimings;
  /** Size of a file of the log. */
  readonly segmentBytes: number;
  /** See `WalOptions`. */
  readonly firstSegmentBytes?: number;
  /** Minimum growth of the log since the last snapshot before the next one is due. */
  readonly snapshotLogBytes: number;
  /** Size of the newest log entries that stay on disk after a snapshot. A node that lags slightly can catch up from them. */
  readonly keepLogBytes: number;
  /** Size of the newest log entries that are kept in memory. */
  readonly logMemoryBytes: number;
  /** Approximate memory for jobs, bytes. Above it, jobs are moved to disk. */
  readonly jobsMemoryBytes: number;
  /** Free disk space below which the disk of this node counts as nearly full, bytes. See `DiskSpace`. */
  readonly diskReserveBytes: number;
  /** Limit for proposals of this node that wait for their commit, bytes. */
  readonly pendingBytesMax: number;
  /** Maximum time for which a stopping node waits for its calls and jobs. */
  readonly drainMs: number;
  /** Highest feature level that the cluster may use while this node is a member; 0: no limit. */
  readonly featureLevelMax: number;
  /** Time for which every member must support a higher feature level before the leader raises it, milliseconds. */
  readonly upgradeSettleMs: number;
  /** True if this node rejects callers without permission. If all founding nodes do, the cluster begins with `enforced`. */
  readonly checksCallers?: boolean;
  /** Maximum number of concurrent blob uploads from callers to this node. */
  readonly blobUploadsMax: number;
  /** See `TransitPlan.replay`. Default: no limit. */
  readonly replayBytesMax?: number | undefined;
  readonly log: Log;
  readonly observer: NodeObserver;
  /** Called when the node reaches a stage. */
  readonly reached?: (stage: Stage) => void;
  /** Called with true when the node is sick and its clients should connect elsewhere, and with false afterwards. */
  readonly diverts?: (isSick: boolean) => void;
  /** The node cannot continue, because of a failed sync or a broken invariant. The process must end. */
  readonly onFatal: (error: Error) => void;
}
