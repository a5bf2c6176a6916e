import { describe, expect, it } from 'vitest';
import type { JobSpec, PriorityRank } from '../../../../src/cluster/state/index.js';
import { asFunction, CoreFixture, complete, fail, release, SECRET, withOldLevels } from './fixture.js';

/** Jobs that a session holds but has not started (rule "reserved jobs" in docs/internals/rules.md). */

/** Opens a session whose jobs are reserved, and returns its id. */
function reserving(
  fixture: CoreFixture,
  credit: number,
  functions: readonly string[] = ['f'],
  resumable = false,
): number {
  const effects = fixture.do((b) =>
    b.sessionOpen({
      namespace: 'default',
      name: 'worker',
      secretDigest: SECRET,
      functions: functions.map(asFunction),
      resumable,
      reserves: true,
      credit,
    }),
  );
  return effects.results.get(0)!.value;
}

function start(fixture: CoreFixture, ...tokens: number[]) {
  return fixture.do((b) => b.start(tokens));
}

/** Numbers of the jobs of `f`: waiting with high, normal and low priority, and running. */
const queueCounts = (fixture: CoreFixture): number[] => {
  const { waiting, running } = fixture.core.queue('default', 'f')!;
  return [...waiting, running];
};

/**
 * Opens a session with credit for `count` jobs. Returns the seqs of the jobs that it gets, in the order of
 * assignment.
 */
function assignedSeqs(fixture: CoreFixture, count: number): number[] {
  const effects = fixture.do((b) =>
    b.sessionOpen({
      namespace: 'default',
      name: 'all',
      secretDigest: SECRET,
      functions: [asFunction('f')],
      resumable: true,
      credit: count,
    }),
  );
  return effects.of('assigned').map((line) => Number(line.split(' ')[3]));
}

