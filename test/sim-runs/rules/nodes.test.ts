import { describe, expect, it } from 'vitest';
import { completion, RuleFixture } from './fixture.js';

const NODE_DOWN_MS = 2_000;

describe('a node that responds but applies no entries', () => {
  it('rule: stalled node - gets no more assignments until it has caught up', async () => {
    const fixture = await RuleFixture.started(51);
    const { leader } = fixture;
    const [stalled, other] = fixture.others(leader);
    const lazy = await fixture.startWorker(stalled, 10, { name: 'lazy' });
    await fixture.until(() => fixture.agree());
    const incarnation = fixture.incarnation(stalled);
    // The node's process responds, but its disk hangs: nothing is written, so nothing is applied.
    const syncs = fixture.holdSyncs(stalled);
    const applied = fixture.core(stalled).appliedIndex;
    const job = await fixture.submit(leader);
    // The critical state: the cluster has assigned a job to the node, the node responds, and its worker never gets the job.
    expect(fixture.core(leader).findJob('default', job)).toMatchObject({ state: 'running', attempt: 1 });
    const given = fixture.core(leader).findJob('default', job)!.token;
    const isStalled = (): boolean | undefined =>
      fixture
        .core(leader)
        .nodes()
        .find(({ name }) => name === stalled.name)?.stalled;
    const began = fixture.world.now;
    await fixture.until(() => isStalled() === true);
    expect(fixture.world.now - began).toBeLessThan(2_500);

    const second = await fixture.submit(leader);
    await fixture.pass(100);
    expect(fixture.stateOf(leader, second)).toBe('queued');
    const busy = await fixture.startWorker(other, 10, { name: 'busy' });
    await fixture.until(() => busy.leases.length === 1);
    busy.session.ack([busy.leases[0]!.token]);
    // The node sends its worker away, which resumes its session without the job.
    const moved = await fixture.startWorker(other, 0, { attach: { session: lazy.session, heldTokens: [] } });
    await fixture.until(() => busy.leases.length === 2);
    await fixture.settled(moved.session.close());
    expect(busy.leases.map((one) => one.job).sort()).toEqual([job, second].sort());
    // An attempt that no worker began does not count.
    expect(busy.leases.find((one) => one.job === job)).toMatchObject({ attempt: 1 });
    expect(busy.leases.find((one) => one.job === job)!.token).toBeGreaterThan(given);
    expect(fixture.world.now - began).toBeLessThan(4_500);
    expect(lazy.leases).toEqual([]);

    expect(fixture.core(stalled).appliedIndex).toBe(applied);
    syncs.releaseAll();
    await fixture.until(() => isStalled() === false);
    expect(fixture.incarnation(stalled)).toBe(incarnation);
    for (const one of busy.leases) expect((await fixture.outcome(busy, completion(one))).error).toBeNull();
    await fixture.settled(busy.session.close());
    const back = await fixture.startWorker(stalled, 1);
    await fixture.submit(leader);
    await fixture.until(() => back.leases.length > 0);
    await fixture.until(() => fixture.agree());
  });
});

describe('a node without contact during a change of leader', () => {
  it('rule: node down - has two full seconds to contact a new leader, even one that led before', async () => {
    const fixture = await RuleFixture.started(52, { nodes: 5 });
    const silent = fixture.followers[0]!;
    // All other nodes have been leader before. They still have the contact times that they measured in those terms.
    for (const node of fixture.cluster.nodes) {
      if (node === silent) continue;
      await fixture.makeLeader(node);
      await fixture.pass(1_000);
    }
    const incarnation = fixture.incarnation(silent);
    const worker = await fixture.startWorker(silent, 1);
    const job = await fixture.submit(silent);
    await fixture.until(() => worker.leases.length === 1);
    worker.session.ack([worker.leases[0]!.token]);
    await fixture.pass(2_500);
    fixture.isolate(silent);
    const since = fixture.world.now;
    await fixture.pass(NODE_DOWN_MS - 300);
    const old = fixture.leader;
    old.kill();
    await fixture.until(() => fixture.cluster.leader !== null && fixture.cluster.leader !== silent);
    const leaderSinceMs = fixture.world.now;
    const up = (): boolean =>
      fixture
        .core(fixture.leader)
        .nodes()
        .some((one) => one.incarnation === incarnation && one.up);
    // The critical state: the node has been without contact for more than two seconds, but only for a part of that under
    // the new leader.
    await fixture.until(() => fixture.world.now > since + NODE_DOWN_MS + 600);
    expect(fixture.world.now - leaderSinceMs).toBeLessThan(NODE_DOWN_MS);
    expect(up()).toBe(true);
    fixture.heal();
    await fixture.pass(5_000);
    expect(up()).toBe(true);
    expect(fixture.incarnation(silent)).toBe(incarnation);
    expect(worker.messages).toEqual([]);
    expect((await fixture.outcome(worker, completion(worker.leases[0]!))).error).toBeNull();
    expect(fixture.stateOf(fixture.leader, job)).toBe('succeeded');
  });

  it('rule: node down - stays up although its connection breaks repeatedly, if it reconnects', async () => {
    const fixture = await RuleFixture.started(53);
    const { leader } = fixture;
    const [node] = fixture.others(leader);
    const incarnation = fixture.incarnation(node);
    const worker = await fixture.startWorker(node, 1);
    for (let i = 0; i < 30; i++) {
      fixture.cluster.network.runningTransport(leader.name)!.drop(node.name, 'closed');
      fixture.cluster.network.runningTransport(node.name)!.drop(leader.name, 'closed');
      await fixture.pass(250);
    }
    expect(
      fixture.lines.filter((line) => line.includes(`${leader.name} lost ${node.name} closed`)),
    ).toHaveLength(30);
    expect(fixture.incarnation(node)).toBe(incarnation);
    expect(worker.messages).toEqual([]);
  });
});

describe('a leader that was paused', () => {
  it('rule: node down - does not count its own pause as missing contact with the others', async () => {
    for (const pauseMs of [1_500, 2_500, 20_000]) {
      const fixture = await RuleFixture.started(54);
      const { leader } = fixture;
      const others = fixture.others(leader);
      const workers = await Promise.all(others.map((node) => fixture.startWorker(node, 1)));
      const incarnations = others.map((node) => fixture.incarnation(node));
      await fixture.submit(others[0]);
      await fixture.submit(others[1]);
      await fixture.until(() => workers.every((worker) => worker.leases.length === 1));
      for (const { session, leases } of workers) session.ack([leases[0]!.token]);
      await fixture.pass(2_500);
      leader.pause();
      await fixture.pass(pauseMs);
      leader.resume();
      await fixture.pass(5_000);
      expect(others.map((node) => fixture.incarnation(node))).toEqual(incarnations);
      expect(workers.flatMap((worker) => worker.messages)).toEqual([]);
      expect(workers.map((worker) => worker.leases.length)).toEqual([1, 1]);
    }
  });
});
