import { byTier, FRESH_SEED, ONLY_SEED, seeds as tierSeeds } from '../support/tier.js';

/** Time for further seeds after the usual ones, summed over all torture tests. */
const minutes = Number(process.env.TORTURE_MINUTES ?? byTier(0, 20));

/** A test's time limit in milliseconds. */
export const LIMIT_MS = (30 + minutes) * 60_000;

/** Yields the seeds 1 to `count`, and then fresh ones for the fraction `share` of the time for further seeds. */
export function* seeds(count: number, share = 1): Generator<number> {
  yield* tierSeeds(count, 0);
  if (ONLY_SEED !== undefined) return;
  const until = performance.now() + minutes * share * 60_000;
  let seed = FRESH_SEED ?? 1_000 + (Date.now() % 1_000_000_000);
  while (performance.now() < until) yield seed++;
}

/** Prints the statistics of a test. */
export function report(title: string, figures: Readonly<Record<string, number>>): void {
  const lines = Object.entries(figures).map(([name, count]) => `  ${String(count).padStart(9)}  ${name}`);
  console.log([title, ...lines].join('\n'));
}
