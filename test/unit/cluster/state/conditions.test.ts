import { describe, expect, it } from 'vitest';
import type { On } from '../../../../src/cluster/state/index.js';
import { atRepairLevel, failure, restored } from './failure-fixture.js';
import type { CoreFixture } from './fixture.js';
import { withOldLevels } from './fixture.js';
import { assigned, idOf, settle, submitMany, take } from './flow-fixture.js';
import { cancelJob, dependent, failJob, fate, on, related, retryJob } from './group-fixture.js';

const ENDS: On[] = ['succeeded', 'ended', 'failed'];

/** Each case creates a predecessor, and returns it with the step that ends it. */
const TABLE: [string, (f: CoreFixture) => [number, () => unknown], string[]][] = [
  ['succeeded', (f) => [f.submit(), () => settle(f, 1)], ['running', 'running', 'NOT_NEEDED']],
  ['failed', (f) => [f.submit(), () => failJob(f, 1)], ['SKIPPED', 'running', 'running']],
  [
    'expired',
    (f) => [f.submit({ function: 'g', startDeadlineWall: f.wall + 5 }), () => f.advance(5)],
    ['SKIPPED', 'running', 'running'],
  ],
  [
    'was cancelled',
    (f) => [f.submit({ function: 'g' }), () => cancelJob(f, 1)],
    ['SKIPPED', 'running', 'running'],
  ],
  [
    'was skipped',
    (f) => [dependent(f, on(f, f.submit())), () => failJob(f, 1)],
    ['SKIPPED', 'running', 'NOT_NEEDED'],
  ],
  [
    'was not needed',
    (f) => [dependent(f, on(f, f.submit(), 'failed')), () => settle(f, 1)],
    ['NOT_NEEDED', 'running', 'NOT_NEEDED'],
  ],
];

describe.each(TABLE)('a predecessor that %s', (_, create, fates) => {
  it.each(['after', 'before', 'and was deleted before'])(
    '%s the submission decides each condition',
    (when) => {
      const f = atRepairLevel();
      take(f, 9);
      const [predecessor, end] = create(f);
      const conditions = ENDS.map((one) => on(f, predecessor, one));
      if (when !== 'after') end();
      if (when.includes('deleted')) f.do((b) => b.delete('default', idOf(f, predecessor)));
      const seqs = conditions.map((condition) => dependent(f, condition));
      if (when === 'after') {
        expect(seqs.map((seq) => f.state(seq))).toEqual(['scheduled', 'scheduled', 'scheduled']);
        end();
      }
      for (const one of [f, restored(f)]) expect(seqs.map((seq) => fate(one, seq))).toEqual(fates);
    },
  );
});

it('a job needs all its conditions, and ends at the first that cannot be met', () => {
  const f = atRepairLevel();
  take(f, 9);
  const [a, b, c] = [f.submit(), f.submit(), f.submit()];
  const [both, doomed] = [dependent(f, on(f, a), on(f, b)), dependent(f, on(f, b), on(f, c))];
  expect(settle(f, a)).toEqual([]);
  failJob(f, c);
  expect(f.core.job(doomed)!.error!.message).toBe(`job ${idOf(f, c)} did not succeed`);
  expect(settle(restored(f), b)).toEqual([both]);
});

it('the delay begins when the conditions are met, and a start deadline also ends a blocked job', () => {
  const f = atRepairLevel();
  take(f, 9);
  const after = [on(f, f.submit())];
  f.submit(related({ after }, { delayMs: 100 }));
  f.submit(related({ after }, { startDeadlineWall: f.wall + 500 }));
  f.advance(500);
  expect(f.state(3)).toBe('expired');
  settle(f, 1);
  expect([f.advance(99), f.advance(1)].map(assigned)).toEqual([[], [2]]);
});

