import { SERVED_LEVEL, SUPPORTED_LEVEL } from '../../../src/cluster/state/levels.js';
import type { SimCluster } from '../cluster.js';
import type { Fault, FaultContext } from './context.js';

/** Probability that the fault is a downgrade to the previous release, in permille. It applies until the feature level is raised. */
const DOWNGRADE_PERMILLE = 150;

function newestLevelOf({ options }: SimCluster): number {
  return options.newestLevel || SUPPORTED_LEVEL;
}

/**
 * Gives the nodes the program of the previous release, unless the run is limited to its level. `isLastStep`: only one node gets it,
 * so that most of the run tests the newest level.
 */
export function installOldPrograms(cluster: SimCluster, isLastStep: boolean): void {
  if (newestLevelOf(cluster) === SERVED_LEVEL) return;
  for (const node of isLastStep ? [cluster.world.random.pick(cluster.nodes)] : cluster.nodes)
    node.featureLevelMax = SERVED_LEVEL;
}

/**
 * Restarts nodes with the newest version of the program. Until the feature level is raised, some restarts return to the previous
 * release instead. `isLastStep`: only one node has the previous release, and it is upgraded early in the run.
 */
export function upgradeFaults(context: FaultContext, isLastStep: boolean): Fault[] {
  const { cluster, coverage } = context;

  /** The latest known state of each machine. It outlives its process, because all nodes can be down when one has stopped. */
  const states = new Map<string, { readonly level: number }>();
  const isRaised = (): boolean => {
    for (const { name, node } of cluster.nodes) if (node?.booted) states.set(name, node.booted.core);
    return [...states.values()].some(({ level }) => level >= newestLevelOf(cluster));
  };

  const upgrade = (): boolean => {
    const older = cluster.running.filter((one) => one.featureLevelMax !== 0 && !context.damaged.has(one));
    const isDowngrade = context.random.chance(DOWNGRADE_PERMILLE) && !isRaised() && !isLastStep;
    const node = isDowngrade ? context.pickNode() : older.length > 0 ? context.random.pick(older) : null;
    if (node === null) return false;
    const next = isDowngrade ? SERVED_LEVEL : 0;
    if (node.featureLevelMax === next) return false;
    coverage.injected('upgrade');
    context.stopThen(node, () => {
      node.featureLevelMax = isRaised() ? 0 : next;
      const versions = new Set(cluster.nodes.map((one) => one.featureLevelMax));
      if (versions.size > 1 || isRaised() || isLastStep) coverage.effective('upgrade');
      context.startAfter(node, context.drawDownMs());
    });
    return true;
  };

  return [{ kind: 'upgrade', weight: isLastStep ? 20 : 4, inject: upgrade }];
}
