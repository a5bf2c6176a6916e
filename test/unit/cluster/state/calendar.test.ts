import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import {
  type Calendar,
  type CalendarFields,
  formatCalendar,
  nextFiring,
  parseCalendar,
  previousFiring,
} from '../../../../src/shared/base/time/calendar.js';

/** Goal: the integer arithmetic of the calendar finds the same minutes as `Date`, forwards and backwards. */
const MINUTE = 60_000;
const DAY = 86_400_000;
/** 29 February falls on a given day of the week at least once in 40 years. */
const DAYS_MAX = 41 * 366;

const bits = (first: number, last: number): fc.Arbitrary<number> => {
  const all = 2 ** (last + 1) - 2 ** first;
  const one = fc.integer({ min: first, max: last }).map((bit) => 2 ** bit);
  const some = fc
    .array(one, { minLength: 1, maxLength: 4 })
    .map((ones) => ones.reduce((a, b) => a | b) >>> 0);
  return fc.oneof(fc.constant(all), some);
};

const calendars: fc.Arbitrary<Calendar> = fc.record({
  minutesLow: bits(0, 31),
  minutesHigh: fc.oneof(fc.constant(0), bits(0, 27)),
  hours: bits(0, 23),
  daysOfMonth: bits(1, 31),
  months: bits(1, 12),
  daysOfWeek: bits(0, 6),
});

/** A time between 1970 and about 2400, often at the exact start or end of a minute, a day or a month. */
const walls = fc.oneof(
  fc.integer({ min: 0, max: Date.UTC(2400, 0, 1) }),
  fc
    .tuple(fc.integer({ min: 1970, max: 2400 }), fc.nat(11), fc.integer({ min: -1, max: 1 }))
    .map(([year, month, more]) => Math.max(0, Date.UTC(year, month, 1) + more)),
  fc
    .tuple(fc.nat(200_000_000), fc.integer({ min: -1, max: 1 }))
    .map(([m, more]) => Math.max(0, m * MINUTE + more)),
);

const has = (set: number, bit: number): boolean => Math.floor(set / 2 ** bit) % 2 === 1;

function matchesDay(calendar: Calendar, day: number): boolean {
  const date = new Date(day * DAY);
  return (
    has(calendar.months, date.getUTCMonth() + 1) &&
    has(calendar.daysOfMonth, date.getUTCDate()) &&
    has(calendar.daysOfWeek, (date.getUTCDay() + 6) % 7)
  );
}

/** All matching minutes of a day, ascending, in wall ms. */
function minutesOf(calendar: Calendar, day: number): number[] {
  const found: number[] = [];
  for (let minute = 0; minute < 1_440; minute++) {
    const date = new Date(day * DAY + minute * MINUTE);
    const of = date.getUTCMinutes();
    const set = of < 32 ? has(calendar.minutesLow, of) : has(calendar.minutesHigh, of - 32);
    if (set && has(calendar.hours, date.getUTCHours())) found.push(date.getTime());
  }
  return found;
}

/** Reference for `nextFiring` that checks the days one by one. Returns 0 if no minute matches. */
function slowNext(calendar: Calendar, wall: number): number {
  const first = Math.floor(wall / DAY);
  for (let day = first; day < first + DAYS_MAX; day++) {
    if (!matchesDay(calendar, day)) continue;
    const minute = minutesOf(calendar, day).find((at) => at > wall);
    if (minute !== undefined) return minute;
  }
  return 0;
}

function slowPrevious(calendar: Calendar, wall: number): number {
  const first = Math.floor(wall / DAY);
  for (let day = first; day >= 0 && day > first - DAYS_MAX; day--) {
    if (!matchesDay(calendar, day)) continue;
    const minute = minutesOf(calendar, day).findLast((at) => at <= wall);
    if (minute !== undefined) return minute;
  }
  return 0;
}

const of = (fields: Partial<CalendarFields>): CalendarFields => ({
  minute: '*',
  hour: '*',
  dayOfMonth: '*',
  month: '*',
  dayOfWeek: '*',
  ...fields,
});
const parse = (fields: Partial<CalendarFields>): Calendar => {
  return parseCalendar(of(fields), (field, why) => expect.fail(`${field} ${why}`))!;
};
const utc = (text: string): number => Date.parse(`${text}Z`);

