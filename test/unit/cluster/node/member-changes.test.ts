/** Goal: a change of the members that is unsafe or ambiguous is refused with its reason, and leaves the members as they are. */
import { expect, it, vi } from 'vitest';
import { MembersFixture } from '../../../sim-runs/members-fixture.js';
import { SimNode } from '../../../simulator/cluster.js';

const answer = (f: MembersFixture, ...args: Parameters<MembersFixture['request']>): Promise<string> =>
  f.settled(f.request(...args), 60_000);

/** Three voters and the learner n4. */
async function withLearner(): Promise<[MembersFixture, SimNode]> {
  const f = await MembersFixture.started(1);
  const [learner] = f.waiting(1) as [SimNode];
  await f.change('add', [learner]);
  await f.expectMembers('n1 n2 n3 n4?');
  return [f, learner];
}

it('a node that does not ask to join is not added, and the error names those that ask', async () => {
  const f = await MembersFixture.started(1);
  f.waiting(1);
  expect(await answer(f, 'add', [new SimNode(f.cluster, 'n9')])).toBe(
    'n9 does not ask to join: start it with --join and an empty data directory; asking to join: n4',
  );
  const view = await f.settled(f.leader.node!.cluster({ consistency: 'eventual', minRevision: 0 }));
  expect([f.members(), view.joining]).toEqual(['n1 n2 n3', [{ name: 'n4', peer: 'n4:7731' }]]);
});

it.each([
  [
    [{ peer: 'a:7731' }, { peer: 'b:7731' }],
    /^several nodes have the name n9, at .:7731 and .:7731: stop all but one$/,
  ],
  [[{ clusterId: 'other' }], /^n9 has the data of the cluster other: start it with an empty data directory$/],
])('a node with the announcements %j is not added', async (announcements, message) => {
  const f = await MembersFixture.started(1);
  const { joinRequests } = f.leader.node!.engine!.duties.roster.parts;
  const node = { name: 'n9', peer: 'n9:7731', diskId: 'ab'.repeat(16), clusterId: null, supports: 99 };
  const announce = (): void => {
    for (const fields of announcements) joinRequests.add({ ...node, ...fields } as never);
    f.leader.clock!.setTimer(500, announce);
  };
  announce();
  expect(await answer(f, 'add', [new SimNode(f.cluster, 'n9')])).toMatch(message);
  expect(f.members()).toBe('n1 n2 n3');
});

it('a member with a new disk must be replaced, not added', async () => {
  const f = await MembersFixture.started(1);
  const { follower } = f;
  follower.kill();
  follower.wipe();
  follower.boot();
  await f.pass(2_000);
  expect(await answer(f, 'add', [follower])).toBe(
    `${follower.name} is a member with another disk: run "gearmesh cluster replace ${follower.name}"`,
  );
});

it('the last voters are not removed, even if a learner remains', async () => {
  const [f, learner] = await withLearner();
  expect(await answer(f, 'remove', f.others(learner))).toBe(
    'at least one of the voters must remain: add and promote another node first',
  );
  await f.expectMembers('n1 n2 n3 n4?');
});

it('a learner gets the vote of a removed member in the same change', async () => {
  const [f] = await withLearner();
  const { follower } = f;
  await f.change('remove', [follower]);
  expect(f.lines.join()).toContain(`leaving: ${follower.name}; promoted to voter: n4`);
  f.cluster.retire(follower);
  await f.expectMembers(f.cluster.nodes.map(({ name }) => name).join(' '));
});

it('a learner that cannot be reached is not promoted, and its addition waits for it', async () => {
  const [f, learner] = await withLearner();
  learner.kill();
  await f.pass(500);
  expect(await answer(f, 'promote', [learner])).toBe('n4 cannot be reached at n4:7731');
  const lines: string[] = [];
  const added = f.leader.node!.changeMembers({ kind: 'add', names: ['n4'] }, {}, (line) => lines.push(line));
  await f.until(() => lines.includes('n4 cannot be reached at n4:7731: waiting for it'));
  learner.boot();
  await f.settled(added);
  await f.expectMembers('n1 n2 n3 n4?');
});

