import { describe, expect, it } from 'vitest';
import type { GroupOptions, Settings } from '../../../../src/cluster/state/index.js';
import { atRepairLevel, restored } from './failure-fixture.js';
import type { CoreFixture } from './fixture.js';
import { withOldLevels } from './fixture.js';
import { idOf, settle, take } from './flow-fixture.js';
import {
  createGroup,
  dependent,
  failJob,
  fate,
  groupState,
  member,
  on,
  onGroup,
  related,
  retryJob,
} from './group-fixture.js';

const HOUR = 3_600_000;

/** A core with a worker and the open group `g`. */
function withGroup(options: Partial<GroupOptions> = {}, settings: Partial<Settings> = {}): CoreFixture {
  const f = atRepairLevel(settings);
  take(f, 99);
  createGroup(f, 'g', options);
  return f;
}

/** Submits a job for each end of `g`, and returns a function that reads their fates. */
function callbacks(f: CoreFixture): () => string[] {
  const seqs = (['succeeded', 'ended', 'failed'] as const).map((end) => dependent(f, on(f, 'g', end)));
  return () => seqs.map((seq) => fate(restored(f), seq));
}

const counts = (f: CoreFixture, id = 'g') => f.core.group('default', id)!.counts;

describe.each(['open', 'closed'])('a group that is %s', (state) => {
  function prepared(options: Partial<GroupOptions> = {}): [CoreFixture, number] {
    const f = withGroup(options);
    const first = member(f, 'g');
    if (state === 'closed') onGroup(f, 'close', 'g');
    return [f, first];
  }

  it('accepts a new member, and counts a repeated one once', () => {
    const [f] = prepared();
    const spec = f.spec(related({ groupId: 'g' }));
    expect([spec, spec].map((one) => f.trySubmit(one).disposition)).toEqual(['created', 'same-id']);
    expect([groupState(f, 'g'), counts(f).jobs]).toEqual([state, 2]);
  });

  it('is closed by CloseGroup, and ends with its last member only then', () => {
    const [f, first] = prepared();
    const fates = callbacks(f);
    settle(f, first);
    expect(fates()[0]).toBe(state === 'open' ? 'scheduled' : 'running');
    expect(onGroup(f, 'close', 'g').refusal).toBe(null);
    expect([groupState(f, 'g'), ...fates()]).toEqual(['succeeded', 'running', 'running', 'NOT_NEEDED']);
  });

  it('meets "failed" with its first failure, and waits again for a retried member', () => {
    const [f, first] = prepared();
    const fates = callbacks(f);
    member(f, 'g');
    failJob(f, first);
    expect(fates()).toEqual(['scheduled', 'scheduled', 'running']);
    retryJob(f, first);
    expect([groupState(f, 'g'), counts(f)]).toMatchObject([state, { live: 2, failed: 0 }]);
  });

  it('is abandoned only while it is open and has no live member', () => {
    const [f, first] = prepared({ idleTimeoutMs: 1_000 });
    const fates = callbacks(f);
    f.advance(5_000);
    settle(f, first);
    f.advance(999);
    expect(groupState(f, 'g')).toBe(state === 'open' ? 'open' : 'succeeded');
    f.advance(1);
    expect(fates()).toEqual(
      state === 'open' ? ['SKIPPED', 'running', 'running'] : ['running', 'running', 'NOT_NEEDED'],
    );
  });

  it('with fail-fast stops the other members, except those that clean up', () => {
    const [f, first] = prepared({ failFast: true });
    const running = member(f, 'g');
    const queued = f.submit(related({ groupId: 'g' }, { function: 'idle' }));
    const blocked = member(f, 'g', on(f, running));
    const cleanups = [member(f, 'g', on(f, first, 'failed')), member(f, 'g', on(f, queued, 'ended'))];
    const outsider = f.submit();
    expect(failJob(f, first)).toEqual(cleanups);
    expect([queued, blocked].map((seq) => fate(f, seq))).toEqual(['SKIPPED', 'SKIPPED']);
    expect([running, outsider].map((seq) => f.core.job(seq)!.cancelRequested)).toEqual([true, false]);
    expect(fate(f, member(f, 'g'))).toBe('SKIPPED');
  });
});

