import { describe, expect, it } from 'vitest';
import { FAULT_KINDS, type FaultKind, planOf, type SimPlan } from '../simulator/plan.js';
import type { RunReport } from '../simulator/report.js';
import { runPlan } from '../simulator/run.js';
import { everyNth } from '../support/tier.js';

/** Each kind of fault occurs in a working cluster and has an effect. cluster.test.ts mixes the kinds. */

/** Largest number of seeds per fault. A test stops at the first seed with which the fault has an effect. */
const SEEDS = 8;

function planFor(kind: FaultKind, seed: number): SimPlan {
  return { ...planOf(seed), nodes: 3, chaosMs: 12_000, operations: 200, faults: [kind], loads: [] };
}

describe.each(everyNth(FAULT_KINDS, 3))('the fault %s', (kind) => {
  it('is injected, has an effect, and violates no guarantee', async () => {
    const reports: RunReport[] = [];
    for (let seed = 1; seed <= SEEDS && !reports.some(({ faults }) => faults[kind].effective > 0); seed++) {
      const report = await runPlan(planFor(kind, seed));
      expect(report.violations, `seed ${seed}`).toEqual([]);
      const others = Object.entries(report.faults).filter(
        ([name, { injected }]) => name !== kind && injected > 0,
      );
      expect(others).toEqual([]);
      reports.push(report);
    }
    const sum = (of: 'injected' | 'effective'): number =>
      reports.reduce((total, { faults }) => total + faults[kind][of], 0);
    expect(sum('injected')).toBeGreaterThan(0);
    expect(sum('effective')).toBeGreaterThan(0);
    expect(sum('effective')).toBeLessThanOrEqual(sum('injected'));
  });
});
