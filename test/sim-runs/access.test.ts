import { describe, expect, it } from 'vitest';
import type { SimCluster } from '../simulator/cluster.js';
import { ACCESS_FAULTS, planOf, type SimPlan } from '../simulator/plan.js';
import { runPlan } from '../simulator/run.js';

function planWith(chaosMs: number, faults: SimPlan['faults']): SimPlan {
  return { ...planOf(1), nodes: 3, clients: 2, workers: 4, operations: 100, chaosMs, faults, loads: [] };
}

/** Makes the gate of each node keep its decisions for callers that it already knows. */
function hideAccessChanges(cluster: SimCluster): void {
  for (const { node } of cluster.nodes) {
    Object.defineProperty(node!.accessSource, 'revision', { value: node!.accessSource.revision });
  }
}

describe('a cluster with access control', () => {
  it('violates no guarantee if permissions end during partitions, restarts and snapshots', async () => {
    const plan = planWith(30_000, ['crash', 'partition', 'snapshot', ...ACCESS_FAULTS]);
    const { violations, faults, acknowledged } = await runPlan(plan);
    expect(violations).toEqual([]);
    expect(acknowledged).toBeGreaterThan(50);
    expect(ACCESS_FAULTS.reduce((sum, kind) => sum + faults[kind].effective, 0)).toBeGreaterThan(2);
  });

  it('fails the checks if the gates miss revocations', async () => {
    const { violations } = await runPlan(planWith(15_000, ['revoke']), { beforeFaults: hideAccessChanges });
    expect(violations.map(({ rule }) => rule)).toContain('revoked-read');
  });
});
