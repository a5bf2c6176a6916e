/** Goal: a read that waits for room, or takes several turns, answers from the current state, and ends if its caller leaves. */
import { describe, expect, it } from 'vitest';
import type { NodeApi, ReadOptions } from '../../../../src/cluster/node/contract/interface.js';
import { jobSpec } from './parts.js';
import { SimFixture } from './sim-fixture.js';

const READ = { consistency: 'eventual', minRevision: 0 } as const;
const QUEUE = { namespace: 'default', function: 'f' };
const PAGE = { ...QUEUE, pageSize: 10, after: 0, budget: 100 };

describe.each<[string, (api: NodeApi, read: ReadOptions) => Promise<readonly unknown[]>]>([
  ['jobs', async (api, read) => (await api.listJobs({ ...PAGE, states: [], uniqueKey: '' }, read)).jobs],
  ['keys', async (api, read) => (await api.flow.listKeys(PAGE, read)).keys],
])('a list of %s that waits for room', (_, list) => {
  async function waiting() {
    const fixture = await SimFixture.started(2);
    await fixture.submit(fixture.follower, { key: 'a' });
    let answer = (_hasRoom: boolean): void => {};
    const reserved = new Promise<boolean>((resolve) => {
      answer = resolve;
    });
    const listed = list(fixture.follower.node!, { ...READ, room: { reserve: () => reserved } });
    await fixture.submit(fixture.follower, { key: 'b' });
    return { fixture, listed, answer };
  }

  it('is loaded when it gets room', async () => {
    const { listed, answer } = await waiting();
    answer(true);
    expect(await listed).toHaveLength(2);
  });

  it('ends if its caller leaves', async () => {
    const { listed, answer } = await waiting();
    answer(false);
    await expect(listed).rejects.toMatchObject({ code: 'CANCELLED' });
  });

  it('is not loaded from a node that has stopped meanwhile', async () => {
    const { fixture, listed, answer } = await waiting();
    await fixture.settled(fixture.follower.stop());
    answer(true);
    await expect(listed).rejects.toMatchObject({ code: 'SHUTTING_DOWN' });
  });
});

it('the top keys are chosen from all pages, unless the caller leaves between two of them', async () => {
  const fixture = await SimFixture.started(2, { nodes: 1 });
  const { leader } = fixture;
  const api = leader.node!;
  await fixture.submit(leader, { key: 'early' });
  await fixture.pass(10);
  const keys = [...Array.from({ length: 1_100 }, (_, i) => `k${i}`), 'k1099', 'k1099', 'k5'];
  const specs = keys.map((key) => jobSpec({ id: api.newJobId(), key }));
  await fixture.settled(api.submit('default', specs, { allOrNothing: false }));
  const top = (read: ReadOptions) =>
    fixture.settled(api.flow.topKeys({ ...QUEUE, order: 'waiting', count: 2 }, read));
  expect((await top(READ)).map(({ key }) => key)).toEqual(['k1099', 'k5']);
  const [oldest] = await fixture.settled(api.flow.topKeys({ ...QUEUE, order: 'oldest', count: 1 }, READ));
  expect(oldest!.key).toBe('early');
  await expect(top({ ...READ, signal: AbortSignal.abort() })).rejects.toMatchObject({ code: 'CANCELLED' });
});

it('the inputs of a job are not loaded if its lease ends while they wait for room', async () => {
  const fixture = await SimFixture.started(2, { nodes: 1 });
  const { leader } = fixture;
  const { session, got } = await fixture.worker(leader, 1);
  const jobId = await fixture.submit(leader);
  await fixture.until(() => got.length === 1);
  const { token } = got[0]!;
  const reserve = () => session.settle([{ kind: 'release', token, jobId, reason: '' }], 1).then(() => true);
  const listed = leader.node!.listInputs({ token, condition: 0, after: 0 }, { room: { reserve } });
  await expect(fixture.settled(listed)).rejects.toMatchObject({ code: 'LEASE_LOST' });
});
