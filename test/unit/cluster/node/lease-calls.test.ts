/**
 * Goal: workers without a stream get correct answers at every node (docs/using/guarantees.md, promise 5). A node that is behind
 * does not report a valid lease as lost, and a granted lease is never reported as NOT_APPLIED.
 */
import { describe, expect, it } from 'vitest';
import type { CallOptions } from '../../../../src/cluster/node/contract/call-options.js';
import type { Assignment } from '../../../../src/cluster/node/index.js';
import type { SimNode } from '../../../simulator/cluster.js';
import { SimFixture } from './sim-fixture.js';

const REQUEST = {
  namespace: 'default',
  worker: 'w',
  functions: [{ name: 'f', concurrency: 0, runTimeoutMs: 0 }],
  maxJobs: 1,
  bytesMax: 1 << 20,
  waitMs: 0,
  durationMs: 60_000,
  requestId: '',
};

function lease(
  node: SimNode,
  over: Partial<typeof REQUEST> = {},
  signal?: AbortSignal,
): Promise<readonly Assignment[]> {
  return node.node!.leaseJobs({ ...REQUEST, ...over }, signal === undefined ? {} : { signal });
}

function complete(node: SimNode, jobId: string, token: number, call: CallOptions = {}) {
  const outcome = {
    kind: 'complete',
    seq: 0,
    token,
    result: Buffer.from('done'),
    resultBlob: null,
    resultContentType: '',
    dataCount: 0,
  } as const;
  return node.node!.settle('default', jobId, outcome, call);
}

describe('a lease without a request id', () => {
  it('is granted, and returns different jobs each time', async () => {
    const fixture = await SimFixture.started(3);
    const ids = [await fixture.submit(fixture.leader), await fixture.submit(fixture.leader)];
    const first = await fixture.settled(lease(fixture.leader));
    const second = await fixture.settled(lease(fixture.leader));
    expect([...first, ...second].map((one) => one.job.id)).toEqual(ids);
    expect(await fixture.settled(lease(fixture.leader))).toEqual([]);
  });

  it('takes no jobs after its caller has given up', async () => {
    const fixture = await SimFixture.started(3);
    const { leader } = fixture;
    const [a, b] = fixture.others(leader);
    for (const other of [a, b]) fixture.cluster.network.cut(leader.name, other.name);
    const call = new AbortController();
    const gone = lease(leader, {}, call.signal).catch((error: unknown) => error);
    await fixture.pass(20);
    call.abort();
    expect(await fixture.settled(gone)).toMatchObject({ code: 'OUTCOME_UNKNOWN', outcome: 'UNKNOWN' });
    fixture.cluster.network.heal();
    await fixture.pass(3_000);
    const id = await fixture.submit(fixture.leader);
    const [mine] = await fixture.settled(lease(fixture.leader));
    expect(mine?.job.id).toBe(id);
  });
});

describe('an answer with too little space for all jobs', () => {
  const PAYLOAD = Buffer.alloc(200_000);

  /** A cluster with twelve large jobs. */
  async function filled(seed: number): Promise<{ fixture: SimFixture; ids: string[] }> {
    const fixture = await SimFixture.started(seed);
    const ids: string[] = [];
    for (let i = 0; i < 12; i++) ids.push(await fixture.submit(fixture.leader, { payload: PAYLOAD }));
    return { fixture, ids };
  }
  const ask = (node: SimNode, requestId = ''): Promise<readonly Assignment[]> =>
    lease(node, { maxJobs: 50, requestId });

  it('contains the jobs that fit, and the others are not leased', async () => {
    const { fixture, ids } = await filled(1);
    const sizes: number[] = [];
    const got: string[] = [];
    while (got.length < ids.length) {
      const jobs = await fixture.settled(ask(fixture.follower));
      sizes.push(jobs.length);
      got.push(...jobs.map(({ job }) => job.id));
    }
    expect(sizes).toEqual([5, 5, 2]);
    expect(got).toEqual(ids);
  });
});

