import { expect, it } from 'vitest';
import { SpillScheduler } from '../../../../src/cluster/node/engine/spill-scheduler.js';
import { newWorld, pass } from './parts.js';

it('a failure while jobs move to disk is fatal, and is not repeated', async () => {
  const world = newWorld();
  const failure = new Error('a page cannot be encoded');
  const errors: Error[] = [];
  const spillPages = (): never => {
    throw failure;
  };
  const core = { needsSpilling: true, spillPages } as never;
  new SpillScheduler({ core, clock: world.clock(0), fatal: (error) => errors.push(error) }).check();
  await pass(world, 1_000);
  expect(errors).toEqual([failure]);
});
