import {
  type Calendar,
  dateOf,
  daysOnWeekdays,
  hasBit,
  lengthOf,
  lowest,
  MONTHS_MAX,
  weekdayOf,
} from './calendar.js';

/**
 * A parsed cron expression. All fields are 32-bit words. The functions of this file use local time, in whole seconds since
 * 1970-01-01 00:00. They run in apply, so their results must never change.
 */
export interface Cron extends Calendar {
  /** As `minutesLow` and `minutesHigh`. */
  readonly secondsLow: number;
  readonly secondsHigh: number;
  /** Bit n: `L-n`, the day n days before the last day of the month. */
  readonly beforeLast: number;
  /** Bit n: `nW`, the day from Monday to Friday that is nearest to day n. Bit 0: `LW`. */
  readonly nearest: number;
  /** Bit 7 × (n - 1) + d: the nth occurrence of the day of the week d in its month, for n from 1 to 4. Monday is 0. */
  readonly nth: number;
  /** Bit d: the fifth and the last occurrence of the day of the week d. */
  readonly fifth: number;
  readonly last: number;
  /** 1 if a match of one of the two day fields is sufficient, 0 if both must match. */
  readonly eitherDay: number;
  /** 1 if the policies for gaps and folds apply. The parser sets it unless the hour field begins with `*`: see `newTiming`. */
  readonly fixedHour: number;
}

/** Matches nothing. The order of the fields is part of the formats of log and snapshots. */
export const EMPTY_CRON: Cron = {
  secondsLow: 0,
  secondsHigh: 0,
  minutesLow: 0,
  minutesHigh: 0,
  hours: 0,
  daysOfMonth: 0,
  months: 0,
  daysOfWeek: 0,
  beforeLast: 0,
  nearest: 0,
  nth: 0,
  fifth: 0,
  last: 0,
  eitherDay: 0,
  fixedHour: 0,
};

const DAY_S = 86_400;
const SATURDAY = 5;
const SUNDAY = 6;

/** Returns the first matching second from `from` on and before `end`, or -1 if there is none. `end` may be Infinity. */
export function firstMatch(cron: Cron, from: number, end: number): number {
  const perDay = matchesBefore(cron, DAY_S);
  if (from >= end || perDay === 0) return -1;
  const today = Math.floor(from / DAY_S);
  const passed = matchesBefore(cron, from - today * DAY_S);
  let found = -1;
  eachMonth(cron, passed < perDay ? today : today + 1, Math.ceil(end / DAY_S), (first, days) => {
    const day = first + lowest(days) - 1;
    found = day * DAY_S + matchOfDay(cron, day === today ? passed : 0);
    return false;
  });
  return found < end ? found : -1;
}

/** Counts the matching seconds from `from` on and before `end`. Takes one step for each month. */
export function countMatches(cron: Cron, from: number, end: number): number {
  if (from >= end) return 0;
  const countDays = (fromDay: number, endDay: number): number => {
    let count = 0;
    eachMonth(cron, fromDay, endDay, (_, days) => {
      count += bitCount(days);
      return true;
    });
    return count;
  };
  const sinceMidnight = (second: number): number => {
    const day = Math.floor(second / DAY_S);
    return countDays(day, day + 1) * matchesBefore(cron, second - day * DAY_S);
  };
  const days = countDays(Math.floor(from / DAY_S), Math.floor(end / DAY_S));
  return days * matchesBefore(cron, DAY_S) - sinceMidnight(from) + sinceMidnight(end);
}

/**
 * Visits the months with matching days from `fromDay` on and before `endDay`, while `visit` returns true. `visit` gets the first
 * day of the month, and the matching days as bits 1 to 31.
 */
function eachMonth(
  cron: Cron,
  fromDay: number,
  endDay: number,
  visit: (first: number, days: number) => boolean,
): void {
  let { year, month, dayOfMonth } = dateOf(fromDay);
  let first = fromDay - dayOfMonth + 1;
  for (let left = MONTHS_MAX; left > 0 && first < endDay; left--) {
    const length = lengthOf(year, month);
    if (hasBit(cron.months, month)) {
      const days =
        matchingDays(cron, first, length) & bitRange(dayOfMonth, Math.min(length, endDay - first) + 1);
      if (days !== 0 && !visit(first, days)) return;
    }
    first += length;
    dayOfMonth = 1;
    month = (month % 12) + 1;
    if (month === 1) year++;
  }
}

