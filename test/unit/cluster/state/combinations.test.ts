/** Goal: each cell of the tables in docs/reference/combinations.md. */

import { describe, expect, it } from 'vitest';
import type { CommandResult, JobSpec, Settings } from '../../../../src/cluster/state/index.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import { fail, withOldLevels } from './fixture.js';
import { heldBy, idOf, setFlow, setKey, settle, submitMany, take } from './flow-fixture.js';
import { HOUR, MIDNIGHT, MINUTE, SECOND, TimingFixture } from './timing-fixture.js';

const JOB = { key: 'k', payload: Buffer.from('payload') };
const STOPPING = { ordered: true, stopAfterFailure: true };

function started(level = SINCE.repetitionComparesOptions): TimingFixture {
  const f = new TimingFixture({ ackTimeoutMs: 1e9 });
  f.do((b) => b.level(level));
  return f;
}

const set = (f: TimingFixture, settings: Partial<Settings>): unknown => f.do((b) => b.settings(settings));
const retry = (f: TimingFixture, seq: number): CommandResult =>
  f.do((b) => b.retry('default', idOf(f, seq))).results.get(0)!;

/** Starts the next job, which must be `seq`, and lets it fail for good. */
function failJob(f: TimingFixture, seq: number): void {
  expect(take(f, 1)).toEqual([seq]);
  settle(f, seq, (_, token) => fail(seq, token, { retryable: false }));
}

function stopKey(f: TimingFixture, spec: Partial<JobSpec> = {}): number {
  setFlow(f, STOPPING);
  const seq = f.submit({ ...JOB, ...spec });
  failJob(f, seq);
  return seq;
}

const WAYS_IN = ['submission', 'time', 'trigger', 'backfill', 'retry', 'retry of a stopping job'] as const;

interface Obstacle {
  readonly job?: Partial<JobSpec>;
  readonly overlap?: 'skip';
  readonly raise: (f: TimingFixture) => unknown;
}

/** Returns what happens to a job that enters the queue in this way, after the obstacle was raised. */
function enter(
  way: (typeof WAYS_IN)[number],
  obstacle: Obstacle,
  level = SINCE.repetitionComparesOptions,
): string {
  const f = started(level);
  const job = { ...JOB, ...obstacle.job };
  f.create('* * * * *', { overlap: obstacle.overlap ?? 'allow' }, job);
  const ended = way.startsWith('retry') ? f.act({ kind: 'trigger' }).seq : 0;
  if (way === 'retry') f.cancel(idOf(f, ended));
  if (way === 'retry of a stopping job') {
    setFlow(f, STOPPING);
    failJob(f, ended);
  }
  obstacle.raise(f);
  const before = new Set(f.jobs().map(({ seq }) => seq));
  let answer: { refusal: unknown; disposition?: string } = { refusal: null };
  if (way === 'submission') answer = f.trySubmit(job);
  else if (way === 'time') f.advance(MINUTE);
  else if (way === 'trigger') answer = f.act({ kind: 'trigger' });
  else if (way === 'backfill')
    f.act({ kind: 'backfill', startWall: MIDNIGHT - HOUR, endWall: MIDNIGHT - HOUR });
  else answer = retry(f, ended);
  f.ticks();
  const { coalesced, skipped, overlapped, backfillPending } = f.view;
  if (answer.refusal !== null) return 'rejected';
  if (answer.disposition === 'coalesced' || coalesced > 0) return 'coalesced';
  if (skipped + overlapped > 0) return skipped > 0 ? 'skipped' : 'overlapped';
  if (backfillPending > 0) return 'waits';
  const seq = ended || f.jobs().find((one) => !before.has(one.seq))!.seq;
  expect(f.state(seq)).toBe('queued');
  return take(f, 9).includes(seq) ? 'runs' : 'held';
}

const full = (limit: (f: TimingFixture) => unknown): Obstacle => ({
  raise: (f) => [f.submit({ key: 'other' }), limit(f)],
});
const busy = (limit: (f: TimingFixture) => unknown): Obstacle => ({
  raise: (f) => [limit(f), f.submit({ key: 'other' }), take(f, 1)],
});
const UNIQUE: Obstacle = { job: { uniqueKey: 'u' }, raise: (f) => f.submit({ ...JOB, uniqueKey: 'u' }) };
const JOBS_MAX = full((f) => set(f, { jobsMax: 1 }));
const AT_LIMIT = 'rejected skipped rejected waits rejected runs';
const HELD = 'held held held held held held';

