/** Goal: a call that ends before its command is applied leaves nothing behind, and does not affect other calls. */
import { expect, it, vi } from 'vitest';
import { GearmeshError } from '../../../../src/cluster/state/errors.js';
import { SimFixture } from './sim-fixture.js';

it('a session whose resumption was interrupted does not stay attached', async () => {
  const fixture = await SimFixture.started(3);
  const { leader, follower } = fixture;
  const { session } = await fixture.worker(leader, 0);
  session.detach();
  await fixture.pass(100);
  const { proposals, sessions } = follower.node!.engine!;
  const request = { session: session.id, secret: session.secret, heldTokens: [] };
  const attached = follower.node!.attachSession(request, {} as never).catch((error: unknown) => error);
  await fixture.until(() => fixture.core(leader).session(session.id)!.epoch > session.epoch);
  proposals.interrupt(() => new GearmeshError('NO_LEADER'));
  proposals.interrupt(null);
  expect(await fixture.settled(attached)).toMatchObject({ outcome: 'UNKNOWN' });
  await fixture.until(() => fixture.core(follower).session(session.id)!.epoch > session.epoch);
  expect(sessions.size).toBe(0);
});

it('a cancelled poll reads no state if its node stops before the end of its session is applied', async () => {
  const fixture = await SimFixture.started(3, { drainMs: 0 });
  const { follower } = fixture;
  const core = fixture.core(follower);
  const functions = [{ name: 'f', concurrency: 0, runTimeoutMs: 0 }];
  const poll = { namespace: 'default', worker: 'w', functions, requestId: 'r', maxJobs: 1, bytesMax: 0 };
  const caller = new AbortController();
  const leased = follower
    .node!.leaseJobs({ ...poll, waitMs: 20_000, durationMs: 60_000 }, { signal: caller.signal })
    .catch((error: unknown) => error);
  await fixture.until(() => fixture.core(fixture.leader).sessionOfRequest('default', 'r') !== 0);
  caller.abort();
  expect(await fixture.settled(leased)).toMatchObject({ outcome: 'UNKNOWN' });
  for (const { name } of fixture.others(follower)) fixture.cluster.network.cut(follower.name, name);
  await fixture.until(() => core.sessionOfRequest('default', 'r') !== 0);

  const read = vi.spyOn(core, 'heldTokens');
  await fixture.settled(follower.stop(), 60_000);
  expect(read).not.toHaveBeenCalled();
});

it('a lease request keeps waiting if a repetition of it gives up', async () => {
  const fixture = await SimFixture.started(3);
  const { leader, follower } = fixture;
  const functions = [{ name: 'f', concurrency: 0, runTimeoutMs: 0 }];
  const request = {
    namespace: 'default',
    worker: 'w',
    functions,
    maxJobs: 1,
    bytesMax: 0,
    waitMs: 20_000,
    durationMs: 60_000,
    requestId: 'r',
  };
  const first = follower.node!.leaseJobs(request, {});
  await fixture.pass(200);
  const call = new AbortController();
  fixture.cluster.network.onSend = (frame) => {
    if (frame.type === 'batch') queueMicrotask(() => call.abort());
  };
  const second = follower.node!.leaseJobs(request, { signal: call.signal });
  await expect(fixture.settled(second)).rejects.toMatchObject({ outcome: 'UNKNOWN' });
  await fixture.pass(200);
  const id = await fixture.submit(leader);
  expect((await fixture.settled(first, 1_000)).map(({ job }) => job.id)).toEqual([id]);
});

it('a request that cannot be audited in the replicated log is written to the log of the node', async () => {
  const fixture = await SimFixture.started(3);
  const { leader } = fixture;
  const actor = { principal: 'user:ada', groups: [], credential: 'test', address: '' };
  void leader.node!.transferLeadership('', { actor }).catch(() => {});
  await fixture.settled(leader.node!.halt());
  expect(fixture.lines.filter((line) => line.includes('user:ada'))).toEqual([
    expect.stringContaining('cluster.transfer'),
  ]);
});
