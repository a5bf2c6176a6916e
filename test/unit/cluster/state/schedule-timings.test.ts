/** Goal: each time of a timing gets one job, or is counted according to the policies. All replicas decide in the same way. */
import { describe, expect, it } from 'vitest';
import { PROBLEM } from '../../../../src/cluster/state/schedules/types.js';
import { timingOf } from '../../../support/timings.js';
import { complete, fail } from './fixture.js';
import { DAY, HOUR, MIDNIGHT, MINUTE, SECOND, TimingFixture } from './timing-fixture.js';

const LAND = { timeZone: 'Test/Land' };

describe('a timing', () => {
  it('gives its jobs the key, the id of the schedule and the nominal time', () => {
    const fixture = TimingFixture.with('@every 90s', {}, { key: 'acme' });
    fixture.advance(93 * SECOND);
    const { id, lastJobId } = fixture.view;
    const nominalWall = MIDNIGHT + 90 * SECOND;
    expect(fixture.jobs()).toMatchObject([{ id: lastJobId, key: 'acme', scheduleId: id, nominalWall }]);
    expect(lastJobId.slice(10)).toBe(id.slice(10));
    expect(fixture.view).toMatchObject({ lastWall: nominalWall, nextWall: MIDNIGHT + 180 * SECOND });
  });

  it.each(['* * * * *', '@every 1m'])(
    '%s includes its start and its end, then needs no timer',
    (expression) => {
      const fixture = TimingFixture.with(expression, {
        startWall: MIDNIGHT + 2 * MINUTE,
        endWall: MIDNIGHT + 4 * MINUTE,
      });
      fixture.pass(6, MINUTE);
      expect(fixture.nominal(MINUTE)).toEqual([2, 3, 4]);
      expect([fixture.view.nextWall, fixture.core.nextDue().wall]).toEqual([0, Number.POSITIVE_INFINITY]);
      expect(
        fixture.do((b) => b.scheduleDelete('default', fixture.view.id)).results.get(0)!.refusal,
      ).toBeNull();
    },
  );

  it('is refused without a future time or without its zone', () => {
    const fixture = new TimingFixture();
    expect(fixture.create('@daily', { endWall: MIDNIGHT + HOUR }).value).toBe(PROBLEM.noTime);
    expect(fixture.create('@daily', LAND).value).toBe(PROBLEM.unknownZone);
    expect(fixture.core.counts().schedules).toBe(0);
  });

  it('has a constant jitter, which is no lateness and differs between schedules', () => {
    const fixture = TimingFixture.with('* * * * *', { jitterMs: DAY, catchUpMax: 0 });
    expect(fixture.view.jitterDelayMs).toBeGreaterThan(MINUTE);
    fixture.advance(MINUTE + fixture.view.jitterDelayMs - 1);
    expect(fixture.jobs()).toEqual([]);
    fixture.advance(1);
    fixture.pass(2, MINUTE);
    expect(fixture.nominal(MINUTE)).toEqual([1, 2, 3]);
    const seconds = Array.from({ length: 100 }, () => {
      fixture.create('@daily', { jitterMs: 5 * SECOND });
      return Math.floor(fixture.view.jitterDelayMs / SECOND);
    });
    expect(new Set(seconds)).toEqual(new Set([0, 1, 2, 3, 4]));
  });
});

