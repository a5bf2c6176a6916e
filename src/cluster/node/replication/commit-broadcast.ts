import type { Clock } from '../../../shared/base/time/clock.js';
import type { Consensus, ConsensusStatus, RaftId } from '../../consensus/types.js';
import type { KnownCluster } from '../known/known-cluster.js';
import type { StatusBoard } from '../known/status.js';

/** Maximum delay of a commit index for followers without clients. In this time it can be sent together with the next entries. */
const COMMIT_DELAY_MS = 5;
/** A follower that sent a batch within this time has callers that wait for the result. */
const BATCH_RECENT_MS = 1_000;

export interface CommitBroadcastParts {
  readonly clock: Clock;
  readonly consensus: Pick<Consensus, 'setPromptFollowers' | 'isCommitUnsent' | 'sendCommit'>;
  readonly board: Pick<StatusBoard, 'of'>;
  readonly cluster: Pick<KnownCluster, 'nameOf'>;
  readonly scheduleTurn: () => void;
}

/**
 * Decides at the leader which followers get a new commit index at once: those with clients or workers. The others get it with the
 * next entries, or 5 ms later. The delay saves such a follower one message and one wake-up per entry.
 */
export class CommitBroadcast {
  readonly #parts: CommitBroadcastParts;
  /** Monotonic ms at which the last batch of each follower arrived. The key is the name of the follower. */
  readonly #batchMs = new Map<string, number>();
  /** Maps the name of each follower without clients to its Raft id. */
  readonly #delayed = new Map<string, RaftId>();
  /** Followers that get each commit index at once. */
  #prompt = new Set<RaftId>();
  #isScheduled = false;

  constructor(parts: CommitBroadcastParts) {
    this.#parts = parts;
  }

  /** Called a few times per second, also while this node is not the leader; `progress` is empty then. */
  chooseFollowers({ id: own, progress }: Pick<ConsensusStatus, 'id' | 'progress'>): void {
    const { clock, board, consensus } = this.#parts;
    const recentAfter = clock.monotonicMs() - BATCH_RECENT_MS;
    this.#delayed.clear();
    this.#prompt = new Set();
    for (const { id } of progress) {
      if (id === own) continue;
      const name = this.#parts.cluster.nameOf(id) ?? '';
      const isRecent = (this.#batchMs.get(name) ?? Number.NEGATIVE_INFINITY) > recentAfter;
      // A follower whose status is unknown may have clients.
      if (isRecent || board.of(name)?.status.attached !== false) this.#prompt.add(id);
      else this.#delayed.set(name, id);
    }
    // Null selects all followers. So if this node wins an election, it delays no commit index until this method runs again.
    consensus.setPromptFollowers(progress.length === 0 ? null : this.#prompt);
  }

  /** The follower `name` sent a batch, so its callers wait for commits. */
  batchReceived(name: string): void {
    this.#batchMs.set(name, this.#parts.clock.monotonicMs());
    const id = this.#delayed.get(name);
    if (id === undefined) return;
    this.#delayed.delete(name);
    this.#prompt.add(id);
    this.#parts.consensus.setPromptFollowers(this.#prompt);
  }

  /** Called after entries were applied: schedules the sending of a delayed commit index. */
  check(): void {
    if (this.#isScheduled || !this.#parts.consensus.isCommitUnsent) return;
    this.#isScheduled = true;
    this.#parts.clock.setTimer(COMMIT_DELAY_MS, () => {
      this.#isScheduled = false;
      if (!this.#parts.consensus.isCommitUnsent) return;
      this.#parts.consensus.sendCommit();
      this.#parts.scheduleTurn();
    });
  }
}