describe('a reserved job', () => {
  it('rule: reserved jobs - is shown as queued, without attempt or run timeout, until it is started', () => {
    const fixture = new CoreFixture();
    const session = reserving(fixture, 1);
    const effects = fixture.do((b) => b.submit('default', fixture.spec({ runTimeoutMs: 100, priority: 2 })));
    const { seq } = effects.submissions.get(0)!;
    const token = fixture.token(seq);
    expect(effects.of('assigned')).toEqual([`assigned ${session}/1 job ${seq} token ${token}`]);
    expect(effects.of('job')).toEqual([`job ${seq} accepted`]);
    expect(fixture.core.job(seq)).toMatchObject({ state: 'queued', attempt: 0, attempts: [], session });
    expect(fixture.core.session(session)).toMatchObject({ held: 1, credit: 0 });
    expect(queueCounts(fixture)).toEqual([0, 0, 1, 0]);
    expect(fixture.core.queue('default', 'f')!.oldestWaitingWall).toBe(fixture.wall);
    expect(fixture.core.counts()).toMatchObject({ waiting: 1, running: 0 });
    expect(fixture.core.queue('default', 'f')!.totals.started).toBe(0);
    fixture.advanceElapsed(500);
    expect(start(fixture, token).of('job')).toEqual([`job ${seq} started`]);
    expect(fixture.core.job(seq)).toMatchObject({
      state: 'running',
      attempt: 1,
      token,
      startedWall: fixture.wall,
    });
    expect(queueCounts(fixture)).toEqual([0, 0, 0, 1]);
    expect(fixture.core.queue('default', 'f')!.totals.started).toBe(1);
    // A repeated start changes nothing. The run timeout counts from the start, which also acknowledges the job.
    start(fixture, token, 4711);
    expect(fixture.core.job(seq)!.attempt).toBe(1);
    fixture.advanceElapsed(99);
    expect(fixture.state(seq)).toBe('running');
    expect(fixture.advanceElapsed(1).of('lease lost')).toEqual([
      `lease lost ${session}/1 job ${seq} token ${token} timeout`,
    ]);
  });

  it('rule: reserved jobs - a command that marks the worker as idle starts the jobs that it assigns; later jobs are reserved', () => {
    const fixture = new CoreFixture();
    const session = reserving(fixture, 1);
    const first = fixture.submit();
    const [second, third] = [fixture.submit(), fixture.submit()] as [number, number];
    const effects = fixture.do((b) =>
      b.outcomes(session, 1, 2, [complete(first, fixture.token(first))], true),
    );
    expect(effects.of('job').at(-1)).toBe(`job ${second} started`);
    expect(fixture.core.job(second)).toMatchObject({ state: 'running', attempt: 1, session });
    // A command without outcomes has the same effect, for the jobs that are available now.
    fixture.do((b) => b.outcomes(session, 1, 4, [], true));
    expect(fixture.core.job(third)).toMatchObject({ state: 'running', attempt: 1, session });
    const fourth = fixture.submit();
    expect(fixture.core.job(fourth)).toMatchObject({ state: 'queued', attempt: 0, session });
    // If the command does not mark the worker as idle, the assigned jobs are reserved.
    fixture.do((b) => b.outcomes(session, 1, 5, [complete(second, fixture.token(second))]));
    expect(fixture.core.job(fixture.submit())).toMatchObject({ state: 'queued', attempt: 0, session });
  });

  it('rule: reserved jobs - an outcome implies the start of the job', () => {
    const fixture = new CoreFixture({ initialBackoffMs: 0 });
    const session = reserving(fixture, 2);
    const [done, failed] = [fixture.submit(), fixture.submit()] as [number, number];
    const effects = fixture.outcome(session, complete(done, fixture.token(done)));
    expect(effects.of('job')).toEqual([`job ${done} started`, `job ${done} ended`]);
    expect(fixture.core.job(done)).toMatchObject({
      state: 'succeeded',
      attempt: 1,
      attempts: [{ worker: 'worker' }],
    });
    fixture.outcome(session, fail(failed, fixture.token(failed), { retryable: false }));
    expect(fixture.core.job(failed)).toMatchObject({ state: 'failed', attempt: 1 });
    expect(fixture.core.queue('default', 'f')!.totals).toMatchObject({
      started: 2,
      failedAttempts: 1,
      leasesLost: 0,
    });
  });

  it('rule: reserved jobs - returns to its place before all waiting jobs, without a counted attempt, whatever ended the lease', () => {
    withOldLevels();
    const ways: Record<string, (fixture: CoreFixture, session: number, seqs: readonly number[]) => void> = {
      released: (fixture, session, seqs) => {
        for (const seq of [...seqs].reverse()) fixture.outcome(session, release(seq, fixture.token(seq)));
      },
      unacknowledged: (fixture) => fixture.advanceElapsed(5_000),
      detached: (fixture, session) => fixture.do((b) => b.sessionDetach(session, 1)),
      closed: (fixture, session) => fixture.do((b) => b.sessionClose(session, 1)),
      'node lost': (fixture) => {
        const node = fixture.incarnation;
        fixture.startNode('n2', 2);
        fixture.do((b) => b.nodeDown(node));
        fixture.ticks();
      },
    };
    for (const [name, way] of Object.entries(ways)) {
      const fixture = new CoreFixture();
      const session = reserving(fixture, 3);
      const seqs = [fixture.submit(), fixture.submit(), fixture.submit()];
      const later = [fixture.submit(), fixture.submit()];
      way(fixture, session, seqs);
      const replica = fixture.replica();
      for (const one of [fixture, replica]) {
        for (const seq of seqs)
          expect(one.core.job(seq), name).toMatchObject({ state: 'queued', attempt: 0, token: 0 });
        expect(one.core.queue('default', 'f')!.totals.leasesLost).toBe(0);
        expect(queueCounts(one)).toEqual([0, 5, 0, 0]);
        expect(assignedSeqs(one, 5), name).toEqual([...seqs, ...later]);
      }
      expect(replica.core.stateHash()).toBe(fixture.core.stateHash());
    }
  });

  it('rule: reserved jobs - a restore between the returns of two jobs changes nothing', () => {
    const fixture = new CoreFixture();
    const sessions = [1, 2, 3].map(() => reserving(fixture, 1));
    const seqs = sessions.map(() => fixture.submit());
    const later = fixture.submit();
    const fixtures = [fixture];
    for (const [i, at] of [1, 0, 2].entries()) {
      for (const one of fixtures) one.outcome(sessions[at]!, release(seqs[at]!, one.token(seqs[at]!)));
      if (i < 2) fixtures.push(fixture.replica());
    }
    for (const one of fixtures) {
      expect(one.core.stateHash()).toBe(fixture.core.stateHash());
      expect(one.core.queues(null)).toEqual(fixture.core.queues(null));
    }
    for (const one of fixtures) expect(assignedSeqs(one, 4)).toEqual([...seqs, later]);
  });

  it('rule: reserved jobs - a returned job is assigned at once to another session with credit', () => {
    const fixture = new CoreFixture();
    const first = reserving(fixture, 1);
    const seq = fixture.submit();
    const second = reserving(fixture, 1);
    const plain = fixture.open(1);
    const effects = fixture.outcome(first, release(seq, fixture.token(seq)));
    expect(effects.of('assigned')).toEqual([`assigned ${second}/1 job ${seq} token ${fixture.token(seq)}`]);
    expect(fixture.state(seq)).toBe('queued');
    fixture.outcome(second, release(seq, fixture.token(seq)));
    expect(fixture.core.job(seq)).toMatchObject({ state: 'running', session: plain, attempt: 1 });
  });

  it('rule: reserved jobs - keeps its place among functions and priorities when it returns', () => {
    const fixture = new CoreFixture();
    const session = reserving(fixture, 4, ['f', 'g']);
    const submit = (fn: string, priority: PriorityRank) => fixture.submit({ function: fn, priority });
    const kept = [submit('g', 1), submit('f', 2), submit('f', 1), submit('g', 0)];
    const waiting = [submit('f', 1), submit('g', 0), submit('g', 2)];
    for (const seq of [kept[1]!, kept[3]!, kept[0]!, kept[2]!])
      fixture.outcome(session, release(seq, fixture.token(seq)));
    const high = submit('f', 0);
    const next = fixture.do((b) => b.credit(session, 1, 20)).of('assigned');
    expect(next.map((line) => Number(line.split(' ')[3]))).toEqual([
      kept[3],
      waiting[1],
      high,
      kept[0],
      kept[2],
      waiting[0],
      kept[1],
      waiting[2],
    ]);
  });

  it('rule: reserved jobs - 1,000 jobs return in their order, and each takes one step of a sweep', () => {
    withOldLevels();
    const fixture = new CoreFixture({ sweepSteps: 100, ackTimeoutMs: 50 });
    const session = reserving(fixture, 1_000);
    const seqs = Array.from({ length: 1_000 }, () => fixture.submit());
    const later = Array.from({ length: 500 }, () => fixture.submit());
    expect(fixture.core.session(session)!.held).toBe(1_000);
    fixture.elapsedUs += 50_000;
    let entries = 0;
    for (; entries === 0 || fixture.core.nextDue().hasWork; entries++) {
      expect(fixture.apply([]).of('lease lost').length).toBeLessThanOrEqual(100);
    }
    expect(entries).toBeLessThanOrEqual(11);
    expect(
      assignedSeqs(fixture, 1_500).concat(
        fixture
          .ticks()
          .of('assigned')
          .map((line) => Number(line.split(' ')[3])),
      ),
    ).toEqual([...seqs, ...later]);
  });
});

