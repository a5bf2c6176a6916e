import { describe, expect, it } from 'vitest';
import { type FlowChange, NO_FLOW, type Outcome } from '../../../../src/cluster/state/index.js';
import { type CoreFixture, complete, fail, release } from './fixture.js';
import {
  assigned,
  heldBy,
  idOf,
  setFlow,
  setKey,
  settle,
  submitKeys,
  submitMany,
  take,
  withFlow,
} from './flow-fixture.js';

const failForGood = (seq: number, token: number): Outcome => fail(seq, token, { retryable: false });
const failForASecond = (seq: number, token: number): Outcome => fail(seq, token, { retryAfterMs: 1_000 });

const GATES: [string, FlowChange, string][] = [
  ['the slot of a function', { all: { runningMax: 1 } }, 'running'],
  ['the slot of a key', { perKey: { runningMax: 1 } }, 'key-running'],
  ['the lock of an ordered key', { ordered: true }, 'key-order'],
];

describe.each(GATES)('%s', (_, flow, reason) => {
  const isOrdered = flow.ordered === true;

  /** Session 1 holds job 1, jobs 2 and 3 of the same key wait, and session 2 is idle. */
  function taken(reserves = false): CoreFixture {
    const f = withFlow(flow);
    submitKeys(f, 'aaa');
    expect(take(f, 1, reserves)).toEqual([1]);
    expect(take(f, 9)).toEqual([]);
    return f;
  }

  it('is taken by an assigned or a reserved job', () => {
    expect([heldBy(taken(), 2), heldBy(taken(true), 2)]).toEqual([reason, reason]);
  });

  it('is released when a reserved job is returned, which keeps its place', () => {
    expect(settle(taken(true), 1, release)).toEqual([1]);
  });

  it('is released when the job succeeds, is cancelled or has no attempts left', () => {
    expect(settle(taken(), 1)).toEqual([2]);
    const cancelled = taken();
    expect(assigned(cancelled.do((b) => b.cancel('default', idOf(cancelled, 1), '', 0)))).toEqual([2]);
    const failed = taken();
    failed.do((b) => b.settings({ maxAttempts: 1 }));
    expect(settle(failed, 1, fail)).toEqual([2]);
  });

  it(`is ${isOrdered ? 'kept' : 'released'} while the job waits for its backoff`, () => {
    const f = taken();
    expect(settle(f, 1, failForASecond)).toEqual(isOrdered ? [] : [2]);
    expect(assigned(f.advance(1_000))).toEqual(isOrdered ? [1] : []);
  });

  it(`goes to the ${isOrdered ? 'same' : 'next'} job when the worker returns its job`, () => {
    expect(settle(taken(), 1, release)).toEqual([isOrdered ? 1 : 2]);
  });

  it('is kept for the grace period of a disconnected worker, and released when the worker is lost', () => {
    const f = taken();
    expect(assigned(f.do((b) => b.sessionDetach(1, 1)))).toEqual([]);
    expect(assigned(f.advance(9_999))).toEqual([]);
    expect(assigned(f.advance(1))).toEqual([isOrdered ? 1 : 2]);
  });

  it('is not taken by a job that waits for its time, which gets its position when it is queued', () => {
    const f = withFlow(flow);
    f.submit({ key: 'a', delayMs: 100 });
    submitKeys(f, 'aa');
    expect(take(f, 9)).toEqual([2]);
    f.advance(100);
    expect([settle(f, 2), settle(f, 3)]).toEqual([[3], [1]]);
  });

  it('lets jobs above a new limit continue, and starts none until there is room', () => {
    const f = withFlow();
    submitKeys(f, 'aaaa');
    take(f, 2);
    setFlow(f, flow);
    expect([f.state(1), f.state(2)]).toEqual(['running', 'running']);
    expect([take(f, 9), settle(f, 1), settle(f, 2)]).toEqual([[], [], [3]]);
  });

  it('limits long polls, and is released when their lease ends', () => {
    const f = withFlow(flow);
    submitKeys(f, 'aaa');
    expect([f.lease('p', 5), f.lease('q', 5)].map((poll) => f.core.session(poll)!.held)).toEqual([1, 0]);
    expect(assigned(f.advance(10_000))).toEqual([isOrdered ? 1 : 2]);
  });

  it('no longer holds jobs after the limit is removed', () => {
    expect(assigned(taken().do((b) => b.queueFlow('default', 'f', NO_FLOW)))).toEqual([2, 3]);
  });
});

describe('concurrency limits', () => {
  it('count the leases that a function had before its first limit', () => {
    const f = withFlow();
    submitKeys(f, '-----');
    take(f, 1);
    take(f, 1, true);
    setFlow(f, { all: { runningMax: 3 } });
    expect(take(f, 9)).toEqual([3]);
    expect(f.core.job(4)!.held).toMatchObject({ reason: 'running', used: 3, max: 3 });
  });

  it('of keys do not apply to jobs without a key, and a key may have its own', () => {
    const f = withFlow({ perKey: { runningMax: 1 } });
    setKey(f, 'b', { limit: { runningMax: 2, startsMax: 0, perMs: 0 } });
    submitKeys(f, 'aaabbb---');
    expect(take(f, 9).sort()).toEqual([1, 4, 5, 7, 8, 9]);
  });
});

