import { beforeEach, describe, expect, it, vi } from 'vitest';
import type { GearmeshNode } from '../../../../src/cluster/node/index.js';
import { asFunction, complete } from '../state/fixture.js';
import { jobSpec } from './parts.js';
import { SimFixture } from './sim-fixture.js';

const READ = { consistency: 'linearizable', minRevision: 0 } as const;

/** Goal: tokens, ids and keys that a caller can guess give it no access to the jobs of other callers. */
describe('the jobs of another caller', () => {
  let fixture: SimFixture;
  let node: GearmeshNode;
  beforeEach(async () => {
    fixture = await SimFixture.started(1, { nodes: 1 });
    node = fixture.leader.node!;
  });

  /** Opens a session that reserves one job of this function. */
  function open(fn: string) {
    const ignore = (): void => {};
    const port = {
      assigned: ignore,
      leasesLost: ignore,
      cancelRequested: ignore,
      redirect: ignore,
      drain: ignore,
      closed: ignore,
    };
    const options = { namespace: 'default', name: fn, resumable: true, reserves: true, credit: 1 };
    return fixture.settled(node.openSession({ ...options, functions: [asFunction(fn)] }, port));
  }

  it('rule: own leases - a session cannot start, report on or settle the lease of another session', async () => {
    const [owner, other] = [await open('f'), await open('g')];
    const jobId = await fixture.submit(fixture.leader);
    const job = () => fixture.settled(node.getJob('default', jobId, READ));
    const before = await job();
    const token = node.booted!.core.lastToken;
    const data = vi.spyOn(node.engine!.liveData, 'data');
    other.ack([token]);
    other.start(token);
    const proposed = vi.spyOn(node.engine!.proposals, 'propose');
    void other.pass(token, other.id);
    expect(proposed).not.toHaveBeenCalled();
    other.progress(token, 1, 2, 'half');
    other.data(token, 0, [Buffer.from('chunk')]);
    await fixture.pass(100);
    const outcomes = [{ ...complete(0, token), jobId }];
    expect(await fixture.settled(other.settle(outcomes, 0))).toMatchObject([
      { token, error: { code: 'LEASE_LOST' } },
    ]);
    expect(await job()).toEqual(before);
    expect(data).not.toHaveBeenCalled();
    expect(await fixture.settled(owner.settle(outcomes, 0))).toMatchObject([{ error: null }]);
  });

  it('rule: own leases - a session cannot settle a lease that begins before its outcome is applied', async () => {
    const [, other] = [await open('f'), await open('g')];
    const token = node.booted!.core.lastToken + 1;
    void node.submit('default', [jobSpec({ id: node.newJobId() })], { allOrNothing: false });
    const [answer] = await fixture.settled(other.settle([{ ...complete(0, token), jobId: '' }], 0));
    expect(answer!.error?.code).toBe('LEASE_LOST');
    expect(node.accessSource.scopeOfLease(token)).toEqual({ namespace: 'default', fn: 'f' });
  });

  it('rule: own leases - a repeated request id returns no leases of other functions', async () => {
    await fixture.submit(fixture.leader);
    const request = {
      namespace: 'default',
      worker: 'w',
      requestId: 'r',
      maxJobs: 1,
      bytesMax: 9_999,
      waitMs: 0,
      durationMs: 9_000,
    };
    const send = (fn: string) => node.leaseJobs({ ...request, functions: [asFunction(fn)] }, {});
    const [[first], concurrent] = await fixture.settled(
      Promise.all([send('f'), send('g').catch((error: unknown) => error)]),
    );
    expect(concurrent).toMatchObject({ code: 'ID_REUSED' });
    const propose = vi.spyOn(node.engine!.proposals, 'propose');
    await expect(fixture.settled(send('g'))).rejects.toMatchObject({ code: 'ID_REUSED' });
    expect(propose).not.toHaveBeenCalled();
    expect(await fixture.settled(send('f'))).toMatchObject([{ token: first!.token }]);
  });

  it('are not joined by a submission to another function with the same id or unique key', async () => {
    const id = await fixture.submit(fixture.leader, { uniqueKey: 'k' });
    const own = node.newJobId();
    const specs = [id, own].map((one) => jobSpec({ id: one, function: 'g', uniqueKey: 'k' }));
    expect(await fixture.settled(node.submit('default', specs, { allOrNothing: false }))).toMatchObject([
      { seq: 0, revision: 0, error: { code: 'ID_REUSED' } },
      { jobId: own, disposition: 'created' },
    ]);
    const found = node.findJob('default', { uniqueKey: 'k', among: (fn) => fn === 'g' }, READ);
    expect((await fixture.settled(found))?.id).toBe(own);
  });

  it('have a scope for access checks, also in a session that no longer offers their function', async () => {
    const session = await open('f');
    const id = await fixture.submit(fixture.leader);
    session.start(node.booted!.core.lastToken);
    await fixture.pass(100);
    await fixture.settled(session.changeFunctions([asFunction('g')]));
    const source = node.accessSource;
    expect(source.scopesOfSession(session.id)?.map(({ fn }) => fn)).toEqual(['g', 'f']);
    expect(source.scopeOfJob('default', id)).toEqual({ namespace: 'default', fn: 'f' });
    expect([source.scopeOfJob('other', id), source.scopeOfLease(99), source.scopesOfSession(99)]).toEqual([
      null,
      null,
      null,
    ]);
  });
});
