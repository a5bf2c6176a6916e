import { GearmeshError } from '../errors.js';

/** Days in the order of the protocol: 0 is Monday. */
const DAYS = ['monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday', 'sunday'];

/**
 * Converts a day of the week to the protocol's number. Throws INVALID_FIELD for an unknown name. Numbers are rejected too,
 * because they are ambiguous: cron counts from Sunday and the protocol from Monday.
 */
export function weekday(day: number | string | undefined): string {
  const text = String(day ?? '')
    .trim()
    .toLowerCase();
  if (text === '' || text === '*') return text;
  const at = DAYS.findIndex((name) => text === name || text === name.slice(0, 3));
  if (at >= 0) return String(at);
  throw invalidField(text);
}

function invalidField(text: string): GearmeshError {
  const field = 'calendar.day_of_week';
  const number = /^[0-7]$/.test(text) ? Number(text) : null;
  const description =
    number === null ? 'must be mon, tue, wed, thu, fri, sat, sun, or * for any' : explainNumber(number);
  return new GearmeshError('INVALID_ARGUMENT', 'INVALID_FIELD', `${field}: ${description}`, {
    violations: [{ field, description }],
  });
}

function explainNumber(number: number): string {
  const short = (at: number): string => `'${DAYS[at]!.slice(0, 3)}'`;
  const inCron = short((number + 6) % 7);
  if (number === 7) return `7 is not a day of the week: write ${inCron}`;
  return `${number} is ${inCron} in cron and ${short(number)} in Gearmesh: write the name of the day`;
}
