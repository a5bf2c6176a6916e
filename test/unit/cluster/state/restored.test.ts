/** Goal: the state of a backup becomes a cluster that repeats no number, and starts no job until an operator allows it. */

import { describe, expect, it } from 'vitest';
import { noteBackup, noteFollow } from '../../../../src/cluster/state/commands/backups.js';
import { pauseAll, resumeRestored } from '../../../../src/cluster/state/commands/pauses.js';
import {
  encodeEntry,
  entryWall,
  type Restore,
  SUPPORTED_LEVEL,
} from '../../../../src/cluster/state/index.js';
import type { Timing } from '../../../../src/shared/base/time/cron-timing.js';
import { accessContent, changeAccess, grantOf, keyOf } from './access-fixture.js';
import { CoreFixture, complete, withOldLevels } from './fixture.js';
import { createGroup, groupState, member, onGroup } from './group-fixture.js';
import { DAY, HOUR, MIDNIGHT, MINUTE, TimingFixture } from './timing-fixture.js';

const members = Buffer.from('members');

/** Restores a copy of the state, and starts a node from its snapshot. */
function restored(
  from: CoreFixture,
  wall: number,
  access: Restore['access'] = 'keep',
  startWall = wall,
): CoreFixture {
  const copy = from.replica();
  copy.core.startRestoredCluster({ wall, members, access });
  const started = copy.replica();
  expect(started.core.stateHash()).toBe(copy.core.stateHash());
  started.wall = startWall;
  started.elapsedUs = started.core.elapsedUs;
  started.startNode('n1', 9);
  return started;
}

function atNewestLevel(): CoreFixture {
  const fixture = new CoreFixture();
  fixture.do((b) => b.level(SUPPORTED_LEVEL));
  return fixture;
}

function resume(fixture: CoreFixture): number {
  return fixture.do((b) => resumeRestored({}).encode(b)).results.get(0)!.value;
}

/** Starts a new job, and returns its seq, its lease token and the log index. */
function newNumbers(fixture: CoreFixture): number[] {
  const fn = fixture.id();
  fixture.open(1, [fn]);
  const seq = fixture.submit({ function: fn });
  return [seq, fixture.token(seq), fixture.core.appliedIndex];
}

function expectAbove(later: readonly number[], earlier: readonly number[]): void {
  expect(later.map((number, i) => Number.isSafeInteger(number) && number > earlier[i]!)).toEqual([
    true,
    true,
    true,
  ]);
}

