import { describe, expect, it } from 'vitest';
import { FAULT_KINDS, planOf, type SimPlan } from '../../simulator/plan.js';
import type { SimViolation } from '../../simulator/report.js';
import { shrink, smaller } from './shrink.js';

const [ONE, OTHER] = FAULT_KINDS;
const START: SimPlan = {
  ...planOf(17),
  nodes: 5,
  chaosMs: 64_000,
  operations: 2_000,
  clients: 9,
  workers: 7,
  faults: FAULT_KINDS,
};
const lost: SimViolation = { foundIn: 'history', rule: 'lost', text: 'a job is lost' };
const early: SimViolation = { foundIn: 'history', rule: 'early', text: 'a job began early' };
const failed = { plan: START, violations: [lost] };

/** Simulates a defect that needs at least three clients, one kind of fault and eight seconds. */
const loses = (plan: SimPlan): boolean =>
  plan.clients >= 3 && plan.faults.includes(ONE) && plan.chaosMs >= 8_000;

describe('shrink', () => {
  it('finds a smallest plan that still fails', async () => {
    const run = async (plan: SimPlan) => ({ violations: loses(plan) ? [lost] : [] });
    const found = await shrink(failed, 'lost', run, { width: 2, runsMax: 500 });
    expect(found.plan).toEqual({
      ...START,
      loads: [],
      nodes: 3,
      clients: 3,
      workers: 1,
      operations: 50,
      chaosMs: 8_000,
      faults: [ONE],
    });
    expect(found.violations).toEqual([lost]);
    // No plan that is one step smaller fails.
    expect(smaller(found.plan).filter(loses)).toEqual([]);
  });

  it('ignores smaller plans that violate another rule', async () => {
    const run = async () => ({ violations: [early] });
    const found = await shrink(failed, 'lost', run, { width: 4, runsMax: 500 });
    expect(found).toMatchObject({ plan: START, violations: [lost] });
  });

  it('stops after the given number of runs', async () => {
    let runs = 0;
    const run = async () => {
      runs += 1;
      return { violations: [lost] };
    };
    const found = await shrink(failed, 'lost', run, { width: 4, runsMax: 7 });
    expect(runs).toBe(7);
    expect(found.runs).toBe(7);
    expect(found.plan).not.toEqual(START);
  });

  it('finds the same plan in whatever order the runs finish', async () => {
    const plans: SimPlan[] = [];
    for (const backwards of [false, true]) {
      // Runs finish in the order in which they started, or in reverse order.
      const answers: (() => void)[] = [];
      const run = (plan: SimPlan) =>
        new Promise<{ violations: SimViolation[] }>((resolve) => {
          answers.push(() => resolve({ violations: plan.faults.includes(OTHER) ? [] : [lost] }));
          if (answers.length === 1) {
            queueMicrotask(() => {
              const all = answers.splice(0);
              for (const answer of backwards ? all.reverse() : all) answer();
            });
          }
        });
      plans.push((await shrink(failed, 'lost', run, { width: 3, runsMax: 200 })).plan);
    }
    expect(plans[0]).toEqual(plans[1]);
  });
});
