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
