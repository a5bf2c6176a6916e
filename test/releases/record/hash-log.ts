import type { RealCluster } from '../../support/real-cluster.js';
import { clusterAt } from '../../support/releases/contents.js';
import type { StateHash } from '../../support/releases/recorded.js';

const CHECK_MS = 100;

/** Collects the state hashes that the nodes of a cluster compute, each with its log index. */
export class HashLog {
  readonly #cluster: RealCluster;
  readonly #hashes = new Map<number, string>();
  readonly #watching: Promise<void>;
  #stopped = false;

  constructor(cluster: RealCluster) {
    this.#cluster = cluster;
    this.#watching = this.#watch();
    this.#watching.catch(() => {}); // `stop` passes the error on to its caller.
  }

  /** Highest log index with a hash; 0 without hashes. */
  get newest(): number {
    return Math.max(0, ...this.#hashes.keys());
  }

  /** All hashes, in ascending order of their indexes. */
  get hashes(): StateHash[] {
    return [...this.#hashes].map(([index, hash]) => ({ index, hash })).sort((a, b) => a.index - b.index);
  }

  /**
   * Resolves once a node has reported a hash at an index above `newest`, or after `ms` milliseconds. Nodes compute a hash when
   * their log is idle.
   */
  async nextHash(ms: number): Promise<void> {
    const { newest } = this;
    const end = performance.now() + ms;
    while (this.newest === newest && performance.now() < end) await sleep(CHECK_MS);
  }

  /** Stops collecting. Rejects if two nodes computed different hashes at one index. */
  stop(): Promise<void> {
    this.#stopped = true;
    return this.#watching;
  }

  async #watch(): Promise<void> {
    while (!this.#stopped) {
      for (const node of this.#cluster.nodes.filter((one) => one.running)) {
        const cluster = await clusterAt(node.grpc).catch(() => null);
        const own = cluster?.nodes.find(({ name }) => name === node.name);
        if (own === undefined || own.stateHash === '') continue;
        const known = this.#hashes.get(own.stateHashIndex) ?? own.stateHash;
        if (known !== own.stateHash) throw new Error(`two state hashes at index ${own.stateHashIndex}`);
        this.#hashes.set(own.stateHashIndex, known);
      }
      await sleep(CHECK_MS);
    }
  }
}

export function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
