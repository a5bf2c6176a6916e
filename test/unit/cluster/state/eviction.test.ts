import { describe, expect, it } from 'vitest';
import { CleanUp } from '../../../../src/cluster/node/engine/clean-up.js';
import { queueFlow } from '../../../../src/cluster/state/commands/flow.js';
import { acknowledgeJob, retry } from '../../../../src/cluster/state/commands/jobs.js';
import type { Settings } from '../../../../src/cluster/state/index.js';
import { missingJob } from '../../../../src/cluster/state/jobs/evictions.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import { limitReached } from '../../../../src/cluster/state/limits.js';
import { restored } from './failure-fixture.js';
import { blob, CoreFixture, complete, fail } from './fixture.js';

const MINUTE = 60_000;
const DAY = 86_400_000;
const LEVEL = SINCE.attentionEvictedLast;

function cluster(settings: Partial<Settings>, level = SINCE.failedEvictedLast): CoreFixture {
  const f = new CoreFixture({ retentionMs: DAY, maxAttempts: 1 }, undefined, level);
  f.do((b) => b.settings(settings));
  return f;
}

/** Runs jobs of a function one after the other, and returns their seqs. */
function run(f: CoreFixture, name: string, count: number, end: 'succeed' | 'fail', bytes = 0): number[] {
  const session = f.open(1_000, [name]);
  const seqs = Array.from({ length: count }, () => {
    const seq = f.submit({ function: name, payload: Buffer.alloc(bytes) });
    if (seq !== 0)
      f.outcome(session, end === 'fail' ? fail(seq, f.token(seq)) : complete(seq, f.token(seq), ''));
    return seq;
  });
  f.do((b) => b.sessionClose(session, 1));
  return seqs.filter(Boolean);
}

function acknowledge(f: CoreFixture, seqs: readonly number[]): void {
  for (const seq of seqs)
    f.do((b) => acknowledgeJob({ namespace: 'default', id: f.core.job(seq)!.id }).encode(b));
}

const kept = (f: CoreFixture, ...lists: number[][]): number[] =>
  lists.map((seqs) => seqs.filter((seq) => f.core.job(seq) !== null).length);

const counted = (f: CoreFixture): string[] =>
  f.core.evictions.flatMap(({ cause, isFailed, jobs }) =>
    jobs === 0 ? [] : `${cause} ${isFailed ? 'failed' : 'other'} ${jobs}`,
  );

describe('failed jobs are evicted last', () => {
  it.each([
    [SINCE.failedEvictedLast, 50, 150],
    [SINCE.failedEvictedLast - 1, 7, 193],
  ])(
    'at level %i, the successes of many functions leave %i of 50 failed jobs',
    (level, failures, results) => {
      const f = cluster({ retainedJobsMax: 200 }, level);
      const failed = run(f, 'invoice', 50, 'fail');
      const others = Array.from({ length: 20 }, (_, i) => run(f, `other-${i}`, 20, 'succeed')).flat();
      expect(kept(f, failed, others)).toEqual([failures, results]);
    },
  );

  it('failed jobs may fill the limit, and leave room for results', () => {
    const f = cluster({ retainedJobsMax: 100 });
    const failed = run(f, 'invoice', 100, 'fail');
    const results = run(f, 'mail', 70, 'succeed');
    expect(kept(f, failed, results, results.slice(-50))).toEqual([100, 50, 50]);
    f.advance(MINUTE - 1);
    expect(kept(f, failed, results)).toEqual([100, 50]);
    f.advance(1);
    expect(kept(f, failed, results)).toEqual([100, 10]);
    expect(counted(f)).toEqual(['limits.retained-jobs-max other 60']);
  });

  it.each([SINCE.failedEvictedLast, LEVEL])(
    'above the limit, the function with the most failed jobs loses its oldest ones (level %i)',
    (level) => {
      const f = cluster({ retainedJobsMax: 100 }, level);
      const rare = run(f, 'rare', 3, 'fail');
      const results = run(f, 'mail', 5, 'succeed');
      const many = run(f, 'invoice', 120, 'fail');
      expect(kept(f, rare, results, many, many.slice(-97))).toEqual([3, 5, 97, 97]);
      expect(counted(f)).toEqual(['limits.retained-jobs-max failed 23']);
    },
  );

  it('the same holds for the limit in bytes', () => {
    const f = cluster({ retainedBytesMax: 100_000 });
    const failed = run(f, 'invoice', 6, 'fail', 10_000);
    const results = Array.from({ length: 8 }, (_, i) => run(f, `other-${i}`, 1, 'succeed', 9_000)).flat();
    f.advance(MINUTE);
    expect(kept(f, failed, results)).toEqual([6, 4]);
    const more = run(f, 'invoice', 6, 'fail', 11_000);
    f.advance(MINUTE);
    expect(kept(f, failed, more, results)).toEqual([3, 6, 1]);
    expect(counted(f)).toEqual(['limits.retained-bytes-max other 7', 'limits.retained-bytes-max failed 3']);
  });
});

