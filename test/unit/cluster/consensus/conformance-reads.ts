import { expect, test } from 'vitest';
import { bytes, Cluster, type Codec, type Factory } from './cluster.js';

export function readConformance(factory: Factory, codec: Codec): void {
  const three = () => new Cluster({ factory, codec, voters: [1, 2, 3] });

  test('a read without a known leader is rejected', () => {
    expect(three().node(1).consensus.readIndex('r')).toBe(false);
  });

  test('a read at any node returns an index that includes all earlier commits', () => {
    const cluster = three();
    const leader = cluster.elect(1);
    cluster.propose(leader, 'a');
    for (const node of cluster.all) {
      expect(node.consensus.readIndex('r')).toBe(true);
      cluster.settle();
      expect(node.reads).toEqual([{ context: 'r', index: leader.consensus.status().commit }]);
    }
  });

  test('a read that starts while a request is pending waits for the next request', () => {
    const cluster = three();
    const leader = cluster.elect(1);
    const follower = cluster.node(2);
    follower.consensus.readIndex('early');
    cluster.drain(follower);
    leader.consensus.propose([bytes('a')]);
    cluster.drain(leader);
    follower.consensus.readIndex('late 1');
    follower.consensus.readIndex('late 2');
    cluster.settle();
    expect(follower.reads.map((read) => read.context)).toEqual(['early', 'late 1', 'late 2']);
    expect(follower.reads[1]).toEqual({ context: 'late 1', index: leader.consensus.status().commit });
  });

  test('many reads share one request, and each gets one response', () => {
    const cluster = three();
    cluster.elect(1);
    const follower = cluster.node(2);
    for (let i = 0; i < 1_000; i++) follower.consensus.readIndex(`r${i}`);
    const before = cluster.network.length;
    cluster.drain(follower);
    expect(cluster.network.length - before).toBe(1);
    cluster.settle();
    expect(follower.reads.map((read) => read.context)).toEqual(
      Array.from({ length: 1_000 }, (_, i) => `r${i}`),
    );
  });

  test('late and repeated responses are ignored', () => {
    const cluster = three();
    cluster.elect(1);
    const follower = cluster.node(2);
    const arrived: (typeof cluster.network)[number][] = [];
    cluster.filter = (message) => {
      arrived.push({ from: message.from, to: message.to, wire: codec.toWire(message) });
      return true;
    };
    for (let i = 0; i < 40; i++) {
      follower.consensus.readIndex(`r${i}`);
      cluster.settle();
    }
    cluster.filter = () => true;
    expect(follower.reads).toHaveLength(40);
    follower.consensus.readIndex('last');
    cluster.drain(follower);
    for (const frame of [...arrived, ...arrived, ...arrived]) if (frame.from === 1) cluster.arrive(frame);
    cluster.drain(follower);
    expect(follower.reads).toHaveLength(40);
    cluster.settle();
    expect(follower.reads).toHaveLength(41);
    expect(arrived.length).toBeGreaterThan(40);
  });

  test('rule: fast failover - reads use the quorum: a leader without a majority does not serve them', () => {
    const cluster = three();
    const old = cluster.elect(1);
    cluster.isolate(1);
    expect(old.consensus.readIndex('stale')).toBe(true);
    cluster.elect(2);
    cluster.propose(cluster.node(2), 'a');
    cluster.settle();
    expect(old.reads).toEqual([]);
    cluster.heal();
    cluster.tick(5);
    // After the request was repeated to the new leader, the read returns the newer commit index.
    expect(old.reads).toEqual([{ context: 'stale', index: cluster.node(2).consensus.status().commit }]);
  });

  test('rule: unique read contexts - a late repetition with the same id confirms no read at a deposed leader', () => {
    const cluster = three();
    const old = cluster.elect(1);
    const follower = cluster.node(2);
    follower.consensus.readIndex('early');
    cluster.drain(follower);
    // Releases up to 0.6.0 repeat a request unchanged.
    const late = [...cluster.network];
    cluster.filter = (message) => {
      if (message.from === 2 && message.term > 0) late.push({ from: 2, to: 1, wire: codec.toWire(message) });
      return message.from !== 2 || message.term === 0;
    };
    cluster.settle();
    expect([follower.reads.length, late.length]).toEqual([1, 2]);
    cluster.filter = () => true;
    cluster.isolate(1);
    cluster.propose(cluster.elect(3), 'a');
    old.consensus.readIndex('stale');
    cluster.settle();
    for (const { wire } of late) old.consensus.step(codec.fromWire(wire));
    cluster.settle();
    expect([old.leads, old.reads]).toEqual([true, []]);
  });

  test('rule: unique read contexts - each repetition has its own id, and the response to the first message still counts', () => {
    const cluster = three();
    cluster.elect(1);
    const follower = cluster.node(2);
    const requests: unknown[][] = [];
    cluster.filter = (message) => message.term > 0 || requests.push(codec.toWire(message) as unknown[]) < 0;
    follower.consensus.readIndex('r');
    cluster.settle();
    cluster.tick(4);
    expect(new Set(requests.map((wire) => wire[9])).size).toBe(3);
    cluster.node(1).consensus.step(codec.fromWire(requests[0]));
    cluster.settle();
    expect(follower.reads.map((read) => read.context)).toEqual(['r']);
  });

  test('a request that was lost with its leader is sent to the next leader', () => {
    const cluster = three();
    cluster.elect(1);
    cluster.isolate(1);
    expect(cluster.node(3).consensus.readIndex('r')).toBe(true);
    cluster.settle();
    cluster.crash(1);
    cluster.elect(2);
    cluster.tick(3);
    expect(cluster.node(3).reads.map((read) => read.context)).toEqual(['r']);
  });

  test('a lost request is repeated', () => {
    const cluster = three();
    cluster.elect(1);
    cluster.cut.add('3>1');
    cluster.node(3).consensus.readIndex('r');
    cluster.settle();
    cluster.heal();
    cluster.tick(4);
    expect(cluster.node(3).reads.map((read) => read.context)).toEqual(['r']);
  });

  test('a new leader serves reads only after it has committed an entry in its term', () => {
    const cluster = three();
    cluster.elect(1);
    cluster.propose(cluster.node(1), 'a');
    cluster.crash(1);
    cluster.node(2).syncs = false;
    cluster.node(3).syncs = false;
    cluster.node(2).consensus.campaign();
    for (const node of [cluster.node(2), cluster.node(3)]) {
      cluster.settle();
      cluster.sync(node);
    }
    cluster.settle();
    const leader = cluster.node(2);
    expect(leader.leads).toBe(true);
    expect(leader.consensus.readIndex('own')).toBe(true);
    expect(cluster.node(3).consensus.readIndex('other')).toBe(true);
    cluster.settle();
    expect([...leader.reads, ...cluster.node(3).reads]).toEqual([]);
    leader.syncs = true;
    cluster.node(3).syncs = true;
    cluster.settle();
    const index = leader.consensus.status().commit;
    expect(index).toBe(leader.consensus.status().lastIndex);
    expect(leader.reads).toEqual([{ context: 'own', index }]);
    expect(cluster.node(3).reads).toEqual([{ context: 'other', index }]);
  });

  test('a lone voter serves reads only after it knows the committed entries', () => {
    const cluster = new Cluster({ factory, codec, voters: [1], learners: [2] });
    const node = cluster.elect(1);
    cluster.propose(node, 'a', 'b');
    const { lastIndex } = node.consensus.status();
    cluster.crash(1);
    node.disk = { ...node.disk, hardState: { ...node.disk.hardState, commit: 1 } };
    cluster.restart(1);
    node.syncs = false;
    node.consensus.campaign();
    cluster.settle();
    node.consensus.readIndex('own');
    cluster.node(2).consensus.readIndex('learner');
    cluster.tick(2);
    expect([...node.reads, ...cluster.node(2).reads]).toEqual([]);
    node.syncs = true;
    cluster.tick(4);
    expect(node.reads).toEqual([{ context: 'own', index: lastIndex + 1 }]);
    expect(cluster.node(2).reads).toEqual([{ context: 'learner', index: lastIndex + 1 }]);
  });
}
