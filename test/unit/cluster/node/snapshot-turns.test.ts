import { beforeEach, describe, expect, it } from 'vitest';
import type { SnapshotStage } from '../../../../src/cluster/node/known/status.js';
import { SnapshotTurns } from '../../../../src/cluster/node/snapshots/snapshot-turns.js';
import { status } from './parts.js';

const NAMES = ['n1', 'n2', 'n3'];

/** Goal: snapshots slow only one node at a time, so that a majority always answers at its usual speed. */
describe('nodes with a due snapshot', () => {
  let turns: SnapshotTurns[];
  let stages: SnapshotStage[];
  let unreachable: string[];
  let sick: string;

  /** Every node sees at once whether the others are due for a snapshot or taking one. Nodes in `unreachable` have no connection. */
  beforeEach(() => {
    unreachable = [];
    sick = '';
    stages = NAMES.map(() => 'none');
    turns = NAMES.map(
      (ownName, i) =>
        new SnapshotTurns({
          cluster: { ownName, peerNames: NAMES.filter((name) => name !== ownName) },
          board: {
            of: (name) => ({
              status: status({ snapshot: stages[NAMES.indexOf(name)]!, rejectsCalls: name === sick }),
              atMs: 0,
            }),
            reachableSince: (name) => (unreachable.includes(name) ? 0 : 1),
          },
          changed: () => {
            stages[i] = turns[i]!.stage;
          },
        }),
    );
  });

  /** Asks every node. `share`: log bytes since the last snapshot, divided by the bytes at which a snapshot is due. */
  const mayTake = (share: number): boolean[] => turns.map((one) => one.mayTake(share));

  it('take it one after the other, in the order of their names', () => {
    expect(mayTake(0.99)).toEqual([false, false, false]);
    expect(mayTake(1)).toEqual([true, false, false]);
    turns[0]!.begin();
    expect(stages).toEqual(['taking', 'none', 'none']);
    expect(turns[1]!.mayTake(1.1)).toBe(false);
    expect(turns[2]!.mayTake(1.1)).toBe(false);
    expect(stages).toEqual(['taking', 'due', 'due']);
    turns[0]!.end();
    expect(turns[2]!.mayTake(1.2)).toBe(false);
    expect(turns[1]!.mayTake(1.2)).toBe(true);
    turns[1]!.begin();
    expect(turns[2]!.mayTake(1.3)).toBe(false);
    turns[1]!.end();
    expect(turns[2]!.mayTake(1.3)).toBe(true);
  });

  it('do not wait for another waiting node whose name sorts after their own', () => {
    turns[1]!.begin();
    expect(turns[0]!.mayTake(1.1)).toBe(false);
    expect(turns[2]!.mayTake(1.1)).toBe(false);
    turns[1]!.end();
    expect(stages).toEqual(['due', 'none', 'due']);
    expect(turns[0]!.mayTake(1.1)).toBe(true);
  });

  it('do not wait for a node that cannot be reached', () => {
    turns[0]!.begin();
    unreachable = ['n1'];
    expect(turns[1]!.mayTake(1.1)).toBe(true);
  });

  it('do not wait for a sick node, but for each other', () => {
    turns[0]!.begin();
    sick = 'n1';
    expect(turns[1]!.mayTake(1.1)).toBe(true);
    turns[1]!.begin();
    expect(turns[2]!.mayTake(1.1)).toBe(false);
  });

  it('stop waiting if their state was replaced by a snapshot of another node', () => {
    turns[0]!.begin();
    turns[1]!.mayTake(1.2);
    expect(stages[1]).toBe('due');
    expect(turns[1]!.mayTake(0)).toBe(false);
    expect(stages[1]).toBe('none');
    turns[0]!.end();
    expect(turns[2]!.mayTake(1.2)).toBe(true);
  });

  it('stop waiting when the log has 1.5 times the size at which the snapshot was due', () => {
    turns[0]!.begin();
    expect(turns[1]!.mayTake(1.49)).toBe(false);
    expect(turns[1]!.mayTake(1.5)).toBe(true);
  });

  it('report once that they wait, once that they begin and once that they have finished', () => {
    let changes = 0;
    const one = new SnapshotTurns({
      cluster: { ownName: 'n2', peerNames: ['n1'] },
      board: { of: () => ({ status: status({ snapshot: 'taking' }), atMs: 0 }), reachableSince: () => 1 },
      changed: () => changes++,
    });
    for (let i = 0; i < 10; i++) one.mayTake(1.2);
    expect(changes).toBe(1);
    one.begin();
    one.end();
    one.end();
    expect(changes).toBe(3);
  });
});
