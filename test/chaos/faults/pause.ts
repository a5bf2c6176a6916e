import type { RealNode } from '../../support/real-cluster.js';
import { isStopped, starve } from '../../support/starve.js';
import { alwaysAvailable, type Fault, someNode } from './fault.js';
import type { FaultKind } from './kinds.js';

const STOPPED_MS = [300, 9_000] as const;

/** Creates a fault that stops the process of a node. `begin` returns a function that ends the fault and reports its effect. */
const pausing = (kind: FaultKind, begin: (node: RealNode) => () => boolean): Fault => ({
  kind,
  sequence: 'nodes',
  unavailableReason: alwaysAvailable,
  inject: async (stage, random) => {
    const node = await someNode(stage, random);
    stage.markDown(node);
    const end = begin(node);
    return {
      description: node.name,
      lastsMs: random.between(...STOPPED_MS),
      heal: async () => {
        const stopped = end();
        await stage.ensureReady(node);
        stage.markUp(node);
        return stopped;
      },
    };
  },
});

export const PAUSES: readonly Fault[] = [
  pausing('pause', (node) => {
    node.signal('SIGSTOP');
    return () => {
      const stopped = isStopped(node);
      node.signal('SIGCONT');
      return stopped;
    };
  }),
  pausing('starve', (node) => {
    const { stops, end } = starve(node);
    return () => {
      end();
      return stops() > 0;
    };
  }),
];
