import { expect, it } from 'vitest';
import { FAULT_KINDS, planOf } from '../../simulator/plan.js';

const PLANS = Array.from({ length: 600 }, (_, i) => planOf(i + 1));

it('a seed always gives the same plan', () => {
  expect(planOf(7)).toEqual(planOf(7));
  expect(PLANS.map((plan) => plan.seed)).toEqual(PLANS.map((_, i) => i + 1));
});

it('about a third of the plans have five nodes, and every plan has at least a minute of load and 2,000 operations', () => {
  const five = PLANS.filter(({ nodes }) => nodes === 5).length;
  expect(five / PLANS.length).toBeGreaterThan(0.28);
  expect(five / PLANS.length).toBeLessThan(0.39);
  for (const plan of PLANS) {
    expect([3, 5]).toContain(plan.nodes);
    expect(plan.chaosMs).toBeGreaterThanOrEqual(60_000);
    expect(plan.operations).toBeGreaterThanOrEqual(2_000);
    expect(plan.faults.length).toBeGreaterThan(0);
  }
});

it('every kind of fault is in many plans, and some plans have all kinds', () => {
  for (const kind of FAULT_KINDS)
    expect(PLANS.filter(({ faults }) => faults.includes(kind)).length, kind).toBeGreaterThan(200);
  expect(PLANS.some(({ faults }) => faults.length === FAULT_KINDS.length)).toBe(true);
});

it('more than a third of the plans have the load that reserves jobs ahead', () => {
  expect(PLANS.filter(({ loads }) => loads.includes('ahead')).length / PLANS.length).toBeGreaterThan(0.42);
});

it('about two thirds of the plans have access control', () => {
  const share = PLANS.filter(({ faults }) => faults.includes('revoke')).length / PLANS.length;
  expect(share).toBeGreaterThan(0.64);
  expect(share).toBeLessThan(0.76);
});