describe('a node that is behind', () => {
  /** Leases a job at the leader; the follower has not applied that yet. */
  async function behind(): Promise<{ fixture: SimFixture; late: SimNode; id: string; token: number }> {
    const fixture = await SimFixture.started(3);
    const late = fixture.follower;
    fixture.cluster.network.cut(fixture.leader.name, late.name);
    const id = await fixture.submit(fixture.leader);
    const [leased] = await fixture.settled(lease(fixture.leader));
    fixture.cluster.network.heal();
    expect(fixture.core(late).seqOfToken(leased!.token)).toBe(0);
    return { fixture, late, id, token: leased!.token };
  }

  it('accepts progress for a lease that it does not know yet', async () => {
    const { fixture, late, id, token } = await behind();
    await fixture.settled(late.node!.reportProgress(token, 1, 2, 'half', {}));
    const numerator = (): number => fixture.core(fixture.leader).findJob('default', id)!.progress.numerator;
    await fixture.until(() => numerator() === 1);
  });

  it('accepts data for a lease that it does not know yet', async () => {
    const { fixture, late, id, token } = await behind();
    const chunks: string[] = [];
    const watcher = {
      state: () => {},
      progress: () => {},
      data: (_attempt: number, first: number, sent: readonly Uint8Array[]) =>
        chunks.push(...sent.map((chunk, i) => `${first + i} ${chunk}`)),
      dataGap: () => {},
      failed: () => {},
    };
    const read = { consistency: 'eventual', minRevision: 0 } as const;
    await fixture.settled(fixture.leader.node!.watchJob('default', id, watcher, read));
    await fixture.settled(late.node!.sendData(token, 0, [Buffer.from('a')], {}));
    await fixture.until(() => chunks.length > 0);
    expect(chunks).toEqual(['0 a']);
  });

  it('answers a repeated outcome like the first one', async () => {
    const fixture = await SimFixture.started(3);
    const late = fixture.follower;
    fixture.cluster.network.cut(fixture.leader.name, late.name);
    const id = await fixture.submit(fixture.leader);
    const [leased] = await fixture.settled(lease(fixture.leader));
    const first = await fixture.settled(complete(fixture.leader, id, leased!.token));
    expect(first.error).toBeNull();
    fixture.cluster.network.heal();
    expect(fixture.core(late).seqOf('default', id)).toBe(0);
    expect(await fixture.settled(complete(late, id, leased!.token))).toEqual(first);
  });

  it('gives a repeated outcome the original answer, even after the job was deleted', async () => {
    const fixture = await SimFixture.started(3);
    const id = await fixture.submit(fixture.leader);
    const [leased] = await fixture.settled(lease(fixture.leader));
    const first = await fixture.settled(complete(fixture.leader, id, leased!.token));
    await fixture.settled(fixture.leader.node!.change('deleteJob', { namespace: 'default', id }, {}));
    expect(fixture.core(fixture.leader).findJob('default', id)).toBeNull();
    for (const node of [fixture.leader, fixture.follower]) {
      expect(await fixture.settled(complete(node, id, leased!.token))).toEqual(first);
    }
    const other = await fixture.settled(complete(fixture.leader, id, leased!.token + 1));
    expect(other.error).toMatchObject({ code: 'LEASE_LOST' });
  });

  it('returns LEASE_LOST for a token that belongs to no lease', async () => {
    const { fixture, late, token } = await behind();
    const progress = late.node!.reportProgress(token + 1, 1, 2, '', {});
    await expect(fixture.settled(progress)).rejects.toMatchObject({ code: 'LEASE_LOST' });
  });
});

describe('a call on a lease', () => {
  async function leased() {
    const fixture = await SimFixture.started(3);
    const { leader } = fixture;
    const [id, other] = [await fixture.submit(leader), await fixture.submit(leader)];
    const { token } = (await fixture.settled(lease(leader)))[0]!;
    const state = () => fixture.core(leader).findJob('default', id)!.state;
    return { fixture, leader, id, other, token, state };
  }

  it('does not settle the lease of another job than the named one, if the job id is checked', async () => {
    const { fixture, leader, other, token, state } = await leased();
    const { error } = await fixture.settled(complete(leader, other, token, { checksJobId: true }));
    expect([error?.code, state()]).toEqual(['LEASE_LOST', 'running']);
  });

  it('is not applied if its caller has already given up', async () => {
    const { fixture, leader, id, token, state } = await leased();
    const settled = fixture.settled(complete(leader, id, token, { signal: AbortSignal.abort() }));
    await expect(settled).rejects.toMatchObject({ code: 'CANCELLED', outcome: 'NOT_APPLIED' });
    await fixture.pass(1_000);
    expect(state()).toBe('running');
  });

  it('extends the valid leases, and reports the others as lost', async () => {
    const { fixture, leader, token } = await leased();
    const { ends } = await fixture.settled(leader.node!.extendLeases([token + 1, token], 120_000, {}));
    expect(ends[0]).toMatchObject({ code: 'LEASE_LOST' });
    expect(ends[1]).toBeGreaterThan(leader.node!.wallMs() + 110_000);
  });
});

it('a lease of ordered functions takes the first one with a job, also at a node that is behind', async () => {
  const fixture = await SimFixture.started(3);
  const { leader, follower } = fixture;
  await fixture.submit(follower, { function: 'low' });
  fixture.cluster.network.cut(leader.name, follower.name);
  await fixture.submit(leader, { function: 'high' });
  fixture.cluster.network.heal();
  const functions = ['high', 'low'].map((name) => ({ name, concurrency: 0, runTimeoutMs: 0 }));
  for (const expected of [['high'], ['low'], []]) {
    const jobs = await fixture.settled(
      follower.node!.leaseJobs({ ...REQUEST, functions, isOrdered: true }, {}),
    );
    expect(jobs.map(({ job }) => job.function)).toEqual(expected);
  }
});
