import type { SimNode } from '../cluster.js';
import type { Fault, FaultContext } from './context.js';

/**
 * Time within which another node must install a requested snapshot, in virtual milliseconds. Otherwise the fault does not count
 * as effective.
 */
const INSTALL_MS = 20_000;
const TRANSFER_MS = 1_500;

/** Permanent disk losses, and operator actions: replacements, leadership transfers and snapshots. */
export function membershipFaults(context: FaultContext): Fault[] {
  const { cluster, random, coverage, world } = context;

  const wipe = (): boolean => {
    const node = context.pickNode();
    if (node === null || !context.canLoseDisk) return false;
    coverage.injected('wipe');
    context.markDiskLost(node);
    node.kill(true);
    node.wipe();
    world.note(`${node.name} lost its disk`);
    context.startAfter(node, context.drawDownMs());
    context.replace(node, () => coverage.effective('wipe'));
    return true;
  };

  const replaceNode = (): boolean => {
    const node = context.pickNode(150);
    if (node === null || !context.canLoseDisk) return false;
    coverage.injected('membership');
    context.markDiskLost(node);
    const processNumber = node.processNumber;
    context.stop(node);
    context.whenTrue(
      () => node.processNumber !== processNumber,
      () => {
        // Another fault may have ended the process first, and the next process may be running already.
        if (node.started) node.kill();
        node.wipe();
        world.note(`${node.name} gets an empty disk`);
        node.boot();
        context.replace(node, () => coverage.effective('membership'));
        if (random.chance(500)) world.after(random.between(100, 1_000), () => void transfer());
      },
    );
    return true;
  };

  /**
   * Asks the leader to transfer leadership to a random node. Returns that node, or null if no leader accepted the
   * request.
   */
  const transfer = (): SimNode | null => {
    const { leader } = cluster;
    const others = cluster.running.filter((node) => node !== leader);
    if (context.isEnded || leader === null || others.length === 0) return null;
    const to = random.pick(others);
    world.note(`${leader.name} is asked to transfer leadership to ${to.name}`);
    const isAccepted = leader.node?.engine?.transferTo(to.name) ?? false;
    return isAccepted ? to : null;
  };

  const transferLeadership = (): boolean => {
    const to = transfer();
    if (to === null) return false;
    coverage.injected('transfer');
    context.countEffectWithin('transfer', TRANSFER_MS, () => cluster.leader === to);
    return true;
  };

  /**
   * Takes a snapshot. In half of the cases, another node is made to fall behind first, so that this other node needs
   * the snapshot.
   */
  const snapshot = (): boolean => {
    const node = context.pickNode(800);
    if (node === null || node.paused) return false;
    coverage.injected('snapshot');
    if (random.chance(500)) {
      takeSnapshot(node);
      return true;
    }
    const others = cluster.nodes.filter((other) => other !== node);
    const lagging = random.pick(others).name;
    // If `canSend` is true, the lagging node keeps sending requests but receives no replies.
    const canSend = random.chance(600);
    world.note(`${node.name} continues without ${lagging}${canSend ? ', which can still send' : ''}`);
    const undo = [node, ...others].flatMap(({ name }) => {
      if (name === lagging) return [];
      const unblock = cluster.network.cut(name, lagging);
      return canSend ? [unblock] : [unblock, cluster.network.cut(lagging, name)];
    });
    context.runAfter(canSend ? random.between(200, 2_000) : random.between(1_000, 3_000), () => {
      if (!context.isEnded) takeSnapshot(node);
      for (const heal of undo) heal();
    });
    return true;
  };

  const takeSnapshot = (node: SimNode): void => {
    const engine = node.node?.engine ?? null;
    if (engine === null || node.paused) return;
    const index = node.node?.booted?.core.appliedIndex ?? 0;
    world.note(`${node.name} is asked to take a snapshot at ${index}`);
    void engine.snapshots.take();
    context.countEffectWithin('snapshot', INSTALL_MS, () =>
      context.coverageRecorder.isInstalledElsewhere(node, index),
    );
  };

  return [
    { kind: 'wipe', weight: 2, inject: wipe },
    { kind: 'membership', weight: 2, inject: replaceNode },
    { kind: 'transfer', weight: 4, inject: transferLeadership },
    { kind: 'snapshot', weight: 4, nodesMin: 2, inject: snapshot },
  ];
}
