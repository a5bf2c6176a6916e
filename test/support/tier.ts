/**
 * How much a test does in each tier (docs/internals/tests.md). `TEST_LONG=N` selects the long tier, with N as the first of its
 * additional seeds. `TEST_SEED=N` repeats one seed.
 */

function numberIn(variable: string): number | undefined {
  const text = process.env[variable];
  if (text === undefined || text === '') return undefined;
  if (!/^-?\d+$/.test(text)) throw new Error(`${variable} must be a whole number, not "${text}"`);
  return Number(text);
}

/** First additional seed of the long tier; undefined in the other tiers. */
export const FRESH_SEED = numberIn('TEST_LONG');

/** Not exported, because only its tag decides whether a test runs. */
const IS_LONG = FRESH_SEED !== undefined;

/** The only seed to run; undefined: all. */
export const ONLY_SEED = numberIn('TEST_SEED');

/** Seed for fast-check. */
export const PROPERTY_SEED = ONLY_SEED ?? FRESH_SEED ?? 1;

/** Returns `long` in the long tier, otherwise `usual`. Both must reach the limit or state that the test is about. */
export function byTier<T>(usual: T, long: T): T {
  return IS_LONG ? long : usual;
}

/** Returns every `n`th of the cases, beginning at `offset`, and in the long tier all. Different offsets share out a matrix. */
export function everyNth<T>(cases: readonly T[], n: number, offset = 0): T[] {
  return cases.filter((_, i) => IS_LONG || i % n === offset % n);
}

/** Returns the seeds 1 to `count`, and in the long tier `more` fresh ones after them. */
export function seeds(count: number, more: number): number[] {
  if (ONLY_SEED !== undefined) return [ONLY_SEED];
  const range = (first: number, length: number): number[] => Array.from({ length }, (_, i) => first + i);
  return [...range(1, count), ...(FRESH_SEED === undefined ? [] : range(FRESH_SEED, more))];
}
