import type { NodeStatus } from '../known/status.js';

/** The state is hashed at each log index that is a multiple of this, and once whenever the log stops growing. */
const HASH_INTERVAL = 16_384;
/** The work for such a hash is spread over this many entries, because jobs in random order change thousands of pages. */
const AHEAD_ENTRIES = 1_024;
/** At an idle node, it is spread over this many checks. */
const IDLE_CHECKS = 16;
/** Number of this node's hashes that are kept for comparison. */
const HASHES_KEPT = 8;

/** Different state hashes of several nodes at one log index. */
export interface Disagreement {
  readonly index: number;
  readonly own: string;
  /** Hashes of the other nodes at this index. The key is the name of the node. */
  readonly others: ReadonlyMap<string, string>;
}

/** Compares the state hash of this node with those of the other nodes at equal indexes. */
export class StateHashes {
  readonly #hashState: () => string;
  readonly #hashAhead: (share: number) => boolean;
  /** The newest hashes of this node. The key is the log index at which the state was hashed. */
  readonly #own = new Map<number, string>();
  /** The newest hash of each other node. The key is the name of the node. */
  readonly #theirs = new Map<string, { index: number; hash: string }>();
  #newestIndex = 0;
  #newestHash = '';
  #idleChecksLeft = IDLE_CHECKS;
  #compared = 0;
  #disagreements = 0;
  #disagreement: Disagreement | null = null;

  constructor(hashState: () => string, hashAhead: (share: number) => boolean) {
    this.#hashAhead = hashAhead;
    this.#hashState = hashState;
  }

  get newest(): { readonly index: number; readonly hash: string } {
    return { index: this.#newestIndex, hash: this.#newestHash };
  }

  /** Number of comparisons since the start of the node. */
  get compared(): number {
    return this.#compared;
  }

  /** The newest disagreement; null if there was none, or if a comparison at a later index found equal hashes. */
  get disagreement(): Disagreement | null {
    return this.#disagreement;
  }

  /** Number of disagreements since the start of the node. Never decreases. */
  get disagreements(): number {
    return this.#disagreements;
  }

  /** Called after each applied entry. */
  applied(index: number): void {
    this.#idleChecksLeft = IDLE_CHECKS;
    const left = HASH_INTERVAL - (index % HASH_INTERVAL);
    if (left === HASH_INTERVAL) this.#record(index);
    else if (left <= AHEAD_ENTRIES) this.#hashAhead(1 / left);
  }

  /** Called when no entry was applied since the last check. Idle nodes reach the same index, so their hashes can be compared. */
  idle(index: number): void {
    if (index <= this.#newestIndex) return;
    if (this.#idleChecksLeft === 0 || !this.#hashAhead(1 / this.#idleChecksLeft--)) this.#record(index);
  }

  /** Compares the hash in the status of another node. Returns the disagreement if they differ, else null. */
  compare(name: string, status: NodeStatus): Disagreement | null {
    if (status.hash === '') return null;
    this.#theirs.set(name, { index: status.hashIndex, hash: status.hash });
    const own = this.#own.get(status.hashIndex);
    if (own === undefined) return null;
    this.#compared += 1;
    if (own === status.hash) {
      if (this.#disagreement !== null && this.#disagreement.index < status.hashIndex)
        this.#disagreement = null;
      return null;
    }
    const others = new Map<string, string>();
    for (const [peer, newest] of this.#theirs) {
      if (newest.index === status.hashIndex) others.set(peer, newest.hash);
    }
    if (this.#disagreement?.index !== status.hashIndex) this.#disagreements += 1;
    this.#disagreement = { index: status.hashIndex, own, others };
    return this.#disagreement;
  }

  #record(index: number): void {
    this.#newestIndex = index;
    this.#newestHash = this.#hashState();
    this.#own.set(index, this.#newestHash);
    for (const old of this.#own.keys()) {
      if (this.#own.size <= HASHES_KEPT) break;
      this.#own.delete(old);
    }
  }
}
