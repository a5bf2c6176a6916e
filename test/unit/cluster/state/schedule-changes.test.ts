/** Goal: updates, pauses, triggers and backfills have their effect once, however often the request is repeated. */
import { describe, expect, it } from 'vitest';
import { DISPOSITIONS, PROBLEM } from '../../../../src/cluster/state/schedules/types.js';
import { timingOf } from '../../../support/timings.js';
import type { ScheduleAction } from './test-builder.js';
import { DAY, HOUR, MIDNIGHT, MINUTE, SECOND, TimingFixture } from './timing-fixture.js';

const PAUSE = { kind: 'pause' } as const;
const RESUME = { kind: 'resume' } as const;
const TRIGGER = { kind: 'trigger' } as const;

function backfill(fromMinute: number, toMinute: number): ScheduleAction {
  return {
    kind: 'backfill',
    startWall: MIDNIGHT + fromMinute * MINUTE,
    endWall: MIDNIGHT + toMinute * MINUTE,
  };
}

describe.each(['timing', 'calendar'])('a schedule with a %s', (kind) => {
  const everyMinute = (): TimingFixture => {
    const fixture = new TimingFixture();
    fixture.seq = kind === 'timing' ? fixture.create('* * * * *').seq : fixture.schedule();
    return fixture;
  };

  it('gives no job to the times of a pause, and ignores a late repetition of the pause', () => {
    const fixture = everyMinute();
    const request = fixture.request();
    fixture.act(PAUSE, request);
    expect(fixture.view).toMatchObject({ paused: true, nextWall: 0 });
    fixture.pass(2, MINUTE);
    fixture.act(RESUME);
    expect(fixture.act(PAUSE, request).refusal).toBeNull();
    fixture.advance(MINUTE);
    expect([fixture.nominal(MINUTE), fixture.view.missed]).toEqual([[3], 0]);
  });

  it('creates one job for each trigger, even in the millisecond of a regular time or during a pause', () => {
    const fixture = everyMinute();
    fixture.advance(MINUTE);
    const request = fixture.request();
    const first = fixture.act(TRIGGER, request);
    fixture.act(PAUSE);
    fixture.act(TRIGGER);
    fixture.advance(SECOND);
    expect(fixture.act(TRIGGER, request)).toEqual({ ...first, epoch: DISPOSITIONS.indexOf('same-id') });
    expect(fixture.nominal(MINUTE)).toEqual([1, 1, 1]);
  });

  it('backfills up to now, once for each request', () => {
    const fixture = everyMinute();
    const request = fixture.request();
    expect(fixture.act(backfill(-2, 99), request).value).toBe(3);
    fixture.ticks();
    fixture.advance(MINUTE);
    expect(fixture.act(backfill(-2, 99), request).value).toBe(3);
    fixture.act(backfill(0, 1));
    fixture.ticks();
    expect(fixture.nominal(MINUTE)).toEqual([-2, -1, 0, 1, 0, 1]);
  });

  it('uses an update from now on, and ignores late repetitions of earlier commands', () => {
    const fixture = everyMinute();
    const { id } = fixture.view;
    fixture.advance(90 * SECOND);
    const request = fixture.request();
    const first = { timing: timingOf('@daily'), expectedVersion: 1 };
    fixture.update(first, request);
    fixture.update({
      timing: timingOf('*/20 * * * * *'),
      job: fixture.spec({ payload: Buffer.from('new') }),
    });
    expect(fixture.update(first, request).refusal).toBeNull();
    const again =
      kind === 'timing' ? fixture.create('* * * * *', {}, { id }) : fixture.trySchedule({}, { id });
    expect(DISPOSITIONS[again.value]).toBe('same-id');
    fixture.advance(10 * SECOND);
    expect(fixture.nominal(SECOND)).toEqual([60, 100]);
    expect(fixture.jobs().map((job) => Buffer.from(job.payload).toString())).toEqual(['payload', 'new']);
    expect([fixture.view.version, fixture.payloads.count]).toEqual([3, 3]);
  });
});

describe('an update', () => {
  it('of policies keeps the times of an interval, and the time that waits for its jitter', () => {
    const fixture = TimingFixture.with('@every 1h', { jitterMs: HOUR });
    const { nextWall } = fixture.view;
    fixture.advance(nextWall - MIDNIGHT - 1);
    fixture.update({ timing: timingOf('@every 1h', { jitterMs: HOUR, overlap: 'skip' }) });
    expect(fixture.view).toMatchObject({ nextWall, version: 2 });
    fixture.act(PAUSE);
    fixture.act(RESUME);
    expect(fixture.view.nextWall).toBe(nextWall);
  });

  it('that is refused changes nothing', () => {
    const fixture = TimingFixture.with('@hourly');
    const before = fixture.view;
    const timing = timingOf('@daily');
    expect(fixture.update({ timing, expectedVersion: 2 }).value).toBe(PROBLEM.otherVersion);
    expect(fixture.update({ timing, job: fixture.spec({ function: 'g' }) }).value).toBe(
      PROBLEM.otherFunction,
    );
    expect(fixture.update({ timing, job: fixture.spec({ uniqueKey: 'u' }) }).value).toBe(
      PROBLEM.otherUniqueKey,
    );
    expect(fixture.update({ timing: { ...timing, endWall: MIDNIGHT } }).value).toBe(PROBLEM.noTime);
    expect(fixture.view).toEqual(before);
  });
});