it('a predecessor that is unknown, in another namespace or not readable is not found', () => {
  const f = atRepairLevel();
  const after = [on(f, f.submit())];
  const answers = [
    f.trySubmit(related({ after: [{ ...after[0]!, id: f.id() }] })),
    f.trySubmit(related({ after: [on(f, 'unknown')] })),
    f.trySubmit(related({ after }), 'other'),
    f.trySubmit(related({ after, readable: ['g*'] })),
    f.trySubmit(related({ after, readable: ['g*', 'f'] })),
  ];
  expect(answers.map(({ refusal }) => refusal)).toEqual([...Array(4).fill('NOT_FOUND'), null]);
});

it.each([
  [5, null],
  [6, 'NOT_FOUND'],
])('a predecessor that was deleted at level %i gives another namespace the refusal %s', (level, refusal) => {
  withOldLevels();
  const before = atRepairLevel();
  before.do((b) => b.level(level));
  const after = [on(before, before.submit())];
  cancelJob(before, 1);
  const { revision } = before.core.job(1)!;
  before.do((b) => b.delete('default', after[0]!.id));
  before.do((b) => b.level(6));
  const f = restored(before);
  expect(f.core.endedJob(1)).toMatchObject({ state: 'cancelled', revision });
  expect(f.trySubmit(related({ after }, { id: before.id() }), 'other').refusal).toBe(refusal);
  expect(f.trySubmit(related({ after }, { id: before.id() })).refusal).toBeNull();
});

it('a blocked job has no position in its ordered key', () => {
  const f = atRepairLevel({}, { ordered: true });
  take(f, 9);
  const blocked = f.submit(related({ after: [on(f, f.submit())] }, { key: 'k' }));
  const later = f.submit({ key: 'k' });
  expect(f.state(later)).toBe('running');
  expect([settle(f, 1), settle(f, later)]).toEqual([[], [blocked]]);
});

it('a chain of 10,000 jobs is skipped in several entries, and the retry of its first job revives it', () => {
  const f = atRepairLevel();
  take(f, 9);
  const ids = Array.from({ length: 10_000 }, () => f.id());
  const after = (i: number) =>
    i === 0 ? [] : [{ isGroup: false, id: ids[i - 1]!, on: 'succeeded' as const }];
  submitMany(f, ids.length, (i) => related({ after: after(i) }, { id: ids[i]! }));
  failJob(f, 1);
  expect(f.state(10_000)).toBe('scheduled');
  const other = restored(f);
  for (const one of [f, other]) one.ticks();
  expect([fate(f, 10_000), other.core.stateHash()]).toEqual(['SKIPPED', f.core.stateHash()]);
  expect(retryJob(f, 2)).toBe('WRONG_STATE');
  retryJob(f, 1);
  f.ticks();
  expect(f.state(10_000)).toBe('scheduled');
  expect(settle(f, 1)).toEqual([2]);
});

it('a new job does not overtake the jobs of its cohort that are being released', () => {
  const f = atRepairLevel();
  take(f, 1);
  const spec = related({ after: [on(f, f.submit())] });
  submitMany(f, 5_000, () => spec);
  settle(f, 1);
  const last = f.submit(spec);
  expect(f.state(last - 1)).toBe('scheduled');
  f.ticks();
  const order = [...take(f, 5_001), ...assigned(f.ticks())];
  expect(order).toEqual(Array.from({ length: 5_001 }, (_, i) => i + 2));
});

it('a result outlasts its retention and the limit on ended jobs while a live job names it', () => {
  const f = atRepairLevel({ retainedJobsMax: 1, retentionMs: 1_000 });
  take(f, 9);
  const waiting = f.submit(related({ after: [on(f, f.submit())] }, { delayMs: 5_000 }));
  for (const seq of [1, f.submit(), f.submit()]) settle(f, seq);
  f.advance(5_000);
  const { jobs } = restored(f).core.listInputs({ token: f.token(waiting), condition: 0, after: 0 });
  expect(jobs.map(({ seq }) => seq)).toEqual([1]);
  settle(f, waiting);
  f.advance(1_000);
  expect(f.core.counts().jobs).toBe(0);
});

