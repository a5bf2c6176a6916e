import { beforeEach, describe, expect, it } from 'vitest';
import { CallTimes } from '../../../../src/cluster/node/calls/call-times.js';
import type { Outcome } from '../../../../src/cluster/state/types.js';
import { SimFixture } from './sim-fixture.js';

/** Goal: a node reports leader changes and the starts and ends of jobs correctly to its observer, which feeds the metrics. */
describe('the observer of a node', () => {
  let fixture: SimFixture;
  let leaders: Map<string, string[]>;
  let started: number[];
  let ended: number[];
  let ran: { ms: number; fn: string }[];

  beforeEach(async () => {
    leaders = new Map();
    started = [];
    ended = [];
    ran = [];
    fixture = await SimFixture.started(31, {
      observer: (name) => ({
        leaderChanged: (leader) => leaders.set(name, [...(leaders.get(name) ?? []), leader]),
        started: (microseconds) => started.push(microseconds),
        ran: (ms, job) => ran.push({ ms, fn: `${job.namespace}/${job.function}` }),
        ended: (microseconds) => ended.push(microseconds),
      }),
    });
  });

  it('is notified when the leader is lost and when a new one is elected', async () => {
    const { leader, follower } = fixture;
    expect(leaders.get(follower.name)).toEqual([leader.name]);
    leader.kill();
    await fixture.until(() => fixture.cluster.leader !== null && fixture.cluster.leader !== leader);
    const seen = leaders.get(follower.name)!;
    expect(seen.slice(0, 2)).toEqual([leader.name, '']);
    await fixture.until(() => leaders.get(follower.name)!.at(-1) === fixture.leader.name);
  });

  it('gets the waiting time of a delayed job, counted from its due time', async () => {
    await fixture.submit(fixture.leader, { delayMs: 5_000 });
    await fixture.pass(5_500);
    expect(started).toEqual([]);
    await fixture.pass(500);
    await fixture.worker(fixture.leader, 1);
    await fixture.until(() => started.length === 1);
    expect(started[0]).toBeGreaterThan(900_000);
    expect(started[0]).toBeLessThan(1_200_000);
  });

  it('gets the end of a job that failed, but not of an attempt that is retried', async () => {
    const retry = {
      maxAttempts: 2,
      initialBackoffMs: 0,
      maxBackoffMs: 0,
      multiplierPermille: 1000,
      jitterPermille: 0,
    };
    await fixture.submit(fixture.leader, { retry });
    const { session, got } = await fixture.worker(fixture.leader, 2);
    const fail = (token: number) =>
      session.settle(
        [
          {
            kind: 'fail',
            token,
            jobId: '',
            error: { code: 'E', message: '', details: new Uint8Array(0) },
            retryable: true,
            retryAfterMs: 0,
            dataCount: 0,
          },
        ],
        2,
      );
    await fixture.until(() => got.length === 1);
    await fixture.pass(700);
    await fixture.settled(fail(got[0]!.token));
    expect(ended).toEqual([]);
    await fixture.until(() => got.length === 2);
    await fixture.settled(fail(got[1]!.token));
    expect(ended).toHaveLength(1);
    expect(started).toHaveLength(2);
    expect(ran).toEqual([700, 0].map((ms) => ({ ms: expect.closeTo(ms, -2), fn: 'default/f' })));
  });

  it('gets the start and the end of a job from a long poll once, even if a request or an outcome is repeated', async () => {
    const node = fixture.leader.node!;
    const id = await fixture.submit(fixture.leader);
    await fixture.pass(1_000);
    const request = {
      namespace: 'default',
      worker: 'w',
      requestId: 'r',
      functions: [{ name: 'f', concurrency: 0, runTimeoutMs: 0 }],
      maxJobs: 1,
      bytesMax: 1,
      durationMs: 10_000,
      waitMs: 0,
    };
    const [first] = await fixture.settled(node.leaseJobs(request, {}));
    const [again] = await fixture.settled(node.leaseJobs(request, {}));
    expect(again!.token).toBe(first!.token);
    expect(started).toHaveLength(1);
    expect(started[0]).toBeGreaterThan(900_000);
    await fixture.pass(2_000);
    const outcome: Outcome = {
      kind: 'complete',
      seq: 0,
      token: first!.token,
      result: new Uint8Array(0),
      resultBlob: null,
      resultContentType: '',
      dataCount: 0,
    };
    for (let i = 0; i < 2; i++) {
      const { error } = await fixture.settled(node.settle('default', id, outcome, {}));
      expect(error).toBeNull();
    }
    expect(ended).toHaveLength(1);
    expect(ended[0]).toBeGreaterThan(2_900_000);
    expect(ran).toEqual([{ ms: expect.closeTo(2_000, -2), fn: 'default/f' }]);
  });
});

it('a start counts once while its lease is among the last 10,000', () => {
  const counted: number[] = [];
  const times = new CallTimes({ started: (token: number) => counted.push(token) } as never);
  const core = { seqOfToken: () => 1, waitedUs: (token: number) => token };
  const lease = (token: number) => times.leased(core as never, [{ token } as never]);
  for (let token = 1; token <= 10_002; token++) lease(token);
  for (const token of [3, 10_002, 2]) lease(token);
  expect(counted.slice(10_002)).toEqual([2]);
});
