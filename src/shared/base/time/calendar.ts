/**
 * Minutes at which a schedule fires, in UTC. Each field is a set of bits, and all fields must match. Dates are calculated
 * with integers only, so that every machine gets the same result.
 */
export interface Calendar {
  /** Bits 0 to 31: minutes 0 to 31. */
  readonly minutesLow: number;
  /** Bits 0 to 27: minutes 32 to 59. */
  readonly minutesHigh: number;
  /** Bits 0 to 23. */
  readonly hours: number;
  /** Bits 1 to 31. */
  readonly daysOfMonth: number;
  /** Bits 1 to 12. */
  readonly months: number;
  /** Bits 0 (Monday) to 6 (Sunday). */
  readonly daysOfWeek: number;
}

/** Calendar in text form. Each field is a number, or `*` or an empty string for any value. */
export interface CalendarFields {
  readonly minute: string;
  readonly hour: string;
  readonly dayOfMonth: string;
  readonly month: string;
  readonly dayOfWeek: string;
}

/** Matches no minute. Schedules with a timing have this calendar. */
export const NO_CALENDAR: Calendar = {
  minutesLow: 0,
  minutesHigh: 0,
  hours: 0,
  daysOfMonth: 0,
  months: 0,
  daysOfWeek: 0,
};

const MINUTE_MS = 60_000;
const MINUTES_PER_DAY = 1_440;
/**
 * Number of months to search. Dates and their days of the week repeat after 400 years, so a calendar that matches no day in 400
 * years never matches.
 */
export const MONTHS_MAX = 400 * 12 + 1;
const RANGES: { readonly [field in keyof CalendarFields]: readonly [min: number, max: number] } = {
  minute: [0, 59],
  hour: [0, 23],
  dayOfMonth: [1, 31],
  month: [1, 12],
  dayOfWeek: [0, 6],
};

/** Parses a calendar. If it is invalid, calls `refuse` with each invalid field and the reason, and returns null. */
export function parseCalendar(
  fields: CalendarFields,
  refuse: (field: keyof CalendarFields, why: string) => void,
): Calendar | null {
  let isValid = true;
  const set = (field: keyof CalendarFields): Set<number> => {
    const [min, max] = RANGES[field];
    const text = fields[field].trim();
    const values = new Set<number>();
    if (text === '' || text === '*') {
      for (let value = min; value <= max; value++) values.add(value);
    } else if (/^\d{1,2}$/.test(text) && Number(text) >= min && Number(text) <= max) {
      values.add(Number(text));
    } else {
      isValid = false;
      refuse(field, `must be a whole number from ${min} to ${max}, or * for any`);
    }
    return values;
  };
  const minutes = set('minute');
  const calendar = {
    minutesLow: bits(minutes, 0, 31),
    minutesHigh: bits(minutes, 32, 59),
    hours: bits(set('hour')),
    daysOfMonth: bits(set('dayOfMonth')),
    months: bits(set('month')),
    daysOfWeek: bits(set('dayOfWeek')),
  };
  if (!isValid) return null;
  if (nextFiring(calendar, 0) !== 0) return calendar;
  refuse('dayOfMonth', 'does not exist in the given month');
  return null;
}

function bits(values: ReadonlySet<number>, first = 0, last = 31): number {
  let set = 0;
  for (const value of values) if (value >= first && value <= last) set |= 1 << (value - first);
  return set >>> 0;
}

/** Converts a calendar back to its text form. */
export function formatCalendar(calendar: Calendar): CalendarFields {
  const show = (field: keyof CalendarFields, has: (value: number) => boolean): string => {
    const [min, max] = RANGES[field];
    const values: number[] = [];
    for (let value = min; value <= max; value++) if (has(value)) values.push(value);
    return values.length === max - min + 1 ? '*' : values.join(',');
  };
  const { hours, daysOfMonth, months, daysOfWeek } = calendar;
  return {
    minute: show('minute', (value) => hasMinute(calendar, value)),
    hour: show('hour', (value) => hasBit(hours, value)),
    dayOfMonth: show('dayOfMonth', (value) => hasBit(daysOfMonth, value)),
    month: show('month', (value) => hasBit(months, value)),
    dayOfWeek: show('dayOfWeek', (value) => hasBit(daysOfWeek, value)),
  };
}

/**
 * Returns the first minute of the calendar that begins after `wall`, in milliseconds since 1970-01-01 UTC, or 0 if there is
 * none.
 */
export function nextFiring(calendar: Calendar, wall: number): number {
  const from = Math.floor(wall / MINUTE_MS) + 1;
  const day = Math.floor(from / MINUTES_PER_DAY);
  if (dayFrom(calendar, day, 1) === day) {
    const minute = minuteFrom(calendar, from - day * MINUTES_PER_DAY);
    if (minute >= 0) return (day * MINUTES_PER_DAY + minute) * MINUTE_MS;
  }
  const next = dayFrom(calendar, day + 1, MONTHS_MAX);
  const first = minuteFrom(calendar, 0);
  return next < 0 || first < 0 ? 0 : (next * MINUTES_PER_DAY + first) * MINUTE_MS;
}

/**
 * Returns the last minute of the calendar that began at or before `wall`, in milliseconds since 1970-01-01 UTC, or 0 if
 * there is none since 1970.
 */
export function previousFiring(calendar: Calendar, wall: number): number {
  const upTo = Math.floor(wall / MINUTE_MS);
  const day = Math.floor(upTo / MINUTES_PER_DAY);
  if (dayFrom(calendar, day, 1) === day) {
    const minute = minuteUpTo(calendar, upTo - day * MINUTES_PER_DAY);
    if (minute >= 0) return (day * MINUTES_PER_DAY + minute) * MINUTE_MS;
  }
  const last = dayUpTo(calendar, day - 1);
  const latest = minuteUpTo(calendar, MINUTES_PER_DAY - 1);
  return last < 0 || latest < 0 ? 0 : (last * MINUTES_PER_DAY + latest) * MINUTE_MS;
}

