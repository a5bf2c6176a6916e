import type { SeededRandom } from '../../simulator/random.js';
import type { RealNode } from '../../support/real-cluster.js';
import type { Machine } from '../machine.js';
import type { Stage } from '../stage.js';
import type { FaultKind } from './kinds.js';

/** An active fault. */
export interface Injected {
  /** Description of the affected nodes and the extent, for the log. */
  readonly description: string;
  /** Time until `heal` is called, in milliseconds. */
  readonly lastsMs: number;
  /** Ends the fault and resolves once the cluster is as healthy as before. Returns true if the fault had an observed effect. */
  heal(): Promise<boolean>;
}

export interface Fault {
  readonly kind: FaultKind;
  /**
   * At most one fault of a sequence is active. Faults of the sequence `nodes` stop nodes, cut connections or
   * damage a disk. Because they do not overlap, a majority of the disks is always intact. Faults of the sequence `beside` are milder,
   * and run at the same time as those of the sequence `nodes`. So do the faults of the sequence `security`, which change credentials.
   */
  readonly sequence: 'nodes' | 'beside' | 'security';
  /** Reason why the fault is not possible on this machine; '' if it is possible. */
  unavailableReason(machine: Machine): string;
  /** Injects the fault. Returns null if it cannot be applied at the moment. */
  inject(stage: Stage, random: SeededRandom): Promise<Injected | null>;
}

export const alwaysAvailable = (): string => '';

/** Picks a node. Half of the calls return the leader, if one is known. The other calls return a random node. */
export async function someNode(stage: Stage, random: SeededRandom): Promise<RealNode> {
  const leader = random.chance(500) ? await stage.leader() : null;
  return leader ?? random.pick(stage.cluster.nodes);
}

/** Returns the items in a random order. */
export function shuffled<T>(items: readonly T[], random: SeededRandom): T[] {
  const rest = [...items];
  const order: T[] = [];
  while (rest.length > 0) order.push(...rest.splice(random.below(rest.length), 1));
  return order;
}

export function namesOf(nodes: readonly RealNode[]): string {
  return nodes.map((node) => node.name).join(', ');
}