describe('only jobs that need attention are protected', () => {
  it('the function with the most acknowledged failures loses its oldest ones, whatever the order of their acknowledgements', () => {
    const f = cluster({ retainedJobsMax: 100 }, LEVEL);
    const results = run(f, 'report', 20, 'succeed');
    const unseen = run(f, 'check', 5, 'fail');
    const seen = run(f, 'check', 75, 'fail');
    acknowledge(f, [...seen].reverse());
    f.advance(MINUTE);
    const more = run(f, 'check', 30, 'fail');
    expect(kept(f, results, unseen, more, seen, seen.slice(30))).toEqual([20, 5, 30, 45, 45]);
    expect(f.core.queue('default', 'check')!.totals.failedEvicted).toBe(30);
    expect(counted(f)).toEqual(['limits.retained-jobs-max other 30']);
  });

  it('they leave half of each limit to the others', () => {
    const f = cluster({ retainedJobsMax: 100 }, LEVEL);
    const failed = run(f, 'invoice', 100, 'fail');
    const results = run(f, 'mail', 70, 'succeed');
    f.advance(MINUTE);
    expect(kept(f, failed, results, results.slice(-50))).toEqual([100, 50, 50]);
    const g = cluster({ retainedBytesMax: 100_000 }, LEVEL);
    const large = [run(g, 'invoice', 9, 'fail', 10_000), run(g, 'mail', 9, 'succeed', 9_000)];
    g.advance(MINUTE);
    expect(kept(g, ...large)).toEqual([9, 5]);
  });

  it('an acknowledged job that stops its key stays', () => {
    const f = cluster({ retainedJobsMax: 4 }, LEVEL);
    const change = { ordered: true, stopAfterFailure: true };
    f.do((b) => queueFlow({ namespace: 'default', fn: 'f', change }).encode(b));
    const session = f.open(100);
    const seqs = ['', 'acme', '', '', '', '', ''].map((key) => {
      const seq = f.submit({ key });
      f.outcome(session, fail(seq, f.token(seq)));
      acknowledge(f, [seq]);
      return seq;
    });
    expect(seqs.map((seq) => f.core.job(seq) !== null)).toEqual([
      false,
      true,
      false,
      false,
      true,
      true,
      true,
    ]);
    expect(f.replica().core.stateHash()).toBe(f.core.stateHash());
  });
});

