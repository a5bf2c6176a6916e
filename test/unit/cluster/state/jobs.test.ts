import { setFlagsFromString } from 'node:v8';
import { describe, expect, it } from 'vitest';
import type { JobQuery } from '../../../../src/cluster/state/inspect/job-filter.js';
import type { JobState } from '../../../../src/cluster/state/types.js';
import { SeededRandom } from '../../../simulator/random.js';
import { CoreFixture, complete, fail, release, withOldLevels } from './fixture.js';

const UNKNOWN_ID = '7ZZZZZZZZZZZZZZZZZZZZZZZZZ';

describe('cancel', () => {
  it('ends a waiting job at once', () => {
    const fixture = new CoreFixture();
    const spec = fixture.spec();
    const seq = fixture.do((b) => b.submit('default', spec)).submissions.get(0)!.seq;
    const effects = fixture.do((b) => b.cancel('default', spec.id, 'changed my mind', 0));
    expect(effects.results.get(0)).toMatchObject({ refusal: null, seq });
    expect(fixture.core.job(seq)).toMatchObject({ state: 'cancelled', cancelReason: 'changed my mind' });
    expect(fixture.do((b) => b.cancel('default', spec.id, '', 0)).results.get(0)!.refusal).toBeNull();
    fixture.open(1);
    expect(fixture.state(seq)).toBe('cancelled');
  });

  it('asks the worker of a running job to stop, and ends the lease after the grace period', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(1);
    const spec = fixture.spec();
    const seq = fixture.do((b) => b.submit('default', spec)).submissions.get(0)!.seq;
    const token = fixture.token(seq);
    fixture.do((b) => b.acks(session, 1, [token]));
    const asked = fixture.do((b) => b.cancel('default', spec.id, 'stop', 200));
    expect(asked.of('cancel')).toEqual([`cancel ${session}/1 job ${seq} token ${token} stop 200`]);
    expect(fixture.core.job(seq)).toMatchObject({ state: 'running', cancelRequested: true });
    expect(fixture.advanceElapsed(200).of('lease lost')).toEqual([
      `lease lost ${session}/1 job ${seq} token ${token} cancelled`,
    ]);
    expect(fixture.core.job(seq)).toMatchObject({ state: 'cancelled', error: { code: 'CANCELLED' } });
    expect(fixture.outcome(session, complete(seq, token)).outcomes.get(0)!.refusal).toBe('LEASE_LOST');
  });

  it('ends the lease at once if its grace period is 0, even if an earlier cancel granted a longer period', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(2);
    const specs = [fixture.spec(), fixture.spec()];
    const seqs = specs.map((spec) => fixture.do((b) => b.submit('default', spec)).submissions.get(0)!.seq);
    const tokens = seqs.map((seq) => fixture.token(seq));
    fixture.do((b) => b.cancel('default', specs[1]!.id, 'first', 10_000));
    for (const [i, spec] of specs.entries()) {
      const effects = fixture.do((b) => b.cancel('default', spec.id, 'now', 0));
      expect(effects.results.get(0)).toMatchObject({ refusal: null, seq: seqs[i] });
      expect(effects.of('lease lost')).toEqual([
        `lease lost ${session}/1 job ${seqs[i]} token ${tokens[i]} cancelled`,
      ]);
      expect(fixture.state(seqs[i]!)).toBe('cancelled');
    }
    expect(fixture.core.job(seqs[0]!)!.cancelReason).toBe('now');
    expect(fixture.core.session(session)).toMatchObject({ held: 0 });
  });

  it('prevents another attempt after a failure, but the worker can still complete the job', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(2);
    const specs = [fixture.spec(), fixture.spec()];
    const seqs = specs.map((spec) => fixture.do((b) => b.submit('default', spec)).submissions.get(0)!.seq);
    for (const { id } of specs) fixture.do((b) => b.cancel('default', id, '', 1_000));
    fixture.outcome(session, fail(seqs[0]!, fixture.token(seqs[0]!)));
    fixture.outcome(session, complete(seqs[1]!, fixture.token(seqs[1]!)));
    expect(seqs.map((seq) => fixture.state(seq))).toEqual(['cancelled', 'succeeded']);
    const late = fixture.do((b) => b.cancel('default', specs[1]!.id, '', 0));
    expect(late.results.get(0)!.refusal).toBe('WRONG_STATE');
  });

  it('is refused for an unknown job', () => {
    const fixture = new CoreFixture();
    const spec = fixture.spec();
    fixture.do((b) => b.submit('default', spec));
    for (const [namespace, id] of [
      ['default', UNKNOWN_ID],
      ['other', spec.id],
      ['default', 'no ulid'],
    ] as const) {
      expect(fixture.do((b) => b.cancel(namespace, id, '', 0)).results.get(0)!.refusal).toBe('NOT_FOUND');
    }
  });
});

