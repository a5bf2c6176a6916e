import type { KnownCluster } from '../known/known-cluster.js';
import type { SnapshotStage, StatusBoard } from '../known/status.js';

/**
 * Staggers the snapshots of the nodes, in the order of their names. The first node may begin when its log has grown by 100 % of
 * the amount that makes a snapshot due. The second node may begin at 104 %, the third at 108 %, and so on. That gives each node
 * time to learn whether the node before it has begun.
 */
const THRESHOLD_STEP = 0.04;
/** At this share, a snapshot is due at each of seven nodes, and still waits for its turn. */
export const LAST_TURN_SHARE = 1.25;
/** A node stops waiting for other nodes once its log has grown by this multiple of the amount that makes a snapshot due. */
export const FORCED_SHARE = 1.5;

export interface SnapshotTurnsParts {
  readonly cluster: Pick<KnownCluster, 'ownName' | 'peerNames'>;
  readonly board: Pick<StatusBoard, 'of' | 'reachableSince'>;
  /** Called when the stage of this node has changed: the other nodes need it at once. */
  readonly changed: () => void;
}

/**
 * Lets the nodes take their snapshots one after the other. They have the same log, so all snapshots would be due at the same time
 * and slow down a majority of the nodes at once.
 */
export class SnapshotTurns {
  readonly #parts: SnapshotTurnsParts;
  #stage: SnapshotStage = 'none';

  constructor(parts: SnapshotTurnsParts) {
    this.#parts = parts;
  }

  /** Stage of this node, which its status reports to the other nodes. */
  get stage(): SnapshotStage {
    return this.#stage;
  }

  /**
   * True if this node may take a snapshot now. `share`: growth of the log since the last snapshot, divided by the growth at which
   * the next one is due.
   */
  mayTake(share: number): boolean {
    if (share < 1) {
      // A snapshot may no longer be due, for example because one from another node was installed.
      if (this.#stage === 'due') this.#enter('none');
      return false;
    }
    const { ownName, peerNames: names } = this.#parts.cluster;
    const precedingNodes = names.filter((name) => name < ownName).length;
    if (share < 1 + precedingNodes * THRESHOLD_STEP) return false;
    if (share >= FORCED_SHARE || !names.some((name) => this.#precedes(name))) return true;
    this.#enter('due');
    return false;
  }

  begin(): void {
    this.#enter('taking');
  }

  end(): void {
    this.#enter('none');
  }

  /** True if the node `name` is taking a snapshot, or if its snapshot is due and its name sorts before this node's. */
  #precedes(name: string): boolean {
    const { board, cluster } = this.#parts;
    const status = board.of(name)?.status;
    // The snapshot of a sick node may never end.
    if (board.reachableSince(name) === 0 || status?.rejectsCalls) return false;
    const stage = status?.snapshot;
    return stage === 'taking' || (stage === 'due' && name < cluster.ownName);
  }

  #enter(stage: SnapshotStage): void {
    if (this.#stage === stage) return;
    this.#stage = stage;
    this.#parts.changed();
  }
}
