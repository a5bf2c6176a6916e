import type { NodeOptions } from '../contract/options.js';
import type { JoinRequests } from '../members/join-requests.js';
import type { PeerRequests } from '../replication/peer-requests.js';
import type { TimedDisk } from '../sickness/timed-disk.js';
import type { Booted } from './boot.js';

/** The parts that an engine uses, and the callbacks into the node. */
export interface EngineParts extends Booted {
  readonly options: NodeOptions;
  readonly requests: PeerRequests;
  readonly clusterId: string;
  readonly joinRequests: JoinRequests;
  readonly timedDisk: TimedDisk;
  readonly probePath: string;
  /** The stage of `Engine.sickness` has changed. */
  readonly sicknessChanged: () => void;
  readonly membersChanged: () => void;
  /** This node applied its own NodeUp and has an incarnation: it can serve calls. */
  readonly ready: () => void;
  /** The incarnation ended. Connected clients and workers must be treated as after a restart of the node. */
  readonly incarnationEnded: () => void;
  /** The state of this node differs from the majority's at this index. It must not be used any more. */
  readonly stateDiverged: (index: number) => void;
  /** The log of this node ends before `index`, which `peer` knows it to have had: the disk is an old copy. */
  readonly rolledBack: (peer: string, index: number) => void;
  /** A received snapshot replaced the state. The snapshot and the reset of the log are durable. */
  readonly installed: () => Promise<void>;
  /** Raises the format of the data directory so that it may hold state of this feature level. Resolves once that is durable. */
  readonly allowLevel: (level: number) => Promise<void>;
  /** The feature level of the cluster changed. */
  readonly levelRaised: (level: number) => void;
  /** Applied entries may have changed the queues. */
  readonly queuesChanged: () => void;
  /** This session has got a job or was removed. A `leaseJobs` call may be waiting for it. */
  readonly sessionChanged: (session: number) => void;
  /** True while a `leaseJobs` call waits for jobs. */
  readonly hasWaitingPolls: () => boolean;
  /** Called after one or more entries were applied. */
  readonly entriesApplied: () => void;
}
