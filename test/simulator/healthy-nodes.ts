import { DEFAULT_TIMINGS } from '../../src/cluster/node/index.js';
import type { SimCluster, SimNode } from './cluster.js';
import type { InvariantChecker } from './invariant-checker.js';

const CHECK_MS = 100;
/** A node counts as healthy once no fault has affected it for this time, in virtual milliseconds. */
const HEALTHY_MS = DEFAULT_TIMINGS.nodeDownMs + 6_000;
/** Syncs of a disk without a fault take less than this, in milliseconds. */
const SLOW_SYNC_MS = 50;

/** Checks that no leader declares a healthy node down, whatever happens to other nodes. */
export class HealthyNodes {
  readonly #cluster: SimCluster;
  readonly #invariants: InvariantChecker;
  /** Maps the name of each node to the virtual time at which a fault last affected it. */
  readonly #troubledMs = new Map<string, number>();
  /**
   * Maps the name of a node to the virtual time at which a leader last declared it down. Without a majority, any time can pass
   * until the node applies that declaration.
   */
  readonly #declaredMs = new Map<string, number>();
  #nextMs = 0;

  constructor(cluster: SimCluster, invariants: InvariantChecker) {
    this.#cluster = cluster;
    this.#invariants = invariants;
    const { onLog } = cluster;
    cluster.onLog = (node, event, fields) => {
      onLog(node, event, fields);
      if (event === 'member.down' || event === 'member.lagging')
        this.#declaredMs.set((fields as { peer: string }).peer, cluster.world.now);
      if (event === 'member.marked_down') this.#checkDeclaration(node);
    };
  }

  /** Records which nodes a fault affects at the moment. Call it after each event. */
  check(): void {
    const { machines, world } = this.#cluster;
    if (world.now < this.#nextMs) return;
    this.#nextMs = world.now + CHECK_MS;
    for (const node of machines) if (this.#isTroubled(node)) this.#troubledMs.set(node.name, world.now);
  }

  #isTroubled(node: SimNode): boolean {
    const { nodes, changing, network, leader } = this.#cluster;
    if (node.conditions > 0 || changing.has(node) || !nodes.includes(node)) return true;
    if (!node.up || node.paused || node.syncTime.ms[1] >= SLOW_SYNC_MS) return true;
    if (network.faults.lossPermille > 0 || network.faults.maxDelayMs > 1) return true;
    if (nodes.some(({ name }) => network.isCut(name, node.name) || network.isCut(node.name, name)))
      return true;
    return (
      leader?.node?.booted?.core.nodes().some(({ name, stalled }) => name === node.name && stalled) === true
    );
  }

  #checkDeclaration(node: SimNode): void {
    const declaredMs = this.#declaredMs.get(node.name) ?? this.#cluster.world.now;
    this.#declaredMs.delete(node.name);
    const healthyMs = declaredMs - (this.#troubledMs.get(node.name) ?? 0);
    if (healthyMs < HEALTHY_MS) return;
    this.#invariants.report(
      'node-well',
      `${node.name} was declared down although it had been healthy for ${Math.round(healthyMs)} ms`,
    );
  }
}