it('a request is refused in another namespace, and with a used or old id', () => {
  const fixture = TimingFixture.with('@daily');
  const request = fixture.request();
  expect(fixture.act(TRIGGER, { ...request, namespace: 'other' }).refusal).toBe('NOT_FOUND');
  fixture.act(TRIGGER, request);
  for (const requestId of [request.requestId, request.id, fixture.view.lastJobId]) {
    expect(fixture.act(PAUSE, { ...request, requestId }).refusal).toBe('ID_REUSED');
  }
  expect(fixture.act(PAUSE, { ...request, requestId: fixture.id(MIDNIGHT - DAY) }).refusal).toBe(
    'ID_TOO_OLD',
  );
  expect(fixture.view).toMatchObject({ fired: 1, paused: false });
});

describe.each([
  ['overlap skip', { overlap: 'skip' }, '', 99, { refusal: 'WRONG_STATE', value: PROBLEM.overlaps }],
  ['a unique key', {}, 'u', 99, { refusal: null, epoch: DISPOSITIONS.indexOf('coalesced') }],
  ['a full queue', {}, '', 1, { refusal: 'LIMIT_REACHED' }],
] as const)('with %s', (_, policy, uniqueKey, jobsPerFunctionMax, triggered) => {
  it('a trigger reports the obstacle, and a backfill waits for it to end', () => {
    const fixture = new TimingFixture({ jobsPerFunctionMax });
    fixture.create('* * * * *', policy, { uniqueKey });
    fixture.act(backfill(-3, -1));
    for (const backfillPending of [2, 1, 0]) {
      fixture.pass(2, SECOND);
      expect(fixture.act(TRIGGER)).toMatchObject(triggered);
      expect(fixture.view).toMatchObject({ backfillPending, skipped: 0 });
      fixture.cancel(fixture.view.lastJobId);
    }
    expect(fixture.nominal(MINUTE)).toEqual([-3, -2, -1]);
  });
});

it('backfills are limited, take several entries, and end with a pause', () => {
  const fixture = TimingFixture.with('* * * * *');
  expect(fixture.act(backfill(-100_000, 0)).value).toBe(PROBLEM.tooManyTimes);
  for (let i = 0; i < 8; i++) expect(fixture.act(backfill(-99_999, 0)).value).toBe(100_000);
  expect(fixture.act(backfill(-1, 0)).value).toBe(PROBLEM.tooManyBackfills);
  fixture.act(PAUSE);
  fixture.ticks();
  expect(fixture.view).toMatchObject({ fired: 9 * 125, backfillPending: 0 });
});

it('a backfill delays neither the end of the pause of a key nor a purge', () => {
  const fixture = TimingFixture.with('* * * * *');
  fixture.do((b) => {
    b.keyFlow('default', 'g', 'acme', { pauseMs: SECOND });
    b.submit('default', fixture.spec({ function: 'g' }));
  });
  fixture.act(backfill(-9_999, 0));
  fixture.elapsedUs += SECOND * 1000;
  fixture.do((b) => b.purge('default', 'g', ['queued']));
  expect(fixture.view.backfillPending).toBeGreaterThan(0);
  expect(fixture.core.key('default', 'g', 'acme').held).toBeNull();
  expect(fixture.jobs().filter((job) => job.function === 'g')).toEqual([]);
});

it('a backfill waits while the live jobs of its schedule hold 64 MiB of payloads', () => {
  const fixture = TimingFixture.with('* * * * *', {}, { payload: Buffer.alloc(256 * 1024) });
  fixture.act(backfill(-299, 0));
  fixture.ticks();
  expect(fixture.view).toMatchObject({ fired: 256, backfillPending: 44 });
  fixture.cancel(fixture.view.lastJobId);
  fixture.advance(SECOND);
  expect(fixture.view).toMatchObject({ fired: 257, backfillPending: 43 });
});

it('a backfill ends if new time zone data moves its last time out of the period', () => {
  const f = new TimingFixture();
  f.setZone('2024a', [0]);
  f.create('0 12 * * *', { timeZone: 'Test/Land', overlap: 'skip' });
  f.act({ kind: 'trigger' });
  f.act({ kind: 'backfill', startWall: MIDNIGHT - 13 * HOUR, endWall: MIDNIGHT - 11 * HOUR });
  expect(f.view.backfillPending).toBe(1);
  f.setZone('2024b', [-5 * HOUR]);
  f.cancel(f.jobs()[0]!.id);
  f.pass(5, MINUTE);
  expect(f.view).toMatchObject({ backfillPending: 0, fired: 1 });
});
