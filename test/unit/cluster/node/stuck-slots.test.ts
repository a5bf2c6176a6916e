import { expect, it } from 'vitest';
import { StuckSlots } from '../../../../src/cluster/node/known/stuck-slots.js';

it('the worker with the most stuck slots is named first', () => {
  const core = { session: (id: number) => ({ name: `w${id}` }) };
  const stuck = new StuckSlots(core as never, { all: () => [] } as never);
  for (const [session, slots] of [1, 5, 2].entries()) stuck.set(session, slots);
  expect(stuck.among(() => true)).toEqual({ slots: 8, workers: ['w1', 'w2', 'w0'] });
});
