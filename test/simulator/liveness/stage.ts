import type { SimCluster, SimNode } from '../cluster.js';
import type { FaultContext } from '../faults/context.js';
import { replaceUntilDone } from '../faults/replace-until-done.js';
import { SteadyLoad } from './steady-load.js';

/** The longest pause of a healthy majority that guarantees.md allows. All times are virtual milliseconds. */
const PAUSE_MS_MAX = 2_000;
/** Time for elections, for the pauses before repetitions and for the recovery of a sick node, whatever the number of bytes. */
export const SETTLE_MS = 20_000;
const POLL_MS = 50;

/** The cluster with its load, and the steps that the trials share. */
export class Stage {
  readonly context: FaultContext;
  readonly cluster: SimCluster;
  readonly load: SteadyLoad;
  /** Time from which the nodes with the load must complete jobs; null while they need not. */
  #servesFromMs: number | null = null;

  constructor(context: FaultContext) {
    this.context = context;
    this.cluster = context.cluster;
    this.load = new SteadyLoad(context.cluster);
  }

  /** Draws a bare majority of the voters. The others include all learners. */
  split(): { readonly majority: SimNode[]; readonly others: SimNode[]; readonly spareVoters: SimNode[] } {
    const { nodes } = this.cluster;
    const { voterNames } = nodes[0]!.node!.engine!.cluster;
    const spareVoters = nodes.filter(({ name }) => voterNames.includes(name));
    const majority: SimNode[] = [];
    while (majority.length * 2 <= voterNames.length)
      majority.push(...spareVoters.splice(this.context.random.below(spareVoters.length), 1));
    return { majority, others: nodes.filter((node) => !majority.includes(node)), spareVoters };
  }

  /** Moves the load to a healthy majority, which must complete jobs from now on, until `release`. */
  relyOn(majority: readonly SimNode[]): void {
    this.load.targets = majority;
    this.#servesFromMs = this.cluster.world.now;
  }

  release(): void {
    this.load.reset();
    this.#servesFromMs = null;
  }

  /** Waits until `whyNot` returns null. Throws after `limitMs`, or if the majority stops serving. */
  async until(limitMs: number, whyNot: () => string | null): Promise<void> {
    const deadline = this.cluster.world.now + limitMs;
    for (let reason = whyNot(); reason !== null; reason = whyNot()) {
      if (this.cluster.world.now > deadline) throw new Error(`after ${Math.round(limitMs)} ms, ${reason}`);
      await this.pass(POLL_MS);
    }
  }

  /** Lets time pass. Throws if the majority stops serving. */
  async pass(ms: number): Promise<void> {
    const { world } = this.cluster;
    const stalls = (): boolean =>
      world.now - Math.max(this.#servesFromMs ?? world.now, this.load.completedMs) > PAUSE_MS_MAX;
    if (!(await world.run(world.now + ms, stalls))) return;
    const names = this.load.targets.map(({ name }) => name).join(', ');
    throw new Error(`the healthy majority ${names} has completed no job for ${PAUSE_MS_MAX} ms`);
  }

  /** Waits until the load has completed a further job. */
  served(): Promise<void> {
    const sinceMs = this.cluster.world.now;
    return this.until(SETTLE_MS, () => (this.load.completedMs > sinceMs ? null : 'no job is completed'));
  }

  /** Waits until these nodes serve, and are at most half a second behind the leader. */
  caughtUp(nodes: readonly SimNode[], limitMs = SETTLE_MS): Promise<void> {
    const { world } = this.cluster;
    let goal = { index: Infinity, untilMs: 0 };
    return this.until(limitMs, () => {
      const leader = this.cluster.newestLeader;
      if (leader === null) return 'no node leads';
      if (world.now > goal.untilMs) goal = { index: appliedBy(leader), untilMs: world.now + 500 };
      const late = nodes.find((one) => conditionOf(one) !== 'ready' || appliedBy(one) < goal.index);
      if (late === undefined) return null;
      return `${late.name} has not caught up: it is ${conditionOf(late)} at index ${appliedBy(late)} of ${appliedBy(leader)}`;
    });
  }

  /** Adds a node without data to the cluster again, as an operator would. */
  async replace(node: SimNode, limitMs = SETTLE_MS): Promise<void> {
    let reason: string | null = `${node.name} is not replaced`;
    void replaceUntilDone(this.cluster, node).then(() => {
      reason = null;
    });
    await this.until(limitMs, () => reason);
  }

  /** Stops a node in order or kills it, at random. */
  async takeDown(node: SimNode): Promise<void> {
    if (this.context.random.chance(500)) this.context.stop(node);
    else node.kill(this.context.random.chance(500));
    await this.until(SETTLE_MS, () => (node.started ? `${node.name} has not stopped` : null));
  }
}

export function appliedBy({ node }: SimNode): number {
  return node?.booted?.core.appliedIndex ?? 0;
}

function conditionOf({ node }: SimNode): string {
  return node?.engine?.sickness.rejectsCalls ? 'sick' : (node?.phase ?? 'down');
}
