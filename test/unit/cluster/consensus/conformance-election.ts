import { expect, test } from 'vitest';
import { Cluster, type Codec, type Factory } from './cluster.js';

export function electionConformance(factory: Factory, codec: Codec): void {
  const three = (seed = 1) => new Cluster({ factory, codec, seed, voters: [1, 2, 3] });

  test('the first output contains role, term and leader', () => {
    const output = three().node(1).consensus.take();
    expect(output?.standing).toEqual({ role: 'follower', term: 1, leader: 0 });
    expect(output?.write).toBe(0);
  });

  test('the election timeout leads to exactly one leader, known to all nodes', () => {
    for (let seed = 1; seed <= 20; seed++) {
      const cluster = three(seed);
      cluster.tick(60);
      const { leader } = cluster;
      for (const node of cluster.all) expect(node.consensus.status().leader).toBe(leader.id);
    }
  });

  test('the election timeout comes from the injected random source', () => {
    const winners = (seed: number): string => {
      const cluster = three(seed);
      let ticks = 0;
      while (ticks < 500 && !cluster.all.some((node) => node.leads)) {
        cluster.tick();
        ticks++;
      }
      return `${cluster.leader.id} after ${ticks}`;
    };
    const seen = new Set<string>();
    for (let seed = 1; seed <= 12; seed++) {
      expect(winners(seed)).toBe(winners(seed));
      seen.add(winners(seed));
    }
    expect(seen.size).toBeGreaterThan(2);
  });

  test('a vote is sent only after it is on disk', () => {
    const cluster = three();
    cluster.node(2).syncs = false;
    cluster.node(3).syncs = false;
    cluster.node(1).consensus.campaign();
    cluster.settle();
    expect(cluster.node(1).consensus.status().role).toBe('candidate');
    cluster.sync(cluster.node(2));
    cluster.settle();
    expect(cluster.node(1).consensus.status().role).toBe('leader');
  });

  test('a candidate requests votes only after its own vote is on disk', () => {
    const cluster = three();
    const node = cluster.node(1);
    node.syncs = false;
    node.consensus.campaign();
    cluster.settle();
    expect(cluster.node(2).consensus.status().term).toBe(1);
    cluster.crash(1);
    cluster.restart(1);
    expect(node.consensus.status().term).toBe(1);
  });

  test('a vote that was lost in a crash can be given again, a synced one cannot', () => {
    const cluster = three();
    cluster.isolate(3);
    cluster.node(2).syncs = false;
    cluster.node(1).consensus.campaign();
    cluster.settle();
    expect(cluster.node(2).consensus.status().vote).toBe(1);
    cluster.crash(2);
    cluster.restart(2);
    expect(cluster.node(2).consensus.status().vote).toBe(0);

    cluster.node(2).syncs = true;
    cluster.node(1).consensus.tick();
    cluster.node(1).consensus.campaign();
    cluster.settle();
    const { term } = cluster.node(1).consensus.status();
    cluster.crash(2);
    cluster.restart(2);
    expect(cluster.node(2).consensus.status()).toMatchObject({ term, vote: 1 });
  });

  test('a node that returns after a partition does not disrupt the leader', () => {
    const cluster = three();
    cluster.elect(1);
    const { term } = cluster.node(1).consensus.status();
    cluster.isolate(3);
    cluster.tick(100);
    cluster.heal();
    cluster.tick(30);
    expect(cluster.node(1).consensus.status()).toMatchObject({ role: 'leader', term });
    expect(cluster.node(3).consensus.status()).toMatchObject({ role: 'follower', term, leader: 1 });
  });

  test('a leader without contact to a majority steps down', () => {
    const cluster = three();
    cluster.elect(1);
    cluster.isolate(1);
    cluster.tick(25);
    expect(cluster.node(1).consensus.status()).not.toMatchObject({ role: 'leader' });
    cluster.tick(30);
    expect(cluster.leader.id).not.toBe(1);
  });

  test('campaign() starts an election without waiting for the timeout', () => {
    const cluster = three();
    cluster.elect(1);
    cluster.propose(cluster.node(1), 'a');
    cluster.crash(1);
    cluster.elect(2);
    expect(cluster.node(3).consensus.status().leader).toBe(2);
  });

  test('two campaign() calls within one tick start one election, and a call after a tick starts a new one', () => {
    const cluster = three();
    cluster.isolate(1);
    const { consensus } = cluster.node(1);
    consensus.campaign();
    consensus.campaign();
    expect(consensus.status()).toMatchObject({ role: 'candidate', term: 2 });
    consensus.tick();
    consensus.campaign();
    expect(consensus.status().term).toBe(3);
  });

  test('campaign() has no effect on a leader or a learner', () => {
    const cluster = new Cluster({ factory, codec, voters: [1, 2, 3], learners: [4] });
    cluster.elect(1);
    const { term } = cluster.node(1).consensus.status();
    cluster.node(1).consensus.campaign();
    cluster.node(4).consensus.campaign();
    cluster.settle();
    expect(cluster.node(1).consensus.status()).toMatchObject({ role: 'leader', term });
    expect(cluster.node(4).consensus.status()).toMatchObject({ role: 'learner', term, leader: 1 });
  });

  test('a learner forgets a silent leader, and knows it again with its next message', () => {
    const cluster = new Cluster({ factory, codec, voters: [1, 2, 3], learners: [4] });
    const leaderAfter = (ticks: number): number => {
      cluster.tick(ticks);
      return cluster.node(4).consensus.status().leader;
    };
    cluster.elect(1);
    cluster.isolate(4);
    expect([leaderAfter(9), leaderAfter(11)]).toEqual([1, 0]);
    cluster.heal();
    expect(leaderAfter(2)).toBe(1);
  });

  test('a voter that has rejected a pre-vote tries early when it loses the leader too', () => {
    for (let seed = 1; seed <= 20; seed++) {
      const cluster = three(seed);
      cluster.elect(1);
      cluster.cut.add('1>3');
      cluster.tick(20);
      cluster.isolate(2);
      cluster.tick(12);
      expect(cluster.node(2).consensus.status().leader).toBe(0);
    }
  });

  test('a node with an outdated log is not elected', () => {
    const cluster = three();
    cluster.elect(1);
    cluster.isolate(3);
    cluster.propose(cluster.node(1), 'a');
    cluster.heal();
    cluster.crash(1);
    cluster.node(3).consensus.campaign();
    cluster.settle();
    expect(cluster.node(3).consensus.status().role).not.toBe('leader');
    cluster.tick(60);
    expect(cluster.leader.id).toBe(2);
  });

  test('a transfer makes the named node the leader without a timeout', () => {
    const cluster = three();
    cluster.elect(1);
    cluster.node(1).consensus.transferTo(3);
    cluster.settle();
    expect(cluster.leader.id).toBe(3);
    expect(cluster.node(1).consensus.status().leader).toBe(3);
  });

  test('a transfer first brings the successor up to date, and drops proposals meanwhile', () => {
    const cluster = three();
    cluster.elect(1);
    cluster.cut.add('1>3');
    cluster.propose(cluster.node(1), 'a');
    cluster.node(1).consensus.transferTo(3);
    cluster.settle();
    expect(cluster.node(1).consensus.propose([new Uint8Array(1)])).toBe('dropped');
    cluster.heal();
    cluster.tick(2);
    expect(cluster.leader.id).toBe(3);
    expect(cluster.commands(cluster.node(3))).toEqual(['a']);
  });

  test('a transfer to an unresponsive node is aborted after an election timeout', () => {
    const cluster = three();
    cluster.elect(1);
    cluster.crash(3);
    cluster.node(1).consensus.transferTo(3);
    cluster.tick(11);
    expect(cluster.node(1).consensus.propose([new Uint8Array(1)])).toBe('accepted');
  });

  test('a leader that steps down is replaced at once', () => {
    const cluster = three();
    cluster.elect(1);
    cluster.propose(cluster.node(1), 'a');
    cluster.node(1).consensus.stepDown();
    expect(cluster.node(1).consensus.status()).toMatchObject({ role: 'follower', leader: 0 });
    cluster.settle();
    expect(cluster.leader.id).not.toBe(1);
  });

  test('a lone voter becomes leader at once, but sends messages of its new term only after the term is on disk', () => {
    const cluster = new Cluster({ factory, codec, voters: [1], learners: [2] });
    const node = cluster.node(1);
    node.syncs = false;
    node.consensus.campaign();
    cluster.settle();
    expect(node.leads).toBe(true);
    expect(cluster.node(2).consensus.status()).toMatchObject({ term: 1, leader: 0 });
    cluster.sync(node);
    cluster.settle();
    expect(cluster.node(2).consensus.status()).toMatchObject({ term: 2, leader: 1 });
  });
}
