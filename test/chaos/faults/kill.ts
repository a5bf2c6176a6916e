import type { RealNode } from '../../support/real-cluster.js';
import type { Stage } from '../stage.js';
import { alwaysAvailable, type Fault, namesOf, shuffled, someNode } from './fault.js';
import type { FaultKind } from './kinds.js';

const DOWN_MS = [100, 6_000] as const;

/** Creates a fault that sends SIGKILL to the chosen nodes at the same time. They restart with their disks. */
function killing(
  kind: FaultKind,
  choose: (stage: Stage, random: Parameters<Fault['inject']>[1]) => Promise<readonly RealNode[]>,
): Fault {
  return {
    kind,
    sequence: 'nodes',
    unavailableReason: alwaysAvailable,
    inject: async (stage, random) => {
      const nodes = await choose(stage, random);
      for (const node of nodes) stage.markDown(node);
      const ends = await Promise.all(nodes.map((node) => node.end('SIGKILL')));
      return {
        description: namesOf(nodes),
        lastsMs: random.between(...DOWN_MS),
        heal: async () => {
          for (const node of nodes) node.start();
          for (const node of nodes) {
            await stage.ensureReady(node);
            stage.markUp(node);
          }
          // The exit code is null if a signal ended the process.
          return ends.every((code) => code === null);
        },
      };
    },
  };
}

export const KILLS: readonly Fault[] = [
  killing('kill', async (stage, random) => [await someNode(stage, random)]),
  killing('kill-two', async (stage, random) => shuffled(stage.cluster.nodes, random).slice(0, 2)),
  killing('kill-all', async (stage) => stage.cluster.nodes),
];
