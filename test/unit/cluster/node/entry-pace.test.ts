import { expect, test } from 'vitest';
import { EntryPace } from '../../../../src/cluster/node/proposals/entry-pace.js';

/** Measures 200 entries. A further one is proposed at the time 0. */
function measured(syncMs: number, commitMs: number, pace = new EntryPace()): EntryPace {
  for (let i = 0; i < 200; i++) {
    pace.proposed(1, 0);
    pace.synced(syncMs);
    pace.applied(0, 0);
    pace.applied(1, commitMs);
  }
  pace.proposed(1, 0);
  return pace;
}

test.each([
  ['quick commits', 0.5, 1, [false, true, true, true]],
  ['a slow network', 0.5, 40, [false, false, true, true]],
  ['slow disks', 5, 6, [false, false, false, true]],
])('with %s, a small batch waits behind the right amounts', (_, syncMs, commitMs, expected) => {
  for (const before of [measured(0.5, 1), measured(5, 6)]) {
    const pace = measured(syncMs, commitMs, before);
    expect([200, 1_000, 20_000, 200_000].map((bytes) => pace.shouldWait(200, bytes, 1))).toEqual(expected);
    expect(pace.shouldWait(64 << 10, 200_000, 1)).toBe(false);
  }
});

test('only a small batch waits for a small entry, and not for a late one', () => {
  const pace = measured(0.5, 1);
  expect([pace.shouldWait(5_000, 1_000, 1), pace.shouldWait(200, 1_000, 20)]).toEqual([false, false]);
});