/** Returns the days of a month that match the two day fields. Bits above `length` have no meaning. */
function matchingDays(cron: Cron, first: number, length: number): number {
  let byDate = cron.daysOfMonth;
  for (let rest = cron.beforeLast & bitRange(0, length); rest !== 0; rest &= rest - 1) {
    byDate |= 1 << (length - lowest(rest));
  }
  for (let rest = cron.nearest & bitRange(0, length + 1); rest !== 0; rest &= rest - 1) {
    byDate |= 1 << nearestWorkday(lowest(rest) || length, first, length);
  }
  let byWeekday = daysOnWeekdays(cron.daysOfWeek, first);
  if ((cron.nth | cron.fifth | cron.last) !== 0) {
    for (let skipped = 0; skipped < 28; skipped += 7) {
      byWeekday |= daysOnWeekdays((cron.nth >>> skipped) & 127, first) & bitRange(skipped + 1, skipped + 8);
    }
    byWeekday |= daysOnWeekdays(cron.fifth, first) & bitRange(29, 32);
    byWeekday |= daysOnWeekdays(cron.last, first) & bitRange(length - 6, 32);
  }
  return cron.eitherDay === 1 ? byDate | byWeekday : byDate & byWeekday;
}

/** The result stays within the month. */
function nearestWorkday(dayOfMonth: number, first: number, length: number): number {
  const weekday = weekdayOf(first + dayOfMonth - 1);
  if (weekday === SATURDAY) return dayOfMonth === 1 ? 3 : dayOfMonth - 1;
  if (weekday === SUNDAY) return dayOfMonth === length ? length - 2 : dayOfMonth + 1;
  return dayOfMonth;
}

/** Counts the matches of a matching day before this second of the day, which may be `DAY_S`. */
function matchesBefore(cron: Cron, second: number): number {
  const { hours, minutesLow, minutesHigh, secondsLow, secondsHigh } = cron;
  const hour = Math.floor(second / 3_600);
  const minute = Math.floor(second / 60) % 60;
  const perMinute = bitsBelow(secondsLow, secondsHigh, 60);
  let count = bitsBelow(hours, 0, hour) * bitsBelow(minutesLow, minutesHigh, 60) * perMinute;
  if (!hasBit(hours, hour)) return count;
  count += bitsBelow(minutesLow, minutesHigh, minute) * perMinute;
  if (!hasBit(minute < 32 ? minutesLow : minutesHigh, minute % 32)) return count;
  return count + bitsBelow(secondsLow, secondsHigh, second % 60);
}

/** Returns the second of the day of the match that has `before` matches before it. */
function matchOfDay(cron: Cron, before: number): number {
  const { hours, minutesLow, minutesHigh, secondsLow, secondsHigh } = cron;
  const perMinute = bitsBelow(secondsLow, secondsHigh, 60);
  const minutesPerHour = bitsBelow(minutesLow, minutesHigh, 60);
  const minutes = Math.floor(before / perMinute);
  return (
    nthBit(hours, 0, Math.floor(minutes / minutesPerHour)) * 3_600 +
    nthBit(minutesLow, minutesHigh, minutes % minutesPerHour) * 60 +
    nthBit(secondsLow, secondsHigh, before % perMinute)
  );
}

/** The bits from `from`, at most 31, to before `end`. */
function bitRange(from: number, end: number): number {
  return (-1 << from) & (end >= 32 ? -1 : ~(-1 << end));
}

function bitCount(set: number): number {
  let count = 0;
  for (let rest = set | 0; rest !== 0; rest &= rest - 1) count++;
  return count;
}

function bitsBelow(low: number, high: number, end: number): number {
  return bitCount(low & bitRange(0, end)) + (end > 32 ? bitCount(high & bitRange(0, end - 32)) : 0);
}

/** Position of the set bit that has `before` set bits below it. */
function nthBit(low: number, high: number, before: number): number {
  const inLow = bitCount(low);
  let rest = before < inLow ? low : high;
  for (let left = before < inLow ? before : before - inLow; left > 0; left--) rest &= rest - 1;
  return lowest(rest) + (before < inLow ? 0 : 32);
}