describe('catch-up', () => {
  it('rule: a late time is not a missed time - each time up to 10 s late gets its job', () => {
    const fixture = TimingFixture.with('* * * * * *', { catchUpMax: 0 });
    fixture.pass(4, 1_500);
    expect(fixture.nominal(SECOND)).toEqual([1, 2, 3, 4, 5, 6]);
    fixture.advance(11 * SECOND);
    expect(fixture.view).toMatchObject({ fired: 17, missed: 0 });
    fixture.advance(11 * SECOND + 1);
    expect(fixture.view).toMatchObject({ fired: 27, missed: 1 });
  });

  it.each([
    [{}, [5]],
    [{ catchUpMax: 0 }, []],
    [{ catchUpMax: 3 }, [3, 4, 5]],
    [{ catchUpMax: 1_000 }, [1, 2, 3, 4, 5]],
    [{ catchUpMax: 3, catchUpWindowMs: 1.5 * HOUR }, [4, 5]],
    [{ catchUpWindowMs: MINUTE }, []],
  ])('with %j gives jobs to the missed hours %j', (policy, hours) => {
    const fixture = TimingFixture.with('@hourly', policy);
    fixture.advance(5.5 * HOUR);
    fixture.advance(0.5 * HOUR);
    expect(fixture.nominal(HOUR)).toEqual([...hours, 6]);
    expect(fixture.view.missed).toBe(5 - hours.length);
    expect(fixture.core.scheduleSummary.missed).toBe(5 - hours.length);
  });

  it('counts ten years of missed seconds in one entry', () => {
    const fixture = TimingFixture.with('* * * * * *');
    fixture.wall += 3_650 * DAY;
    fixture.apply([]);
    expect(fixture.view).toMatchObject({ fired: 12, missed: 3_650 * 86_400 - 12, lastWall: fixture.wall });
  });

  it('gives a calendar only its latest minute, and counts the others', () => {
    const fixture = new TimingFixture();
    fixture.seq = fixture.schedule();
    fixture.advance(5 * MINUTE);
    expect([fixture.nominal(MINUTE), fixture.view.missed]).toEqual([[5], 4]);
  });
});

describe('overlap', () => {
  it('allow: a new job starts beside a running one', () => {
    const fixture = TimingFixture.with('@every 1s');
    fixture.open(5);
    fixture.pass(2, SECOND);
    expect(fixture.jobs().map((job) => job.state)).toEqual(['running', 'running']);
  });

  it('skip: no job while another one is queued, runs or waits for its retry', () => {
    const fixture = TimingFixture.with('@every 1s', { overlap: 'skip' });
    fixture.pass(2, SECOND);
    const { seq } = fixture.jobs()[0]!;
    const session = fixture.open(5);
    fixture.advance(SECOND);
    fixture.outcome(session, fail(seq, fixture.token(seq), { retryAfterMs: 1_500 }));
    fixture.pass(2, SECOND);
    fixture.outcome(session, complete(seq, fixture.token(seq)));
    fixture.advance(SECOND);
    expect(fixture.nominal(SECOND)).toEqual([1, 6]);
    expect([fixture.view.overlapped, fixture.core.scheduleSummary.overlapped]).toEqual([4, 4]);
  });

  it('skip: also sees an older job with another key', () => {
    const fixture = TimingFixture.with('@every 1s', {}, { key: 'old' });
    fixture.pass(2, SECOND);
    fixture.cancel(fixture.view.lastJobId);
    fixture.update({ timing: timingOf('@every 1s', { overlap: 'skip' }), job: fixture.spec({ key: 'new' }) });
    fixture.advance(SECOND);
    expect(fixture.view).toMatchObject({ fired: 2, overlapped: 1 });
  });
});

