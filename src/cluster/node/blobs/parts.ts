import type { Log } from '../../../shared/base/log.js';
import type { Clock } from '../../../shared/base/time/clock.js';
import type { Random } from '../../../shared/common/random.js';
import type { Membership } from '../../consensus/types.js';
import type { Transport } from '../../peer/types.js';
import type { Core } from '../../state/interface.js';
import type { BlobRef } from '../../state/types.js';
import type { BlobStore } from '../../storage/index.js';
import type { KnownCluster } from '../known/known-cluster.js';

/** The parts of the node that blobs use. */
export interface BlobsParts {
  readonly core: Pick<
    Core,
    'appliedIndex' | 'blob' | 'blobs' | 'configuration' | 'counts' | 'inspector' | 'settings' | 'wall'
  >;
  readonly store: BlobStore;
  readonly transport: Pick<Transport, 'isConnected' | 'send'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly raftId: number;
  /** Membership as of the newest entry applied here. Empty while a snapshot replaces the state. */
  readonly membership: () => Membership;
  readonly cluster: Pick<KnownCluster, 'ownName' | 'members' | 'peerNames' | 'isDiskLow' | 'spareDiskBytes'>;
  /** True if this node is the leader or is connected to it, and all entries known to be committed are applied here. */
  readonly upToDate: () => boolean;
  /** Free disk space, bytes. */
  readonly freeBytes: () => Promise<number>;
  readonly diskReserveBytes: number;
  /** Maximum number of concurrent uploads to this node. */
  readonly uploadsMax: number;
  /** Called when a job begins to refer to a blob. */
  readonly noteTaken: (ref: BlobRef) => void;
  /** Called when a job releases a blob. If it returns true, the blob stays until `Blobs.deleteKept`. */
  readonly backupKeeps: (id: string) => boolean;
  /** The disk is no longer reliable: the node must stop. */
  readonly fatal: (error: Error) => void;
}

export function connectedPeers({ cluster, transport }: BlobsParts): string[] {
  return cluster.peerNames.filter((name) => transport.isConnected(name));
}

/** Wakes all callers that wait for a change. */
export class Notifier {
  #waiting: (() => void)[] = [];

  notify(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const one of waiting) one();
  }

  /** Resolves at the next `notify`. */
  wait(): Promise<void> {
    return new Promise((resolve) => {
      this.#waiting.push(resolve);
    });
  }
}
