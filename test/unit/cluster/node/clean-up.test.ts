import { expect, test } from 'vitest';
import { CleanUp } from '../../../../src/cluster/node/engine/clean-up.js';

test('after a short peak of its memory, a leader makes room for 30 s', () => {
  const memory = { ownShare: 0 };
  const proposedAt: number[] = [];
  let nowMs = 0;
  const cleanUp = new CleanUp({
    core: {
      level: 7,
      settings: { functionsMax: 100, erasureDeadlineMs: 0 },
      counts: () => ({ functions: 1 }),
    } as never,
    clock: { monotonicMs: () => nowMs } as never,
    memory,
    isDiskShort: () => false,
    propose: () => proposedAt.push(nowMs),
  });
  for (; nowMs < 60_000; nowMs += 200) {
    memory.ownShare = nowMs === 5_400 ? 0.7 : 0.5;
    cleanUp.check();
  }
  expect(proposedAt).toEqual(Array.from({ length: 30 }, (_, i) => 6_000 + i * 1_000));
});

test.each([
  { isApplied: true, seconds: [50, 100, 150] },
  { isApplied: false, seconds: [50, 63, 76, 89, 102, 115, 128, 141] },
])(
  'with a deadline of 100 s, a leader requests erasures at $seconds s (applied: $isApplied)',
  ({ isApplied, seconds }) => {
    const erasure = { wall: 0 };
    const proposedAt: number[] = [];
    let nowMs = 0;
    const cleanUp = new CleanUp({
      core: {
        level: 10,
        wall: 0,
        erasure,
        settings: { functionsMax: 100, erasureDeadlineMs: 100_000 },
        counts: () => ({ functions: 1 }),
      } as never,
      clock: { monotonicMs: () => nowMs, wallMs: () => nowMs } as never,
      memory: { ownShare: 0 },
      isDiskShort: () => false,
      propose: () => {
        proposedAt.push(nowMs / 1_000);
        if (isApplied) erasure.wall = nowMs;
      },
    });
    for (; nowMs <= 150_000; nowMs += 200) cleanUp.check();
    expect(proposedAt).toEqual(seconds);
  },
);
