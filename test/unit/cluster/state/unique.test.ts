import { describe, expect, it } from 'vitest';
import { atRepairLevel, failure, restored, textOf } from './failure-fixture.js';
import { blob, CoreFixture, release } from './fixture.js';
import { assigned, idOf, settle, submitMany, take } from './flow-fixture.js';
import { cancelJob, failJob, fate, related, retryJob, unique } from './group-fixture.js';

const text = (payload: string) => ({ payload: Buffer.from(payload) });
const payloadOf = (f: CoreFixture, seq: number) => textOf(f.core.job(seq)!.payload);
const NEWEST = { waiting: true, replace: true };

describe('with the scope "waiting"', () => {
  it('one job waits while another runs, and starts only after its end', () => {
    const f = atRepairLevel();
    take(f, 9);
    const answers = ['1', '2', '3'].map((edit) => f.trySubmit(unique({ waiting: true }, text(edit))));
    expect(answers).toMatchObject([
      { disposition: 'created', seq: 1 },
      { disposition: 'created', seq: 2 },
      { disposition: 'coalesced', seq: 2 },
    ]);
    for (const one of [restored(f), f]) {
      expect([one.state(2), payloadOf(one, 2)]).toEqual(['scheduled', '2']);
      expect(settle(one, 1)).toEqual([2]);
    }
  });

  it('a reserved job counts as running, because its worker has the payload', () => {
    const f = atRepairLevel();
    take(f, 1, true);
    f.submit(unique(NEWEST, text('1')));
    expect(f.trySubmit(unique(NEWEST, text('2')))).toMatchObject({ disposition: 'created', seq: 2 });
  });

  it.each([
    ['fails', failure('again', undefined, true), 'SUPERSEDED'],
    ['is released', release, 'SUPERSEDED'],
    ['fails for good', failure('over'), 'failed'],
  ])('the newer job runs if the older one %s', (_, outcome, end) => {
    const f = atRepairLevel();
    take(f, 9);
    f.submit(unique(NEWEST));
    f.submit(unique(NEWEST));
    expect(settle(f, 1, outcome)).toEqual([2]);
    expect(fate(f, 1)).toBe(end);
  });

  it('the older job is retried if the newer one was cancelled', () => {
    const f = atRepairLevel();
    take(f, 9);
    f.submit(unique(NEWEST));
    cancelJob(f, f.submit(unique(NEWEST)));
    settle(f, 1, failure('again', undefined, true));
    expect(f.state(1)).toBe('scheduled');
  });
});

describe('a replacement', () => {
  it('changes content, and keeps id, priority and position', () => {
    const f = atRepairLevel();
    const first = f.spec(unique(NEWEST, text('1')));
    f.submit(first);
    f.submit();
    const content = { contentType: 'a/b', metadata: [['k', 'v']] as [string, string][] };
    const second = f.spec(unique(NEWEST, { ...text('2'), ...content, priority: 2 }));
    expect(f.trySubmit(second)).toMatchObject({ disposition: 'replaced', seq: 1 });
    expect(f.core.job(1)).toMatchObject({ id: first.id, priority: 1, ...content });
    f.submit(unique(NEWEST, text('3')));
    // Repetitions are recognised, and do not bring back an older payload.
    expect([first, second].map((spec) => f.trySubmit(spec))).toMatchObject([
      { disposition: 'same-id', refusal: null },
      { disposition: 'replaced', refusal: null },
    ]);
    expect(payloadOf(f, 1)).toBe('3');
    expect(take(restored(f), 9)).toEqual([1, 2]);
  });

  it('joins a running job with the scope "live"', () => {
    const f = atRepairLevel();
    take(f, 9);
    f.submit(unique({ replace: true }, text('1')));
    expect(f.trySubmit(unique({ replace: true }, text('2'))).disposition).toBe('coalesced');
    expect(payloadOf(f, 1)).toBe('1');
  });

  it('supersedes a job in its backoff, so that the new content has all attempts', () => {
    const f = atRepairLevel();
    take(f, 9);
    f.submit(unique(NEWEST));
    settle(f, 1, failure('again', undefined, true));
    expect(f.core.job(f.submit(unique(NEWEST)))).toMatchObject({ seq: 2, state: 'running', attempt: 1 });
    expect(fate(f, 1)).toBe('SUPERSEDED');
  });

  it('cannot be undone by a retry of the superseded job', () => {
    const f = atRepairLevel();
    take(f, 9);
    f.submit(unique(NEWEST));
    f.submit(unique(NEWEST));
    settle(f, 1, release);
    settle(f, 2);
    expect(retryJob(f, 1)).toBe('WRONG_STATE');
  });

  it('releases the payload file of the older content', () => {
    const f = atRepairLevel();
    const large = (n: number) => f.spec(unique(NEWEST, { ...text(''), payloadBlob: blob(n) }));
    f.submit(large(1));
    expect(f.do((b) => b.submit('default', large(2))).of('blob')).toEqual([
      `blob taken ${blob(2).id} 1000000`,
      `blob released ${blob(1).id}`,
    ]);
  });
});

