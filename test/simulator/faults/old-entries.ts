import type { ConsensusStatus } from '../../../src/cluster/consensus/types.js';
import type { SimNode } from '../cluster.js';
import type { Fault, FaultContext } from './context.js';
import { Partition } from './partition.js';

/** Longest duration of a step that ends with an election, in virtual milliseconds. */
const ELECTION_MS = 4_000;
/** Longest duration of a step that ends with writes to disk, in virtual milliseconds. */
const WRITES_MS = 600;
/** Shortest and longest duration of a sync that does not return during the scenario, in virtual milliseconds. */
const HANGING_MS = [8_000, 8_000] as const;
/** Time that step 3 of `OldEntries` allows for the responses of the followers to reach the leader, in virtual milliseconds. */
const ANSWERS_MS = 10;
/** Time for which the partition of the last step remains after the election, in virtual milliseconds. */
const REST_MS = 100;

/**
 * The scenario of figure 8 in the Raft paper (section 5.4.2), in which the rule about entries of earlier terms matters:
 *
 * 1. `first` leads and is isolated with entries that no other node has.
 * 2. `second` is elected and isolated at once, with the first entry of its term.
 * 3. `first` is elected again by the `copiers`. They store its old entries and the first one of its new term. The disk of
 *    `first` does not finish writing that entry. So a majority has the old entries, but not the one of the new term.
 * 4. `first` loses power. Now `second`, `first` and the `bystanders` can reach each other, but not the copiers. The
 *    bystanders have no entry of steps 1 to 3. Of these nodes, `second` has the newest entry. It becomes leader and
 *    replaces the old entries of `first`, and later those of the copiers.
 *
 * The old entries must never be acknowledged. A leader that counted their copies in step 3 would acknowledge them.
 */
class OldEntries {
  readonly #context: FaultContext;
  readonly #partition: Partition;
  readonly #first: SimNode;
  /** Ends the hanging sync. */
  #resumeDisk: () => void = () => {};
  #second: SimNode;
  #copiers: readonly SimNode[] = [];
  #bystanders: readonly SimNode[] = [];
  #isEnded = false;
  readonly #done: () => void;

  constructor(context: FaultContext, leader: SimNode, done: () => void) {
    this.#context = context;
    this.#done = done;
    this.#partition = new Partition(context.cluster);
    this.#first = leader;
    this.#second = leader;
  }

  begin(): void {
    const { cluster } = this.#context;
    const first = this.#first;
    const rest = cluster.nodes.filter((node) => node !== first);
    this.#context.coverage.injected('old-entries');
    this.#partition.set([rest], true);
    const { term } = statusOf(first)!;
    this.#step(
      ELECTION_MS,
      () => rest.some((node) => leadsAfter(node, term)),
      () => this.#isolateSecond(rest.find((node) => leadsAfter(node, term))!),
    );
  }

  #isolateSecond(second: SimNode): void {
    const { cluster, random } = this.#context;
    const first = this.#first;
    this.#second = second;
    const rest = cluster.nodes.filter((node) => node !== first && node !== second);
    const count = (cluster.nodes.length - 1) / 2;
    const from = random.below(rest.length);
    const rotated = [...rest.slice(from), ...rest.slice(0, from)];
    this.#copiers = rotated.slice(0, count);
    this.#bystanders = rotated.slice(count);
    this.#partition.set([], true);
    const { term, lastIndex } = statusOf(second)!;
    // Waits until the conflicting entries are on disk: the old entries at `first`, and the entry that will replace them at
    // `second`.
    this.#step(
      WRITES_MS,
      () => {
        const [old, own] = [statusOf(first), statusOf(second)];
        return old !== null && own !== null && old.durableIndex >= lastIndex && own.durableIndex >= lastIndex;
      },
      () => this.#reelectFirst(term),
    );
  }

  #reelectFirst(term: number): void {
    const first = this.#first;
    this.#partition.set([[first, ...this.#copiers]], true);
    this.#step(
      ELECTION_MS,
      () => leadsAfter(first, term),
      () => {
        // The disk of `first` must hang before the first entry of its new term is written.
        this.#resumeDisk = first.syncTime.slow(HANGING_MS);
        const { lastIndex } = statusOf(first)!;
        this.#step(
          WRITES_MS,
          () => this.#copiers.every((node) => (statusOf(node)?.durableIndex ?? 0) >= lastIndex),
          () => this.#context.runAfter(ANSWERS_MS, () => this.#replaceEntries(term)),
        );
      },
    );
  }

  #replaceEntries(term: number): void {
    const { random } = this.#context;
    const [first, second] = [this.#first, this.#second];
    if (this.#isEnded || !this.#canKill(first)) {
      this.#end();
      return;
    }
    first.kill(true);
    this.#resumeDisk();
    this.#partition.set([[first, second, ...this.#bystanders]], true);
    this.#context.startAfter(first, random.between(10, 50));
    this.#step(
      ELECTION_MS,
      () => leadsAfter(second, term + 1) && first.node?.phase === 'ready',
      () => {
        this.#context.coverage.effective('old-entries');
        this.#context.runAfter(REST_MS, () => this.#end());
      },
    );
  }

  #canKill(node: SimNode): boolean {
    return !this.#context.isEnded && node.started && !this.#context.damaged.has(node);
  }

  #step(ms: number, test: () => boolean, next: () => void): void {
    this.#context.onCondition(ms, test, next, () => this.#end());
  }

  #end(): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.#partition.heal();
    this.#resumeDisk();
    this.#done();
  }
}

function statusOf(node: SimNode): ConsensusStatus | null {
  return node.node?.booted?.consensus.status() ?? null;
}

/** True if the node is leader in a term after `term`. Such a node may not accept calls of clients yet. */
function leadsAfter(node: SimNode, term: number): boolean {
  const status = statusOf(node);
  return status !== null && status.role === 'leader' && status.term > term;
}

/** Returns the fault `old-entries`, which runs the scenario of `OldEntries`. */
export function oldEntriesFaults(context: FaultContext): Fault[] {
  const { cluster } = context;
  let isRunning = false;

  const inject = (): boolean => {
    const { leader } = cluster;
    if (isRunning || leader === null || !cluster.allReady()) return false;
    if (cluster.nodes.some((node) => context.damaged.has(node) || node.paused)) return false;
    isRunning = true;
    new OldEntries(context, leader, () => {
      isRunning = false;
    }).begin();
    return true;
  };

  return [{ kind: 'old-entries', weight: 4, nodesMin: 3, inject }];
}
