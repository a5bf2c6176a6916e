import { describe, expect, it } from 'vitest';
import { jobSpec } from '../../unit/cluster/node/parts.js';
import { completion, RuleFixture, type TestWorker } from './fixture.js';

describe('a worker that moves from one node to another', () => {
  it('rule: attach and detach - a detach of the old connection that is applied after the attach changes nothing', async () => {
    const fixture = await RuleFixture.started(41);
    const [from, to] = fixture.others(fixture.leader);
    const old = await fixture.startWorker(from, 3);
    const job = await fixture.submit(fixture.leader);
    await fixture.until(() => old.leases.length === 1);
    const [lease] = old.leases;
    const incarnation = fixture.incarnation(from);

    fixture.isolate(from);
    const moved = await fixture.startWorker(to, 2, {
      attach: { session: old.session, heldTokens: [lease!.token] },
    });
    expect(moved.session.lostTokens).toEqual([]);
    // The old node now has commands for the session that wait for a leader: credit for more jobs, and the detach.
    const before = fixture.core(fixture.leader).lastBatch(incarnation);
    old.session.credit(50);
    old.session.detach();
    await fixture.pass(300);
    fixture.heal();
    // The critical sequence: the old commands were applied after the attach, within the same incarnation of the old
    // node.
    await fixture.until(() => fixture.core(fixture.leader).lastBatch(incarnation) > before);
    await fixture.until(() => fixture.agree());
    expect(fixture.incarnation(from)).toBe(incarnation);

    const view = fixture.core(fixture.leader).session(moved.session.id);
    expect(view).toMatchObject({ state: 'attached', node: to.name, held: 1, credit: 2 });
    expect(moved.messages).toEqual([]);
    expect((await fixture.outcome(moved, completion(lease!))).error).toBeNull();
    for (let i = 0; i < 5; i++) await fixture.submit(fixture.leader);
    await fixture.pass(200);
    expect(moved.leases).toHaveLength(2);
    expect(old.leases).toHaveLength(1);
    expect(fixture.stateOf(fixture.leader, job)).toBe('succeeded');
  });

  it('rule: attach and detach - a job whose assignment was lost with the node is assigned again at the attach', async () => {
    const fixture = await RuleFixture.started(42);
    const [from, to] = fixture.others(fixture.leader);
    const old = await fixture.startWorker(from, 1);
    const { leader } = fixture;
    const id = leader.node!.newJobId();
    // The node dies before it has applied the leader's entries, so its worker never gets the job.
    fixture.cut(leader, from);
    const calls: string[] = [];
    const submit = leader.node!.submit('default', [jobSpec({ id })], { allOrNothing: false });
    fixture.recordResult(calls, 'submit', submit);
    await fixture.until(() => fixture.stateOf(leader, id) === 'running');
    from.kill();
    fixture.heal();
    expect(old.leases).toEqual([]);
    const { token: unseen } = fixture.core(leader).findJob('default', id)!;
    expect(unseen).toBeGreaterThan(0);

    const began = fixture.world.now;
    const moved = await fixture.startWorker(to, 1, { attach: { session: old.session, heldTokens: [] } });
    await fixture.until(() => moved.leases.length === 1);
    // The attach caused the new assignment: a timeout, or marking the node as down, would have taken longer.
    expect(fixture.world.now - began).toBeLessThan(100);
    expect(moved.leases[0]).toMatchObject({ job: id, attempt: 1 });
    expect(moved.leases[0]!.token).toBeGreaterThan(unseen);
    expect(
      (await fixture.outcome(moved, completion({ job: id, token: unseen, attempt: 1 }))).error?.code,
    ).toBe('LEASE_LOST');
    expect((await fixture.outcome(moved, completion(moved.leases[0]!))).error).toBeNull();
  });
});

describe('an outcome without a reply', () => {
  /** Reports an outcome that reaches the other nodes while their replies are blocked. */
  async function settledWithoutReply(seed: number, atLeader: boolean) {
    const fixture = await RuleFixture.started(seed);
    const { leader } = fixture;
    const [node, other] = fixture.others(leader);
    const at = atLeader ? leader : node;
    const worker = await fixture.startWorker(at, 1);
    const job = await fixture.submit(other);
    await fixture.until(() => worker.leases.length === 1);
    for (const one of fixture.others(at)) fixture.cluster.network.cut(one.name, at.name);
    const { lastIndex } = other.node!.booted!.consensus.status();
    const calls: string[] = [];
    const settle = at.attached(() => worker.session.settle([completion(worker.leases[0]!)], 0));
    fixture.recordResult(calls, 'settle', settle);
    return { fixture, at, other, worker, job, calls, lastIndex };
  }

  async function repeatOutcome(
    fixture: RuleFixture,
    to: Parameters<RuleFixture['startWorker']>[0],
    { session, leases }: TestWorker,
  ): Promise<void> {
    const lease = leases[0]!;
    const again = await fixture.startWorker(to, 1, { attach: { session, heldTokens: [lease.token] } });
    expect(again.session.lostTokens).toEqual([lease.token]);
    expect((await fixture.outcome(again, completion(lease))).error).toBeNull();
    expect((await fixture.outcome(again, completion(lease, 'another'))).error?.code).toBe('LEASE_LOST');
    expect(Buffer.from(fixture.core(to).findJob('default', lease.job)!.result).toString()).toBe('result');
    expect(again.leases).toEqual([]);
  }

  it('rule: outcome repeated - can be repeated at another node if it was applied and the first node died', async () => {
    const { fixture, at, other, worker, job, calls } = await settledWithoutReply(43, false);
    await fixture.until(() => fixture.stateOf(fixture.leader, job) === 'succeeded');
    expect(fixture.stateOf(at, job)).toBe('running');
    at.kill();
    fixture.heal();
    await fixture.until(() => calls.length === 1);
    expect(calls).toEqual(['settle connection lost']);
    await repeatOutcome(fixture, other, worker);
  });

  it('rule: outcome repeated - can be repeated if the leader died and the next leader applied it', async () => {
    const { fixture, at, other, worker, job, calls, lastIndex } = await settledWithoutReply(44, true);
    await fixture.until(() => other.node!.booted!.consensus.status().lastIndex > lastIndex);
    expect(fixture.stateOf(at, job)).toBe('running');
    at.kill();
    fixture.heal();
    await fixture.until(() => fixture.cluster.leader !== null);
    await fixture.until(() => fixture.stateOf(fixture.leader, job) === 'succeeded');
    expect(calls).toEqual(['settle connection lost']);
    await repeatOutcome(fixture, other, worker);
  });
});
