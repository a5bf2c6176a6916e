import { InvalidArgumentError } from 'commander';
import { ambiguityOf, type GivenTime, parseTime } from '../../../shared/base/time/date-time.js';
import { momentIn } from '../../../shared/base/time/moment.js';
import { CliError } from '../cli-error.js';

export function givenTime(text: string): GivenTime {
  const time = parseTime(text);
  if (time !== undefined && ambiguityOf(text) !== undefined)
    throw new InvalidArgumentError('The day and the month can be swapped: write YEAR-MONTH-DAY.');
  if (time !== undefined) return time;
  throw new InvalidArgumentError(
    'Expected a day or a time, e.g. 2030-01-31, 2030-01-31T12:00 or 2030-01-31T12:00Z.',
  );
}

/** Reads a day, or a time without a zone, in the zone of this machine. */
export function dateTime(text: string): Date {
  const { ms, kind } = givenTime(text);
  // Without its final Z, the text is a local time.
  return new Date(kind === 'absolute' ? ms : new Date(ms).toISOString().slice(0, -1));
}

/** As `momentIn`, but throws CliError for an unknown zone. */
export function momentOf(time: GivenTime, zone: string, bound: 'start' | 'end'): Date {
  const moment = momentIn(time, zone, bound);
  if (moment !== null) return moment;
  throw new CliError('USAGE', `unknown time zone "${zone}": expected an IANA name such as Europe/Berlin`);
}
