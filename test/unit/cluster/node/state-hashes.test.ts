import { describe, expect, it } from 'vitest';
import { StateHashes } from '../../../../src/cluster/node/replication/state-hashes.js';
import { status } from './parts.js';

describe('state hashes', () => {
  it('rule: replicated inputs - hashes are compared at equal indexes only', () => {
    const hashes = new StateHashes(
      () => 'aa',
      () => false,
    );
    hashes.idle(10);
    expect(hashes.compare('n2', status({ hashIndex: 11, hash: 'bb' }))).toBeNull();
    expect(hashes.compared).toBe(0);
    expect(hashes.compare('n2', status({ hashIndex: 10, hash: 'aa' }))).toBeNull();
    expect(hashes.compared).toBe(1);
  });

  it('that differ are reported with the hashes of all nodes at that index', () => {
    const hashes = new StateHashes(
      () => 'aa',
      () => false,
    );
    hashes.idle(10);
    hashes.compare('n2', status({ hashIndex: 10, hash: 'aa' }));
    const found = hashes.compare('n3', status({ hashIndex: 10, hash: 'bb' }));
    expect(found?.own).toBe('aa');
    expect([...found!.others]).toEqual([
      ['n2', 'aa'],
      ['n3', 'bb'],
    ]);
    expect(hashes.disagreement).toBe(found);
  });

  it('that agree later clear the disagreement, which is counted once', () => {
    const hashes = new StateHashes(
      () => 'aa',
      () => false,
    );
    hashes.idle(10);
    hashes.compare('n2', status({ hashIndex: 10, hash: 'bb' }));
    hashes.compare('n2', status({ hashIndex: 10, hash: 'bb' }));
    hashes.idle(20);
    hashes.compare('n2', status({ hashIndex: 20, hash: 'aa' }));
    expect(hashes.disagreement).toBeNull();
    expect(hashes.disagreements).toBe(1);
  });

  it('rule: replicated inputs - the state is hashed at fixed indexes', () => {
    let taken = 0;
    const hashes = new StateHashes(
      () => String(++taken),
      () => false,
    );
    for (let index = 1; index <= 40_000; index++) hashes.applied(index);
    expect(taken).toBe(2);
    expect(hashes.newest.index).toBe(32_768);
  });
});
