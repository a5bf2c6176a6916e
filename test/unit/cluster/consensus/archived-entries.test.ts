import { describe, expect, test } from 'vitest';
import { createConsensus, messageFromWire, messageToWire } from '../../../../src/cluster/consensus/index.js';
import { Cluster, type Node } from './cluster.js';

const codec = { toWire: messageToWire, fromWire: messageFromWire };
const ENTRY_TEXT = 'x'.repeat(500);

/** A cluster in which node 3 missed 200 entries. The leader has them only on disk. Two entries fit into a message. */
function fixture() {
  const options = { maxMessageBytes: 1_100, maxInflight: 64 };
  const cluster = new Cluster({ factory: createConsensus, codec, voters: [1, 2, 3], options, keepBytes: 0 });
  const leader = cluster.elect(1);
  cluster.isolate(3);
  for (let i = 0; i < 200; i++) cluster.propose(leader, ENTRY_TEXT);
  leader.consensus.reportUnreachable(3);
  cluster.heal();
  cluster.readBack = 0;
  return { cluster, leader, lagging: cluster.node(3) };
}

/** Delivers one heartbeat between the leader and the lagging node, and nothing else. */
function exchangeHeartbeat(cluster: Cluster, leader: Node, lagging: Node): void {
  leader.consensus.tick();
  cluster.drain(leader);
  while (cluster.network.length > 0) cluster.deliver(0);
  cluster.drain(lagging);
  while (cluster.network.length > 0) cluster.deliver(0);
}

describe('entries read from disk for a lagging follower', () => {
  test('bring the follower up to date', () => {
    const { cluster, leader, lagging } = fixture();
    expect(leader.consensus.status().heldFrom).toBe(leader.consensus.status().lastIndex + 1);
    cluster.tick(3);
    expect(lagging.appliedIndex).toBe(leader.appliedIndex);
    expect(cluster.readBack).toBeGreaterThanOrEqual(200);
    expect(lagging.snapshots).toEqual([]);
  });

  test('are not read for each heartbeat while the disk of the follower hangs', () => {
    const { cluster, lagging } = fixture();
    while (cluster.readBack === 0 || lagging.appliedIndex < 10) {
      if (cluster.network.length === 0) cluster.leader.consensus.tick();
      else cluster.deliver(0);
      for (const node of cluster.all) cluster.drain(node);
    }
    lagging.syncs = false;
    cluster.settle();
    const { readBack } = cluster;
    cluster.tick(20);
    expect(cluster.readBack).toBe(readBack);
  });

  test('are read for only a few messages at a time', () => {
    const { cluster, leader, lagging } = fixture();
    let pieces = 0;
    for (let round = 0; round < 1_000 && lagging.appliedIndex < leader.appliedIndex; round++) {
      if (round % 50 === 0) leader.consensus.tick();
      const before = cluster.readBack;
      cluster.drain(leader);
      const read = cluster.readBack - before;
      // Two entries fit into a message. A read from disk returns three, because it includes the entry that crosses the size
      // limit.
      expect(read).toBeLessThanOrEqual(5 * 3);
      if (read > 0) pieces++;
      if (cluster.network.length > 0) cluster.deliver(0);
      cluster.drain(lagging);
    }
    expect(lagging.appliedIndex).toBe(leader.appliedIndex);
    expect(pieces).toBeGreaterThan(20);
  });

  test('are sent again after all pending messages were lost, and are not read while the follower does not respond', () => {
    const { cluster, leader, lagging } = fixture();
    exchangeHeartbeat(cluster, leader, lagging);
    let lost = 0;
    for (let round = 0; round < 10; round++) {
      cluster.drain(leader);
      cluster.drain(lagging);
      const left = cluster.network.filter(({ wire }) => codec.fromWire(wire).control);
      lost += cluster.network.length - left.length;
      cluster.network = left;
      while (cluster.network.length > 0) cluster.deliver(0);
    }
    expect(lost).toBeGreaterThan(0);
    expect(lost).toBeLessThan(10);
    const { readBack } = cluster;
    for (let i = 0; i < 20; i++) {
      leader.consensus.propose([new Uint8Array(10)]);
      cluster.drain(leader);
      cluster.network = [];
    }
    expect(cluster.readBack).toBe(readBack);
    cluster.tick(10);
    expect(lagging.appliedIndex).toBe(leader.appliedIndex);
  });

  test('make take() throw if the disk fails', () => {
    const { cluster, leader, lagging } = fixture();
    exchangeHeartbeat(cluster, leader, lagging);
    leader.disk.archive.clear();
    lagging.consensus.tick();
    const errorText = (() => {
      for (let i = 0; i < 20; i++) {
        leader.consensus.tick();
        try {
          for (let output = leader.consensus.take(); output !== null; output = leader.consensus.take()) {
            for (const message of output.messages) {
              if (message.to === 3) cluster.arrive({ from: 1, to: 3, wire: codec.toWire(message) });
            }
          }
        } catch (error) {
          return (error as Error).message;
        }
        cluster.drain(lagging);
        while (cluster.network.length > 0) cluster.deliver(0);
      }
      return 'nothing';
    })();
    expect(errorText).toContain('is not on disk');
  });
});