describe('ways into a queue', () => {
  it.each<[string, Obstacle, string]>([
    ['no obstacle', { raise: () => {} }, 'runs runs runs runs runs runs'],
    ['jobs-max', JOBS_MAX, AT_LIMIT],
    ['jobs-per-function-max', full((f) => set(f, { jobsPerFunctionMax: 1 })), AT_LIMIT],
    ['the limit of the queue', full((f) => f.do((b) => b.queueLimits('default', 'f', [1, 1, 1]))), AT_LIMIT],
    ['keys-max', full((f) => set(f, { keysMax: 1 })), AT_LIMIT],
    [
      'payload-bytes-max',
      { raise: (f) => set(f, { payloadBytesMax: 1 }) },
      'rejected skipped rejected waits runs runs',
    ],
    ['a live job with the unique key', UNIQUE, 'coalesced coalesced coalesced waits rejected runs'],
    [
      'a live job of a schedule that skips overlaps',
      { overlap: 'skip', raise: (f) => f.act({ kind: 'trigger' }) },
      'runs overlapped rejected waits runs runs',
    ],
    ['a paused queue', { raise: (f) => f.do((b) => b.pause('default', 'f', true)) }, HELD],
    ['a paused key', { raise: (f) => setKey(f, 'k', { pauseMs: HOUR }) }, HELD],
    ['a concurrency limit', busy((f) => setFlow(f, { all: { runningMax: 1 } })), HELD],
    ['a rate limit', busy((f) => setFlow(f, { all: { startsMax: 1, perMs: HOUR } })), HELD],
    [
      'a stopped key',
      { raise: (f) => f.jobs().some(({ state }) => state === 'failed') || stopKey(f) },
      'held held held held held runs',
    ],
  ])('with %s', (_, obstacle, outcomes) => {
    expect(WAYS_IN.map((way) => enter(way, obstacle)).join(' ')).toBe(outcomes);
  });

  it('level 4 rejects the retry of a stopping job like any other', () => {
    withOldLevels();
    for (const one of [UNIQUE, JOBS_MAX]) expect(enter('retry of a stopping job', one, 4)).toBe('rejected');
  });

  it('a submission joins the newer of two jobs with its unique key on every replica, and later the other one', () => {
    const f = started();
    const first = stopKey(f, { uniqueKey: 'u' });
    const second = f.submit({ ...JOB, uniqueKey: 'u' });
    retry(f, first);
    for (const one of [f.replica(), f]) expect(one.submit({ uniqueKey: 'u' })).toBe(second);
    f.cancel(idOf(f, second));
    expect(f.submit({ uniqueKey: 'u' })).toBe(first);
  });

  it.each([
    [4, 0],
    [5, 1],
  ])('at level %i, a unique job that is submitted during a purge leaves %i jobs', (level, left) => {
    withOldLevels();
    const f = started(level);
    set(f, { sweepSteps: 100 });
    submitMany(f, 500, (i) => ({ uniqueKey: `u${i}` }));
    f.do((b) => b.purge('default', 'f', ['queued']));
    f.submit({ uniqueKey: 'u499' });
    f.ticks();
    expect(f.jobs().length).toBe(left);
  });

  it.each([
    ['a unique key', {}, { uniqueKey: 'u' }, 'coalesced'],
    ['the overlap policy skip', { overlap: 'skip' }, {}, 'overlapped'],
  ] as const)('after an outage, a schedule with %s runs the newest time', (_, timing, job, counter) => {
    withOldLevels();
    for (const [level, catchUpMax, lateMs, nominal, older] of [
      [5, 5, 30 * SECOND, 10, 4],
      [5, 1, SECOND, 10, 1],
      [5, 0, SECOND, 10, 0],
      [4, 5, 30 * SECOND, 6, 4],
    ] as const) {
      const f = started(level);
      f.create('* * * * *', { ...timing, catchUpMax }, job);
      f.advance(10 * MINUTE + lateMs);
      expect(f.nominal(MINUTE)).toEqual([nominal]);
      expect(f.view).toMatchObject({ [counter]: older, missed: 9 - older, nextWall: MIDNIGHT + 11 * MINUTE });
    }
  });
});

