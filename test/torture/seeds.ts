/**
 * Seeds of the torture tests. TORTURE_SEED=N runs only seed N. TORTURE_MINUTES=M runs further seeds for M minutes after the
 * default ones. These start at TORTURE_FROM if it is set.
 */
const onlySeed = process.env.TORTURE_SEED;
const minutes = Number(process.env.TORTURE_MINUTES ?? 0);

/** A test's time limit in milliseconds. */
export const LIMIT_MS = 240_000 + minutes * 60_000;

/**
 * Yields the seeds 1 to `count`, unless the environment selects others. `share` is the fraction of TORTURE_MINUTES that this test
 * uses.
 */
export function* seeds(count: number, share = 1): Generator<number> {
  if (onlySeed !== undefined) {
    yield Number(onlySeed);
    return;
  }
  for (let seed = 1; seed <= count; seed++) yield seed;
  if (minutes <= 0) return;
  const until = performance.now() + minutes * share * 60_000;
  let seed = Number(process.env.TORTURE_FROM ?? 1_000 + (Date.now() % 1_000_000_000));
  while (performance.now() < until) yield seed++;
}

/** Prints the statistics of a test. */
export function report(title: string, figures: Readonly<Record<string, number>>): void {
  const lines = Object.entries(figures).map(([name, count]) => `  ${String(count).padStart(9)}  ${name}`);
  console.log([title, ...lines].join('\n'));
}
