import { beforeEach, describe, expect, it } from 'vitest';
import type { NodeApi } from '../../../../src/cluster/node/contract/interface.js';
import { AccessFixture, completed, EACH, LATEST, leaseRequest, offer, Recorder, specOf } from './fixture.js';

describe.each(['off', 'count', 'enforce'])('a caller who may work a function, in the mode %s', (mode) => {
  let f: AccessFixture;
  let api: NodeApi;
  let jobId: string;
  let token: number;
  beforeEach(async () => {
    f = await AccessFixture.create({ isConfigured: mode !== 'off', insecure: mode === 'count' });
    ({ api } = mode === 'enforce' ? await f.caller('w', ['worker', 'm*']) : f.anonymous);
    expect(f.gate().mode).toBe(mode);
    jobId = await f.job('m1');
    const request = leaseRequest('m1', { requestId: 'r', functions: offer('m1', 'm2') });
    ({ token } = (await f.settled(api.leaseJobs(request, {})))[0]!);
  });

  it('gets the same leases for a repeated request with fewer functions', async () => {
    expect(await f.settled(api.leaseJobs(leaseRequest('m2', { requestId: 'r' }), {}))).toMatchObject([
      { token },
    ]);
  });

  it('reports on and settles a lease through another session', async () => {
    const watcher = new Recorder();
    await f.settled(f.follower.node!.watchJob('default', jobId, watcher, LATEST));
    const session = await f.open(api, new Recorder(), 'm2');
    session.progress(token, 1, 2, '');
    session.data(token, 0, [Buffer.from('x')]);
    expect(await f.code(session.settle([{ ...completed(token), jobId }], 0))).toBe('OK');
    expect(watcher.events).toEqual(expect.arrayContaining(['progress', 'data']));
  });

  it('settles a lease that the node does not know yet only if it may work all functions', async () => {
    const node = f.follower.node!;
    await f.open(node, new Recorder(), 'pay');
    const session = await f.open(api, new Recorder(), 'm2');
    void node.submit('default', [specOf(node, 'pay')], EACH);
    const code = await f.code(session.settle([{ ...completed(token + 1), jobId: '' }], 0));
    expect(code).toBe(mode === 'enforce' ? 'LEASE_LOST' : 'OK');
  });
});
