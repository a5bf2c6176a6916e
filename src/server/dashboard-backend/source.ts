import type { NodeApi, QueueReading, StuckReader } from '../../cluster/node/contract/interface.js';
import type { Core } from '../../cluster/state/interface.js';
import type { Log } from '../../shared/base/log.js';
import type { Clock } from '../../shared/base/time/clock.js';
import type { ClusterDetail } from './view-types.js';

/** What the dashboard reads from its own node, without access checks. No read involves the leader. */
export interface LiveSource {
  readonly clock: Clock;
  readonly log: Log;
  readonly node: Pick<NodeApi, 'name' | 'clusterName' | 'version' | 'phase' | 'wallMs' | 'cluster'>;
  /** Throws NO_LEADER while the node has no complete state. */
  core(): Core;
  readQueues(): Promise<QueueReading>;
  limits(): ClusterDetail['limits'];
  isDiskLow(node: string): boolean;
  /** Null while the node has not started. */
  stuck(): StuckReader | null;
  diskFreeBytes(): Promise<number>;
  /** Earliest end of the validity of a certificate in use, wall ms; 0: none. */
  certificateExpiresAt(): number;
  /** Resolves with the result of `Board.answer` at another node. */
  ask(node: string, question: 'report' | 'history'): Promise<unknown>;
}
