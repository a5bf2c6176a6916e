import { expect, test } from 'vitest';
import { MembershipError } from '../../../../src/cluster/consensus/index.js';
import type { MembershipChange, ProposalResult } from '../../../../src/cluster/consensus/types.js';
import { bytes, Cluster, type Codec, type Factory, type Node } from './cluster.js';

export function membershipConformance(factory: Factory, codec: Codec): void {
  const three = () => new Cluster({ factory, codec, voters: [1, 2, 3] });
  const change = (node: Node, context: string, ...changes: MembershipChange[]): ProposalResult =>
    node.consensus.proposeMembership({ changes, context: bytes(context) });

  test('a new learner catches up through a snapshot and does not count for a quorum', () => {
    const cluster = three();
    const leader = cluster.elect(1);
    cluster.propose(leader, 'a');
    cluster.add(4, null);
    expect(change(leader, 'hello', { kind: 'add-learner', id: 4 })).toBe('accepted');
    cluster.tick(3);
    expect(leader.consensus.status().snapshotWanted).toBe(true);
    const { term } = leader.consensus.status();
    leader.consensus.compact(
      { index: leader.appliedIndex, term, membership: leader.membership },
      leader.appliedIndex + 1,
    );
    expect(leader.consensus.status().snapshotWanted).toBe(false);
    cluster.tick(5);
    const learner = cluster.node(4);
    expect(learner.consensus.status()).toMatchObject({
      role: 'learner',
      leader: 1,
      commit: leader.consensus.status().commit,
    });
    for (const node of cluster.all) expect(node.membership.learners).toEqual([4]);
    expect(leader.contexts).toEqual(['hello']);

    cluster.crash(2);
    cluster.crash(3);
    leader.consensus.propose([bytes('b')]);
    cluster.settle();
    expect(cluster.commands(leader)).toEqual(['a']);
  });

  test('a promoted learner counts for a quorum, with its vote and with its disk', () => {
    const cluster = new Cluster({ factory, codec, voters: [1, 2, 3], learners: [4] });
    const leader = cluster.elect(1);
    expect(change(leader, '', { kind: 'promote', id: 4 })).toBe('accepted');
    cluster.settle();
    for (const node of cluster.all)
      expect(node.membership).toMatchObject({ voters: [1, 2, 3, 4], learners: [] });
    cluster.crash(3);
    cluster.propose(leader, 'a');
    expect(cluster.commands(cluster.node(4))).toEqual(['a']);
    cluster.elect(4);
  });

  test('a demoted voter with the longest log does not prevent an election', () => {
    const cluster = new Cluster({ factory, codec, voters: [1, 2] });
    const leader = cluster.elect(1);
    expect(change(leader, '', { kind: 'demote', id: 2 })).toBe('accepted');
    cluster.settle();
    leader.syncs = false;
    leader.consensus.propose([bytes('only at the learner')]);
    cluster.settle();
    cluster.crash(1);
    cluster.restart(1);
    leader.syncs = true;
    cluster.settle();
    expect([leader.membership.voters, cluster.node(2).membership.voters]).toEqual([[1, 2], [1]]);
    cluster.tick(100);
    cluster.propose(cluster.leader, 'a');
    for (const node of cluster.all) expect(cluster.commands(node)).toEqual(['a']);
  });

  test('a read that is pending when the leader becomes the only voter is answered, and so is the next one', () => {
    const cluster = new Cluster({ factory, codec, voters: [1, 2] });
    const leader = cluster.elect(1);
    expect(change(leader, '', { kind: 'remove', id: 2 })).toBe('accepted');
    cluster.drain(leader);
    leader.consensus.readIndex('during');
    cluster.settle();
    expect([leader.membership.voters, leader.reads]).toEqual([[1], []]);
    leader.consensus.readIndex('after');
    cluster.tick(10);
    expect(leader.reads.map((read) => read.context)).toEqual(['during', 'after']);
  });

  test('a removed node does not count for a quorum', () => {
    const cluster = three();
    const leader = cluster.elect(1);
    expect(change(leader, '', { kind: 'remove', id: 3 })).toBe('accepted');
    cluster.settle();
    expect(leader.membership.voters).toEqual([1, 2]);
    cluster.propose(leader, 'a');
    expect(leader.consensus.status().progress.map((peer) => peer.id)).toEqual([1, 2]);
    cluster.crash(3);
    cluster.propose(leader, 'b');
    expect(cluster.commands(cluster.node(2))).toEqual(['a', 'b']);
  });

  test('a removed node does not disrupt the remaining nodes', () => {
    const cluster = three();
    const leader = cluster.elect(1);
    const { term } = leader.consensus.status();
    cluster.isolate(3);
    change(leader, '', { kind: 'remove', id: 3 });
    cluster.settle();
    cluster.heal();
    cluster.tick(80);
    expect(leader.consensus.status()).toMatchObject({ role: 'leader', term });
  });

  test('replacing a node uses a joint configuration that ends automatically', () => {
    const cluster = three();
    const leader = cluster.elect(1);
    cluster.crash(3);
    cluster.add(4, null);
    const phases: number[] = [];
    cluster.checkCommit = (node) => phases.push(node.consensus.status().membership.outgoing.length);
    expect(change(leader, 'swap', { kind: 'remove', id: 3 }, { kind: 'add-learner', id: 4 })).toBe(
      'accepted',
    );
    cluster.settle();
    expect(phases).toEqual([0, 3]);
    expect(leader.membership).toEqual({
      voters: [1, 2],
      outgoing: [],
      learners: [4],
      learnersNext: [],
      autoLeave: false,
    });
    expect(leader.contexts).toEqual(['swap', '']);
    expect(cluster.node(2).membership).toEqual(leader.membership);
    expect(leader.consensus.status().membership).toEqual(leader.membership);
  });

  test('the next leader ends a joint configuration if its proposer fails', () => {
    const cluster = new Cluster({ factory, codec, voters: [1, 2, 3, 4] });
    const leader = cluster.elect(1);
    change(leader, '', { kind: 'remove', id: 4 }, { kind: 'add-learner', id: 5 });
    cluster.drain(leader);
    while (cluster.network.length > 0) {
      cluster.deliver(0);
      for (const id of [2, 3, 4]) cluster.drain(cluster.node(id));
    }
    cluster.crash(1);
    cluster.elect(2);
    cluster.tick(3);
    expect(cluster.node(2).membership).toMatchObject({ voters: [1, 2, 3], outgoing: [], learners: [5] });
    expect(cluster.node(3).membership).toEqual(cluster.node(2).membership);
  });

  test('only one membership change is accepted at a time', () => {
    const cluster = three();
    const leader = cluster.elect(1);
    expect(change(leader, '', { kind: 'add-learner', id: 4 })).toBe('accepted');
    expect(change(leader, '', { kind: 'add-learner', id: 5 })).toBe('dropped');
    cluster.settle();
    expect(change(leader, '', { kind: 'add-learner', id: 5 })).toBe('accepted');
    cluster.settle();
    expect(leader.membership.learners).toEqual([4, 5]);
  });

  test('only the leader proposes membership changes', () => {
    const cluster = three();
    cluster.elect(1);
    expect(change(cluster.node(2), '', { kind: 'add-learner', id: 4 })).toBe('not-leader');
  });

  test('invalid changes are rejected with the reason', () => {
    const cluster = new Cluster({ factory, codec, voters: [1, 2], learners: [3] });
    const leader = cluster.elect(1);
    const { lastIndex } = leader.consensus.status();
    const expectRejected = (reason: RegExp, ...changes: MembershipChange[]): void => {
      expect(() => change(leader, '', ...changes)).toThrow(MembershipError);
      expect(() => change(leader, '', ...changes)).toThrow(reason);
    };
    expectRejected(/is not a voter/, { kind: 'demote', id: 3 });
    expectRejected(/is already a member/, { kind: 'add-learner', id: 2 });
    expectRejected(/is already a member/, { kind: 'add-learner', id: 3 });
    expectRejected(/is not a learner/, { kind: 'promote', id: 9 });
    expectRejected(/is already a voter/, { kind: 'promote', id: 2 });
    expectRejected(/is not a member/, { kind: 'remove', id: 9 });
    expectRejected(/appears twice/, { kind: 'remove', id: 2 }, { kind: 'add-learner', id: 2 });
    expectRejected(/last voter/, { kind: 'remove', id: 1 }, { kind: 'remove', id: 2 });
    expectRejected(/not a valid Raft id/, { kind: 'add-learner', id: 0 });
    expectRejected(/not a valid Raft id/, { kind: 'add-learner', id: 1.5 });
    expect(leader.consensus.status().lastIndex).toBe(lastIndex);
  });

  test('the last voter cannot be removed', () => {
    const cluster = new Cluster({ factory, codec, voters: [1] });
    const leader = cluster.elect(1);
    expect(() => change(leader, '', { kind: 'remove', id: 1 })).toThrow(/last voter/);
  });

  test('a leader that removes itself stays leader until the change is committed, then hands over', () => {
    const cluster = three();
    const leader = cluster.elect(1);
    cluster.propose(leader, 'a');
    expect(change(leader, '', { kind: 'remove', id: 1 })).toBe('accepted');
    expect(leader.leads).toBe(true);
    cluster.settle();
    expect(leader.leads).toBe(false);
    cluster.tick(40);
    expect([2, 3]).toContain(cluster.leader.id);
    cluster.propose(cluster.leader, 'b');
    expect(cluster.commands(cluster.node(2))).toEqual(['a', 'b']);
    expect(cluster.leader.membership.voters).toEqual([2, 3]);
  });

  test('a cluster grows from one node to three and shrinks to one', () => {
    const cluster = new Cluster({ factory, codec, voters: [1] });
    const leader = cluster.elect(1);
    cluster.propose(leader, 'a');
    for (const id of [2, 3]) {
      cluster.add(id, null);
      expect(change(leader, '', { kind: 'add-learner', id })).toBe('accepted');
      cluster.settle();
      const { term } = leader.consensus.status();
      leader.consensus.compact(
        { index: leader.appliedIndex, term, membership: leader.membership },
        leader.appliedIndex + 1,
      );
      cluster.tick(4);
      expect(change(leader, '', { kind: 'promote', id })).toBe('accepted');
      cluster.tick(2);
    }
    expect(cluster.node(3).membership.voters).toEqual([1, 2, 3]);
    cluster.propose(leader, 'b');
    for (const id of [2, 3]) {
      expect(change(leader, '', { kind: 'remove', id })).toBe('accepted');
      cluster.tick(2);
      cluster.crash(id);
    }
    cluster.propose(leader, 'c');
    expect(cluster.commands(leader)).toEqual(['a', 'b', 'c']);
  });

  test('a restart continues in a joint configuration', () => {
    const cluster = three();
    const node = cluster.node(1);
    cluster.crash(1);
    const joint = { voters: [1, 2], outgoing: [1, 2, 3], learners: [4], learnersNext: [], autoLeave: true };
    node.disk = { ...node.disk, mark: { index: 1, term: 1, membership: joint } };
    cluster.restart(1);
    expect(node.consensus.status().membership).toEqual(joint);
  });
}