it.each([
  [0, 340],
  [250, 250],
])('a debounced job with the longest delay %i starts at %i', (maxDelayMs, startMs) => {
  const f = atRepairLevel();
  take(f, 9);
  for (const wait of [0, 80, 80, 80]) {
    expect(assigned(f.advance(wait))).toEqual([]);
    f.submit(unique({ ...NEWEST, maxDelayMs }, { delayMs: 100 }));
  }
  expect(assigned(f.advance(startMs - 241))).toEqual([]);
  expect(assigned(restored(f).advance(1))).toEqual([1]);
});

describe('a window', () => {
  it.each([
    ['the acceptance', false, 600_000],
    ['the end', true, 1_000_000],
  ])('from %s outlasts record and tombstone', (_, fromEnd, leftMs) => {
    const f = atRepairLevel({ dedupeWindowMs: 60_000 });
    const spec = unique({ windowMs: 1_000_000, fromEnd }, { retentionMs: 0 });
    take(f, 9);
    const id = idOf(f, f.submit(spec));
    f.advance(400_000);
    settle(f, 1);
    f.advance(leftMs - 1);
    for (const one of [restored(f), f]) {
      expect(one.state(1)).toBe('gone');
      expect(one.trySubmit(spec)).toMatchObject({ disposition: 'coalesced', seq: 1 });
      expect(one.core.windowJob('default', 'f', 'u')).toMatchObject({ id });
      one.advance(1);
      expect(one.trySubmit(spec)).toMatchObject({ disposition: 'created', seq: 2 });
    }
  });

  it('belongs to one function of one namespace, and is not moved by the wall clock', () => {
    const f = atRepairLevel();
    const spec = unique({ windowMs: 1_000 });
    take(f, 9);
    failJob(f, f.submit(spec));
    f.wall += 30_000;
    const answers = [f.trySubmit(spec), f.trySubmit({ ...spec, function: 'g' }), f.trySubmit(spec, 'other')];
    expect(answers.map(({ seq }) => seq)).toEqual([1, 2, 3]);
  });

  it('counts for its limit until it ends, and a full table still answers repetitions', () => {
    const f = atRepairLevel({ windowsMax: 2 });
    const submit = (uniqueKey: string) => f.trySubmit(unique({ windowMs: 1_000 }, { uniqueKey }));
    expect([...'abca'].map((key) => submit(key).limit)).toEqual(['', '', 'windowsMax', '']);
    f.advance(2_000);
    expect(f.core.counts().windows).toBe(0);
    expect(submit('c').refusal).toBe(null);
  });
});

it('an all-or-nothing batch counts the job that follows an earlier one of the batch', () => {
  const f = atRepairLevel({ jobsMax: 1 });
  take(f, 9);
  const { submissions } = f.do((b) =>
    b.submitAll('default', [f.spec(unique(NEWEST)), f.spec(unique(NEWEST))]),
  );
  expect(submissions.get(1)).toMatchObject({ refusal: 'LIMIT_REACHED', limit: 'jobsMax' });
});

it('a batch cannot wait for a job of which only the window is left', () => {
  const f = atRepairLevel();
  take(f, 9);
  const once = () => f.spec(unique({ windowMs: 1e10 }, { retentionMs: 0 }));
  settle(f, f.submit(once()));
  for (let i = 0; i < 2; i++) f.advance(2 * f.core.settings.dedupeWindowMs);
  const first = once();
  const next = f.spec(related({ after: [{ isGroup: false, id: first.id, on: 'succeeded' }] }));
  const { submissions } = f.do((b) => b.submitAll('default', [first, next]));
  expect(submissions.get(1)).toMatchObject({ refusal: 'NOT_FOUND', limit: 'after' });
});

it('windows fill several pages, and a restored replica reuses the same rows', () => {
  const f = atRepairLevel();
  const windowed = (key: string, windowMs: number) => unique({ windowMs }, { uniqueKey: key });
  submitMany(f, 600, (i) => windowed(`${i}`, i < 300 ? 1_000 : 60_000));
  f.advance(2_000);
  expect(f.core.counts().windows).toBe(300);
  const other = restored(f);
  for (const one of [f, other]) submitMany(one, 400, (i) => windowed(`new ${i}`, 60_000));
  expect(other.core.stateHash()).toBe(f.core.stateHash());
  const seqs = ['299', '300', '599', 'new 0', 'new 399'].map(
    (key) => other.core.windowJob('default', 'f', key)?.seq,
  );
  expect(seqs).toEqual([undefined, 301, 600, 601, 1_000]);
});

it('the end of an earlier job does not change the window of a later one', () => {
  const f = atRepairLevel();
  const submit = () => f.submit(unique({ windowMs: 1_000 }));
  cancelJob(f, submit());
  f.advance(2_000);
  take(f, 9);
  settle(f, submit());
  expect(retryJob(f, 1)).toBeNull();
  failJob(f, 1);
  expect(f.core.windowJob('default', 'f', 'u')).toMatchObject({ seq: 2, state: 'succeeded' });
});

it('a unique key is found only in its namespace, and among the permitted functions', () => {
  const f = new CoreFixture();
  f.trySubmit({ uniqueKey: 'u' }, 'other');
  const seq = f.submit({ uniqueKey: 'u' });
  expect([f.core.seqOfUnique('default', 'u'), f.core.seqOfUnique('default', 'u', () => false)]).toEqual([
    seq,
    0,
  ]);
});
