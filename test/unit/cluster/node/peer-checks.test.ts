import { expect, it } from 'vitest';
import { PeerChecks, type PeerChecksParts } from '../../../../src/cluster/node/replication/peer-checks.js';
import { World } from '../../../simulator/world.js';
import { status } from './parts.js';

/** The peer has recorded more entries for this node than its log has, and finds no conflict, as a node of 0.7.0 may. */
function setsDataAside(ownConflict: number): boolean {
  let isRolledBack = false;
  const checks = new PeerChecks({
    clock: new World(1).clock(0),
    log: { error() {} },
    transport: { hello: () => ({ diskId: 'disk' }) },
    consensus: { status: () => ({ lastIndex: 10 }) },
    history: { writeSoon() {}, peerApplied() {}, appliedBy: () => 0, conflictWith: () => ownConflict },
    rolledBack: () => {
      isRolledBack = true;
    },
  } as unknown as PeerChecksParts);
  checks.connected('n1');
  checks.check('n1', status({ lastIndex: 50 }));
  checks.answered('n1', { applied: 50, conflict: 0 });
  expect(checks.isTrusted('n1')).toBe(false);
  return isRolledBack;
}

it('a node that has found a conflict keeps its data, even if the peer has found only an old copy', () => {
  expect([setsDataAside(0), setsDataAside(8)]).toEqual([true, false]);
});

it('a status or an answer that arrives after the end of its connection has no effect', () => {
  const checks = new PeerChecks({
    transport: { hello: () => null },
    history: { writeSoon() {} },
  } as unknown as PeerChecksParts);
  checks.connected('n1');
  checks.lost('n1');
  expect(checks.check('n1', status())).toEqual({ applied: 0, conflict: 0 });
  checks.answered('n1', { applied: 0, conflict: 0 });
  expect([checks.hasStatus('n1'), checks.isTrusted('n1')]).toEqual([false, false]);
});
