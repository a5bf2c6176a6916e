import type { SimNode } from '../cluster.js';
import type { Fault, FaultContext } from './context.js';

/**
 * Largest number of simulated events between the choice of the fault `crash` and the crash itself. The crash can
 * thus interrupt any operation.
 */
const EVENTS = 400;
/** Longest wait for an unsynced write before a power loss, in virtual milliseconds. */
const WRITE_MS = 100;
/**
 * Time within which the restarted node must find the torn write, in virtual milliseconds. Otherwise the fault does not count as
 * effective.
 */
const TORN_MS = 8_000;

/** Faults of processes and machines: crashes, orderly stops, power losses and pauses. */
export function processFaults(context: FaultContext): Fault[] {
  const { cluster, random, coverage, world } = context;

  const crash = (): boolean => {
    const node = context.pickNode();
    if (node === null) return false;
    const processNumber = node.processNumber;
    world.afterEvents(1 + random.below(EVENTS), () => {
      if (
        context.isEnded ||
        context.damaged.has(node) ||
        node.processNumber !== processNumber ||
        !node.started
      )
        return;
      coverage.injected('crash');
      if (node.pendingDiskOperations > 0 || node === cluster.leader) coverage.effective('crash');
      node.kill();
      context.startAfter(node, context.drawDownMs());
    });
    return true;
  };

  const stop = (): boolean => {
    const node = context.pickNode();
    if (node === null) return false;
    coverage.injected('stop');
    context.stopThen(node, () => {
      coverage.effective('stop');
      context.startAfter(node, context.drawDownMs());
    });
    return true;
  };

  /**
   * Calls `work` once the disk has unsynced data, which a power loss can destroy, or after `WRITE_MS`. Does nothing if
   * the node or the fault phase ends before that.
   */
  const duringWrite = (node: SimNode, work: () => void, left = WRITE_MS): void => {
    if (context.isEnded || !node.started || context.damaged.has(node)) return;
    if (node.disk.hasUnsynced || left === 0) work();
    else world.after(1, () => duringWrite(node, work, left - 1));
  };

  const powerLoss = (): boolean => {
    const node = context.pickNode();
    if (node === null) return false;
    duringWrite(node, () => {
      coverage.injected('power-loss');
      if (node.kill(true, false) > 0) coverage.effective('power-loss');
      context.startAfter(node, context.drawDownMs());
    });
    return true;
  };

  const tornWrite = (): boolean => {
    const node = context.pickNode();
    if (node === null) return false;
    duringWrite(node, () => {
      coverage.injected('torn-write');
      const tails = coverage.count('tornTails');
      node.kill(true, true);
      context.countEffectWithin('torn-write', TORN_MS, () => node.up && coverage.count('tornTails') > tails);
      context.startAfter(node, context.drawDownMs());
    });
    return true;
  };

  const powerLossAll = (): boolean => {
    // After a restart of all nodes, the cluster trusts the clock of its first leader for a fraction of a second. This fault is
    // therefore injected only while all clocks are correct.
    const isEligible = (node: SimNode): boolean =>
      node.up && !context.damaged.has(node) && node.clockErrorMs === 0;
    const first = context.pickNode();
    if (first === null || !cluster.nodes.every(isEligible)) return false;
    duringWrite(first, () => {
      if (!cluster.nodes.every((node) => !context.damaged.has(node) && node.clockErrorMs === 0)) return;
      coverage.injected('power-loss-all');
      let lost = 0;
      for (const node of cluster.nodes) {
        if (!node.started) continue;
        lost += node.kill(true, true);
        context.startAfter(node, context.drawDownMs());
      }
      if (lost > 0) coverage.effective('power-loss-all');
    });
    return true;
  };

  const pause = (): boolean => {
    const node = context.pickNode();
    if (node === null || node.paused) return false;
    coverage.injected('pause');
    const count = (): number => coverage.count('elections') + coverage.count('nodeDowns');
    const before = count();
    const ms = random.chance(300) ? random.between(5_000, 30_000) : random.between(50, 4_000);
    node.pause();
    context.runAfter(ms, () => node.resume());
    context.countEffectWithin('pause', ms + 2_000, () => count() > before);
    return true;
  };

  return [
    { kind: 'crash', weight: 10, inject: crash },
    { kind: 'stop', weight: 4, inject: stop },
    { kind: 'power-loss', weight: 8, inject: powerLoss },
    { kind: 'torn-write', weight: 6, inject: tornWrite },
    { kind: 'power-loss-all', weight: 2, inject: powerLossAll },
    { kind: 'pause', weight: 5, inject: pause },
  ];
}