describe('retry', () => {
  it('queues an ended job and counts its attempts from 0', () => {
    const fixture = new CoreFixture({ maxAttempts: 1 });
    const session = fixture.open(1);
    const spec = fixture.spec({ uniqueKey: 'k' });
    const seq = fixture.do((b) => b.submit('default', spec)).submissions.get(0)!.seq;
    expect(fixture.do((b) => b.retry('default', spec.id)).results.get(0)!.refusal).toBe('WRONG_STATE');
    fixture.outcome(session, fail(seq, fixture.token(seq)));
    expect(fixture.state(seq)).toBe('failed');
    expect(fixture.do((b) => b.retry('default', spec.id)).results.get(0)!.refusal).toBeNull();
    expect(fixture.core.job(seq)).toMatchObject({ state: 'queued', attempt: 0, attempts: [], error: null });
    expect(fixture.trySubmit({ uniqueKey: 'k' })).toMatchObject({ disposition: 'coalesced', seq });
  });

  it('is refused while another job has its unique key', () => {
    const fixture = new CoreFixture();
    const spec = fixture.spec({ uniqueKey: 'k' });
    fixture.do((b) => b.submit('default', spec));
    fixture.do((b) => b.cancel('default', spec.id, '', 0));
    fixture.submit({ uniqueKey: 'k' });
    expect(fixture.do((b) => b.retry('default', spec.id)).results.get(0)!.refusal).toBe('WRONG_STATE');
  });
});

describe('delete', () => {
  it('deletes an ended job, but remembers its id', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(1);
    const spec = fixture.spec();
    const seq = fixture.do((b) => b.submit('default', spec)).submissions.get(0)!.seq;
    expect(fixture.do((b) => b.delete('default', spec.id)).results.get(0)!.refusal).toBe('WRONG_STATE');
    fixture.outcome(session, complete(seq, fixture.token(seq)));
    expect(fixture.do((b) => b.delete('default', spec.id)).of('job')).toEqual([`job ${seq} deleted`]);
    expect(fixture.core.job(seq)).toBeNull();
    expect(fixture.payloads.count).toBe(0);
    expect(fixture.do((b) => b.submit('default', spec)).submissions.get(0)).toMatchObject({
      disposition: 'same-id',
    });
    expect(fixture.do((b) => b.delete('default', spec.id)).results.get(0)!.refusal).toBe('NOT_FOUND');
  });
});