describe('a group that has ended', () => {
  it('refuses new members, and still answers a repetition and CloseGroup', () => {
    const f = withGroup();
    const spec = f.spec(related({ groupId: 'g' }));
    settle(f, f.submit(spec));
    onGroup(f, 'close', 'g');
    expect(f.trySubmit(related({ groupId: 'g' })).refusal).toBe('WRONG_STATE');
    expect(f.trySubmit(spec)).toMatchObject({ disposition: 'same-id', refusal: null });
    expect([onGroup(f, 'close', 'g').refusal, onGroup(f, 'cancel', 'g').refusal]).toEqual([
      null,
      'WRONG_STATE',
    ]);
  });

  it('is reopened by a retry: skipped callbacks run, and the others do not run again', () => {
    const f = withGroup();
    const [success, complete] = [dependent(f, on(f, 'g')), dependent(f, on(f, 'g', 'ended'))];
    const first = member(f, 'g');
    const second = member(f, 'g', on(f, first));
    onGroup(f, 'close', 'g');
    expect(failJob(f, first)).toEqual([complete]);
    settle(f, complete);
    expect([groupState(f, 'g'), counts(f)]).toMatchObject(['failed', { failed: 1, skipped: 1 }]);
    for (const one of [restored(f), f]) {
      retryJob(one, first);
      expect(groupState(one, 'g')).toBe('closed');
      expect([settle(one, first), settle(one, second)]).toEqual([[second], [success]]);
    }
  });

  it('has succeeded if it is empty, or if a member was not needed', () => {
    const f = withGroup();
    const work = member(f, 'g');
    member(f, 'g', on(f, work, 'failed'));
    settle(f, work);
    createGroup(f, 'empty');
    for (const id of ['g', 'empty']) onGroup(f, 'close', id);
    expect([groupState(f, 'g'), groupState(f, 'empty')]).toEqual(['succeeded', 'succeeded']);
  });

  it('is deleted after its retention, but not while a live job names it', () => {
    const f = withGroup({ retentionMs: HOUR });
    const callback = dependent(f, on(f, 'g'));
    onGroup(f, 'close', 'g');
    f.advance(2 * HOUR);
    expect([groupState(f, 'g'), onGroup(f, 'delete', 'g').limit]).toEqual(['succeeded', 'awaited']);
    settle(f, callback);
    f.ticks();
    expect(groupState(f, 'g')).toBe('gone');
  });

  it('makes room for new groups after a minute', () => {
    const f = withGroup({}, { groupsMax: 1 });
    onGroup(f, 'close', 'g');
    expect(createGroup(f, 'next').limit).toBe('groupsMax');
    f.advance(60_000);
    expect(createGroup(f, 'next').refusal).toBe(null);
  });
});

it('a repeated creation finds the group, unless its options differ', () => {
  const f = withGroup({ name: 'a' });
  expect([createGroup(f, 'g', { name: 'a' }), createGroup(f, 'g', { name: 'b' })]).toMatchObject([
    { refusal: null, value: 0 },
    { refusal: 'ID_REUSED' },
  ]);
});

it('a cancellation ends all members, also nested ones and those that clean up', () => {
  const f = withGroup();
  const fates = callbacks(f);
  createGroup(f, 'inner', { parentId: 'g' });
  const waiting = f.submit(related({ groupId: 'inner' }, { function: 'idle' }));
  const cleanup = member(f, 'g', on(f, waiting, 'ended'));
  onGroup(f, 'cancel', 'g');
  expect([waiting, cleanup].map((seq) => fate(f, seq))).toEqual(['CANCELLED', 'CANCELLED']);
  expect([groupState(f, 'inner'), ...fates()]).toEqual(['cancelled', 'SKIPPED', 'running', 'running']);
});

it('a nested group holds its parent open from its creation to its end, for 8 levels', () => {
  const f = withGroup();
  const ids = ['g', ...'2345678'];
  const refusals = ids.map((parentId, i) => createGroup(f, ids[i + 1] ?? '9', { parentId }).refusal);
  expect(refusals).toEqual([...Array(7).fill(null), 'INVALID_FIELD']);
  settle(f, member(f, '8'));
  for (const id of ids) {
    expect(groupState(f, 'g')).toBe(id === 'g' ? 'open' : 'closed');
    onGroup(f, 'close', id);
  }
  expect([groupState(f, 'g'), counts(f).succeeded]).toEqual(['succeeded', 1]);
});

it('a submission that joins a job by its unique key adds no member', () => {
  withOldLevels();
  const f = withGroup();
  f.submit({ uniqueKey: 'u' });
  f.submit(related({ groupId: 'g' }, { uniqueKey: 'u' }));
  onGroup(f, 'close', 'g');
  expect([groupState(f, 'g'), counts(f)]).toMatchObject(['succeeded', { jobs: 0, coalesced: 1 }]);
});

