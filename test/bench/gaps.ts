import { sorted } from './gauge.js';

/** Submission `i` was sent at the time `at[i]` and acknowledged `waits[i]` later. Both are in milliseconds. */
export interface Submissions {
  readonly at: readonly number[];
  readonly waits: readonly number[];
}

/**
 * Longest time without an acknowledgement between `from` and `to`, in milliseconds. A gap that begins before `from` or ends after
 * `to` counts in full.
 */
export function longestGap({ at, waits }: Submissions, from: number, to: number): number {
  const times = sorted(at.map((sent, i) => sent + waits[i]!));
  let last = times.findLast((time) => time <= from) ?? from;
  let longest = 0;
  for (const time of times) {
    if (time <= last) continue;
    longest = Math.max(longest, time - last);
    last = time;
    if (time > to) break;
  }
  return Math.max(longest, to - last);
}
