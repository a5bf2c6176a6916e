import type { SimPlan } from '../../simulator/plan.js';
import type { Outcome } from './messages.js';

const SMALLEST = { chaosMs: 1_000, operations: 50, nodes: 3 } as const;

export interface Shrunk {
  readonly plan: SimPlan;
  readonly violations: Outcome['violations'];
  readonly runs: number;
}

/**
 * Searches for the smallest plan that still violates `rule`. Runs smaller plans, `width` at a time, until none of them fails or
 * `runsMax` runs were made. The result does not depend on the order in which parallel runs finish.
 */
export async function shrink(
  failed: Pick<Outcome, 'plan' | 'violations'>,
  rule: string,
  run: (plan: SimPlan) => Promise<Pick<Outcome, 'violations'>>,
  { width, runsMax }: { readonly width: number; readonly runsMax: number },
): Promise<Shrunk> {
  let { plan, violations } = failed;
  let runs = 0;
  const tried = new Set<string>();
  const next = (): SimPlan[] =>
    smaller(plan)
      .filter((one) => !tried.has(JSON.stringify(one)))
      .slice(0, Math.min(width, runsMax - runs));
  for (let plans = next(); plans.length > 0; plans = next()) {
    for (const one of plans) tried.add(JSON.stringify(one));
    runs += plans.length;
    const outcomes = await Promise.all(plans.map(run));
    const at = outcomes.findIndex((outcome) => outcome.violations.some((one) => one.rule === rule));
    if (at < 0) continue;
    plan = plans[at]!;
    violations = outcomes[at]!.violations;
  }
  return { plan, violations, runs };
}

/** Returns the plans that are smaller by one step, in the order in which they are tried. */
export function smaller(plan: SimPlan): SimPlan[] {
  const plans: SimPlan[] = [];
  const addIfSmaller = (
    field: 'chaosMs' | 'operations' | 'nodes' | 'clients' | 'workers',
    value: number,
  ): void => {
    if (value < plan[field]) plans.push({ ...plan, [field]: value });
  };
  for (const faults of fewer(plan.faults)) plans.push({ ...plan, faults });
  addIfSmaller('chaosMs', Math.max(SMALLEST.chaosMs, Math.floor(plan.chaosMs / 2)));
  addIfSmaller('operations', Math.max(SMALLEST.operations, Math.floor(plan.operations / 2)));
  addIfSmaller('nodes', SMALLEST.nodes);
  for (const field of ['clients', 'workers'] as const) {
    const values = new Set([1, Math.floor(plan[field] / 2), plan[field] - 1]);
    for (const value of values) if (value >= 1) addIfSmaller(field, value);
  }
  for (const loads of fewer(plan.loads)) plans.push({ ...plan, loads });
  return plans;
}

/** Returns shorter lists: the empty list, both halves if there are more than three items, and each list that lacks one item. */
function fewer<T>(items: readonly T[]): (readonly T[])[] {
  if (items.length === 0) return [];
  const middle = items.length >> 1;
  const halves = items.length > 3 ? [items.slice(0, middle), items.slice(middle)] : [];
  const oneLess = items.length > 1 ? items.map((one) => items.filter((other) => other !== one)) : [];
  return [[], ...halves, ...oneLess];
}
