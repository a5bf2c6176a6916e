import { expect, it } from 'vitest';
import { planOf } from '../simulator/plan.js';
import { runPlan } from '../simulator/run.js';

it('erasure leaves no marker of a deleted job, with crashes, power losses and spilled jobs', async () => {
  const { violations, states } = await runPlan({
    ...planOf(6),
    nodes: 3,
    chaosMs: 30_000,
    operations: 100,
    faults: ['crash', 'power-loss', 'snapshot'],
    loads: ['erasure'],
  });
  expect(violations).toEqual([]);
  expect(states.erasuresChecked).toBeGreaterThan(5);
  expect(Math.min(states.spilledJobReads!, states.importsChecked!)).toBeGreaterThan(0);
});
