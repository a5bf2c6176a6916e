import { describe, expect, it } from 'vitest';
import type { JobSpec } from '../../../../src/cluster/state/index.js';
import { NO_WAITERS_LEFT } from '../../../../src/cluster/state/jobs/waiters.js';
import { CoreFixture, complete, fail, release } from './fixture.js';

/**
 * Clients that wait for jobs, and jobs that are dropped when no client waits (rule "waiters" in
 * docs/internals/rules.md).
 */

const SAME_KEY = { uniqueKey: 'u' };

/** Submits a job with a waiting client and returns its seq. Repeated calls join that job through its unique key. */
function wait(fixture: CoreFixture, changes: Partial<JobSpec> = {}): number {
  return fixture.submit({ ...SAME_KEY, waits: true, ...changes });
}

function changeWaiters(fixture: CoreFixture, seq: number, by: number) {
  return fixture.do((b) => b.waiters(new Map([[seq, by]])));
}

describe('the last waiting client that leaves', () => {
  it('rule: waiters - drops a job that was not started, which counts as cancelled', () => {
    for (const delayMs of [0, 1_000]) {
      const fixture = new CoreFixture();
      const seq = wait(fixture, { delayMs });
      expect(wait(fixture)).toBe(seq);
      expect(fixture.core.job(seq)!.waiters).toBe(2);
      expect(changeWaiters(fixture, seq, -1).of('job')).toEqual([]);
      expect(fixture.core.job(seq)).toMatchObject({
        waiters: 1,
        state: delayMs === 0 ? 'queued' : 'scheduled',
      });
      expect(changeWaiters(fixture, seq, -1).of('job')).toEqual([`job ${seq} ended`]);
      expect(fixture.core.job(seq)).toMatchObject({
        state: 'cancelled',
        cancelReason: NO_WAITERS_LEFT,
        error: { code: 'CANCELLED', message: NO_WAITERS_LEFT },
        waiters: 0,
      });
      expect(fixture.core.queue('default', 'f')!.totals.cancelled).toBe(1);
      // The unique key is free, and late changes of its waiters are ignored.
      changeWaiters(fixture, seq, -1);
      expect(wait(fixture)).not.toBe(seq);
    }
  });

  it('rule: waiters - does not stop a running job, but prevents its next attempt', () => {
    const ends = [
      { outcome: complete, state: 'succeeded' },
      { outcome: fail, state: 'failed' },
      { outcome: release, state: 'cancelled' },
    ];
    for (const { outcome, state } of ends) {
      const fixture = new CoreFixture({ initialBackoffMs: 0 });
      const session = fixture.open(1);
      const seq = wait(fixture);
      changeWaiters(fixture, seq, -1);
      expect(fixture.state(seq)).toBe('running');
      fixture.outcome(session, outcome(seq, fixture.token(seq)), 5);
      expect(fixture.state(seq)).toBe(state);
    }
    const fixture = new CoreFixture({ initialBackoffMs: 0 });
    const session = fixture.open(1, ['f'], false);
    const seq = wait(fixture);
    changeWaiters(fixture, seq, -1);
    fixture.do((b) => b.sessionDetach(session, 1));
    expect(fixture.state(seq)).toBe('failed');
    // With a client that joined in time the job is retried.
    const other = fixture.open(1, ['f'], false);
    const again = wait(fixture);
    changeWaiters(fixture, again, -1);
    wait(fixture);
    fixture.do((b) => b.sessionDetach(other, 1));
    expect(fixture.core.job(again)).toMatchObject({ state: 'queued', waiters: 1 });
  });

  it('rule: waiters - does not drop a job that another client has submitted without waiting for it', () => {
    const ways: ((fixture: CoreFixture, seq: number, id: string) => void)[] = [
      (fixture) => fixture.submit(SAME_KEY),
      (fixture, _seq, id) => fixture.submit({ ...SAME_KEY, id }),
      (fixture, _seq, id) => fixture.do((b) => b.submitAll('default', [fixture.spec({ ...SAME_KEY, id })])),
      (fixture) => fixture.do((b) => b.submitAll('default', [fixture.spec(SAME_KEY)])),
    ];
    for (const way of ways) {
      const fixture = new CoreFixture();
      const id = fixture.id();
      const seq = wait(fixture, { id });
      way(fixture, seq, id);
      changeWaiters(fixture, seq, -1);
      wait(fixture);
      changeWaiters(fixture, seq, -1);
      expect(fixture.core.job(seq)).toMatchObject({ state: 'queued', waiters: 0 });
    }
  });

  it('rule: waiters - does not drop a job that it only joined, if that job was submitted through RunJob or in the background', () => {
    const fixture = new CoreFixture();
    for (const foreground of [true, false]) {
      const seq = fixture.submit({ foreground, uniqueKey: `u${foreground}` });
      expect(wait(fixture, { uniqueKey: `u${foreground}` })).toBe(seq);
      expect(fixture.core.job(seq)!.waiters).toBe(1);
      changeWaiters(fixture, seq, -1);
      changeWaiters(fixture, seq, -1);
      expect(fixture.core.job(seq)).toMatchObject({ state: 'queued', waiters: 0 });
    }
  });
});

