import { describe, expect, it } from 'vitest';
import { ENDLESS_RETRY } from '../../../../src/cluster/state/index.js';
import { TokenTable } from '../../../../src/cluster/state/tables/token-table.js';
import { CoreFixture, complete, fail, release, withOldLevels } from './fixture.js';

describe('outcomes', () => {
  it('complete a job with its result', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(1);
    const seq = fixture.submit();
    const effects = fixture.outcome(session, {
      kind: 'complete',
      seq,
      token: fixture.token(seq),
      result: Buffer.from('out'),
      resultBlob: null,
      resultContentType: 'text/plain',
      dataCount: 3,
    });
    expect(effects.outcomes.get(0)).toEqual({ refusal: null, revision: fixture.core.appliedIndex });
    expect(effects.of('job')).toEqual([`job ${seq} ended`]);
    const job = fixture.core.job(seq)!;
    expect(Buffer.from(job.result).toString()).toBe('out');
    expect(job).toMatchObject({
      state: 'succeeded',
      resultContentType: 'text/plain',
      dataCount: 3,
      token: 0,
    });
    expect(job.attempts).toMatchObject([{ number: 1, worker: 'worker', node: 'n1', error: null }]);
    expect(fixture.core.queue('default', 'f')!.totals).toMatchObject({ started: 1, succeeded: 1 });
  });

  it('add credit, so that the same log entry assigns the next job', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(1);
    const [first, second] = [fixture.submit(), fixture.submit()];
    expect([fixture.state(first), fixture.state(second)]).toEqual(['running', 'queued']);
    const effects = fixture.outcome(session, complete(first, fixture.token(first)), 2);
    expect(effects.of('assigned')).toEqual([`assigned ${session}/1 job ${second} token 2`]);
  });

  it('expire a job that is released after its start deadline, even if a worker is free', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(2);
    const seq = fixture.submit({ startDeadlineWall: fixture.wall + 100 });
    fixture.wall += 99;
    fixture.outcome(session, release(seq, fixture.token(seq)));
    expect(fixture.core.job(seq)).toMatchObject({ state: 'running', attempt: 1 });
    fixture.wall += 1;
    fixture.outcome(session, release(seq, fixture.token(seq)), 1);
    expect(fixture.core.job(seq)).toMatchObject({ state: 'expired', attempt: 0, error: { code: 'EXPIRED' } });
  });

  it('lead to a retry after the backoff if they are failures, and finally to a failed job', () => {
    const fixture = new CoreFixture({
      jitterPermille: 0,
      initialBackoffMs: 100,
      multiplierPermille: 3000,
      maxAttempts: 3,
    });
    const session = fixture.open(10);
    const seq = fixture.submit();
    for (const backoffMs of [100, 300]) {
      const effects = fixture.outcome(session, fail(seq, fixture.token(seq)));
      expect(effects.of('job')).toEqual([`job ${seq} attempt-failed`]);
      expect(fixture.state(seq)).toBe('scheduled');
      expect(fixture.core.job(seq)!.dueWall).toBe(fixture.wall + backoffMs);
      fixture.advanceElapsed(backoffMs - 1);
      expect(fixture.state(seq)).toBe('scheduled');
      fixture.advanceElapsed(1);
      expect(fixture.state(seq)).toBe('running');
    }
    fixture.outcome(session, fail(seq, fixture.token(seq)));
    const job = fixture.core.job(seq)!;
    expect(job).toMatchObject({ state: 'failed', attempt: 3, error: { code: 'BROKEN' } });
    expect(job.attempts.map(({ number }) => number)).toEqual([1, 2, 3]);
    expect(fixture.core.queue('default', 'f')!).toMatchObject({
      failed: 1,
      totals: { failedAttempts: 3, retried: 2, failed: 1 },
    });
  });

  it('lead to immediate retries without a limit under the policy ENDLESS_RETRY', () => {
    withOldLevels();
    const fixture = new CoreFixture({ maxAttempts: 2, initialBackoffMs: 60_000 });
    const session = fixture.open(100);
    const seq = fixture.submit({ retry: { ...ENDLESS_RETRY }, delayMs: 0 });
    const other = fixture.replica();
    for (const one of [fixture, other]) {
      for (let attempt = 1; attempt <= 5; attempt++) {
        const { fallbacks: _, ...retry } = ENDLESS_RETRY;
        expect(one.core.job(seq)).toMatchObject({ state: 'running', attempt, retry });
        one.outcome(session, fail(seq, one.token(seq)));
      }
    }
    expect(other.core.stateHash()).toBe(fixture.core.stateHash());
  });

  it('lead to a backoff with jitter, which is the same on every replica', () => {
    const due = (seed: number) => {
      const fixture = new CoreFixture({ jitterPermille: 500, initialBackoffMs: 1000 });
      const session = fixture.open(1);
      const seq = fixture.submit({ seed });
      fixture.outcome(session, fail(seq, fixture.token(seq)));
      return fixture.core.job(seq)!.dueWall - fixture.wall;
    };
    const dues = Array.from({ length: 30 }, (_, seed) => due(seed));
    expect(due(3)).toBe(dues[3]);
    expect(Math.min(...dues)).toBeGreaterThanOrEqual(500);
    expect(Math.max(...dues)).toBeLessThanOrEqual(1500);
    expect(new Set(dues).size).toBeGreaterThan(20);
  });

  it('can exclude a retry or set its delay', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(5);
    const a = fixture.submit();
    fixture.outcome(session, fail(a, fixture.token(a), { retryable: false }));
    expect(fixture.state(a)).toBe('failed');
    const b = fixture.submit();
    fixture.outcome(session, fail(b, fixture.token(b), { retryAfterMs: 77 }));
    expect(fixture.core.job(b)!.dueWall).toBe(fixture.wall + 77);
  });

  it('move a released job to the end of its queue, and the attempt does not count', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(1);
    const [a, b] = [fixture.submit(), fixture.submit()];
    fixture.outcome(session, release(a, fixture.token(a)), 2);
    expect(fixture.state(b)).toBe('running');
    expect(fixture.core.job(a)).toMatchObject({ state: 'queued', attempt: 0 });
  });

  it('are refused if the result exceeds the limit, and the job keeps running', () => {
    const fixture = new CoreFixture({ payloadBytesMax: 8 });
    const session = fixture.open(1);
    const seq = fixture.submit();
    const effects = fixture.outcome(session, complete(seq, fixture.token(seq), '123456789'));
    expect(effects.outcomes.get(0)!.refusal).toBe('LIMIT_REACHED');
    expect(fixture.state(seq)).toBe('running');
  });
});