it('the limit on cohorts refuses new combinations only', () => {
  const f = atRepairLevel({ cohortsMax: 1 });
  const [a, b] = [f.submit(), f.submit()];
  const limits = [a, a, b].map((seq) => f.trySubmit(related({ after: [on(f, seq)] })).limit);
  expect(limits).toEqual(['', '', 'cohortsMax']);
});

it('a restored replica evicts a job and its released predecessor in the same order', () => {
  const f = atRepairLevel({ retainedJobsMax: 2 });
  take(f, 9);
  dependent(f, on(f, f.submit()));
  for (const seq of [1, 2]) settle(f, seq);
  for (const one of [restored(f), f]) {
    settle(one, one.submit());
    expect([one.state(1), one.state(2)]).toEqual(['gone', 'succeeded']);
  }
});

it('a purge removes a predecessor that is kept for a job of the same purge', () => {
  const f = atRepairLevel();
  take(f, 9);
  f.submit(related({ after: [on(f, f.submit())] }, { delayMs: 5_000 }));
  settle(f, 1);
  f.do((b) => b.purge('default', 'f', ['scheduled', 'succeeded']));
  expect([f.state(1), f.state(2)]).toEqual(['gone', 'gone']);
});

it('a failed job beyond the limit on failure groups stays out of the group of a later job when it is kept', () => {
  const f = atRepairLevel();
  take(f, 999);
  const failWith = (word: string) => settle(f, f.submit(), failure(word));
  for (let i = 0; i < 100; i++) failWith(`${'ghijklmnop'[i % 10]} ${'ghijklmnop'[Math.floor(i / 10)]}`);
  failWith('other');
  const remove = (seq: number) => f.do((b) => b.delete('default', idOf(f, seq)));
  for (const seq of [1, 2]) remove(seq);
  failWith('other');
  f.submit(related({ after: [on(f, 101, 'ended')] }));
  remove(101);
  expect(
    f.core.failureGroups(() => true).filter(({ signature }) => signature.includes('other')),
  ).toMatchObject([{ exampleId: idOf(f, 102), jobs: 1 }]);
});

it('a revived job keeps its start time and its start deadline', () => {
  const before = atRepairLevel();
  take(before, 9);
  const after = [on(before, before.submit())];
  before.submit(related({ after }, { runAtWall: before.wall + 1_000 }));
  before.submit(related({ after }, { startDeadlineWall: before.wall + 10 }));
  failJob(before, 1);
  const f = restored(before);
  f.advance(10);
  retryJob(f, 1);
  settle(f, 1);
  expect([f.state(2), f.state(3)]).toEqual(['scheduled', 'expired']);
  f.advance(990);
  expect(f.state(2)).toBe('running');
});

it('a skipped job is not revived if a newer job has its unique key', () => {
  const f = atRepairLevel();
  take(f, 9);
  const skipped = f.submit(related({ after: [on(f, f.submit())] }, { uniqueKey: 'u' }));
  failJob(f, 1);
  const newer = f.submit({ uniqueKey: 'u' });
  retryJob(f, 1);
  expect([restored(f).state(skipped), f.core.seqOfUnique('default', 'u')]).toEqual(['gone', newer]);
});

it('a skipped job that is retried by hand before its revival runs before its start time', () => {
  const f = atRepairLevel({ sweepSteps: 1 });
  take(f, 9);
  const spec = related({ after: [on(f, f.submit())] }, { runAtWall: f.wall + 60_000 });
  submitMany(f, 9, () => spec);
  failJob(f, 1);
  f.ticks();
  retryJob(f, 1);
  expect(retryJob(f, 10)).toBeNull();
  expect([...settle(f, 1), ...assigned(f.ticks())]).toEqual([10]);
});
