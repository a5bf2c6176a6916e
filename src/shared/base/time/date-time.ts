/** A day or time that a user has written, whose time zone may not be known yet. */
export interface GivenTime {
  /** Milliseconds since 1970. A day or a local time is read as if it were UTC. */
  readonly ms: number;
  readonly kind: 'day' | 'local' | 'absolute';
}

const MONTHS = 'january february march april may june july august september october november december'.split(
  ' ',
);
const WEEKDAY = /^(?:sun|mon|tues?|wed(?:nes)?|thu(?:rs?)?|fri|sat(?:ur)?)(?:day)?\b/;
const CLOCK = /(?<=^|[ ,])\d\d?:[0-5]?\d(?::[0-5]?\d(?:\.\d+)?)?(?: ?[ap]m)?/;
const OFFSET = '[+-](?:[01]?\\d|2[0-3])(?::?[0-5]\\d)?';
/** An offset without a name must follow a space or the clock, because hyphens also separate the parts of a day. */
const ZONE = new RegExp(`(?:(?:z|utc?|gmt)(?:${OFFSET})?|[ecmp][sd]t|(?<= )${OFFSET})(?= |$)`);
/** Forms of a day. 01.02.2030 is not among them, because readers disagree on its month. */
const DAYS = [
  /^(?<year>\d{4})[-/. ](?<month>\d\d?|[a-z]{3,})[-/. ](?<day>\d\d?)$/,
  /^(?<year>\d{4})-(?<month>\d\d)$/,
  /^(?<day>\d\d?)\.?[-/ ](?<month>[a-z]{3,})\.?[-/ ](?<year>\d\d|\d{4})$/,
  /^(?<month>[a-z]{3,})\.?[-/ ](?:(?<day>\d\d?)[-/ ])?(?<year>\d{4})$/,
  /^(?<month>\d\d?)[-/](?<day>\d\d?)[-/](?<year>\d{4})$/,
  /^(?<month>\d\d?)\/(?<day>\d\d?)\/(?<year>\d\d)$/,
];

/**
 * Parses a day with an optional time and zone: ISO 8601, or a form such as `Thu, 31 Jan 2030 12:00:00 +0100` or
 * `1/31/2030 3:00 PM`. Returns undefined for other text, and for a day or time that does not exist.
 *
 * `Date.parse` computes the value, but cannot check the text: it skips unknown words, assumes the year 2001, and reads
 * 30 February as a day in March.
 */
export function parseTime(given: string): GivenTime | undefined {
  const text = given
    .trim()
    .toLowerCase()
    .replace(/\s+/g, ' ')
    .replace(/ \([^()]*\)$/, '') // the name of the zone after an offset
    .replace(/(?<=\d)t(?=\d)/, ' ');
  const withoutClock = text.replace(CLOCK, ' ');
  const withoutZone = withoutClock.replace(ZONE, ' ');
  if (!isDay(withoutZone.replace(WEEKDAY, '').replace(/[ ,]+/g, ' ').trim())) return undefined;
  const kind = withoutZone !== withoutClock ? 'absolute' : withoutClock !== text ? 'local' : 'day';
  const ms = Date.parse(kind === 'absolute' ? text : `${text} utc`);
  return Number.isNaN(ms) ? undefined : { ms, kind };
}

/** Returns a warning if this text, which `parseTime` has accepted, begins its day with a month that could be read as the day. */
export function ambiguityOf(text: string): string | undefined {
  const [, month = 0, day = 0] = /(?<![\d/-])(\d\d?)[-/](\d\d?)[-/]\d/.exec(text)?.map(Number) ?? [];
  if (month === day || !MONTHS[month - 1] || !MONTHS[day - 1]) return undefined;
  const named = (day: number, month: number): string =>
    `${day} ${MONTHS[month - 1]!.replace(/./, (first) => first.toUpperCase())}`;
  return `means ${named(day, month)}, not ${named(month, day)}; write a day as YEAR-MONTH-DAY`;
}

function isDay(text: string): boolean {
  const { year, month = '', day = '1' } = DAYS.map((form) => form.exec(text)?.groups).find(Boolean) ?? {};
  const index = /\d/.test(month) ? Number(month) - 1 : MONTHS.findIndex((name) => name.startsWith(month));
  const fullYear = Number(year?.padStart(4, '20'));
  const date = new Date(Date.UTC(fullYear, index, Number(day)));
  return date.getUTCFullYear() === fullYear && date.getUTCMonth() === index;
}

/** Formats a time as ISO 8601. Returns null for 0, which means "not set". */
export function isoTime(wall: number): string | null {
  return wall === 0 ? null : new Date(wall).toISOString();
}