describe('a restored cluster', () => {
  it('rule: restored numbers - continues above all earlier clusters, whichever backup it comes from', () => {
    const live = atNewestLevel();
    const oldest = live.replica();
    let numbers = newNumbers(live);
    let { wall } = live;
    let newest = live;
    for (const backup of ['oldest', 'oldest', 'newest', 'newest', 'oldest']) {
      newest = restored(backup === 'oldest' ? oldest : newest, ++wall);
      const before = numbers;
      numbers = newNumbers(newest);
      expectAbove(numbers, before);
    }
  });

  it('rule: restored numbers - keeps this order across recoveries', () => {
    const backup = atNewestLevel();
    const recover = (fixture: CoreFixture): number[] => {
      fixture.wall += HOUR;
      fixture.core.startNewCluster(fixture.core.appliedIndex + 100, members, fixture.wall);
      fixture.startNode('n1', 10);
      return newNumbers(fixture);
    };
    const first = restored(backup, backup.wall + DAY);
    expectAbove(newNumbers(first), recover(backup.replica()));
    // The recovered disk lacks the newest entries.
    const disk = first.replica();
    first.advance(MINUTE);
    for (let i = 0; i < 3; i++) newNumbers(first);
    const lost = newNumbers(first);
    const recovered = recover(disk);
    expectAbove(recovered, lost);
    expectAbove(newNumbers(restored(backup, disk.wall + 1)), recovered);
  });

  it.each([0, -DAY, 2 ** 53])('is refused, without a change, if the clock differs by %i ms', (ms) => {
    const { core } = atNewestLevel();
    const hash = core.stateHash();
    const restore = { wall: core.wall + ms, members, access: 'keep' } as const;
    expect(() => core.startRestoredCluster(restore)).toThrow('the clock of this machine is wrong');
    expect(core.stateHash()).toBe(hash);
  });

  it('has the newest level, no old node or session, and running jobs back without a counted attempt', () => {
    withOldLevels();
    const live = new CoreFixture();
    live.startNode('n2', 2);
    const session = live.open(1);
    const seq = live.submit();
    const fixture = restored(live, live.wall + 1);
    const { core } = fixture;
    expect([live.core.level, core.level]).toEqual([1, SUPPORTED_LEVEL]);
    expect(core.nodes().map(({ name }) => name)).toEqual(['n1']);
    expect(core.members).toEqual(members);
    expect(core.session(session)).toBeNull();
    expect(core.job(seq)).toMatchObject({ state: 'queued', attempt: 0 });
    fixture.open(1);
    resume(fixture);
    expect(core.job(seq)).toMatchObject({ state: 'running', attempt: 1 });
    expect(fixture.outcome(0, complete(seq, live.token(seq))).outcomes.get(0)!.refusal).toBe('LEASE_LOST');
  });

  it.each<[string, boolean | null, boolean | null, string, number]>([
    ['was not changed', null, null, 'running', 1],
    ['was paused before the backup', true, null, 'queued', 0],
    ['is paused after the restore', null, true, 'queued', 0],
    ['is resumed after the restore', null, false, 'running', 0],
  ])('rule: restored pause - a queue that %s', (_, before, after, state, resumed) => {
    const live = atNewestLevel();
    const seq = live.submit();
    if (before !== null) live.do((b) => b.pause('default', 'f', before));
    const fixture = restored(live, live.wall + 1);
    fixture.open(1);
    expect(fixture.state(seq)).toBe('queued');
    expect(fixture.core.queue('default', 'f')!.pausedByRestore).toBe(before ? undefined : true);
    if (after !== null) fixture.do((b) => b.pause('default', 'f', after));
    expect([resume(fixture), resume(fixture), fixture.state(seq)]).toEqual([resumed, 0, state]);
    expect(fixture.core.queue('default', 'f')!.pausedByRestore).toBeUndefined();
  });

  it('rule: restored pause - includes a function that only a schedule names, but no new function', () => {
    const live = TimingFixture.with('0 * * * *');
    expect(live.core.queue('default', 'f')).toBeNull();
    const fixture = restored(live, live.wall + 1);
    fixture.open(9, ['f', 'new']);
    fixture.advance(HOUR);
    fixture.submit({ function: 'new' });
    expect(fixture.core.counts()).toMatchObject({ waiting: 1, running: 1 });
  });
});

describe('schedules after a restore', () => {
  it.each<[string, Partial<Timing> | null]>([
    ['a calendar', null],
    ['a timing', {}],
    ['a timing that catches up', { catchUpMax: 100, catchUpWindowMs: 0 }],
    ['a timing with jitter', { jitterMs: 10 * MINUTE }],
  ])('rule: restored schedules - %s fires for no time before the first start', (_, timing) => {
    const live = new TimingFixture();
    const seq = timing === null ? live.schedule({ minute: '0' }) : live.create('0 * * * *', timing).seq;
    const fixture = restored(live, MIDNIGHT + DAY, 'keep', MIDNIGHT + 2 * DAY + 20 * MINUTE);
    fixture.ticks();
    expect(fixture.core.counts().jobs).toBe(0);
    expect(Math.floor((fixture.core.schedule(seq)!.nextWall - MIDNIGHT) / HOUR)).toBe(49);
    // A later outage is caught up as usual.
    fixture.advance(HOUR);
    expect(fixture.core.job(fixture.core.lastJob)!.nominalWall).toBe(MIDNIGHT + 49 * HOUR);
  });

  it('skips the past of more schedules than one entry can handle', () => {
    const live = new TimingFixture({ sweepSteps: 100 });
    for (let i = 0; i < 30; i++) live.create('0 * * * *');
    const fixture = restored(live, MIDNIGHT + DAY + MINUTE);
    expect(fixture.core.nextDue().hasWork).toBe(true);
    const replica = fixture.replica();
    for (const one of [fixture, replica]) one.advance(MINUTE);
    expect(replica.core.stateHash()).toBe(fixture.core.stateHash());
    expect(fixture.core.counts().jobs).toBe(0);
  });
});