describe('ways out of a queue', () => {
  type Way = (f: TimingFixture, seq: number) => unknown;
  const evict =
    (settings: Partial<Settings>): Way =>
    (f) => [set(f, settings), f.advance(2 * MINUTE)];
  const cancel: Way = (f, seq) => f.cancel(idOf(f, seq));
  const remove: Way = (f, seq) => f.do((b) => b.delete('default', idOf(f, seq)));

  it.each<[string, Way, string, boolean]>([
    ['cancel', cancel, 'failed', false],
    ['delete', remove, 'gone', true],
    ['a purge of failed jobs', (f) => f.do((b) => b.purge('default', 'f', ['failed'])), 'gone', true],
    ['a purge of other jobs', (f) => f.do((b) => b.purge('default', 'f', ['cancelled'])), 'failed', false],
    ['the end of the retention', evict({ failedRetentionMs: MINUTE }), 'gone', true],
    ['retained-jobs-max', evict({ retainedJobsMax: 0 }), 'failed', false],
    ['retained-bytes-max', evict({ retainedBytesMax: 1 }), 'failed', false],
    ['the end of stopAfterFailure', (f) => setFlow(f, { stopAfterFailure: false }), 'failed', true],
  ])('after %s, the stopping job is in its documented state', (_, way, state, continues) => {
    const f = started();
    const seq = stopKey(f);
    const next = f.submit(JOB);
    way(f, seq);
    f.ticks();
    expect([f.state(seq), take(f, 1)]).toEqual([state, continues ? [next] : []]);
  });

  it.each<[string, Way, string]>([
    ['cancel', cancel, 'cancelled'],
    ['delete', remove, 'scheduled'],
    ['a purge', (f) => f.do((b) => b.purge('default', 'f', ['scheduled'])), 'gone'],
    ['retained-jobs-max', (f) => set(f, { retainedJobsMax: 0 }), 'scheduled'],
  ])('%s frees limits, unique key, schedule and ordered key only if it ends the job', (_, way, state) => {
    const f = started();
    setFlow(f, STOPPING);
    f.create('@daily', { overlap: 'skip' }, { ...JOB, uniqueKey: 'u' });
    const { seq } = f.act({ kind: 'trigger' });
    take(f, 1);
    settle(f, seq, (_, token) => fail(seq, token, { retryAfterMs: HOUR }));
    const next = f.submit(JOB);
    set(f, { jobsMax: 2 });
    way(f, seq);
    f.ticks();
    const isFree = state !== 'scheduled';
    expect([f.state(seq), heldBy(f, next)]).toEqual([state, isFree ? undefined : 'key-order']);
    const { refusal } = f.act({ kind: 'trigger' });
    expect([refusal, f.view.fired]).toEqual(isFree ? [null, 2] : ['WRONG_STATE', 1]);
  });

  it('eviction passes over stopping jobs, also those of level 4 and after a restore', () => {
    const f = started(4);
    const stopping = ['a', 'b', 'c'].map((key) => stopKey(f, { key }));
    const others = [1, 2, 3].map(() => stopKey(f, { key: '' }));
    f.do((b) => b.level(SINCE.repetitionComparesOptions));
    set(f, { retainedJobsMax: 2 });
    const states = (one: TimingFixture): string =>
      [...stopping, ...others].map((seq) => one.state(seq)).join(' ');
    f.ticks();
    expect(states(f)).toBe('failed failed failed gone failed failed');
    const both = [f, f.replica() as TimingFixture];
    for (const one of both) {
      retry(one, stopping[2]!);
      remove(one, stopping[0]!);
      set(one, { retainedJobsMax: 1 });
      one.ticks();
      expect(states(one)).toBe('gone failed queued gone gone failed');
    }
    expect(both[1]!.core.stateHash()).toEqual(f.core.stateHash());
  });

  it('level 4 evicts a stopping job', () => {
    withOldLevels();
    const f = started(4);
    const seq = stopKey(f);
    evict({ retainedJobsMax: 0 })(f, seq);
    expect(f.state(seq)).toBe('gone');
  });
});

describe.each([4, 5])('between two attempts at level %i', (level) => {
  const retryPolicy = { maxAttempts: 99, initialBackoffMs: 1_000, maxBackoffMs: HOUR, jitterPermille: 0 };

  it('the backoff grows beyond attempt 64 from level 5 on, and a cancellation sets its own error', () => {
    withOldLevels();
    const f = started(level);
    const seq = f.submit({ retry: { ...retryPolicy, multiplierPermille: 1_001 } });
    take(f, 99);
    for (let attempt = 1; attempt <= 70; attempt++) {
      f.advance(2 * SECOND);
      settle(f, seq, fail);
    }
    f.advance(1_063);
    expect(f.state(seq)).toBe(level === 4 ? 'running' : 'scheduled');
    f.advance(6);
    settle(f, seq, fail);
    f.cancel(idOf(f, seq));
    expect(f.core.job(seq)!.error!.code).toBe(level === 4 ? 'BROKEN' : 'CANCELLED');
  });
});
