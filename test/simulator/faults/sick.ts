import type { SimCluster, SimNode } from '../cluster.js';
import type { DiskOperation } from '../memory-disk.js';
import type { Fault, FaultContext } from './context.js';

/** Puts a node into a condition, and returns the function that ends it. */
type Condition = (cluster: SimCluster, node: SimNode) => () => void;

const SLOW_MS = 300;

/** Without `ms`, the operations hang. */
export function disk(matches: (operation: DiskOperation) => boolean, ms?: number): Condition {
  return ({ world }, node) => {
    let release = (): void => {};
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
    const stall = (operation: DiskOperation): Promise<void> | null => {
      if (!matches(operation)) return null;
      return ms === undefined ? released : world.sleep(ms);
    };
    node.stalls.add(stall);
    return () => {
      node.stalls.delete(stall);
      release();
    };
  };
}

export function repeated(condition: Condition, onMs: number, offMs: number): Condition {
  return (cluster, node) => {
    let end: (() => void) | null = condition(cluster, node);
    const toggle = (): void => {
      end?.();
      end = end === null ? condition(cluster, node) : null;
      timer = cluster.world.after(end === null ? offMs : onMs, toggle);
    };
    let timer = cluster.world.after(onMs, toggle);
    return () => {
      timer.cancel();
      end?.();
    };
  };
}

/** `one`: only the link to the leader, or from the leader to one follower. */
function cut(links: 'one' | 'all', ...directions: readonly ('out' | 'in')[]): Condition {
  return ({ nodes, leader, network }, node) => {
    const others = nodes.filter((other) => other !== node);
    const peers = links === 'all' ? others : [others.find((other) => other === leader) ?? others[0]!];
    const ends = peers.flatMap(({ name }) =>
      directions.map((way) => (way === 'out' ? network.cut(node.name, name) : network.cut(name, node.name))),
    );
    return () => {
      for (const end of ends) end();
      // With TCP, frames are lost only together with their connection.
      for (const { name } of peers) network.disconnect(node.name, name);
    };
  };
}

export const frozen: Condition = (_, node) => {
  node.pause();
  return () => node.resume();
};
const hungSyncs = disk(({ kind }) => kind === 'sync');

/** Conditions in which a node is neither well nor dead. */
const CONDITIONS = {
  'hung syncs': hungSyncs,
  'hung writes': disk(({ kind }) => kind === 'write'),
  'hung reads': disk(({ kind }) => kind === 'read'),
  'slow syncs': disk(({ kind }) => kind === 'sync', SLOW_MS),
  'slow writes': disk(({ kind }) => kind === 'write', SLOW_MS),
  'slow reads': disk(({ kind }) => kind === 'read', SLOW_MS),
  'hung snapshots': disk(({ path }) => path.includes('/snapshots')),
  'hung spilled jobs': disk(({ path }) => path.includes('/spill')),
  'hung payload files': disk(({ path }) => path.includes('/blobs')),
  'a full thread pool': disk(() => true),
  'syncs that hang every few seconds': repeated(hungSyncs, 1_500, 2_000),
  'a frozen process': frozen,
  'a starved process': repeated(frozen, 190, 10),
  'one cut link': cut('one', 'out', 'in'),
  'one link that only sends': cut('one', 'in'),
  'one link that only receives': cut('one', 'out'),
  'links that only send': cut('all', 'in'),
  'links that only receive': cut('all', 'out'),
  'no links': cut('all', 'out', 'in'),
  'packet loss': ({ network }, { name }) => {
    network.lossy.add(name);
    return () => network.lossy.delete(name);
  },
} satisfies Record<string, Condition>;

export type ConditionName = keyof typeof CONDITIONS;
export const CONDITION_NAMES = Object.keys(CONDITIONS) as ConditionName[];

export function sicken(cluster: SimCluster, node: SimNode, name: ConditionName): () => void {
  cluster.world.note(`${node.name} has ${name}`);
  node.conditions += 1;
  const end = CONDITIONS[name](cluster, node);
  return () => {
    cluster.world.note(`${node.name} no longer has ${name}`);
    node.conditions -= 1;
    end();
  };
}

export function sickFault(context: FaultContext): Fault {
  const { cluster, random, coverage } = context;
  const inject = (): boolean => {
    const node = context.pickNode();
    if (node === null || node.conditions > 0) return false;
    const ms = random.between(500, 6_000);
    coverage.injected('sick');
    context.runAfter(ms, sicken(cluster, node, random.pick(CONDITION_NAMES)));
    context.countEffectWithin('sick', ms, () => Boolean(node.node?.sickness));
    return true;
  };
  return { kind: 'sick', weight: 5, nodesMin: 2, inject };
}