describe('operations on queued jobs apply to reserved ones', () => {
  const setUp = (changes: Partial<JobSpec> = {}) => {
    const fixture = new CoreFixture();
    const session = reserving(fixture, 1);
    const id = fixture.id();
    const seq = fixture.submit({ id, ...changes });
    const token = fixture.token(seq);
    const lost = (why: string) => [`lease lost ${session}/1 job ${seq} token ${token} ${why}`];
    return { fixture, session, seq, token, id, lost };
  };

  it('rule: reserved jobs - a cancel ends the job at once, and a later outcome is refused', () => {
    const { fixture, session, seq, token, id, lost } = setUp();
    const effects = fixture.do((b) => b.cancel('default', id, 'because', 30_000));
    expect(effects.of('lease lost')).toEqual(lost('cancelled'));
    expect(fixture.core.job(seq)).toMatchObject({ state: 'cancelled', attempt: 0, cancelReason: 'because' });
    expect(start(fixture, token).of('job')).toEqual([]);
    expect(fixture.outcome(session, complete(seq, token)).outcomes.get(0)!.refusal).toBe('LEASE_LOST');
    expect(fixture.core.session(session)!.held).toBe(0);
  });

  it('rule: reserved jobs - a purge includes the reserved jobs of that time, and no later ones', () => {
    const fixture = new CoreFixture({ sweepSteps: 3 });
    const session = reserving(fixture, 4);
    const back = fixture.submit();
    const held = [fixture.submit(), fixture.submit()];
    fixture.outcome(session, release(back, fixture.token(back)));
    const waiting = [fixture.submit(), fixture.submit(), fixture.submit()];
    fixture.do((b) => b.purge('default', 'f', ['queued']));
    const fresh = [fixture.submit(), fixture.submit()];
    fixture.do((b) => b.credit(session, 1, 5));
    const replica = fixture.replica();
    for (const one of [fixture, replica]) {
      one.ticks();
      expect(
        [back, ...held, ...waiting].map((seq) => one.state(seq)).filter((state) => state !== 'gone'),
      ).toEqual([]);
      expect(fresh.map((seq) => one.state(seq))).toEqual(['queued', 'queued']);
    }
    expect(replica.core.stateHash()).toBe(fixture.core.stateHash());
  });

  it('rule: reserved jobs - the start deadline applies while a job is reserved and after its return', () => {
    for (const back of [false, true]) {
      const fixture = new CoreFixture();
      const session = reserving(fixture, 1);
      const seq = fixture.submit({ startDeadlineWall: fixture.wall + 100 });
      const token = fixture.token(seq);
      if (back) fixture.outcome(session, release(seq, token));
      fixture.wall += 99;
      fixture.ticks();
      expect(fixture.state(seq)).toBe('queued');
      fixture.wall += 1;
      expect(fixture.replica().ticks().of('lease lost')).toHaveLength(back ? 0 : 1);
      expect(fixture.ticks().of('lease lost')).toEqual(
        back ? [] : [`lease lost ${session}/1 job ${seq} token ${token} timeout`],
      );
      expect(fixture.state(seq)).toBe('expired');
    }
    const { fixture, seq, token } = setUp({ startDeadlineWall: 1_700_000_000_000 + 100 });
    start(fixture, token);
    fixture.wall += 200;
    fixture.ticks();
    expect(fixture.state(seq)).toBe('running');
  });

  it('rule: reserved jobs - a job without waiting clients is dropped', () => {
    const { fixture, seq, lost } = setUp({ waits: true });
    const effects = fixture.do((b) => b.waiters(new Map([[seq, -1]])));
    expect(effects.of('lease lost')).toEqual(lost('cancelled'));
    expect(fixture.state(seq)).toBe('cancelled');
  });

  it('rule: reserved jobs - a paused queue assigns returned jobs only after it is resumed', () => {
    const { fixture, session, seq, token } = setUp();
    fixture.do((b) => b.pause('default', 'f', true));
    const other = reserving(fixture, 1);
    fixture.outcome(session, release(seq, token));
    expect(fixture.core.job(seq)).toMatchObject({ state: 'queued', token: 0 });
    fixture.do((b) => b.pause('default', 'f', false));
    expect(fixture.core.job(seq)).toMatchObject({ state: 'queued', session: other });
    expect(start(fixture, fixture.token(seq)).of('job')).toEqual([`job ${seq} started`]);
  });

  it('rule: reserved jobs - progress implies the start of the job, and a retried job can be reserved again', () => {
    const { fixture, session, seq, token, id } = setUp();
    fixture.do((b) => b.progress(session, 1, token, 1, 2, 'early'));
    expect(fixture.core.job(seq)).toMatchObject({
      state: 'running',
      attempt: 1,
      progress: { numerator: 1, denominator: 2 },
    });
    fixture.do((b) => b.cancel('default', id, '', 0));
    fixture.do((b) => b.credit(session, 1, 1));
    fixture.do((b) => b.retry('default', id));
    expect(fixture.core.job(seq)).toMatchObject({ state: 'queued', token: 0 });
    fixture.do((b) => b.credit(session, 1, 2));
    expect(fixture.core.job(seq)!.session).toBe(session);
    fixture.outcome(session, release(seq, fixture.token(seq)));
    expect(assignedSeqs(fixture, 1)).toEqual([seq]);
  });
});

