import { InvalidArgumentError } from 'commander';
import { type GivenTime, parseTime } from '../base/date-time.js';
import { ICU_ZONE_DATA } from '../base/zone-data.js';
import { CliError } from './cli-error.js';

const DAY_MS = 86_400_000;

export function givenTime(text: string): GivenTime {
  const time = parseTime(text);
  if (time !== undefined) return time;
  throw new InvalidArgumentError(
    'Expected a day or a time, e.g. 2030-01-31, 2030-01-31T12:00 or 2030-01-31T12:00Z.',
  );
}

/** Reads a time without a zone in the zone of this machine. Only a day of ISO 8601 begins at midnight UTC. */
export function dateTime(text: string): Date {
  const { ms, kind } = givenTime(text);
  const isUtc = kind === 'absolute' || /^\d{4}(-\d\d)+$/.test(text);
  // Without its final Z, the text is a local time.
  return new Date(isUtc ? ms : new Date(ms).toISOString().slice(0, -1));
}

/**
 * Returns the moment of a time in a zone. For a day, `bound` selects its first or last millisecond. A local time that occurs
 * twice is its first occurrence. Throws CliError for an unknown zone.
 */
export function momentOf({ ms, kind }: GivenTime, zone: string, bound: 'start' | 'end'): Date {
  if (kind === 'absolute') return new Date(ms);
  const offsetAt = ICU_ZONE_DATA.offsetsOf(zone.toLowerCase());
  if (offsetAt === null)
    throw new CliError('USAGE', `unknown time zone "${zone}": expected an IANA name such as Europe/Berlin`);
  const toUtc = (local: number): number => {
    const candidates = [local - offsetAt(local - DAY_MS), local - offsetAt(local + DAY_MS)];
    return candidates.find((utc) => utc + offsetAt(utc) === local) ?? candidates[0]!;
  };
  return new Date(kind === 'day' && bound === 'end' ? toUtc(ms + DAY_MS) - 1 : toUtc(ms));
}
