import { until } from '../../support/real-cluster.js';
import { alwaysAvailable, type Fault, shuffled } from './fault.js';

const MOVE_MS = 5_000;
const CALL_MS = 3_000;

/** Restarts one node after the other with SIGTERM, as an upgrade does. Each restart waits until the previous node is ready. */
export const RESTART: Fault = {
  kind: 'restart',
  sequence: 'nodes',
  unavailableReason: alwaysAvailable,
  inject: async (stage, random) => {
    const nodes = shuffled(stage.cluster.nodes, random);
    return {
      description: `${nodes.map((node) => node.name).join(', then ')}`,
      lastsMs: 0,
      // All restarts happen in `heal`, because each node must be healthy again before the next one stops.
      heal: async () => {
        let orderly = true;
        for (const node of nodes) {
          stage.markDown(node);
          const code = await node.end('SIGTERM');
          if (code !== 0) stage.reportFinding(`${node.name} exited with ${code} after SIGTERM; expected 0`);
          orderly &&= code === 0;
          await stage.ensureReady(node);
          stage.markUp(node);
        }
        return orderly;
      },
    };
  },
};

/** Leadership is transferred to another node. */
export const TRANSFER: Fault = {
  kind: 'transfer',
  sequence: 'beside',
  unavailableReason: alwaysAvailable,
  inject: async (stage, random) => {
    const leader = await stage.leader();
    if (leader === null) return null;
    const target = random.pick(stage.cluster.nodes.filter((node) => node !== leader));
    const client = stage.cluster.client({ only: leader.name, timeoutMs: CALL_MS });
    await client.cluster.transferLeadership(target.name).catch(() => {});
    await client.close();
    return {
      description: `${leader.name} to ${target.name}`,
      lastsMs: 0,
      heal: () =>
        until(MOVE_MS, async () => (await stage.leader()) === target).then(
          () => true,
          () => false,
        ),
    };
  },
};