describe('an unacknowledged failure stays for its whole retention', () => {
  const refusalOf = (f: CoreFixture, spec = {}): string => f.trySubmit({ function: 'mail', ...spec }).limit;

  it('above both limits, and takes no room from results', () => {
    const f = cluster({ retainedJobsMax: 100, retainedBytesMax: 100_000 }, SINCE.failuresStay);
    const results = run(f, 'report', 100, 'succeed', 900);
    const failed = ['mail', 'invoice', 'sms'].flatMap((name) => run(f, name, 90, 'fail', 900));
    f.advance(DAY - 1);
    for (const one of [restored(f), f]) {
      expect([kept(one, failed, results), counted(one)]).toEqual([[270, 100], []]);
      one.advance(6 * DAY);
      expect(kept(one, failed)).toEqual([270]);
      one.advance(1);
      expect(kept(one, failed)).toEqual([0]);
    }
  });

  it('also across the raise of the level, and until it is acknowledged', () => {
    const f = cluster({ retainedJobsMax: 10 }, LEVEL);
    const failed = run(f, 'mail', 10, 'fail');
    f.do((b) => b.level(SINCE.failuresStay));
    failed.push(...run(f, 'mail', 20, 'fail'));
    expect(kept(f, failed)).toEqual([30]);
    acknowledge(f, failed.slice(0, 15));
    f.ticks();
    expect(kept(f, failed, failed.slice(5))).toEqual([25, 25]);
  });

  it.each([
    ['limits.jobs-per-function-max', { jobsPerFunctionMax: 5, jobsMax: 5 }, 0],
    ['queue-jobs-max', {}, 5],
    ['limits.retained-bytes-max', { retainedBytesMax: 5_000 }, 0],
  ])('and counts for %s of its own function only', (name, settings, queueMax) => {
    const f = cluster(settings, SINCE.failuresStay);
    f.do((b) => b.queueLimits('default', 'mail', [queueMax, queueMax, queueMax]));
    const failed = run(f, 'mail', 5, 'fail', 1_000);
    for (const one of [restored(f), f]) {
      const error = limitReached(refusalOf(one) as never, 5);
      expect(error.metadata.limit).toBe(name);
      expect(error.message).toContain('retry, acknowledge or delete them');
      expect(refusalOf(one, { function: 'other' })).toBe('');
      const again = one.do((b) =>
        retry({ namespace: 'default', id: one.core.job(failed[0]!)!.id }).encode(b),
      );
      expect(again.results.get(0)!.refusal).toBeNull();
      acknowledge(one, [failed[1]!]);
      expect(refusalOf(one)).toBe('');
    }
  });

  it('and counts for a submission of several jobs', () => {
    const f = cluster({ jobsPerFunctionMax: 5 }, SINCE.failuresStay);
    run(f, 'mail', 3, 'fail');
    const limits = (count: number): string[] => {
      const specs = Array.from({ length: count }, () => f.spec({ function: 'mail' }));
      return [...f.do((b) => b.submitAll('default', specs)).submissions.values()].map(({ limit }) => limit);
    };
    expect(limits(3).at(-1)).toBe('jobsPerFunctionMax+failures');
    expect(limits(2)).toEqual(['', '']);
  });

  it('with its file, which leaves room for the files of other functions', () => {
    const f = cluster({ retainedBytesMax: 2_500_000, blobsTotalBytesMax: 10_000_000 }, SINCE.failuresStay);
    const session = f.open(1_000, ['mail']);
    const failed = Array.from({ length: 10 }, (_, i) => {
      const seq = f.submit({ function: 'mail', payloadBlob: blob(i) });
      if (seq !== 0) f.outcome(session, fail(seq, f.token(seq)));
      return seq;
    }).filter(Boolean);
    const others = Array.from({ length: 10 }, (_, i) => f.submit({ payloadBlob: blob(10 + i) })).filter(
      Boolean,
    );
    f.advance(DAY);
    expect([failed.length, ...kept(f, failed, others), refusalOf(f)]).toEqual([5, 5, 5, '']);
  });

  it('and keeps its queue from being dropped', () => {
    const f = cluster({}, SINCE.failuresStay);
    const failed = run(f, 'mail', 2, 'fail');
    const drop = () => f.do((b) => b.queueDrop('default', 'mail')).results.get(0);
    expect(drop()).toMatchObject({ refusal: 'WRONG_STATE', limit: 'failures', value: 2 });
    acknowledge(f, failed);
    expect(drop()).toMatchObject({ refusal: null, value: 2 });
  });
});

it('a job that needs attention keeps its file until a new file needs the room', () => {
  const f = cluster({ retainedBytesMax: 2_500_000, blobsTotalBytesMax: 10_000_000 }, LEVEL);
  const session = f.open(1_000, ['resize']);
  const failed = Array.from({ length: 10 }, (_, i) => {
    const seq = f.submit({ function: 'resize', payloadBlob: blob(i) });
    f.outcome(session, fail(seq, f.token(seq)));
    return seq;
  });
  f.advance(DAY);
  expect(kept(f, failed)).toEqual([10]);
  const waiting = (from: number, count: number): number =>
    Array.from({ length: count }, (_, i) => f.submit({ payloadBlob: blob(from + i) })).filter(Boolean).length;
  expect(waiting(10, 3)).toBe(3);
  f.ticks();
  expect(kept(f, failed, failed.slice(3))).toEqual([7, 7]);
  // Files within limits.retained-bytes-max never give way.
  expect(waiting(20, 9)).toBe(4);
  f.ticks();
  expect([kept(f, failed)[0], f.core.counts().blobBytes]).toEqual([3, 10_000_000]);
});