describe.each(['all', 'perKey'] as const)('the rate limit %s', (scope) => {
  it('admits a burst, and asks for an entry at the end of its window', () => {
    const f = withFlow({ [scope]: { startsMax: 2, perMs: 1_000 } });
    submitKeys(f, 'aaaaa');
    expect(take(f, 9)).toEqual([1, 2]);
    expect(f.core.job(3)!.held).toMatchObject({ used: 2, max: 2, perMs: 1_000, untilWall: f.wall + 1_000 });
    expect(f.core.nextDue().elapsedUs).toBe(f.elapsedUs + 1_000_000);
    expect(assigned(f.advance(999))).toEqual([]);
    expect(f.core.nextDue().elapsedUs, 'at most 100 Ticks per second').toBe(f.elapsedUs + 10_000);
    expect(assigned(f.advance(1))).toEqual([3, 4]);
  });

  it('holds in every window, and gives a steady stream at least 16/17 of the limit', () => {
    const f = withFlow({ [scope]: { startsMax: 50, perMs: 320 } });
    take(f, 10_000);
    const starts: number[] = [];
    for (let ms = 0; ms < 3_400; ms++) {
      const effects = ms % 5 === 0 ? submitKeys(f, 'a') : f.apply([]);
      starts.push(...assigned(effects).map(() => ms));
      f.elapsedUs += 1_000;
    }
    expect(starts.filter((ms, i) => i >= 50 && ms - starts[i - 50]! < 320)).toEqual([]);
    expect(starts.length).toBeGreaterThanOrEqual(500);
  });

  it('does not count a returned reservation, and counts a started one from its start', () => {
    const f = withFlow({ [scope]: { startsMax: 1, perMs: 1_000 } });
    submitKeys(f, 'aa');
    expect(take(f, 9, true)).toEqual([1]);
    expect(settle(f, 1, release)).toEqual([1]);
    f.advance(150);
    f.do((b) => b.start([f.token(1)]));
    expect([assigned(f.advance(999)), assigned(f.advance(1))]).toEqual([[], [2]]);
  });

  it('remembers the starts of jobs whose records are gone', () => {
    const f = withFlow({ [scope]: { startsMax: 1, perMs: 1_000 } }, { retentionMs: 0 });
    take(f, 9);
    settle(f, f.submit({ key: 'a' }));
    expect(assigned(submitKeys(f.replica(), 'a'))).toEqual([]);
    f.advance(1_000);
    expect(f.core.counts().keys).toBe(0);
  });
});

describe('an ordered key', () => {
  it('ignores priorities among its jobs, and has the priority of its first job', () => {
    const f = withFlow({ ordered: true });
    f.submit({ key: 'a', priority: 2 });
    f.submit({ key: 'a', priority: 0 });
    f.submit({ key: 'b' });
    expect([take(f, 9), settle(f, 1)]).toEqual([[3, 1], [2]]);
  });

  it.each<[string, (f: CoreFixture) => unknown, number]>([
    ['is retried', (f) => f.do((b) => b.retry('default', idOf(f, 1))), 1],
    ['is deleted', (f) => f.do((b) => b.delete('default', idOf(f, 1))), 2],
    ['is purged', (f) => f.do((b) => b.purge('default', 'f', ['failed'])), 2],
    ['loses its record', (f) => f.advance(5_000), 2],
    ['no longer blocks', (f) => setFlow(f, { stopAfterFailure: false }), 2],
  ])('stops after a failure until the job %s', (_, act, next) => {
    const f = withFlow({ ordered: true, stopAfterFailure: true }, { failedRetentionMs: 5_000 });
    submitKeys(f, 'aaa');
    take(f, 9);
    expect(settle(f, 1, failForGood)).toEqual([]);
    expect(f.core.job(2)!.held).toMatchObject({ reason: 'key-failed', blockedBy: idOf(f, 1) });
    for (const replica of [f.replica(), f]) {
      act(replica);
      expect([1, 2, 3].filter((seq) => replica.state(seq) === 'running')).toEqual([next]);
    }
  });

  it('continues when its first job is cancelled during a backoff', () => {
    const f = withFlow({ ordered: true, stopAfterFailure: true });
    submitKeys(f, 'aa');
    take(f, 9);
    settle(f, 1, failForASecond);
    expect(assigned(f.do((b) => b.cancel('default', idOf(f, 1), '', 0)))).toEqual([2]);
  });
});

describe('the pause of a key', () => {
  it('holds only that key, until its time is over or an operator ends it', () => {
    const f = withFlow();
    for (const key of 'ab') setKey(f, key, { pauseMs: 500 });
    submitKeys(f, 'abc');
    expect(take(f, 9)).toEqual([3]);
    expect(f.core.job(1)!.held).toMatchObject({ reason: 'key-paused', untilWall: f.wall + 500 });
    setKey(f, 'b', { pauseMs: 0 });
    expect([f.state(2), assigned(f.advance(499)), assigned(f.advance(1))]).toEqual(['running', [], [1]]);
  });

  it('by an outcome is neither shortened by a later outcome nor extended by a repetition', () => {
    const f = withFlow({}, { retentionMs: 0 });
    submitMany(f, 2, () => ({ key: 'a' }));
    take(f, 9);
    const until = f.wall + 500;
    const first = { ...failForGood(1, f.token(1)), pauseKeyMs: 500 };
    f.outcome(1, first);
    f.advance(100);
    expect(f.outcome(1, first).outcomes.get(0)!.refusal).toBeNull();
    f.outcome(1, { ...complete(2, f.token(2)), pauseKeyMs: 10 });
    expect(f.core.key('default', 'f', 'a').pausedUntilWall).toBe(until);
    expect([assigned(submitKeys(f, 'a')), assigned(f.advance(400))]).toEqual([[], [3]]);
  });
});