describe('retention', () => {
  it('differs for succeeded jobs, failed jobs, and jobs that set their own', () => {
    const fixture = new CoreFixture({ retentionMs: 100, failedRetentionMs: 300, maxAttempts: 1 });
    const session = fixture.open(10);
    const [done, broken, own, none] = [
      fixture.submit(),
      fixture.submit(),
      fixture.submit({ retentionMs: 200 }),
      fixture.submit({ retentionMs: 0 }),
    ];
    fixture.outcome(session, complete(done, fixture.token(done)));
    fixture.outcome(session, fail(broken, fixture.token(broken)));
    fixture.outcome(session, complete(own, fixture.token(own)));
    const at = fixture.outcome(session, complete(none, fixture.token(none)));
    expect(at.of('job')).toEqual([`job ${none} ended`]);
    const there = () => [done, broken, own, none].map((seq) => fixture.core.job(seq) !== null);
    expect(there()).toEqual([true, true, true, false]);
    expect(fixture.core.nextDue().expiryWall).toBe(fixture.wall + 100);
    fixture.advance(100);
    expect(there()).toEqual([false, true, true, false]);
    fixture.advance(100);
    expect(there()).toEqual([false, true, false, false]);
    fixture.advance(100);
    expect(there()).toEqual([false, false, false, false]);
    expect(fixture.payloads.count).toBe(0);
  });

  it('deletes the jobs that ended first when there are too many', () => {
    withOldLevels();
    const fixture = new CoreFixture({ retainedJobsMax: 2, maxAttempts: 1 });
    const session = fixture.open(10);
    const seqs = [
      fixture.submit(),
      fixture.submit(),
      fixture.submit({ retentionMs: 1_000_000 }),
      fixture.submit(),
    ];
    fixture.outcome(session, fail(seqs[1]!, fixture.token(seqs[1]!)));
    for (const seq of [seqs[0]!, seqs[2]!, seqs[3]!])
      fixture.outcome(session, complete(seq, fixture.token(seq)));
    expect(seqs.map((seq) => fixture.core.job(seq) !== null)).toEqual([false, false, true, true]);
    fixture.do((b) => b.settings({ retainedJobsMax: 0 }));
    fixture.ticks();
    expect(fixture.core.counts().jobs).toBe(0);
  });
});

describe('pause', () => {
  it('stops the assignment of jobs until the queue is resumed', () => {
    const fixture = new CoreFixture();
    const session = fixture.open(2);
    fixture.do((b) => b.pause('default', 'f', true));
    const seqs = [fixture.submit(), fixture.submit(), fixture.submit()];
    expect(seqs.map((seq) => fixture.state(seq))).toEqual(['queued', 'queued', 'queued']);
    expect(fixture.core.queue('default', 'f')!.paused).toBe(true);
    const effects = fixture.do((b) => b.pause('default', 'f', false));
    expect(effects.of('assigned').length).toBe(2);
    expect(fixture.core.session(session)!.held).toBe(2);
    // A function can be paused before its first use.
    fixture.do((b) => b.pause('default', 'later', true));
    expect(fixture.core.queue('default', 'later')!.paused).toBe(true);
  });
});

describe('purge', () => {
  it('removes the jobs in the given states, but not jobs that are submitted after it', () => {
    const fixture = new CoreFixture({ maxAttempts: 1 });
    const session = fixture.open(1);
    const broken = fixture.submit();
    fixture.outcome(session, fail(broken, fixture.token(broken)));
    const queued = [fixture.submit(), fixture.submit({ priority: 0 })];
    const scheduled = fixture.submit({ delayMs: 1_000 });
    const other = fixture.submit({ function: 'g' });
    const effects = fixture.do((b) => {
      b.purge('default', 'f', ['queued', 'failed']);
      b.submit('default', fixture.spec());
    });
    expect(effects.results.get(0)!.value).toBe(3);
    expect([broken, ...queued, scheduled, other].map((seq) => fixture.state(seq))).toEqual([
      'gone',
      'gone',
      'gone',
      'scheduled',
      'queued',
    ]);
    expect(fixture.core.queue('default', 'f')!).toMatchObject({
      waiting: [0, 1, 0],
      failed: 0,
      scheduled: 1,
    });
    expect(fixture.do((b) => b.purge('default', 'f', ['running'])).results.get(0)!.refusal).toBe(
      'INVALID_FIELD',
    );
    expect(fixture.do((b) => b.purge('default', 'nobody', ['queued'])).results.get(0)!.value).toBe(0);
  });
});