describe('committed entries that are only on disk at a start', () => {
  const LARGE = 'x'.repeat(100_000);

  /** All members write 200 entries of 100 KB, are killed and start again. They have applied no entry since that start. */
  function restarted(voters: readonly number[], keepBytes: number) {
    const cluster = new Cluster({ factory: createConsensus, codec, voters, keepBytes });
    const leader = cluster.elect(1);
    for (let i = 0; i < 200; i++) cluster.propose(leader, `${i} ${LARGE}`);
    cluster.propose(leader, 'last');
    const all = cluster.commands(leader);
    for (const id of voters) cluster.crash(id);
    cluster.network = [];
    for (const id of voters) cluster.restart(id);
    cluster.readBack = 0;
    return { cluster, all };
  }

  test('are applied in order, by one node or three, for any number of entries in memory', () => {
    for (const voters of [[1], [1, 2, 3]]) {
      for (const keepBytes of [0, 1_000_000, Number.POSITIVE_INFINITY]) {
        const { cluster, all } = restarted(voters, keepBytes);
        const status = cluster.node(1).consensus.status();
        expect(status.lastIndex - status.heldFrom < 20).toBe(keepBytes < Number.POSITIVE_INFINITY);
        cluster.elect(1);
        for (const node of cluster.all) expect(cluster.commands(node)).toEqual(all);
        expect(cluster.readBack > 180).toBe(keepBytes < Number.POSITIVE_INFINITY);
        cluster.propose(cluster.node(1), 'more');
        expect(cluster.commands(cluster.node(1)).at(-1)).toBe('more');
      }
    }
  });

  test('are read in pieces, each after the previous piece was applied', () => {
    const { cluster } = restarted([1, 2, 3], 0);
    const { consensus } = cluster.node(2);
    let pieces = 0;
    for (;;) {
      const committed = consensus.take()?.committed ?? [];
      if (committed.length === 0) break;
      pieces++;
      expect(cluster.readBack).toBeLessThan(pieces * 45);
      for (let again = 0; again < 3; again++) expect(consensus.take()?.committed ?? []).toEqual([]);
      consensus.applied(committed[0]!.index);
      expect(consensus.take()).toBeNull();
      consensus.applied(committed.at(-1)!.index);
    }
    expect(pieces).toBeGreaterThan(4);
    expect(consensus.status().applied).toBe(consensus.status().commit);
    expect(consensus.status().applied).toBeGreaterThan(200);
  });

  test('prevent a campaign if they contain an unapplied membership change, which is detected without reading them', () => {
    const cluster = new Cluster({ factory: createConsensus, codec, voters: [1, 2, 3], keepBytes: 0 });
    const leader = cluster.elect(1);
    for (let i = 0; i < 150; i++) cluster.propose(leader, LARGE);
    expect(
      leader.consensus.proposeMembership({
        changes: [{ kind: 'remove', id: 3 }],
        context: new Uint8Array(0),
      }),
    ).toBe('accepted');
    cluster.settle();
    cluster.propose(leader, 'after the change');
    cluster.propose(leader, 'last');
    cluster.crash(2);
    cluster.restart(2);
    cluster.network = [];
    cluster.readBack = 0;
    const { consensus } = cluster.node(2);
    consensus.campaign();
    for (let i = 0; i < 30; i++) consensus.tick();
    expect(consensus.status().role).toBe('follower');
    expect(cluster.readBack).toBe(0);
    expect(cluster.logged.at(-1)).toContain('a membership change is not applied yet');
    cluster.crash(1);
    cluster.drain(cluster.node(2));
    expect(consensus.status().membership.voters).toEqual([1, 2]);
    consensus.campaign();
    expect(consensus.status().role).toBe('candidate');
  });

  test('make take() throw if the disk fails', () => {
    const { cluster } = restarted([1], 0);
    const { consensus, disk } = cluster.node(1);
    disk.archive.delete(60);
    expect(() => {
      for (;;) consensus.applied(consensus.take()!.committed.at(-1)!.index);
    }).toThrow('entry 60 is not on disk');
  });
});