describe('running jobs', () => {
  it.each([
    { worker: 50, job: 500, assigned: 50 },
    { worker: 900, job: 500, assigned: 900 },
    { worker: 50, job: 0, assigned: 50 },
    { worker: 0, job: 500, assigned: 500 },
    { worker: 0, job: 0, assigned: 0 },
  ])(
    'are assigned with a run timeout of $assigned ms if the worker sets $worker and the job $job',
    ({ worker, job, assigned }) => {
      const fixture = new CoreFixture();
      fixture.open(1, [{ name: 'f', concurrency: 0, runTimeoutMs: worker }]);
      const seq = fixture.submit({ runTimeoutMs: job });
      fixture.advanceElapsed(10);
      expect(fixture.core.assignedJob(seq)!.runTimeoutMs).toBe(assigned);
      expect(fixture.core.job(seq)!.runTimeoutMs).toBe(job);
    },
  );

  it('time out after the run timeout of the worker, or after their own if the worker sets none', () => {
    const fixture = new CoreFixture({ initialBackoffMs: 0, maxAttempts: 2 });
    const session = fixture.open(1, [{ name: 'f', concurrency: 0, runTimeoutMs: 50 }]);
    const seq = fixture.submit({ runTimeoutMs: 500 });
    const token = fixture.token(seq);
    fixture.do((b) => b.acks(session, 1, [token]));
    expect(fixture.core.job(seq)!.dueWall).toBe(fixture.wall + 50);
    const effects = fixture.advanceElapsed(50);
    expect(effects.of('lease lost')).toEqual([`lease lost ${session}/1 job ${seq} token ${token} timeout`]);
    expect(fixture.core.job(seq)).toMatchObject({ state: 'queued', attempt: 1, error: { code: 'TIMEOUT' } });
    const other = fixture.open(1);
    expect(fixture.core.job(seq)!.session).toBe(other);
    fixture.advanceElapsed(499);
    expect(fixture.core.job(seq)).toMatchObject({ state: 'running', session: other });
    fixture.advanceElapsed(1);
    expect(fixture.core.job(seq)).toMatchObject({ state: 'failed', error: { code: 'TIMEOUT' } });
  });

  it('keep their progress', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(1);
    const seq = fixture.submit();
    const effects = fixture.do((b) => b.progress(session, 1, fixture.token(seq), 1, 3, 'a third'));
    expect(effects.of('job')).toEqual([`job ${seq} progress`]);
    expect(fixture.core.job(seq)!.progress).toEqual({ numerator: 1, denominator: 3, message: 'a third' });
    expect(fixture.do((b) => b.progress(session, 1, 999, 1, 3, '')).of('job')).toEqual([]);
  });
});

