import { describe, expect, it } from 'vitest';
import { SERVED_LEVEL, SUPPORTED_LEVEL } from '../../../src/cluster/state/levels.js';
import type { SimNode } from '../../simulator/cluster.js';
import { content } from '../../unit/cluster/node/blob-fixture.js';
import { MembersFixture } from '../members-fixture.js';

const BLOB = content(50_000);

/** Records each value that `read` returns after an event, without repetitions. */
function record<T>({ world }: MembersFixture, read: () => T): T[] {
  const values: T[] = [];
  world.afterEvent = () => {
    if (values.at(-1) !== read()) values.push(read());
  };
  return values;
}

describe('additions', () => {
  it('rule: expected nodes - a node that asks to join waits for a command or for the scale', async () => {
    const f = await MembersFixture.started(1, { isScaled: true });
    const [, second] = f.waiting(2) as [SimNode, SimNode];
    await f.pass(5_000);
    expect(f.hasLogged(second, 'formation.cluster_exists')).toBe(true);
    expect(f.members()).toBe('n-0 n-1 n-2');
    f.cluster.replicas = 4;
    await f.pass(5_000);
    expect(f.members()).toBe('n-0 n-1 n-2 n-3?');
    expect(second.node!.clusterId).toBe('');
  });

  it('a node below the level of the cluster is refused with the reason, and is added after its update', async () => {
    const f = await MembersFixture.started(1, { isScaled: true });
    const node = f.cluster.enter();
    node.featureLevelMax = SERVED_LEVEL;
    node.boot();
    const reason = `n-3 supports feature level ${SERVED_LEVEL}, the cluster uses level ${SUPPORTED_LEVEL}: update it first`;
    expect(await f.settled(f.request('add', [node]))).toBe(reason);
    f.cluster.replicas = 4;
    await f.until(() => f.hasLogged(f.leader, `cluster.members_blocked ${reason}`));
    expect(f.members()).toBe('n-0 n-1 n-2');
    node.kill();
    node.featureLevelMax = 0;
    node.boot();
    await f.expectMembers('n-0 n-1 n-2 n-3?');
  });

  it('rule: odd voters - a learner waits for a second one, and both get their votes together', async () => {
    const f = await MembersFixture.started(2);
    const voters = record(f, () => f.voters().length);
    await f.change('add', f.waiting(1));
    await f.pass(2_000);
    await f.expectMembers('n1 n2 n3 n4?');
    await f.change('add', f.waiting(1));
    await f.expectMembers('n1 n2 n3 n4 n5');
    expect(voters).toEqual([3, 5]);
  });

  it('rule: ready learners - a learner gets no vote while it lacks a blob', async () => {
    const f = await MembersFixture.started(3);
    await f.submitBlob(f.leader, BLOB);
    const added = f.waiting(2);
    const release = f.hold(added[0]!, 'blobs');
    const call = f.request('add', added);
    await f.pass(5_000);
    expect(f.statistics(added[0]!).missing).toBe(1);
    expect(f.members()).toBe('n1 n2 n3 n4? n5?');
    release();
    expect(await f.settled(call, 30_000)).toBe('done');
    await f.expectMembers('n1 n2 n3 n4 n5');
  });

  it('rule: ready learners - a learner gets no vote while it lacks much of the log', async () => {
    const f = await MembersFixture.started(4);
    const added = f.waiting(1);
    await f.change('add', added);
    const release = f.hold(added[0]!, 'wal');
    for (let i = 0; i < 270; i++) await f.submit(f.leader);
    const call = f.request('promote', added);
    await f.pass(1_000);
    expect(f.members()).toBe('n1 n2 n3 n4?');
    release();
    expect(await f.settled(call)).toBe('done');
    await f.expectMembers('n1 n2 n3 n4');
  });

  it('rule: member limits - a cluster gets at most 7 voters and 16 members', async () => {
    const f = await MembersFixture.started(5, { nodes: 7 });
    const learners = f.waiting(9);
    await f.change('add', learners);
    expect(f.voters()).toHaveLength(7);
    expect(await f.settled(f.request('promote', learners.slice(0, 1)))).toContain('at most 7 voters');
    expect(await f.settled(f.request('add', f.waiting(1)))).toContain('at most 16 members');
    expect([f.voters().length, f.leader.node!.engine!.members.length]).toEqual([7, 16]);
  });
});

