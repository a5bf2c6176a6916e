import type { Outcome } from '../sim-runs/cli/messages.js';
import type { SimPlan } from '../simulator/plan.js';
import type { SimViolation } from '../simulator/report.js';

/** The first violation that exposed a mutant. */
export interface Find {
  /** Number of seeds up to and including the one that exposed it. */
  readonly seeds: number;
  readonly violation: SimViolation;
}

export interface Hunted {
  /** First violation of any check; null: the mutant survived. */
  readonly found: Find | null;
  /** First violation in the history of clients and workers; null: none within the seeds that were run. */
  readonly byHistory: Find | null;
  /** Number of seeds that were run. */
  readonly runs: number;
}

export interface HuntOptions {
  readonly plans: readonly SimPlan[];
  /** Number of plans that run at the same time. */
  readonly width: number;
  /** True: continue until the history exposes the mutant too. */
  readonly untilHistory: boolean;
  /** Largest number of runs for `untilHistory` after the mutant was found. Default: no limit. */
  readonly patience?: number;
  /** Only violations of this rule count. Default: all. */
  readonly rule?: string | undefined;
}

/** Runs plans in order until the mutant is found. The result does not depend on the order in which parallel runs finish. */
export async function hunt(
  run: (plan: SimPlan) => Promise<Pick<Outcome, 'violations'>>,
  { plans, width, untilHistory, patience = Infinity, rule }: HuntOptions,
): Promise<Hunted> {
  let found: Find | null = null;
  let byHistory: Find | null = null;
  let runs = 0;
  const isDone = (): boolean =>
    byHistory !== null || (found !== null && (!untilHistory || runs >= found.seeds + patience));
  for (let at = 0; at < plans.length && !isDone(); at += width) {
    const outcomes = await Promise.all(plans.slice(at, at + width).map(run));
    runs += outcomes.length;
    outcomes.forEach((outcome, i) => {
      const violations = outcome.violations.filter((one) => rule === undefined || one.rule === rule);
      const seeds = at + i + 1;
      const [first] = violations;
      if (first === undefined) return;
      found ??= { seeds, violation: first };
      const seen = violations.find(({ foundIn }) => foundIn === 'history');
      if (seen !== undefined && seeds <= found.seeds + patience) byHistory ??= { seeds, violation: seen };
    });
  }
  return { found, byHistory, runs };
}
