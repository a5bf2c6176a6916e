import { expect, test } from 'vitest';
import { Scaling, type Use } from '../../../../src/tools/agent/process/scaling.js';

/** Returns the sizes during 13 seconds, from `size` on. */
function sizes(
  size: number,
  use: Use,
  waiting: (second: number) => number | undefined,
  canGrow = true,
): string {
  const scaling = new Scaling();
  const seen = new Set([size]);
  for (let second = 0, now = size; second < 13; second++) {
    const sample = { size: now, canGrow, uses: Array(now).fill(use), waiting: waiting(second) };
    now = scaling.next({ min: 2, max: 8, downAfterMs: 5_000 }, sample, second * 1_000);
    seen.add(now);
  }
  return [...seen].join(' ');
}

test.each([
  ['a backlog', '2 3 5 8', sizes(2, 'busy', () => 100)],
  ['one waiting job at a time', '2 3 4 5 6 7 8', sizes(2, 'unknown', () => 1)],
  ['short peaks', '4', sizes(4, 'busy', (second) => second % 3)],
  ['a backlog while copies crash', '2', sizes(2, 'busy', () => 100, false)],
  ['jobs that spare copies do not get', '8 5 3', sizes(8, 'spare', () => 100)],
  ['no backlog', '4 2', sizes(4, 'idle', () => 0)],
  ['busy copies without a backlog', '4', sizes(4, 'busy', () => 0)],
  ['busy copies and an unknown backlog', '2 3 5 8', sizes(2, 'busy', () => undefined)],
  ['no knowledge', '4', sizes(4, 'unknown', () => undefined)],
])('%s gives the sizes %s', (_, expected, actual) => {
  expect(actual).toBe(expected);
});
