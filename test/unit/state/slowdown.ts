/** Limit for an operation that must not search its data. Usual values are near 1; a search of 20,000 sessions gives about 15. */
export const SLOWDOWN_MAX = 5;
/** Number of times that `slowdown` calls each operation. */
export const CALLS = 2_000;
const CALLS_PER_ROUND = 20;

/**
 * Returns how many times longer `large` takes than `small`. The two run in many short, alternating rounds, and only the fastest
 * round of each counts, so that other processes and the garbage collector do not affect the result.
 */
export function slowdown(small: () => unknown, large: () => unknown): number {
  let smallMs = Number.POSITIVE_INFINITY;
  let largeMs = Number.POSITIVE_INFINITY;
  for (let calls = 0; calls < CALLS; calls += CALLS_PER_ROUND) {
    smallMs = Math.min(smallMs, roundMs(small));
    largeMs = Math.min(largeMs, roundMs(large));
  }
  return largeMs / smallMs;
}

function roundMs(operation: () => unknown): number {
  const start = performance.now();
  for (let i = 0; i < CALLS_PER_ROUND; i++) operation();
  return performance.now() - start;
}
