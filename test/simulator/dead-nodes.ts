import { DEFAULT_TIMINGS } from '../../src/cluster/node/index.js';
import type { SimCluster, SimNode } from './cluster.js';
import type { InvariantChecker } from './invariant-checker.js';

const CHECK_MS = 250;
/**
 * Time within which a leader must have declared a dead node down, in virtual milliseconds. The margin above `nodeDownMs` allows
 * for the leader's next check and for the commit of the declaration.
 */
const DECLARATION_MS = DEFAULT_TIMINGS.nodeDownMs + 3_000;
/**
 * A violation is reported only after this many checks have found that the leader applied new entries. New entries prove that the
 * leader has a majority. Without a majority it cannot declare a node down.
 */
const PROGRESS_CHECKS = 12;

/** A dead node and the progress that the leader has made since the death. A new leader starts a new record. */
interface Dead {
  readonly processNumber: number;
  leader: SimNode | null;
  leaderProcessNumber: number;
  sinceMs: number;
  appliedIndex: number;
  progressChecks: number;
}

/**
 * Checks that every leader declares dead nodes down once it has led long enough, even nodes that died before the
 * term of that leader.
 */
export class DeadNodes {
  readonly #cluster: SimCluster;
  readonly #invariants: InvariantChecker;
  readonly #dead = new Map<SimNode, Dead>();
  #nextMs = 0;

  constructor(cluster: SimCluster, invariants: InvariantChecker) {
    this.#cluster = cluster;
    this.#invariants = invariants;
  }

  /** Checks all dead nodes, at most once in `CHECK_MS`. Call it after each event. */
  check(): void {
    const { machines, world, leader } = this.#cluster;
    if (world.now < this.#nextMs) return;
    this.#nextMs = world.now + CHECK_MS;
    for (const node of machines) {
      if (node.started) this.#dead.delete(node);
      else this.#checkNode(node, leader);
    }
  }

  #checkNode(node: SimNode, leader: SimNode | null): void {
    const { now } = this.#cluster.world;
    const core = leader?.node?.booted?.core;
    let dead = this.#dead.get(node);
    if (
      dead === undefined ||
      dead.processNumber !== node.processNumber ||
      dead.leader !== leader ||
      dead.leaderProcessNumber !== leader?.processNumber
    ) {
      const { processNumber } = node;
      dead = {
        processNumber,
        leader,
        leaderProcessNumber: leader?.processNumber ?? 0,
        sinceMs: now,
        appliedIndex: 0,
        progressChecks: 0,
      };
      this.#dead.set(node, dead);
    }
    if (core === undefined) return;
    if (core.appliedIndex > dead.appliedIndex) dead.progressChecks += 1;
    dead.appliedIndex = core.appliedIndex;
    if (now - dead.sinceMs < DECLARATION_MS || dead.progressChecks < PROGRESS_CHECKS) return;
    if (!core.nodes().some(({ name, up }) => name === node.name && up)) return;
    this.#invariants.report(
      'node-down',
      `${leader?.name} has led and applied entries for ${Math.round(now - dead.sinceMs)} ms without declaring the dead node ${node.name} down`,
    );
    dead.sinceMs = now;
  }
}
