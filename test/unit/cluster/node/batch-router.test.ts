import { expect, it } from 'vitest';
import { BatchRouter } from '../../../../src/cluster/node/proposals/batch-router.js';
import { newWorld, pass } from './parts.js';

it.each([
  { from: 'leader', incarnation: 3, reason: 'gap', resentAt: [0] },
  { from: 'leader', incarnation: 3, reason: 'busy', resentAt: [20] },
  { from: 'leader', incarnation: 2, reason: 'gap', resentAt: [] },
  { from: 'follower', incarnation: 3, reason: 'gap', resentAt: [] },
] as const)(
  'if the $from refuses a batch of incarnation $incarnation with $reason, incarnation 3 resends it after $resentAt ms',
  async ({ from, incarnation, reason, resentAt }) => {
    const world = newWorld();
    const resent: number[][] = [];
    const proposals = {
      incarnation: 3,
      resendFrom: (number: number) => resent.push([number, Math.round(world.now)]),
    };
    const parts = { cluster: { leaderName: 'leader' }, clock: world.clock(0), proposals: () => proposals };
    new BatchRouter(parts as never).batchRefused(from, {
      type: 'batch-refused',
      incarnation,
      resendFrom: 8,
      reason,
    });
    await pass(world, 1_000);
    expect(resent).toEqual(resentAt.map((ms) => [8, ms]));
  },
);