describe('access after a restore', () => {
  function withToken(): CoreFixture {
    const fixture = atNewestLevel();
    changeAccess(fixture, { kind: 'token.create', name: 'old', key: keyOf(1), lifetimeMs: 0 });
    for (const principal of ['token:old', 'cert:a'])
      changeAccess(fixture, { kind: 'grant', grant: grantOf(principal, 'admin') });
    return fixture;
  }

  it.each([0, 300, 11_000])(
    'rule: restored access - comes from a state with %i more audit records',
    (records) => {
      const backup = withToken();
      const later = backup.replica();
      changeAccess(later, { kind: 'token.revoke', name: 'old' });
      changeAccess(later, { kind: 'token.create', name: 'new', key: keyOf(2), lifetimeMs: 0 });
      for (let i = 0; i < records; i++) changeAccess(later, { kind: 'enforce', enforced: true });
      const fixture = restored(backup, backup.wall + 1, later.core.exportAccess());
      for (const one of [fixture, later]) changeAccess(one, { kind: 'token.used', name: 'new', wall: 0 });
      expect(accessContent(fixture.core)).toEqual(accessContent(later.core));
      expect(fixture.core.access.key(keyOf(1).id)).toBeNull();
    },
  );

  it('rule: restored access - stays enforced when its tokens are dropped', () => {
    const backup = withToken();
    expect(accessContent(restored(backup, backup.wall + 1).core)).toEqual(accessContent(backup.core));
    const { access } = restored(backup, backup.wall + 1, 'drop').core;
    expect([access.hasTokens, access.enforced]).toEqual([false, true]);
    expect(access.grants.all()).toEqual([grantOf('cert:a', 'admin')]);
    expect(restored(atNewestLevel(), backup.wall + 1, 'drop').core.access.enforced).toBe(false);
  });
});

it('the time of the last backup only rises, never lies in the future, and is not inherited', () => {
  const fixture = atNewestLevel();
  const { wall } = fixture;
  const note = (ms: number): number => {
    fixture.do((b) => noteBackup({ wall: wall + ms }).encode(b));
    return fixture.replica().core.lastBackupWall - wall;
  };
  expect(fixture.core.lastBackupWall).toBe(0);
  expect([-50, -90, -10, DAY].map(note)).toEqual([-50, -50, -10, 0]);
  fixture.advance(HOUR);
  expect(restored(fixture, wall + DAY).core.lastBackupWall).toBe(0);
  fixture.core.startNewCluster(fixture.core.appliedIndex + 1, members, fixture.wall);
  expect(fixture.core.lastBackupWall).toBe(0);
});

it('a copy of the log has a time of its own, and can withdraw both times', () => {
  const fixture = atNewestLevel();
  const after = (note: typeof noteBackup, wall: number): number[] => {
    fixture.do((b) => note({ wall }).encode(b));
    const { core } = fixture.replica();
    return [core.lastBackupWall, core.lastFollowWall];
  };
  expect(after(noteFollow, 5)).toEqual([5, 5]);
  expect(after(noteBackup, 9)).toEqual([9, 5]);
  expect(after(noteFollow, 4)).toEqual([9, 5]);
  expect(restored(fixture, fixture.wall + 1).core.lastFollowWall).toBe(0);
  expect(after(noteFollow, 0)).toEqual([0, 0]);
});