describe('the next and the previous firing', () => {
  it('are those that a search with Date finds', () => {
    fc.assert(
      fc.property(calendars, walls, (calendar, wall) => {
        expect(nextFiring(calendar, wall)).toBe(slowNext(calendar, wall));
        expect(previousFiring(calendar, wall)).toBe(slowPrevious(calendar, wall));
      }),
      { numRuns: 300 },
    );
  });

  it('are adjacent: the calendar has no minute between them', () => {
    fc.assert(
      fc.property(calendars, walls, (calendar, wall) => {
        const next = nextFiring(calendar, wall);
        if (next === 0) return;
        expect(next).toBeGreaterThan(wall);
        expect(next % MINUTE).toBe(0);
        expect(previousFiring(calendar, next)).toBe(next);
        expect(previousFiring(calendar, next - 1)).toBe(previousFiring(calendar, wall));
        expect(nextFiring(calendar, next - 1)).toBe(next);
      }),
      { numRuns: 1_000 },
    );
  });

  it('are correct for well-known dates', () => {
    expect(nextFiring(parse({}), utc('2026-11-25T13:15:00'))).toBe(utc('2026-11-25T13:16:00'));
    expect(nextFiring(parse({ minute: '30', hour: '6' }), utc('2026-12-31T06:30:00'))).toBe(
      utc('2027-01-01T06:30:00'),
    );
    const leap = parse({ minute: '0', hour: '0', dayOfMonth: '29', month: '2' });
    expect(nextFiring(leap, utc('2096-02-29T00:00:00'))).toBe(utc('2104-02-29T00:00:00'));
    // 0 is Monday, 6 is Sunday: 25 November 2026 is a Wednesday.
    const at = (dayOfWeek: string): number =>
      nextFiring(parse({ minute: '0', hour: '0', dayOfWeek }), utc('2026-11-25T12:00:00'));
    expect(at('0')).toBe(utc('2026-11-30T00:00:00'));
    expect(at('6')).toBe(utc('2026-11-29T00:00:00'));
    // Day of month and day of week must both match: the next Friday the 13th.
    const friday = parse({ minute: '0', hour: '0', dayOfMonth: '13', dayOfWeek: '4' });
    expect(nextFiring(friday, utc('2026-11-25T00:00:00'))).toBe(utc('2027-08-13T00:00:00'));
    expect(previousFiring(friday, utc('2026-11-25T00:00:00'))).toBe(utc('2026-11-13T00:00:00'));
  });
});

describe('calendar fields as text', () => {
  it('accept a number, and an empty text or * for any value', () => {
    const fields = { minute: '05', hour: ' 7 ', dayOfMonth: '31', month: '12', dayOfWeek: '6' };
    const calendar = parse(fields);
    expect(formatCalendar(calendar)).toEqual({ ...fields, minute: '5', hour: '7' });
    expect(formatCalendar(parse({ minute: '', hour: '*' }))).toEqual(of({}));
    for (let minute = 0; minute < 60; minute++) {
      expect(formatCalendar(parse({ minute: String(minute) })).minute).toBe(String(minute));
    }
    expect(formatCalendar({ ...calendar, hours: 5, minutesHigh: 1 })).toMatchObject({
      hour: '0,2',
      minute: '5,32',
    });
  });

  it.each([
    [{ minute: '60' }, 'minute must be a whole number from 0 to 59, or * for any'],
    [{ minute: '-1' }, 'minute must be a whole number from 0 to 59, or * for any'],
    [{ hour: '24' }, 'hour must be a whole number from 0 to 23, or * for any'],
    [{ hour: '1.5' }, 'hour must be a whole number from 0 to 23, or * for any'],
    [{ dayOfMonth: '0' }, 'dayOfMonth must be a whole number from 1 to 31, or * for any'],
    [{ month: '13' }, 'month must be a whole number from 1 to 12, or * for any'],
    [{ dayOfWeek: '7' }, 'dayOfWeek must be a whole number from 0 to 6, or * for any'],
    [{ dayOfWeek: 'Mon' }, 'dayOfWeek must be a whole number from 0 to 6, or * for any'],
    [{ dayOfMonth: '31', month: '2' }, 'dayOfMonth does not exist in the given month'],
    [{ dayOfMonth: '30', month: '02', dayOfWeek: '1' }, 'dayOfMonth does not exist in the given month'],
    [{ dayOfMonth: '31', month: '11' }, 'dayOfMonth does not exist in the given month'],
  ])('%o is refused with the name of the field', (fields, expected) => {
    const reported: string[] = [];
    expect(parseCalendar(of(fields), (field, why) => reported.push(`${field} ${why}`))).toBeNull();
    expect(reported).toEqual([expected]);
  });

  it('report every invalid field', () => {
    const reported: string[] = [];
    parseCalendar({ minute: 'a', hour: 'b', dayOfMonth: 'c', month: 'd', dayOfWeek: 'e' }, (field) =>
      reported.push(field),
    );
    expect(reported).toEqual(['minute', 'hour', 'dayOfMonth', 'month', 'dayOfWeek']);
  });
});
