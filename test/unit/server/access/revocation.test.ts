import { beforeEach, expect, it } from 'vitest';
import {
  AccessFixture,
  codeOf,
  completed,
  EACH,
  grantOf,
  LATEST,
  leaseRequest,
  offer,
  Recorder,
  specOf,
} from './fixture.js';

let f: AccessFixture;
beforeEach(async () => {
  f = await AccessFixture.create();
});

it('a token and a grant work at once at a node that has not received them yet', async () => {
  f.isolate(f.follower);
  const connecting = f.connect(await f.token('shop', []));
  f.heal();
  const { api } = await f.settled(connecting);
  f.isolate(f.follower);
  await f.settled(f.admin.change('grant', grantOf('shop', ['submitter', 'mail']), {}));
  const submitted = api.submit('default', [specOf(api, 'mail')], EACH);
  f.heal();
  expect(await f.code(submitted)).toBe('OK');
});

it('a node that cannot catch up gives a retryable error for an unknown token or a missing grant', async () => {
  const { api } = await f.caller('old');
  f.isolate(f.follower);
  expect(await f.code(f.connect(await f.token('new', [])))).toBe('NO_LEADER');
  expect(await f.code(api.submit('default', [specOf(api, 'mail')], EACH))).toBe('NO_LEADER');
});

it('rule: read checked twice - a read that waits for the revocation returns nothing', async () => {
  const { api } = await f.caller('root', ['admin', '*']);
  f.isolate(f.follower);
  await f.settled(f.admin.change('revokeToken', { name: 'root' }, {}));
  const id = await f.job('mail');
  const watcher = new Recorder();
  const reads = [
    api.getJob('default', id, LATEST),
    api.watchJob('default', id, watcher, LATEST),
    api.cluster(LATEST),
    api.access.listTokens(LATEST),
  ];
  f.heal();
  expect(await f.settled(Promise.all(reads.map(codeOf)))).toEqual(Array(4).fill('UNAUTHENTICATED'));
  expect(watcher.events).toEqual([]);
});

it('a node that was down during a revocation accepts no change of the revoked caller', async () => {
  const secret = await f.token('shop', [['submitter', 'mail']]);
  await f.pass(500);
  const { follower } = f;
  follower.kill();
  await f.settled(f.admin.change('revokeToken', { name: 'shop' }, {}));
  f.isolate(follower);
  await f.settled(follower.start());
  await f.until(() => follower.node!.accessSource.tables !== null);
  const { api } = await f.settled(f.connect(secret, follower));
  const submitted = api.submit('default', [specOf(api, 'mail')], EACH);
  f.heal();
  expect(await f.code(submitted)).toMatch(/UNAUTHENTICATED|NO_LEADER/);
});

it('rule: open streams - a revocation ends sessions, watches, waiting calls and uploads', async () => {
  const caller = await f.caller('both', ['worker', '*'], ['submitter', '*']);
  const { api } = caller;
  const [port, watcher] = [new Recorder(), new Recorder()];
  const id = await f.job('mail');
  caller.hold('connect', () => port.events.push('hold'));
  const session = await f.open(api, port, 'mail');
  await f.settled(api.watchJob('default', await f.job('idle'), watcher, LATEST));
  const writer = await f.settled(api.createBlob(-1, {}));
  const poll = codeOf(api.leaseJobs(leaseRequest('empty', { waitMs: 60_000 }), {}));
  await f.pass(100);
  const reading = codeOf(api.nextQueueReading((await f.settled(api.readQueues(LATEST))).number + 100, {}));
  await f.settled(f.admin.change('revokeToken', { name: 'both' }, {}));
  await f.pass(500);
  expect(port.events).toEqual(['UNAUTHENTICATED', 'hold']);
  expect(watcher.events).toEqual(['accepted', 'UNAUTHENTICATED']);
  const calls = [poll, reading, codeOf(writer.write(Buffer.alloc(1)))];
  expect(await f.settled(Promise.all(calls), 1)).toEqual(Array(3).fill('UNAUTHENTICATED'));
  expect(f.core(f.leader).session(session.id)).toBeNull();
  expect(f.stateOf(f.leader, id)).toBe('queued');
});

it('nothing that follows a revocation in the same log entry is delivered', async () => {
  const { api } = await f.caller('both', ['worker', '*'], ['viewer', '*']);
  const [port, watcher] = [new Recorder(), new Recorder()];
  const watched = await f.job('idle');
  await f.open(api, port, 'mail');
  await f.settled(api.watchJob('default', watched, watcher, LATEST));
  const poll = api.leaseJobs(leaseRequest('pay', { waitMs: 60_000 }), {}).catch((error: unknown) => error);
  await f.pass(100);
  const node = f.leader.node!;
  const specs = [specOf(node, 'mail'), specOf(node, 'pay')];
  const revoking = f.admin.change('revokeToken', { name: 'both' }, {});
  // Runs the microtasks in which the node proposes the revocation, but not the turn that sends it.
  await f.until(() => true);
  const [revoked, cancelled] = await f.settled(
    Promise.all([
      revoking,
      node.change('cancelJob', { namespace: 'default', id: watched, reason: '', graceMs: 0 }, {}),
      node.submit('default', specs, EACH),
    ]),
  );
  expect(cancelled.revision).toBe(revoked.revision);
  await f.pass(500);
  expect([port.jobs, watcher.events, await poll]).toEqual([
    [],
    ['accepted', 'UNAUTHENTICATED'],
    expect.objectContaining({ code: 'UNAUTHENTICATED', outcome: 'UNKNOWN' }),
  ]);
  expect(specs.map(({ id }) => f.stateOf(f.leader, id))).toEqual(['queued', 'queued']);
});