describe('a purge that takes many entries', () => {
  const bigPurge = (states: readonly JobState[]): { fixture: CoreFixture; purged: number[] } => {
    const fixture = new CoreFixture({ sweepSteps: 10 });
    fixture.do((b) => b.level(2));
    const purged = Array.from({ length: 200 }, (_, i) => fixture.submit({ delayMs: i % 2 === 0 ? 0 : 50 }));
    fixture.do((b) => b.purge('default', 'f', states));
    return { fixture, purged };
  };

  it('assigns none of the purged jobs, and assigns later jobs when it has finished', () => {
    const { fixture } = bigPurge(['queued', 'scheduled']);
    const replica = fixture.replica();
    for (const one of [fixture, replica]) {
      one.open(1_000);
      const later = one.submit();
      expect(one.core.counts().jobs).toBeGreaterThan(100);
      expect(one.state(later)).toBe('queued');
      one.advance(100);
      expect(one.state(later)).toBe('running');
      expect(one.core.queue('default', 'f')).toMatchObject({ totals: { started: 1, submitted: 201 } });
    }
    expect(replica.core.stateHash()).toBe(fixture.core.stateHash());
  });

  it('assigns later jobs after two purges have finished in the same entry', () => {
    const { fixture } = bigPurge(['queued', 'scheduled']);
    fixture.advance(100);
    fixture.submit();
    fixture.do((b) => {
      b.purge('default', 'f', ['queued']);
      b.purge('default', 'f', ['queued']);
    });
    fixture.advance(100);
    fixture.open(1);
    expect(fixture.state(fixture.submit())).toBe('running');
  });

  it('removes the selected scheduled jobs even if they become due meanwhile, and keeps jobs that were already queued', () => {
    const { fixture } = bigPurge(['scheduled']);
    fixture.advance(100);
    fixture.ticks();
    expect(fixture.core.queue('default', 'f')).toMatchObject({ scheduled: 0, waiting: [0, 100, 0] });
  });

  it('does not affect another queue that gets the id of a dropped one', () => {
    const { fixture, purged } = bigPurge(['queued', 'scheduled']);
    for (const seq of purged) {
      const job = fixture.core.job(seq);
      if (job !== null) fixture.do((b) => b.delete('default', job.id));
    }
    fixture.do((b) => b.queueDrop('default', 'f'));
    const job = fixture.submit({ function: 'g' });
    fixture.open(1, ['g']);
    expect(fixture.state(job)).toBe('running');
  });
});

describe('listJobs', () => {
  it('lists all matching jobs over several calls if each call may examine only a few records', () => {
    const fixture = new CoreFixture();
    const seqs = Array.from({ length: 700 }, (_, i) => fixture.submit({ function: i % 3 === 0 ? 'f' : 'g' }));
    const query = {
      namespace: 'default',
      function: 'f',
      states: ['queued' as const],
      uniqueKey: '',
      pageSize: 40,
      budget: 90,
    };
    const found: number[] = [];
    let calls = 0;
    for (let after = 0; ; ) {
      const page = fixture.core.listJobs({ ...query, after });
      calls++;
      found.push(...page.jobs.map(({ seq }) => seq));
      expect(page.jobs.length).toBeLessThanOrEqual(40);
      if (page.next === 0) break;
      after = page.next;
    }
    expect(found).toEqual(seqs.filter((_, i) => i % 3 === 0));
    expect(calls).toBeGreaterThan(7);
    const page = { ...query, after: 0, budget: 10_000 };
    expect(fixture.core.listJobs({ ...page, states: ['failed'] })).toEqual({ jobs: [], next: 0 });
    expect(fixture.core.listJobs({ ...page, namespace: 'other' })).toEqual({ jobs: [], next: 0 });
  });

  it('skips the pages without a match, and finds each match after any change', () => {
    const fixture = new CoreFixture();
    const random = new SeededRandom(3);
    const submit = (i: number, fn: string) =>
      fixture.submit({
        function: fn,
        uniqueKey: i % 9 === 0 ? `u${i}` : '',
        metadata: [
          ['a', 'b'],
          ['n', `${i}`],
        ],
        ...(i % 2 === 0 && { key: 'k' }),
      });
    const seqs = Array.from({ length: 1_500 }, (_, i) => submit(i, i === 1_400 ? 'rare' : 'f'));
    const all = {
      namespace: 'default',
      function: '',
      states: [],
      uniqueKey: '',
      after: 0,
      pageSize: 9_999,
      budget: 1e6,
    };
    const list = (query: Partial<JobQuery>) => fixture.core.selectJobs({ ...all, ...query }).seqs;
    for (const query of [{ function: 'rare' }, { uniqueKey: 'u1404' }]) {
      expect(list(query)).toHaveLength(1);
      expect(list({ ...query, budget: 400 })).toHaveLength(1);
    }
    for (let turn = 0; turn < 60; turn++) {
      const i = 9 * random.below(166);
      const { id } = fixture.core.job(seqs[i]!)!;
      if (random.chance(700)) fixture.do((b) => b.cancel('default', id, '', 0));
      else seqs.push(submit(i, `g${random.below(40)}`));
      const jobs = seqs
        .map((seq) => fixture.core.job(seq)!)
        .filter((job, at) => seqs.indexOf(job.seq) === at);
      const where = (test: (job: (typeof jobs)[number]) => boolean) =>
        jobs.filter(test).map(({ seq }) => seq);
      const fn = jobs.at(-1)!.function;
      expect(list({ states: ['cancelled'] })).toEqual(where(({ state }) => state === 'cancelled'));
      expect(list({ function: fn })).toEqual(where((job) => job.function === fn));
      expect(list({ uniqueKey: `u${i}` })).toEqual(where(({ uniqueKey }) => uniqueKey === `u${i}`));
      expect(list({ metadata: [['n', `${i}`]] })).toEqual(
        where(({ metadata }) => metadata[1]![1] === `${i}`),
      );
    }
  });

  it('creates all views with one hidden class, because separate ones make a long list 1,000 times slower', () => {
    // The flag applies only to the next line: loaded modules are not parsed again.
    setFlagsFromString('--allow-natives-syntax');
    const isOfOneClass = new Function('a', 'b', 'return %HaveSameMap(a, b)');
    setFlagsFromString('--no-allow-natives-syntax');
    const fixture = new CoreFixture();
    for (let i = 0; i < 3_000; i++) fixture.submit();
    const query = { namespace: 'default', function: '', states: [], uniqueKey: '', after: 0 };
    const { jobs } = fixture.core.listJobs({ ...query, pageSize: 3_000, budget: 3_000 });
    const others = jobs.filter((job) => !isOfOneClass(job, jobs[0]));
    expect(others).toHaveLength(0);
  });
});

