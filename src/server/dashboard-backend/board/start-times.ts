export const BUCKETS = 32;
/** Upper bound of the first bucket. Each further bound is twice the previous one; the last is about three days. */
const FIRST_US = 128;

/** Histogram of the times to start at the workers of this node, since its start. */
export class StartTimes {
  readonly counts = new Float64Array(BUCKETS);

  add(microseconds: number): void {
    this.counts[32 - Math.clz32(Math.min(microseconds / FIRST_US, 2 ** (BUCKETS - 2)))]! += 1;
  }
}

/** Estimates a quantile in milliseconds, by linear interpolation within its bucket. NaN for an empty histogram. */
export function quantileMs(counts: readonly number[], share: number): number {
  let rank = share * counts.reduce((sum, count) => sum + count, 0);
  for (const [bucket, count] of counts.entries()) {
    if (count > 0 && rank <= count) {
      const upper = FIRST_US * 2 ** bucket;
      const lower = bucket === 0 ? 0 : upper / 2;
      return (lower + ((upper - lower) * rank) / count) / 1_000;
    }
    rank -= count;
  }
  return Number.NaN;
}
