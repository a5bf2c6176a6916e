/** Goal: a node rejects malformed content in the requests and answers of other nodes, and continues to work. */
import { describe, expect, it } from 'vitest';
import { decodeMembers, readFormation } from '../../../../src/cluster/node/known/members.js';
import { readStatus, readWall } from '../../../../src/cluster/node/known/status.js';
import { JoinRequests } from '../../../../src/cluster/node/members/join-requests.js';
import { Learners } from '../../../../src/cluster/node/members/learners.js';
import type { SimNode } from '../../../simulator/cluster.js';
import { newWorld, status } from './parts.js';
import { SimFixture } from './sim-fixture.js';

const member = { name: 'n1', diskId: 'ab', raftId: 1, peer: 'n1:7731' };
const formation = {
  clusterId: 'c',
  clusterName: 'sim',
  members: [member],
  settings: {},
  level: 1,
  attempt: 0,
};

describe('a status', () => {
  it.each([{ term: '1' }, { applied: Number.NaN }, { leader: 1 }, { diskLow: 0 }, { role: 'king' }])(
    'with %j is invalid',
    (fields) => expect(readStatus({ ...status(), ...fields })).toBeNull(),
  );

  it('keeps only the pairs of integers as stuck sessions', () => {
    const stuckSessions = [[1, 2], [1], [1, 'x'], 7];
    expect(readStatus({ ...status(), stuckSessions })).toEqual(status({ stuckSessions: [[1, 2]] }));
  });

  it('has an answer with a time only if that is a number', () => {
    expect([null, 5, { wall: '5' }, { wall: 5 }].map(readWall)).toEqual([null, null, null, 5]);
  });
});

describe('a formation', () => {
  it.each([
    { clusterId: 1 },
    { members: [] },
    { members: [null] },
    { members: [{ ...member, peer: 1 }] },
    { members: [{ ...member, raftId: 0 }] },
    { members: [{ ...member, raftId: 1.5 }] },
  ])('with %j is invalid', (fields) => {
    expect([formation, { ...formation, ...fields }].map(readFormation)).toEqual([formation, null]);
  });

  it('that is malformed is refused by an empty node, which can still form its cluster', async () => {
    const fixture = new SimFixture(5);
    const [n1, n2, n3] = fixture.cluster.nodes as [SimNode, SimNode, SimNode];
    for (const node of [n1, n2]) void node.start();
    await fixture.pass(1_000);
    const asked = n1.node!.requests.request('n2', 'adopt', { ...formation, members: [] }, 1_000);
    await expect(fixture.settled(asked)).rejects.toThrow('malformed formation');
    void n3.start();
    await fixture.until(() => fixture.cluster.allReady(), 30_000);
  });
});

it('a list of members that is not JSON is invalid', () => {
  expect(decodeMembers(Buffer.from('[{'))).toBeNull();
});

describe('a member', () => {
  it.each([
    ['adopt', formation, 'this node already belongs to a cluster'],
    ['recover', { id: 'a', confirm: 'yes' }, 'malformed recovery request'],
    ['replace', null, ' is not a member'],
  ])('refuses the request %s with %j', async (topic, body, message) => {
    const fixture = await SimFixture.started(5);
    const { leader, follower } = fixture;
    const asked = follower.node!.requests.request(leader.name, topic, body, 1_000);
    await expect(fixture.settled(asked)).rejects.toThrow(message);
    await fixture.submit(follower);
    expect(leader.node!.clusterId).toBe(follower.node!.clusterId);
  });

  it('answers a malformed status with its time, and without a check', async () => {
    const fixture = await SimFixture.started(5);
    const asked = fixture.follower.node!.requests.request(fixture.leader.name, 'status', null, 1_000);
    expect(await fixture.settled(asked)).toEqual({ wall: expect.any(Number) });
  });

  it('sends no request for a caller that has already given up', async () => {
    const fixture = await SimFixture.started(5);
    const { leader, follower } = fixture;
    const asked = follower.node!.requests.request(leader.name, 'transfer', { to: '' }, 1_000, {
      signal: AbortSignal.abort(),
    });
    await expect(fixture.settled(asked)).rejects.toMatchObject({ code: 'CANCELLED', outcome: 'NOT_APPLIED' });
    await fixture.pass(1_000);
    expect(fixture.leader.name).toBe(leader.name);
  });
});

it('a node keeps the 64 newest requests to join', () => {
  const requests = new JoinRequests(newWorld().clock(0));
  const names = Array.from({ length: 70 }, (_, i) => `n${100 + i}`);
  for (const name of names) requests.add({ name, peer: `${name}:7731` } as never);
  expect(requests.all().map(({ name }) => name)).toEqual(names.slice(6));
});

it('a leader does not adopt a disk that has joined another cluster meanwhile', async () => {
  const topics: string[] = [];
  const request = async (_: string, topic: string) => topics.push(topic) && 'other';
  const learners = new Learners({
    requests: { request },
    clusterId: 'c',
    cluster: {},
    core: {},
    options: {},
  } as never);
  await expect(learners.adopt(member)).rejects.toThrow('it belongs to the cluster other');
  expect(topics).toEqual(['form.decided']);
});