it('a member that is being removed is not promoted, and its addition waits for the end', async () => {
  const [f, learner] = await withLearner();
  learner.pause();
  void f.request('remove', [learner]);
  await f.until(() => f.members() === 'n1 n2 n3 n4-');
  expect(await answer(f, 'promote', [learner])).toBe('n4 is being removed');
  const lines: string[] = [];
  const call = new AbortController();
  const added = f.leader.node!.changeMembers(
    { kind: 'add', names: ['n4'] },
    { signal: call.signal },
    (line) => lines.push(line),
  );
  await f.until(() => lines.length > 0);
  call.abort();
  await expect(f.settled(added)).rejects.toMatchObject({ code: 'CANCELLED' });
  expect(lines).toEqual(['n4 is being removed: waiting for the end']);
});

it('a change that its caller aborts at a follower may continue', async () => {
  const f = await MembersFixture.started(1);
  const call = new AbortController();
  const added = f.follower.node!.changeMembers(
    { kind: 'add', names: ['n4'] },
    { signal: call.signal },
    () => {},
  );
  await f.pass(500);
  // Without the leader, no answer to the cancellation arrives.
  f.leader.kill();
  call.abort();
  await expect(f.settled(added)).rejects.toMatchObject({
    outcome: 'UNKNOWN',
    message: 'the change of the members may continue: check gearmesh cluster status',
  });
});

it('while the scale cannot be read, the members stay, and the leader logs the reason once', async () => {
  const f = await MembersFixture.started(1, { isScaled: true });
  Object.defineProperty(f.cluster, 'replicas', {
    get: () => {
      throw new Error('the scale is not available');
    },
  });
  await f.pass(20_000);
  await f.expectMembers('n-0 n-1 n-2');
  expect(
    f.lines.filter((line) => line.includes('cluster.members_blocked the scale is not available')),
  ).toHaveLength(1);
});

it('a member with many workers sends them away one by one before it leaves', async () => {
  const f = await MembersFixture.started(1, { nodes: 5 });
  const { follower } = f;
  const workers = [];
  for (let i = 0; i < 70; i++) workers.push(await f.worker(follower, 0));
  const removed = f.request('remove', [follower]);
  const [first, last] = [workers[50]!, workers[69]!];
  await f.until(() => first.messages.length > 0);
  expect([last.messages, follower.node!.phase]).toEqual([[], 'ready']);
  expect(await f.settled(removed, 60_000)).toBe('done');
  for (const { messages } of workers) expect(messages[0]).toBe('redirect: the node is stopping');
});

it('a removed node can be stopped before it has closed its files', async () => {
  const [f, learner] = await withLearner();
  void f.request('remove', [learner]);
  await f.until(() => f.hasLogged(learner, 'node.removed'));
  await f.settled(learner.stop());
  expect([learner.up, learner.fatal]).toEqual([false, null]);
});

it('lists a restarted node as starting until it is ready, although the state still has it as up', async () => {
  const f = await MembersFixture.started(1);
  const { leader, follower } = f;
  const seen = new Set<string>();
  follower.kill();
  void follower.start();
  await f.until(() => follower.node?.engine != null);
  // The node can still exchange its status, but not register.
  const registration = vi.spyOn(follower.node!.engine!.proposals, 'begin').mockImplementation(() => {});
  for (let i = 0; i < 10; i++) {
    await f.pass(50);
    const { members } = await f.settled(leader.node!.cluster({ consistency: 'eventual', minRevision: 0 }));
    seen.add(members.find(({ name }) => name === follower.name)!.condition);
  }
  expect(registration).toHaveBeenCalled();
  expect(seen).toContain('starting');
  expect(seen).not.toContain('serving');
});
