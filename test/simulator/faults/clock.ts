import type { SimNode } from '../cluster.js';
import type { Fault, FaultContext } from './context.js';

/** Clock errors far above what a leader tolerates, in milliseconds. */
const LARGE_ERRORS_MS = [5_000, 60_000, 3_600_000];
/** Limit of a small clock error, in milliseconds. A leader tolerates such errors, so all nodes may have one at the same time. */
const SMALL_ERROR_MS = 400;

/**
 * Faults of wall clocks. At most one clock is far off at a time, because delayed jobs start on time only if a majority of the
 * clocks is correct.
 */
export function clockFaults(context: FaultContext): Fault[] {
  const { cluster, random, coverage, world } = context;
  let wrongNode: SimNode | null = null;

  const setSmallError = (node: SimNode): void => {
    node.setClock(random.between(-SMALL_ERROR_MS, SMALL_ERROR_MS) - node.clockErrorMs);
    context.runAfter(random.between(2_000, 30_000), () => {
      if (node !== wrongNode) node.setClock(-node.clockErrorMs);
    });
  };

  const jump = (): boolean => {
    const node = context.pickNode();
    if (node === null || node === wrongNode) return false;
    if (wrongNode !== null || random.chance(400) || !cluster.allReady() || !context.hasSpareVoter) {
      setSmallError(node);
      return true;
    }
    wrongNode = node;
    coverage.injected('clock-jump');
    const before = coverage.count('clockErrorsDetected');
    const ms = random.between(2_000, 15_000);
    node.setClock(random.pick(LARGE_ERRORS_MS) * (random.chance(500) ? 1 : -1));
    context.countEffectWithin('clock-jump', ms, () => coverage.count('clockErrorsDetected') > before);
    const correct = (): void => {
      if (wrongNode !== node) return;
      wrongNode = null;
      node.setClock(-node.clockErrorMs);
    };
    context.runAfter(ms, correct);
    // If this node restarts while another node is down or paused, the cluster can no longer determine which clock is wrong. In
    // that case the clock is corrected early.
    const processNumber = node.processNumber;
    const isAmbiguous = (): boolean =>
      node.processNumber !== processNumber &&
      cluster.nodes.some((other) => other !== node && (!other.up || other.paused));
    context.whenTrue(() => wrongNode !== node || isAmbiguous(), correct);
    world.note(`${node.name} wall clock is off by ${node.clockErrorMs} ms`);
    return true;
  };

  return [{ kind: 'clock-jump', weight: 4, inject: jump }];
}