describe('removals', () => {
  it('rule: voters that can commit - a healthy voter is not removed while another of three is dead', async () => {
    const f = await MembersFixture.started(6);
    const [dead, healthy] = f.others(f.leader);
    dead.kill();
    await f.pass(100);
    expect(await f.settled(f.request('remove', [healthy]))).toContain('would have no majority');
    await f.submit(f.leader);
    expect(f.members()).toBe('n1 n2 n3');
  });

  it('an idle cluster removes a voter after the leader has lost and regained its connections', async () => {
    const f = await MembersFixture.started(5);
    const { leader, follower } = f;
    await f.pass(3_000);
    for (const { name } of f.others(leader)) f.cluster.network.disconnect(leader.name, name);
    await f.pass(500);
    await f.change('remove', [follower]);
  });

  it('rule: removal in two entries - a member that has lost its vote is still listed', async () => {
    const f = await MembersFixture.started(7, { nodes: 2 });
    const { leader, follower } = f;
    const id = f.raftId(follower);
    const { cluster } = leader.node!.engine!;
    const steps = record(f, () => {
      const { voters, outgoing } = cluster.membership;
      const isListed = cluster.members.some(({ raftId }) => raftId === id);
      return `${[...voters, ...outgoing].includes(id) ? 'vote' : 'no vote'}, ${isListed ? 'listed' : 'dropped'}`;
    });
    await f.change('remove', [follower]);
    expect(steps).toEqual(['vote, listed', 'no vote, listed', 'no vote, dropped']);
    await f.until(() => !follower.started);
  });

  it('rule: blobs before leaving - a member stays while it is needed for a majority of the copies', async () => {
    const f = await MembersFixture.started(8);
    const [leaving, slow] = f.others(f.leader);
    const release = f.hold(slow, 'blobs');
    await f.submitBlob(f.leader, BLOB);
    const call = f.request('remove', [leaving]);
    await f.pass(15_000);
    expect(f.statistics(slow).missing).toBe(1);
    expect(f.members()).toContain(`${leaving.name}-`);
    release();
    expect(await f.settled(call, 30_000)).toBe('done');
    expect(f.statistics(slow).missing).toBe(0);
  });

  it.each([
    ['return', 0],
    ['stay away', 1],
  ])(
    'rule: blobs before leaving - members with the only copies are awaited for a limited time, if they die and %s',
    async (_, missing) => {
      const f = await MembersFixture.started(8);
      const staying = f.follower;
      const leaving = f.others(staying);
      for (const { name } of leaving) {
        const transport = f.cluster.network.runningTransport(name)!;
        const send = transport.send.bind(transport);
        transport.send = (to, channel, frame) =>
          (to === staying.name && channel === 'bulk') || send(to, channel, frame);
      }
      await f.submitBlob(f.leader, BLOB);
      void f.request('remove', leaving, staying);
      await f.until(() => f.cluster.leader === staying && f.voters().length === 1);
      await f.pass(500);
      for (const node of leaving) node.kill();
      await f.pass(30_000);
      expect(f.statistics(staying).missing).toBe(1);
      if (missing === 0) for (const node of leaving) node.boot();
      await f.until(() => f.members() === staying.name, missing === 0 ? 30_000 : 600_000);
      expect(f.statistics(staying).missing).toBe(missing);
    },
  );

  it('rule: rejoin at the next start - the scale does not undo a removal while the process runs', async () => {
    const f = await MembersFixture.started(9, { nodes: 4, isScaled: true });
    const node = f.cluster.nodes[3]!;
    const before = f.raftId(node);
    await f.change('remove', [node], f.cluster.nodes[0]);
    await f.pass(8_000);
    expect([f.members(), node.node!.phase]).toEqual(['n-0 n-1 n-2', 'draining']);
    node.kill();
    node.boot();
    await f.expectMembers('n-0 n-1 n-2 n-3?');
    expect(f.raftId(node)).not.toBe(before);
  });

  it('rule: three replicas - a scale below three removes no member', async () => {
    const f = await MembersFixture.started(10, { nodes: 5, isScaled: true });
    for (const replicas of [2, 1, 0]) {
      f.cluster.replicas = replicas;
      await f.pass(3_000);
      expect(f.members()).toBe('n-0 n-1 n-2 n-3 n-4');
    }
    f.cluster.replicas = 3;
    await f.until(() => f.members() === 'n-0 n-1 n-2');
  });
});

describe('lists of members', () => {
  it('rule: newer list - a new learner that reaches only a lagging member does not believe that it was removed', async () => {
    const f = await MembersFixture.started(11);
    const lagging = f.follower;
    const current = f.others(lagging);
    f.cut(lagging, current);
    const [learner] = f.waiting(1) as [SimNode];
    f.cut(learner, [lagging]);
    await f.change('add', [learner]);
    f.cluster.network.heal();
    for (const node of [lagging, learner]) f.cut(node, current);
    // The lagging member must not learn the newer list from the learner.
    f.cluster.network.runningTransport(lagging.name)!.announce = async () => null;
    await f.pass(6_000);
    expect([f.members(lagging), f.members(learner)]).toEqual(['n1 n2 n3', 'n1 n2 n3 n4?']);
    f.cluster.network.heal();
    await f.expectMembers('n1 n2 n3 n4?');
  });

  it('rule: newer list - the list of another cluster does not count', async () => {
    const f = await MembersFixture.started(12);
    const node = f.follower;
    const members = node.node!.engine!.members.filter(({ name }) => name !== node.name);
    let answers = 0;
    f.cluster.network.runningTransport(node.name)!.announce = async () => {
      answers += 1;
      return { clusterId: 'other', configuration: 1_000, members };
    };
    f.cut(node, f.others(node));
    await f.pass(6_000);
    expect(answers).toBeGreaterThan(0);
    expect(f.members(node)).toBe('n1 n2 n3');
  });
});