/**
 * Returns the first matching day from `day` on, as days since 1970-01-01, or -1 if there is none within the given number of
 * months.
 */
function dayFrom(calendar: Calendar, day: number, months: number): number {
  let { year, month, dayOfMonth } = dateOf(day);
  let first = day - dayOfMonth + 1;
  for (let left = months; left > 0; left--) {
    // Ignores the days before the start of the search.
    const days = daysIn(calendar, year, month, first) & (-1 << dayOfMonth);
    if (days !== 0) return first + lowest(days) - 1;
    first += lengthOf(year, month);
    dayOfMonth = 1;
    month = month === 12 ? 1 : month + 1;
    if (month === 1) year++;
  }
  return -1;
}

/** Returns the last matching day up to `day`, as days since 1970-01-01, or -1 if there is none since 1970. */
function dayUpTo(calendar: Calendar, day: number): number {
  let { year, month, dayOfMonth } = dateOf(day);
  let first = day - dayOfMonth + 1;
  for (let left = MONTHS_MAX; left > 0 && first >= 0; left--) {
    const days = daysIn(calendar, year, month, first) & (2 ** (dayOfMonth + 1) - 1);
    if (days !== 0) return first + highest(days) - 1;
    month = month === 1 ? 12 : month - 1;
    if (month === 12) year--;
    dayOfMonth = lengthOf(year, month);
    first -= dayOfMonth;
  }
  return -1;
}

/** Returns the matching days of a month as bits 1 to 31. `first` is its first day, as days since 1970-01-01. */
function daysIn(calendar: Calendar, year: number, month: number, first: number): number {
  if (!hasBit(calendar.months, month)) return 0;
  const days = calendar.daysOfMonth & daysOnWeekdays(calendar.daysOfWeek, first);
  return days & (2 ** (lengthOf(year, month) + 1) - 2);
}

/** Converts days since 1970-01-01, a Thursday, to the day of the week: 0 (Monday) to 6. */
export function weekdayOf(day: number): number {
  return (((day + 3) % 7) + 7) % 7;
}

/** Returns the days of a month that fall on one of `daysOfWeek`, as bits 1 to 31. `first` is as for `daysIn`. */
export function daysOnWeekdays(daysOfWeek: number, first: number): number {
  // `week` has the matching weekdays, starting at the weekday of the month's first day. The multiplication repeats these seven
  // bits five times.
  const weekday = weekdayOf(first);
  const week = ((daysOfWeek >>> weekday) | (daysOfWeek << (7 - weekday))) & 127;
  return Math.imul(week, 0x10204081) << 1;
}

/** Returns the first matching minute of the day from `from` on, as minutes since midnight, or -1 if there is none. */
function minuteFrom(calendar: Calendar, from: number): number {
  let minute = from % 60;
  for (let hour = Math.floor(from / 60); hour < 24; hour++) {
    for (; minute < 60 && hasBit(calendar.hours, hour); minute++) {
      if (hasMinute(calendar, minute)) return hour * 60 + minute;
    }
    minute = 0;
  }
  return -1;
}

/** Returns the last matching minute of the day up to `upTo`, as minutes since midnight, or -1 if there is none. */
function minuteUpTo(calendar: Calendar, upTo: number): number {
  let minute = upTo % 60;
  for (let hour = Math.floor(upTo / 60); hour >= 0; hour--) {
    for (; minute >= 0 && hasBit(calendar.hours, hour); minute--) {
      if (hasMinute(calendar, minute)) return hour * 60 + minute;
    }
    minute = 59;
  }
  return -1;
}

function hasMinute(calendar: Calendar, minute: number): boolean {
  return minute < 32 ? hasBit(calendar.minutesLow, minute) : hasBit(calendar.minutesHigh, minute - 32);
}

export function hasBit(set: number, bit: number): boolean {
  return ((set >>> bit) & 1) === 1;
}

export function lowest(set: number): number {
  return 31 - Math.clz32(set & -set);
}

function highest(set: number): number {
  return 31 - Math.clz32(set);
}

export function lengthOf(year: number, month: number): number {
  if (month === 2) return (year % 4 === 0 && year % 100 !== 0) || year % 400 === 0 ? 29 : 28;
  return month === 4 || month === 6 || month === 9 || month === 11 ? 30 : 31;
}

/** Converts days since 1970-01-01 to a date in the Gregorian calendar. The calculation uses years that begin in March. */
export function dateOf(day: number): { year: number; month: number; dayOfMonth: number } {
  const days = day + 719_468; // days since 0000-03-01
  const era = Math.floor(days / 146_097);
  const ofEra = days - era * 146_097;
  const yearOfEra = Math.floor(
    (ofEra - Math.floor(ofEra / 1_460) + Math.floor(ofEra / 36_524) - Math.floor(ofEra / 146_096)) / 365,
  );
  const ofYear = ofEra - (365 * yearOfEra + Math.floor(yearOfEra / 4) - Math.floor(yearOfEra / 100));
  const fromMarch = Math.floor((5 * ofYear + 2) / 153);
  const month = fromMarch < 10 ? fromMarch + 3 : fromMarch - 9;
  return {
    year: yearOfEra + era * 400 + (month <= 2 ? 1 : 0),
    month,
    dayOfMonth: ofYear - Math.floor((153 * fromMarch + 2) / 5) + 1,
  };
}
