import { expect, it } from 'vitest';
import type { JobSpec, Relations } from '../../../../src/cluster/state/index.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import { restored, textOf } from './failure-fixture.js';
import type { CoreFixture } from './fixture.js';
import { idOf, settle, take } from './flow-fixture.js';
import {
  atStepLevel,
  createGroup,
  failJob,
  fate,
  groupState,
  member,
  on,
  onGroup,
  related,
  retryJob,
  unique,
} from './group-fixture.js';

function withGroup(options: Parameters<typeof createGroup>[2] = {}): CoreFixture {
  const f = atStepLevel({ retentionMs: 1_000 });
  f.do((b) => b.level(SINCE.guests));
  take(f, 99);
  createGroup(f, 'g', options);
  return f;
}

const keyed = (relations: Partial<Relations>, spec: Partial<JobSpec> = {}) =>
  related(relations, { uniqueKey: 'u', ...spec });
const callback = (f: CoreFixture, end?: 'undo') => f.submit(related({ after: [on(f, 'g', end)] }));

/** Submits a job outside the group, lets a member join it, and closes the group. */
function join(f: CoreFixture, relations: Partial<Relations> = {}): number {
  const seq = f.submit(keyed(relations));
  expect(f.trySubmit(keyed({ groupId: 'g' }))).toMatchObject({ disposition: 'coalesced', seq });
  onGroup(f, 'close', 'g');
  return seq;
}

it('a group waits for the job that a member has joined', () => {
  const first = withGroup();
  const guest = join(first);
  const next = callback(first);
  for (const f of [restored(first), first]) {
    expect(fate(f, next)).toBe('scheduled');
    settle(f, guest);
    expect(fate(f, next)).toBe('running');
    expect(f.core.group('default', 'g')!.counts).toMatchObject({ jobs: 0, succeeded: 0, coalesced: 1 });
  }
});

it('a member joins an earlier job of its own all-or-nothing list', () => {
  const f = withGroup();
  f.do((b) => b.submitAll('default', [f.spec(keyed({})), f.spec(keyed({ groupId: 'g' }))]));
  expect(f.core.group('default', 'g')!.counts).toMatchObject({ live: 1, coalesced: 1 });
});

it.each([false, true])('the failure of a guest fails the group until its retry (failFast %s)', (failFast) => {
  const f = withGroup({ failFast });
  const guest = join(f);
  const next = callback(f);
  failJob(f, guest);
  expect([groupState(f, 'g'), fate(f, next)]).toEqual(['failed', 'SKIPPED']);
  retryJob(f, guest);
  expect([groupState(f, 'g'), fate(f, next)]).toEqual(['closed', 'scheduled']);
  settle(f, guest);
  expect(fate(f, next)).toBe('running');
});

it('a guest cannot be retried after the undo of its group', () => {
  const f = withGroup();
  const guest = join(f);
  callback(f, 'undo');
  failJob(f, guest);
  expect(retryJob(f, guest)).toBe('WRONG_STATE');
});

it('a cancelled group ends at once, and leaves its guest running', () => {
  const f = withGroup();
  const guest = join(f);
  onGroup(f, 'cancel', 'g');
  expect([groupState(f, 'g'), f.core.job(guest)!.cancelRequested]).toEqual(['cancelled', false]);
  failJob(f, guest);
  retryJob(f, guest);
  expect(groupState(f, 'g')).toBe('cancelled');
});

it('a group with keep offers the result of a guest until its own deletion', () => {
  const f = withGroup({ keep: true });
  const own = member(f, 'g');
  const guest = join(f);
  for (const seq of [own, guest]) settle(f, seq);
  f.advance(5_000);
  const next = callback(f);
  const query = { token: f.token(next), condition: 0, after: 0 };
  expect(f.core.listInputs(query).jobs.map(({ seq }) => seq)).toEqual([own, guest]);
  expect(f.core.listInputs({ ...query, jobId: f.core.job(guest)!.id }).jobs).toHaveLength(1);
  settle(f, next);
  onGroup(f, 'delete', 'g');
  f.advance(5_000);
  expect(f.core.job(guest)).toBeNull();
});

it('lists show a guest, and bulk changes leave it out', () => {
  const f = withGroup();
  createGroup(f, 'younger');
  onGroup(f, 'close', 'younger');
  const guest = join(f, { after: [on(f, 'younger')] });
  const all = { function: '', states: [], uniqueKey: '', pageSize: 9, after: 0, budget: 99 };
  const query = { ...all, namespace: 'default', groupId: 'g' };
  for (const newestFirst of [false, true])
    expect(f.core.listJobs({ ...query, newestFirst }).jobs).toMatchObject([{ seq: guest }]);
  expect(f.core.selectJobs(query).seqs).toEqual([]);
});

it('a group does not wait for its own callback', () => {
  const f = withGroup();
  expect(fate(f, join(f, { after: [on(f, callback(f))] }))).toBe('scheduled');
  expect(groupState(f, 'g')).toBe('succeeded');
});

it.each([
  ['succeeded', settle],
  ['failed', failJob],
])('a group takes the end of a deleted job from its window: %s', (end, finish) => {
  const f = withGroup({ keep: true });
  const window = unique({ windowMs: 60_000 }).relations!;
  finish(f, f.submit(keyed(window, { retentionMs: 0 })));
  expect(f.trySubmit(keyed({ ...window, groupId: 'g' })).disposition).toBe('coalesced');
  onGroup(f, 'close', 'g');
  expect(groupState(f, 'g')).toBe(end);
});

it('an edit replaces the waiting member of another group, and both groups wait for it', () => {
  const f = withGroup();
  createGroup(f, 'h');
  const rules = unique({ waiting: true, replace: true }).relations;
  const [seq, again] = ['h', 'g'].map((groupId) =>
    f.trySubmit(keyed({ ...rules, groupId }, { delayMs: 500, payload: Buffer.from(groupId) })),
  );
  onGroup(f, 'close', 'g');
  expect([again!.disposition, textOf(f.core.job(seq!.seq)!.payload), groupState(f, 'g')]).toEqual([
    'replaced',
    'g',
    'closed',
  ]);
});

it('a group waits once for a guest that two members have joined, and reports the deletion of its result', () => {
  const f = withGroup({ keep: true });
  f.submit(keyed({}));
  f.submit(keyed({ groupId: 'g' }));
  const guest = join(f);
  settle(f, guest);
  expect(groupState(f, 'g')).toBe('succeeded');
  f.do((b) => b.delete('default', idOf(f, guest)));
  const query = { token: f.token(callback(f)), condition: 0, after: 0 };
  expect(() => restored(f).core.listInputs(query)).toThrow('1 of the results of group g were deleted');
});

it('a group does not wait for a job at the end of a chain that is too long to search for a circle', () => {
  const f = withGroup();
  let last = callback(f);
  for (let i = 0; i < 250; i++) last = f.submit(related({ after: [on(f, last)] }));
  join(f, { after: [on(f, last)] });
  expect(groupState(f, 'g')).toBe('succeeded');
});

it('an edit joins the callback of its own group, which does not wait for it', () => {
  const f = withGroup();
  const rules = unique({ waiting: true, replace: true }).relations;
  createGroup(f, 'h');
  const seq = f.submit(keyed({ ...rules, groupId: 'h', after: [on(f, 'g')] }));
  expect(f.trySubmit(keyed({ ...rules, groupId: 'g' }))).toMatchObject({ disposition: 'replaced', seq });
  onGroup(f, 'close', 'g');
  expect([groupState(f, 'g'), fate(f, seq)]).toEqual(['succeeded', 'running']);
});