it.each([1, 2])('snoozed jobs are due at their original times after %i restores', (restores) => {
  const live = atNewestLevel();
  const session = live.open(2);
  const seqs = [HOUR, DAY + HOUR].map((delayMs) => {
    const seq = live.submit();
    live.outcome(session, { kind: 'snooze', seq, token: live.token(seq), delayMs });
    return seq;
  });
  if (restores === 2) live.core.startRestoredCluster({ wall: live.wall + DAY / 2, members, access: 'keep' });
  const fixture = restored(live, live.wall + DAY);
  fixture.advance(HOUR - 1);
  expect(seqs.map((seq) => fixture.state(seq))).toEqual(['queued', 'scheduled']);
  fixture.advance(1);
  expect(fixture.state(seqs[1]!)).toBe('queued');
});

it('an open group keeps the rest of its idle timeout after a restore', () => {
  const live = atNewestLevel();
  createGroup(live, 'closed');
  member(live, 'closed');
  onGroup(live, 'close', 'closed');
  createGroup(live, 'g', { idleTimeoutMs: HOUR });
  const fixture = restored(live, live.wall + DAY);
  fixture.advance(HOUR - 1);
  expect(groupState(fixture, 'g')).toBe('open');
  fixture.advance(1);
  expect(groupState(fixture, 'g')).toBe('failed');
});

it('the time of an entry is read without applying it', () => {
  expect([encodeEntry(1, 2, []), Buffer.alloc(0)].map(entryWall)).toEqual([2, null]);
});

describe('no retention runs while a restore holds a queue', () => {
  function withEndedJobs(): { f: CoreFixture; seqs: number[] } {
    const before = atNewestLevel();
    const session = before.open(9, ['f', 'g', 'paused']);
    createGroup(before, 'order');
    const seqs = [{}, { retentionMs: HOUR }, { function: 'g' }, { function: 'paused' }].map((spec) =>
      before.submit(spec),
    );
    seqs.push(member(before, 'order'));
    for (const seq of seqs) before.outcome(session, complete(seq, before.token(seq)));
    onGroup(before, 'close', 'order');
    seqs.push(before.submit({ function: 'h', retentionMs: 0, startDeadlineWall: before.wall + HOUR }));
    before.do((b) => b.pause('default', 'paused', true));
    const f = restored(before, before.wall + 10 * DAY);
    f.advance(DAY);
    return { f, seqs };
  }

  const stored = (f: CoreFixture, seqs: number[]): number[] =>
    seqs.map((seq) => Number(f.state(seq) !== 'gone'));

  it('for its jobs and groups, until it is resumed', () => {
    const { f, seqs } = withEndedJobs();
    expect([stored(f, seqs), groupState(f, 'order')]).toEqual([[1, 1, 1, 1, 1, 1], 'succeeded']);
    const copy = f.replica();
    for (const one of [copy, f]) {
      one.do((b) => b.pause('default', 'g', false));
      one.ticks();
      expect(stored(one, seqs)).toEqual([1, 1, 0, 1, 1, 1]);
      resume(one);
      one.ticks();
      expect(stored(one, seqs)).toEqual([0, 0, 0, 1, 0, 0]);
      one.do((b) => b.pause('default', 'paused', false));
      one.advance(DAY);
      expect([stored(one, seqs), one.core.counts().groups.succeeded]).toEqual([[0, 0, 0, 0, 0, 0], 0]);
    }
    expect(copy.core.stateHash()).toBe(f.core.stateHash());
  });

  it('and its end starts nothing in a paused namespace', () => {
    const { f } = withEndedJobs();
    const setAll = (paused: boolean) => f.do((b) => pauseAll({ namespace: 'default', paused }).encode(b));
    setAll(true);
    expect([resume(f), f.core.queue('default', 'f')!.paused]).toEqual([0, true]);
    setAll(false);
    expect(['f', 'paused'].map((name) => f.core.queue('default', name)!.paused)).toEqual([false, true]);
  });
});
