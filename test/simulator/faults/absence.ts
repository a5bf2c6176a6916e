import { DEFAULT_TIMINGS } from '../../../src/cluster/node/index.js';
import type { SimNode } from '../cluster.js';
import { NAMESPACE } from '../workload/specs.js';
import type { FaultContext } from './context.js';

/**
 * Longest wait after the last fault until all nodes are healthy again, in virtual milliseconds. If they are not healthy by then,
 * `Absence` takes no node down.
 */
const RECOVERY_MS = 30_000;
/** Longest wait for a moment in which a follower's workers hold jobs, in virtual milliseconds. */
const SEARCH_MS = 3_000;
const POLL_MS = 20;
/** For this time after the death of a node, no leader can have declared the node down yet. In virtual milliseconds. */
export const UNDETECTED_MS = DEFAULT_TIMINGS.nodeDownMs - 400;

/**
 * Keeps one node down after the other faults have ended. All accepted work must still end, because a majority is
 * left. If possible, the node dies while its workers hold jobs, and leadership changes before the death is detected.
 * The node returns only after all work has ended.
 */
export class Absence {
  readonly #context: FaultContext;
  #node: SimNode | null = null;

  constructor(context: FaultContext) {
    this.#context = context;
  }

  /** Suffix for violation messages that names the missing node; '' if none is missing. */
  get suffix(): string {
    return this.#node === null ? '' : ` without ${this.#node.name}`;
  }

  /** Takes the node down. Call it once the other faults have ended. */
  async begin(): Promise<void> {
    const { cluster, world, random } = this.#context;
    if (!(await world.run(world.now + RECOVERY_MS, () => this.#context.isHealthy))) return;
    if (!this.#context.hasSpareVoter) return;
    const until = world.now + SEARCH_MS;
    let busy = this.#busyFollower();
    while (busy === null && world.now < until) {
      await world.run(world.now + POLL_MS, () => false);
      busy = this.#busyFollower();
    }
    const node = busy ?? random.pick(cluster.nodes.filter((one) => one !== cluster.leader));
    const leader = cluster.leader;
    world.note(`${node.name} killed; it stays down until all work has ended`);
    this.#node = node;
    cluster.absent.add(node);
    node.kill();
    await world.run(world.now + random.between(0, UNDETECTED_MS), () => false);
    const others = cluster.running.filter((one) => one !== leader);
    if (leader === null || leader !== cluster.leader || others.length === 0) return;
    leader.node?.engine?.transferTo(random.pick(others).name);
  }

  /** Starts the node again. Returns false if none was down. */
  end(): boolean {
    const node = this.#node;
    if (node === null) return false;
    this.#node = null;
    this.#context.cluster.absent.delete(node);
    node.boot();
    return true;
  }

  /** A follower whose workers hold jobs in sessions that end with their connections; null if there is none. */
  #busyFollower(): SimNode | null {
    const { cluster } = this.#context;
    const { leader } = cluster;
    const sessions = leader?.node?.booted?.core.sessions(NAMESPACE) ?? [];
    const busy = sessions.find((one) => one.reserves && one.held > 0 && one.node !== leader?.name);
    return cluster.nodes.find((node) => node.name === busy?.node && node.up) ?? null;
  }
}