it('conditions that could form a cycle through a group are refused', () => {
  const f = withGroup();
  createGroup(f, 'inner', { parentId: 'g' });
  createGroup(f, 'younger');
  const callback = dependent(f, on(f, 'g'));
  const refusal = (groupId: string, predecessor: string | number) =>
    f.trySubmit(related({ groupId, after: [on(f, predecessor)] })).limit;
  const cycles = [refusal('g', 'g'), refusal('inner', 'g'), refusal('g', callback), refusal('g', 'younger')];
  expect(cycles).toEqual(Array(4).fill('cycle'));
  expect([refusal('g', 'inner'), refusal('younger', 'inner')]).toEqual(['', '']);
});

it('a group is hidden from a caller that lacks one of its functions', () => {
  const f = withGroup();
  member(f, 'g');
  expect(onGroup(f, 'cancel', 'g', ['own.*']).refusal).toBe('NOT_FOUND');
  const spec = related({ groupId: 'g', writable: ['own.*'] }, { function: 'own.a' });
  expect(f.trySubmit(spec).refusal).toBe('NOT_FOUND');
});

describe('with keep', () => {
  it('members outlast their retention until the group is deleted, within their own limit', () => {
    const f = withGroup({ keep: true }, { retainedJobsMax: 1, retentionMs: 1_000, keptJobsMax: 3 });
    createGroup(f, 'inner', { parentId: 'g' });
    const reducer = dependent(f, on(f, 'g'));
    const members = [member(f, 'g'), member(f, 'inner'), member(f, 'g')];
    expect(f.trySubmit(related({ groupId: 'inner' })).limit).toBe('keptJobsMax');
    for (const seq of members.toReversed()) settle(f, seq);
    f.advance(10_000);
    for (const id of ['g', 'inner']) onGroup(f, 'close', id);
    const { jobs } = restored(f).core.listInputs({ token: f.token(reducer), condition: 0, after: 0 });
    expect(jobs.map(({ seq }) => seq)).toEqual(members);
    settle(f, reducer);
    onGroup(f, 'delete', 'g');
    f.advance(2_000);
    expect(f.core.counts()).toMatchObject({ jobs: 0, keptJobs: 0, cohorts: 0 });
  });

  it('the inputs are refused rather than incomplete after a result was deleted', () => {
    const f = withGroup({ keep: true });
    const first = member(f, 'g');
    settle(f, first);
    f.do((b) => b.delete('default', idOf(f, first)));
    onGroup(f, 'close', 'g');
    const token = f.token(dependent(f, on(f, 'g')));
    expect(() => f.core.listInputs({ token, condition: 0, after: 0 })).toThrow('1 of the results of group g');
  });

  it.each([
    [true, null],
    [false, 'ID_TOO_OLD'],
  ])('%s, an open group answers an id from before the dedupe window with %s', (keep, refusal) => {
    const f = withGroup({ keep }, { dedupeWindowMs: 60_000 });
    const [id, older] = [f.id(), f.id(f.wall - 1)];
    f.advance(600_000);
    expect(f.trySubmit(related({ groupId: 'g' }, { id })).refusal).toBe(refusal);
    expect(f.trySubmit(related({ groupId: 'g' }, { id: older })).refusal).toBe('ID_TOO_OLD');
  });
});

it('a retry in a group that is being cancelled does not let the members of a cancelled nested group run', () => {
  const f = atRepairLevel({ sweepSteps: 9 });
  createGroup(f, 'g');
  createGroup(f, 'inner', { parentId: 'g' });
  const first = member(f, 'g');
  const nested = Array.from({ length: 9 }, () => member(f, 'inner'));
  onGroup(f, 'cancel', 'g');
  expect(retryJob(f, first)).toBe(null);
  f.ticks();
  expect(nested.map((seq) => fate(f, seq))).toEqual(nested.map(() => 'CANCELLED'));
  expect(f.state(first)).toBe('queued');
});

it.each(['was cancelled and deleted', 'joined another job'])(
  'a group with keep does not accept an old id again whose job %s',
  (what) => {
    const f = atRepairLevel();
    createGroup(f, 'g', { keep: true, idleTimeoutMs: 1e9 });
    if (what === 'joined another job') f.submit({ uniqueKey: 'u' });
    const spec = f.spec(related({ groupId: 'g' }, { uniqueKey: 'u' }));
    const id = idOf(f, f.submit(spec));
    f.do((b) => {
      b.cancel('default', id, '', 0);
      b.delete('default', id);
    });
    for (let i = 0; i < 2; i++) f.advance(2 * f.core.settings.dedupeWindowMs);
    expect(f.trySubmit(spec).refusal).toBe('ID_TOO_OLD');
  },
);