describe('new time zone data', () => {
  const started = (expression: string): TimingFixture => {
    const fixture = new TimingFixture();
    fixture.setZone('2024a', [HOUR]);
    fixture.create(expression, LAND);
    return fixture;
  };

  it.each([0, 1, 2])('rule: a local time identifies a run - the clocks go back at %i:00 UTC', (hour) => {
    const fixture = started('30 2 * * *');
    fixture.advance(1.5 * HOUR);
    fixture.setZone('2024b', [HOUR, 0], { changes: [MIDNIGHT + hour * HOUR] });
    fixture.pass(26, HOUR);
    expect(fixture.nominal(HOUR)).toEqual([1.5, 26.5]);
  });

  it('catches up with a time that has moved into the past', () => {
    const fixture = started('30 2 * * *');
    fixture.advance(HOUR);
    fixture.setZone('2024b', [2 * HOUR]);
    fixture.ticks();
    expect(fixture.nominal(HOUR)).toEqual([0.5]);
  });

  it('rule: the newest time zone data wins - older data and shorter periods are ignored', () => {
    const fixture = started('0 12 * * *');
    const nextHourWith = (version: string, offsetHours: number, days: number): number => {
      fixture.setZone(version, [offsetHours * HOUR], { untilWall: MIDNIGHT + days * DAY });
      fixture.ticks();
      return (fixture.view.nextWall - MIDNIGHT) / HOUR;
    };
    expect(nextHourWith('2024b', -2, 500)).toBe(14);
    expect(nextHourWith('2024a', 3, 2_000)).toBe(14);
    expect(nextHourWith('2024b', 4, 500)).toBe(14);
    expect(nextHourWith('2024b', 5, 501)).toBe(7);
  });

  it('reaches all schedules before any of them fires, even over several entries', () => {
    const fixture = new TimingFixture({ sweepSteps: 10 });
    fixture.setZone('2024a', [HOUR]);
    for (let i = 0; i < 50; i++) fixture.create('0 2 * * *', LAND);
    fixture.setZone('2024b', [0]);
    fixture.apply([]);
    expect(fixture.view.nextWall).toBe(MIDNIGHT + HOUR);
    fixture.pass(2, HOUR);
    expect(fixture.nominal(HOUR)).toEqual(Array(50).fill(2));
  });

  it('that is damaged loses only the schedules of its zones', () => {
    const fixture = started('@daily');
    const lost = fixture.seq;
    fixture.create('@daily');
    const replica = fixture.replica(/^zones\//);
    replica.advance(DAY);
    expect([replica.core.schedule(lost), replica.core.schedule(fixture.seq)!.fired]).toEqual([null, 1]);
  });
});

it.each([
  [100, 125],
  [65_536, 42],
])('with payloads of %i bytes, one entry fires %i schedules', (bytes, most) => {
  const fixture = new TimingFixture();
  for (let i = 0; i < most + 10; i++) fixture.create('@daily', {}, { payload: Buffer.alloc(bytes) });
  fixture.wall += DAY;
  fixture.apply([]);
  expect(fixture.core.counts().firings.created).toBe(most);
  fixture.ticks();
  expect(fixture.core.counts().firings.created).toBe(most + 10);
});

it('a replica restored during a catch-up, a backfill or a change of zone data continues like the original', () => {
  const fixture = new TimingFixture({ sweepSteps: 10 });
  fixture.setZone('2024a', [HOUR]);
  fixture.schedule();
  for (let i = 0; i < 12; i++) {
    const policy = {
      ...LAND,
      catchUpMax: i % 4,
      jitterMs: i * SECOND,
      overlap: i % 3 === 0 ? 'skip' : 'allow',
    } as const;
    fixture.create(i % 2 === 0 ? '*/9 0-9 * * *' : '@every 7m', policy, { key: i < 6 ? '' : `k${i}` });
    if (i % 5 === 0) fixture.act({ kind: 'pause' });
    if (i % 4 === 0) fixture.update({ job: fixture.spec({ payload: Buffer.alloc(i), key: 'other' }) });
  }
  for (let round = 0; round < 12; round++) {
    if (round === 3) fixture.act({ kind: 'backfill', startWall: MIDNIGHT - HOUR, endWall: 0 });
    if (round === 5) fixture.setZone('2024b', [-HOUR]);
    if (round % 4 === 0) fixture.wall += HOUR;
    fixture.apply([]);
    const replica = fixture.replica();
    for (let entry = 0; entry < 10; entry++) {
      expect(replica.core.stateHash()).toBe(fixture.core.stateHash());
      expect(replica.core.nextDue()).toEqual(fixture.core.nextDue());
      expect(replica.apply([]).lines).toEqual(fixture.apply([]).lines);
    }
  }
  expect(fixture.jobs().length).toBeGreaterThan(30);
});