describe('settings', () => {
  it('change all together or not at all', () => {
    const fixture = new CoreFixture();
    const change = (changes: Record<string, number>) =>
      fixture.do((b) => b.settings(changes)).results.get(0)!.refusal;
    expect(change({ retentionMs: 5, maxAttempts: 7 })).toBeNull();
    expect(fixture.core.settings).toMatchObject({ retentionMs: 5, maxAttempts: 7 });
    expect(change({ retentionMs: 6, maxAttempts: 0 })).toBe('INVALID_FIELD');
    expect(change({ retentionMs: 1.5 })).toBe('INVALID_FIELD');
    expect(change({ dedupeWindowMinMs: 10 ** 9 })).toBe('INVALID_FIELD');
    expect(fixture.core.settings.retentionMs).toBe(5);
  });
});

describe('how long a job has been in its queue', () => {
  it('counts from its due time, not from its submission', () => {
    const fixture = new CoreFixture();
    const seq = fixture.submit({ delayMs: 86_400_000 });
    fixture.advance(86_400_000);
    expect(fixture.state(seq)).toBe('queued');
    const due = fixture.wall;
    expect(fixture.core.queue('default', 'f')!.oldestWaitingWall).toBe(due);
    fixture.advance(2_500);
    expect(fixture.core.queue('default', 'f')!.oldestWaitingWall).toBe(due);
    fixture.open(1);
    expect(fixture.core.waitedUs(fixture.token(seq))).toBe(2_500_000);
  });

  it('has microsecond precision for a job queued at its submission, and starts again after each attempt', () => {
    const fixture = new CoreFixture();
    const seq = fixture.submit();
    fixture.elapsedUs += 1_234;
    const session = fixture.open(1);
    expect(fixture.core.waitedUs(fixture.token(seq))).toBe(1_234);
    fixture.advance(60_000);
    fixture.outcome(session, release(seq, fixture.token(seq)));
    expect(fixture.state(seq)).toBe('queued');
    expect(fixture.core.queue('default', 'f')!.oldestWaitingWall).toBe(fixture.wall);
    fixture.advance(70);
    fixture.do((b) => b.credit(session, 1, 2));
    expect(fixture.core.waitedUs(fixture.token(seq))).toBe(70_000);
    expect(fixture.core.waitedUs(4_711)).toBe(0);
  });
});
