import type { SimNode } from '../cluster.js';
import { UNDETECTED_MS } from './absence.js';
import type { Fault, FaultContext } from './context.js';
import { Partition } from './partition.js';

/**
 * Shortest and longest time for which a follower receives nothing from its leader, in virtual milliseconds. The
 * follower lacks entries afterwards. After a longer time it would be sick, and could not be elected.
 */
const LAG_MS = [100, 500] as const;
/** Time for which the leader is isolated while its followers elect another one, in virtual milliseconds. */
const SUCCESSION_MS = 3_000;
/** Shortest and longest downtime of a node that dies unnoticed, in virtual milliseconds. */
const DOWN_MS = [6_000, 16_000] as const;

/** Faults of leaders at critical moments: during a takeover, and while another node lags behind or is down. */
export function leaderFaults(context: FaultContext): Fault[] {
  const { cluster, random, coverage, world } = context;

  const others = (leader: SimNode): SimNode[] => cluster.nodes.filter((node) => node !== leader);
  const lastIndexOf = (node: SimNode): number => node.node?.booted?.consensus.status().lastIndex ?? 0;
  const isLeader = (node: SimNode): boolean => node.node?.engine?.acceptsBatches === true;

  /**
   * Isolates the leader. Clients still reach this leader, and it accepts their calls until it learns that another
   * leader has replaced it.
   */
  const deposeLeader = (): boolean => {
    const { leader } = cluster;
    if (leader === null) return false;
    world.note(`${leader.name} (leader) loses all its connections`);
    coverage.injected('deposed-leader');
    const partition = new Partition(cluster);
    partition.set([others(leader)], true);
    const ms = random.between(400, 2_000);
    context.countEffectWithin('deposed-leader', ms, () => isLeader(leader) && others(leader).some(isLeader));
    // After the deposed leader returns, its conflicting entries are replaced. In half of the cases, the node is killed shortly
    // after its return, so that it may die before or during the replacement.
    const diesAfterwards = random.chance(500);
    context.runAfter(ms, () => {
      partition.heal();
      if (!context.isEnded && diesAfterwards) killSoon(leader);
    });
    return true;
  };

  const killSoon = (node: SimNode): void => {
    const processNumber = node.processNumber;
    world.after(random.between(5, random.pick([100, 600])), () => {
      if (
        context.isEnded ||
        context.damaged.has(node) ||
        node.processNumber !== processNumber ||
        !node.started
      )
        return;
      node.kill();
      context.startAfter(node, random.between(50, 500));
    });
  };

  /**
   * Cuts off the leader when some followers have all acknowledged entries and some lag behind. A node avoids
   * an election that it cannot win, so this fault starts one at a lagging follower.
   */
  const electWithLaggard = (): boolean => {
    const { leader } = cluster;
    if (leader === null || !cluster.allReady()) return false;
    const rest = others(leader);
    const from = random.below(rest.length);
    const lagging = [...rest.slice(from), ...rest.slice(0, from)].slice(0, rest.length / 2);
    const upToDate = rest.filter((node) => !lagging.includes(node));
    coverage.injected('laggard');
    world.note(`${lagging.map(({ name }) => name).join(' ')} lags behind ${leader.name}`);
    const undo = lagging.map(({ name }) => cluster.network.cut(leader.name, name));
    context.runAfter(random.between(...LAG_MS), () => {
      for (const heal of undo) heal();
      if (context.isEnded || !isLeader(leader)) return;
      const isLagging = upToDate.every((node) =>
        lagging.every((other) => lastIndexOf(node) > lastIndexOf(other)),
      );
      const partition = new Partition(cluster);
      partition.set([rest], false);
      const candidate = lagging[0]?.paused ? undefined : lagging[0]?.node?.booted?.consensus;
      candidate?.campaign();
      if (isLagging && candidate?.status().role === 'candidate') coverage.effective('laggard');
      context.runAfter(SUCCESSION_MS, () => partition.heal());
    });
    return true;
  };

  /**
   * Kills a node and changes the leader before the death is detected. The new leader must detect the death, although
   * the dead node never contacted this leader.
   */
  const killUndetected = (): boolean => {
    const node = context.pickNode(0);
    const { leader } = cluster;
    if (node === null || leader === null || node === leader || !cluster.allReady()) return false;
    coverage.injected('silent-node');
    node.kill();
    context.startAfter(node, random.between(...DOWN_MS));
    const before = coverage.count('nodeDowns');
    world.after(random.between(0, UNDETECTED_MS), () => {
      if (context.isEnded || cluster.leader !== leader || coverage.count('nodeDowns') > before) return;
      const rest = others(leader).filter((other) => other !== node);
      if (rest.length === 0) return;
      const to = random.pick(rest);
      world.note(`${leader.name} is asked to transfer leadership to ${to.name}`);
      leader.node?.engine?.transferTo(to.name);
      const down = (): boolean => !node.started && coverage.count('nodeDowns') > before;
      context.countEffectWithin('silent-node', DOWN_MS[0], () => down() && cluster.leader !== leader);
    });
    return true;
  };

  return [
    { kind: 'deposed-leader', weight: 4, nodesMin: 2, inject: deposeLeader },
    { kind: 'laggard', weight: 4, nodesMin: 3, inject: electWithLaggard },
    { kind: 'silent-node', weight: 3, nodesMin: 3, inject: killUndetected },
  ];
}