it('a short disk takes the spare files of failed jobs, a part at a time', () => {
  const MIB = 2 ** 20;
  const f = cluster({ retainedBytesMax: 100 * MIB, blobBytesMax: 50 * MIB }, LEVEL);
  const session = f.open(1_000, ['resize']);
  const failed = Array.from({ length: 8 }, (_, i) => {
    const seq = f.submit({ function: 'resize', payloadBlob: { ...blob(i), size: 40 * MIB } });
    f.outcome(session, fail(seq, f.token(seq)));
    return seq;
  });
  let [nowMs, isShort] = [0, false];
  const cleanUp = new CleanUp({
    core: f.core,
    clock: { monotonicMs: () => nowMs, wallMs: () => 0 } as never,
    memory: { ownShare: 0 },
    isDiskShort: () => isShort,
    propose: ({ encode }) => void f.do(encode),
  });
  const left = [false, true, false, true, true, true].map((short) => {
    [nowMs, isShort] = [nowMs + 1_000, short];
    cleanUp.check();
    return kept(f, failed)[0];
  });
  expect(left).toEqual([8, 6, 6, 4, 2, 2]);
});

it('a queue shows how long its results last, as long as that is less than their retention', () => {
  const f = cluster({ retainedJobsMax: 10 }, LEVEL);
  const eviction = (name: string) => f.core.queue('default', name)!.resultEviction;
  run(f, 'nightly', 1, 'succeed');
  for (let i = 0; i < 20; i++) {
    run(f, 'mail', 1, 'succeed');
    f.advance(MINUTE);
  }
  expect([eviction('mail'), eviction('nightly')]).toEqual([
    { keptMs: 10 * MINUTE, cause: 'limits.retained-jobs-max' },
    undefined,
  ]);
  expect(f.replica().core.queue('default', 'mail')).toEqual(f.core.queue('default', 'mail'));
  f.advance(DAY);
  expect(eviction('mail')).toBeUndefined();
});

it.each([SINCE.failedEvictedLast, SINCE.failuresStay])(
  'old results are evicted before fresh ones, except those of a small function, at level %i',
  (level) => {
    const f = cluster({ retainedJobsMax: 300 }, level);
    const nightly = run(f, 'nightly', 2, 'succeed');
    const old = ['a', 'b', 'c'].flatMap((name) => run(f, name, 90, 'succeed'));
    f.advance(MINUTE);
    const burst = run(f, 'burst', 280, 'succeed');
    expect(kept(f, nightly, old, burst)).toEqual([2, 18, 280]);
    const more = run(f, 'burst', 100, 'succeed');
    expect(kept(f, nightly, old, [...burst, ...more])).toEqual([2, 9, 289]);
  },
);

it.each([SINCE.failedEvictedLast, LEVEL, SINCE.failuresStay])(
  'a restored replica evicts the same jobs at level %i',
  (level) => {
    const f = cluster({ retainedJobsMax: 30, retainedBytesMax: 9_000 }, level);
    const work = (one: CoreFixture): void => {
      for (let i = 0; i < 30; i++) {
        const seqs = run(one, `f${i % 7}`, 1 + (i % 5), i % 3 === 0 ? 'fail' : 'succeed', 40 * i);
        if (i % 9 === 0) acknowledge(one, seqs.slice(1).reverse());
        one.advance(11_000);
      }
    };
    work(f);
    const copy = f.replica();
    expect(copy.core.evictions).toEqual(f.core.evictions);
    for (const one of [f, copy]) work(one);
    expect(counted(f).length).toBeGreaterThan(level < SINCE.failuresStay ? 2 : 1);
    expect(copy.core.stateHash()).toBe(f.core.stateHash());
  },
);

it.each([SINCE.failedEvictedLast, LEVEL, SINCE.failuresStay])(
  'NOT_FOUND names a limit for a week after its latest eviction (level %i)',
  (level) => {
    const f = cluster({ retainedJobsMax: 2 }, level);
    run(f, 'mail', 2, 'succeed');
    f.advance(5_000);
    expect(missingJob('ID', f.core)).toBe('job ID not found');
    run(f, 'mail', 1, 'succeed');
    expect(f.core.evictions[0]).toMatchObject({ jobs: 1, lastWall: f.wall, lastKeptMs: 5_000 });
    expect(missingJob('ID', f.core)).toMatch(/^job ID not found; .* because of limits.retained-jobs-max$/);
    f.advance(7 * DAY);
    expect(missingJob('ID', f.core)).toBe('job ID not found');
    expect(counted(f)).toEqual(['limits.retained-jobs-max other 1']);
  },
);