it('a session that is revoked while it opens gets no job and is closed', async () => {
  const { api } = await f.caller('worker', ['worker', 'mail']);
  const id = await f.job('mail');
  const port = new Recorder();
  void f.admin.change('revokeToken', { name: 'worker' }, {});
  await expect(f.open(api, port, 'mail')).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
  await f.pass(500);
  expect([port.jobs, f.stateOf(f.leader, id), f.core(f.leader).sessions('default')]).toEqual([
    [],
    'queued',
    [],
  ]);
});

it('losing the function of a held job closes that session and no other', async () => {
  const { api } = await f.caller('worker', ['worker', 'mail'], ['worker', 'pay']);
  const [holder, other] = [new Recorder(), new Recorder()];
  await f.job('pay');
  await f.settled((await f.open(api, holder, 'pay')).changeFunctions(offer('mail')));
  await f.open(api, other, 'mail');
  await f.settled(f.admin.change('ungrant', grantOf('worker', ['worker', 'pay']), {}));
  await f.pass(500);
  expect([holder.events, other.events]).toEqual([['PERMISSION_DENIED'], []]);
});

it('the first token ends the sessions that were opened in the mode off', async () => {
  f = await AccessFixture.create({ isConfigured: false });
  const port = new Recorder();
  await f.open(f.anonymous.api, port, 'mail');
  await f.caller('first');
  await f.pass(500);
  expect(port.events).toEqual(['UNAUTHENTICATED']);
});

it('rule: open streams - a session is redirected before its token expires, and closed at the expiry', async () => {
  const { api } = await f.settled(f.connect(await f.token('worker', [['worker', 'mail']], 35_000)));
  const [before, after] = [new Recorder(), new Recorder()];
  const { id, secret } = await f.open(api, before, 'mail');
  await f.pass(4_000);
  expect(before.events).toEqual([]);
  await f.pass(2_000);
  expect(before.events).toEqual(['redirect']);
  await f.settled(api.attachSession({ session: id, secret, heldTokens: [] }, after));
  await f.pass(14_000);
  expect(after.events).toEqual([]);
  await f.pass(14_000);
  expect(after.events).toEqual(['redirect']);
  await f.pass(2_000);
  expect(after.events).toEqual(['redirect', 'UNAUTHENTICATED']);
});

it('after a rotation, a worker resumes with the new key and keeps its job', async () => {
  const { api } = await f.caller('worker', ['worker', 'mail']);
  const job = await f.job('mail');
  const [before, after] = [new Recorder(), new Recorder()];
  const { id, secret } = await f.open(api, before, 'mail');
  const rotated = await f.settled(
    f.admin.change('rotateToken', { name: 'worker', lifetimeMs: null, overlapMs: 2_000 }, {}),
  );
  await f.until(() => before.events.includes('redirect'), 500);
  const renewed = await f.settled(f.connect(rotated.secret));
  await f.settled(
    renewed.api.attachSession({ session: id, secret, heldTokens: [before.jobs[0]!.token] }, after),
  );
  await f.pass(3_000);
  expect([after.events, f.stateOf(f.leader, job)]).toEqual([[], 'running']);
  expect(await f.code(api.leaseJobs(leaseRequest('mail'), {}))).toBe('UNAUTHENTICATED');
});

it('a grant permits a watch and an upload at once at a node that has not received it yet', async () => {
  const { api } = await f.caller('shop');
  const id = await f.job('mail');
  f.isolate(f.follower);
  await f.settled(f.admin.change('grant', grantOf('shop', ['submitter', 'mail']), {}));
  const watcher = new Recorder();
  const calls = [api.watchJob('default', id, watcher, LATEST), api.createBlob(-1, {})];
  f.heal();
  expect(await f.settled(Promise.all(calls.map(codeOf)))).toEqual(['OK', 'OK']);
  expect(watcher.events).toEqual(['accepted']);
});

it('an upload without a grant, and a watch without a credential, are rejected', async () => {
  const { api } = await f.caller('shop');
  expect(await f.code(api.createBlob(-1, {}))).toBe('PERMISSION_DENIED');
  const watch = f.anonymous.api.watchJob('default', await f.job('mail'), new Recorder(), LATEST);
  expect(await f.code(watch)).toBe('UNAUTHENTICATED');
});

it('a session that a revocation has ended stays ended after a new grant', async () => {
  const { api } = await f.caller('worker', ['worker', 'mail']);
  const id = await f.job('mail');
  const port = new Recorder();
  const session = await f.open(api, port, 'mail');
  for (const name of ['ungrant', 'grant'] as const) {
    await f.settled(f.admin.change(name, grantOf('worker', ['worker', 'mail']), {}));
    await f.pass(500);
  }
  const outcome = { ...completed(port.jobs[0]!.token), jobId: id };
  expect(await f.code(session.settle([outcome], 0))).toBe('PERMISSION_DENIED');
  expect(await f.code(session.changeFunctions(offer('mail')))).toBe('PERMISSION_DENIED');
  expect(f.stateOf(f.leader, id)).toBe('queued');
});

it('a connection that is held after its revocation ends in a later turn', async () => {
  const caller = await f.caller('shop');
  await f.settled(f.admin.change('revokeToken', { name: 'shop' }, {}));
  await f.pass(500);
  const ends: string[] = [];
  caller.hold('connect', ({ code }) => ends.push(code));
  expect(ends).toEqual([]);
  await f.pass(1);
  expect(ends).toEqual(['UNAUTHENTICATED']);
});
