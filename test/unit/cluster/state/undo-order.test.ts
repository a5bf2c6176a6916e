import { expect, it } from 'vitest';
import { cancel } from '../../../../src/cluster/state/commands/jobs.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import { failure, restored, run } from './failure-fixture.js';
import { complete } from './fixture.js';
import { idOf, settle, take } from './flow-fixture.js';
import { atStepLevel, createGroup, member, on } from './group-fixture.js';

function cancelledShipping(graceMs: number) {
  const f = atStepLevel();
  f.do((b) => b.level(SINCE.undoAwaitsTurn));
  createGroup(f, 'order', { keep: true, fingerprint: 'order' });
  const charge = member(f, 'order');
  const ship = member(f, 'order', on(f, charge));
  const refund = member(f, 'order', on(f, ship, 'undo'));
  take(f, 1);
  run(f, cancel({ namespace: 'default', id: idOf(f, ship), reason: 'withdrawn', graceMs }));
  return { f, charge, ship, refund };
}

it.each([
  [complete, 'CANCELLED', 'queued'],
  [failure('declined'), 'SKIPPED', 'cancelled'],
])('the undo of a cancelled step waits for the predecessors of that step (%#)', (outcome, code, undo) => {
  const { f, charge, ship, refund } = cancelledShipping(1_000);
  for (const one of [restored(f), f]) {
    one.advance(60_000);
    expect([one.core.job(ship)!.cancelRequested, one.state(refund)]).toEqual([true, 'scheduled']);
    settle(one, charge, outcome);
    expect([one.core.job(ship)!.error?.code, one.state(refund)]).toEqual([code, undo]);
  }
});

it('a cancellation without a grace period ends the step at once', () => {
  const { f, ship } = cancelledShipping(0);
  expect(f.state(ship)).toBe('cancelled');
});