describe('long polls', () => {
  it('lease the available jobs, up to the requested number, and no more if the request is repeated', () => {
    const fixture = new CoreFixture();
    const [a, b, c] = [fixture.submit(), fixture.submit(), fixture.submit()];
    const session = fixture.lease('r1', 2);
    expect(fixture.core.heldTokens(session).map((token) => fixture.core.seqOfToken(token))).toEqual([a, b]);
    expect(fixture.lease('r1', 2)).toBe(session);
    expect(fixture.state(c)).toBe('queued');
    expect(fixture.core.session(session)!.credit).toBe(0);
  });

  it('wait for the first job if there is none, until they are stopped', () => {
    const fixture = new CoreFixture();
    const waits = fixture.lease('r1', 5);
    const stops = fixture.lease('r2', 5);
    expect(fixture.do((b) => b.leaseStop(stops)).of('closed')).toEqual([`closed ${stops} at 1`]);
    const [a, b] = [fixture.submit(), fixture.submit()];
    expect(fixture.core.job(a)!.session).toBe(waits);
    expect(fixture.state(b)).toBe('queued');
  });

  it('keep each lease for the requested duration, or longer if it is extended, and close when their last lease ends', () => {
    const fixture = new CoreFixture({ maxAttempts: 2 });
    const [a, b] = [fixture.submit(), fixture.submit()];
    const session = fixture.lease('r1', 2, 1_000);
    const [first, second] = fixture.core.heldTokens(session);
    fixture.advance(900);
    const extended = fixture.do((builder) => builder.leaseExtend([second!, 12345], 1_000));
    expect(extended.results.get(0)!.value).toBe(fixture.elapsedUs + 1_000_000);
    expect(extended.results.get(1)!.refusal).toBe('LEASE_LOST');
    expect(fixture.core.lease(second!)?.endWall).toBe(fixture.wall + 1_000);
    const effects = fixture.advance(100);
    expect(effects.of('lease lost')).toEqual([`lease lost ${session}/1 job ${a} token ${first} timeout`]);
    expect(fixture.core.job(a)).toMatchObject({ state: 'queued', error: { code: 'LEASE_LOST' } });
    expect(fixture.core.session(session)!.held).toBe(1);
    const settled = fixture.do((builder) => builder.outcomes(0, 0, 0, [complete(b, second!)]));
    expect(settled.outcomes.get(0)!.refusal).toBeNull();
    expect(settled.of('closed')).toEqual([`closed ${session} at 1`]);
    expect(fixture.core.session(session)).toBeNull();
  });

  it('keep their leases when their node goes down', () => {
    const fixture = new CoreFixture();
    const node = fixture.incarnation;
    fixture.submit();
    const holds = fixture.lease('r1', 1, 5_000);
    const waits = fixture.lease('r2', 1, 5_000);
    fixture.startNode('n2', 2);
    fixture.do((b) => b.nodeDown(node));
    expect(fixture.core.session(waits)).toBeNull();
    expect(fixture.core.session(holds)!.held).toBe(1);
    // The same request at another node returns the same lease.
    expect(fixture.lease('r1', 1, 5_000)).toBe(holds);
    expect(fixture.core.session(holds)!.node).toBe('n2');
  });

  it('are the only sessions whose leases can be extended', () => {
    const fixture = new CoreFixture();
    fixture.open(1);
    const seq = fixture.submit();
    const effects = fixture.do((b) => b.leaseExtend([fixture.token(seq)], 1_000));
    expect(effects.results.get(0)!.refusal).toBe('WRONG_STATE');
  });
});

it('a lease is found after 65,536 later ones', () => {
  const table = new TokenTable();
  const tokens = [1, 1 + 2 ** 16];
  for (const token of tokens) table.add(token, token + 1);
  expect(tokens.map((token) => table.get(token))).toEqual([2, 2 + 2 ** 16]);
});
