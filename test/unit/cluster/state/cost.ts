import { Session } from 'node:inspector/promises';
import { setFlagsFromString } from 'node:v8';

/**
 * Highest `costRatio` for an operation that must not scan all its data. It leaves room for logarithmic cost, as in a heap or a
 * binary search.
 */
export const COST_RATIO_MAX = 3;
/** Number of times that `costRatio` runs each operation. */
export const RUNS = 200;

// Optimised code does not count all calls, so the counts would depend on the moment of each compilation.
setFlagsFromString('--no-opt');
setFlagsFromString('--no-maglev');
// V8 counts the blocks of a function only if counting was started before the function's first call.
const session = new Session();
session.connect();
await session.post('Profiler.enable');
await session.post('Profiler.startPreciseCoverage', { callCount: true, detailed: true });

/**
 * Returns how many times more blocks of code (functions, branches, loop bodies) `large` executes in `src/cluster/state` than `small`.
 * Unlike a duration, this count does not depend on the load of the machine.
 */
export async function costRatio(small: () => unknown, large: () => unknown): Promise<number> {
  return (await blocksOf(large)) / (await blocksOf(small));
}

async function blocksOf(operation: () => unknown): Promise<number> {
  // Taking the counts resets them.
  await session.post('Profiler.takePreciseCoverage');
  for (let i = 0; i < RUNS; i++) operation();
  const { result } = await session.post('Profiler.takePreciseCoverage');
  return result
    .filter(({ url }) => url.includes('/src/cluster/state/'))
    .flatMap(({ functions }) => functions)
    .flatMap(({ ranges }) => ranges)
    .reduce((sum, { count }) => sum + count, 0);
}