describe('a repeated submission', () => {
  it('rule: waiters - adds a waiter for the incarnation that repeats it, even if it was coalesced', () => {
    const fixture = new CoreFixture({ sessionGraceMs: 500 });
    const [first, joining] = [fixture.id(), fixture.id()];
    const seq = wait(fixture, { id: first });
    wait(fixture, { id: joining });
    fixture.startNode('n1', 2);
    expect(wait(fixture, { id: first })).toBe(seq);
    expect(wait(fixture, { id: joining })).toBe(seq);
    expect(fixture.core.job(seq)!.waiters).toBe(4);
    fixture.advanceElapsed(500);
    expect(fixture.core.job(seq)).toMatchObject({ state: 'queued', waiters: 2 });
    changeWaiters(fixture, seq, -2);
    expect(fixture.state(seq)).toBe('cancelled');
  });
});

describe('a node that went down', () => {
  it('rule: waiters - its clients count until the end of a grace period, within which its next incarnation can take them over', () => {
    const fixture = new CoreFixture({ sessionGraceMs: 500 });
    const [dropped, kept, shared] = ['a', 'b', 'c'].map((uniqueKey) => wait(fixture, { uniqueKey })) as [
      number,
      number,
      number,
    ];
    const other = fixture.submit({ waits: false });
    const node = fixture.incarnation;
    fixture.startNode('n2', 5);
    wait(fixture, { uniqueKey: 'c' });
    fixture.do((b) => b.nodeDown(node));
    expect(fixture.core.nextDue().elapsedUs).toBe(fixture.elapsedUs + 500_000);
    fixture.startNode('n1', 2);
    changeWaiters(fixture, kept, 1);
    expect(fixture.advanceElapsed(499).of('job')).toEqual([]);
    expect(fixture.advanceElapsed(1).of('job')).toEqual([`job ${dropped} ended`]);
    expect([kept, shared, other].map((seq) => fixture.core.job(seq)!.waiters)).toEqual([1, 1, 0]);
    expect([kept, shared, other].map((seq) => fixture.state(seq))).toEqual(['queued', 'queued', 'queued']);
    expect(fixture.core.nextDue().elapsedUs).toBe(Number.POSITIVE_INFINITY);
  });

  it('rule: waiters - its clients are removed from a limited number of jobs per entry, and a restored replica does the same', () => {
    const fixture = new CoreFixture({ sessionGraceMs: 500, sweepSteps: 10, retentionMs: 0 });
    const seqs: number[] = [];
    for (let i = 0; i < 600; i++) {
      const seq = fixture.submit({ waits: i % 3 !== 0 });
      if (i % 3 !== 0) seqs.push(seq);
    }
    fixture.startNode('n1', 2);
    const early = fixture.replica();
    fixture.elapsedUs += 500_000;
    early.elapsedUs += 500_000;
    const ended: string[] = [];
    let replica: CoreFixture | null = null;
    for (let entries = 0; entries === 0 || fixture.core.nextDue().hasWork; entries++) {
      if (entries === 7) replica = fixture.replica();
      const effects = fixture.apply([]);
      expect(effects.of('job').filter((line) => line.endsWith('ended')).length).toBeLessThanOrEqual(10);
      ended.push(...effects.of('job').filter((line) => line.endsWith('ended')));
      expect(early.apply([]).lines).toEqual(effects.lines);
      if (entries >= 7) expect(replica!.apply([]).lines).toEqual(effects.lines);
    }
    expect(ended).toEqual(seqs.map((seq) => `job ${seq} ended`));
    for (const one of [early, replica!]) expect(one.core.stateHash()).toBe(fixture.core.stateHash());
    expect(fixture.core.counts().waiting).toBe(200);
  });

  it('rule: waiters - a submission adds its waiter even if the same batch contains the NodeDown', () => {
    for (const first of [true, false]) {
      const fixture = new CoreFixture({ sessionGraceMs: 500 });
      const effects = fixture.do((b) => {
        if (first) b.submit('default', fixture.spec({ waits: true }));
        b.nodeDown(fixture.incarnation);
        if (!first) b.submit('default', fixture.spec({ waits: true }));
      });
      const { seq } = effects.submissions.get(0)!;
      fixture.advanceElapsed(499);
      expect(fixture.core.job(seq)).toMatchObject({ state: 'queued', waiters: 1 });
      fixture.advanceElapsed(1);
      expect(fixture.state(seq)).toBe('cancelled');
    }
  });

  it('rule: waiters - no sweep is needed if no client waited', () => {
    const fixture = new CoreFixture();
    for (let i = 0; i < 10; i++) fixture.submit();
    fixture.startNode('n1', 2);
    fixture.ticks();
    expect(fixture.core.nextDue()).toMatchObject({ elapsedUs: Number.POSITIVE_INFINITY, hasWork: false });
  });
});