describe('a session that reserves its jobs', () => {
  it('rule: reserved jobs - keeps the leases that it claims when it attaches, reserved or started; the other jobs return to their places', () => {
    const fixture = new CoreFixture();
    const session = reserving(fixture, 3, ['f'], true);
    const [a, b, c] = [fixture.submit(), fixture.submit(), fixture.submit()] as [number, number, number];
    start(fixture, fixture.token(b));
    const tokens = [fixture.token(a), fixture.token(b)];
    fixture.do((builder) => builder.sessionDetach(session, 1));
    fixture.do((builder) => builder.sessionAttach(session, SECRET, tokens));
    expect([a, b, c].map((seq) => fixture.core.job(seq)!.state)).toEqual(['queued', 'running', 'queued']);
    expect(fixture.core.heldTokens(session)).toEqual(tokens);
    // A claimed lease is acknowledged.
    fixture.advanceElapsed(60_000);
    expect(fixture.core.heldTokens(session)).toEqual(tokens);
    const replica = fixture.replica();
    for (const one of [fixture, replica]) {
      expect(start(one, tokens[0]!).of('job')).toEqual([`job ${a} started`]);
      expect(assignedSeqs(one, 1)).toEqual([c]);
    }
    expect(replica.core.pageHashes()).toEqual(fixture.core.pageHashes());
  });

  it('rule: reserved jobs - its limits include the jobs reserved for it', () => {
    const fixture = new CoreFixture();
    const effects = fixture.do((b) =>
      b.sessionOpen({
        namespace: 'default',
        name: 'worker',
        secretDigest: SECRET,
        functions: [{ name: 'f', concurrency: 1, runTimeoutMs: 70 }],
        resumable: false,
        reserves: true,
        credit: 5,
      }),
    );
    const session = effects.results.get(0)!.value;
    const [first, second] = [fixture.submit(), fixture.submit()] as [number, number];
    expect(fixture.core.heldTokens(session)).toEqual([fixture.token(first)]);
    start(fixture, fixture.token(first));
    expect(fixture.core.heldTokens(session)).toEqual([fixture.token(first)]);
    fixture.outcome(session, complete(first, fixture.token(first)));
    expect(fixture.core.heldTokens(session)).toEqual([fixture.token(second)]);
    start(fixture, fixture.token(second));
    expect(fixture.advanceElapsed(70).of('lease lost')).toHaveLength(1);
  });
});
