/** Converts the time fields of Debian's cron into an expression that has the same times in a schedule. */
import { countMatches } from '../../../shared/base/time/cron.js';
import { type Field as CronField, parseCron } from '../../../shared/base/time/cron-parser.js';
import type { Zone } from '../../../shared/base/time/zone.js';
import { Rejection } from './types.js';

type Field = Omit<CronField, 'words'>;

const FIELDS: readonly Field[] = [
  { name: 'minute', min: 0, max: 59 },
  { name: 'hour', min: 0, max: 23 },
  { name: 'day of month', min: 1, max: 31 },
  { name: 'month', min: 1, max: 12, names: 'jan feb mar apr may jun jul aug sep oct nov dec'.split(' ') },
  { name: 'day of week', min: 0, max: 7, names: 'sun mon tue wed thu fri sat'.split(' ') },
];
const SHORT_FORMS = '@yearly @annually @monthly @weekly @daily @midnight @hourly @reboot'.split(' ');
const ITEM = /^(?:(\*|(\w+)-(\w+))(?:\/(\d+))?|(\w+))$/;
const YEAR_MS = 366 * 86_400_000;

/** `fields`: five fields, or one that begins with `@`. Throws Rejection. */
export function expressionOf(fields: readonly string[], note: (text: string) => void): string {
  if (fields.length === 1) {
    if (SHORT_FORMS.includes(fields[0]!)) return fields[0]!;
    throw new Rejection(`expected one of ${SHORT_FORMS.join(', ')}, not "${fields[0]}"`);
  }
  const expression = FIELDS.map((field, at) =>
    fields[at]!.split(',')
      .map((item) => itemOf(item, field, note))
      .join(),
  ).join(' ');
  try {
    parseCron(expression);
  } catch (error) {
    throw new Rejection((error as Error).message.replace(/, character \d+/, ''));
  }
  return expression;
}

function itemOf(item: string, field: Field, note: (text: string) => void): string {
  const { name, min, max, names } = field;
  const fail = (): never => {
    const values = `numbers from ${min} to ${max}${names ? ` or names such as ${names[1]}` : ''}`;
    throw new Rejection(
      `${name}: expected *, ${values}, a range, or a step after * or a range, not "${item}"`,
    );
  };
  const numberOf = (word: string): number => {
    const value = /^\d+$/.test(word) ? Number(word) : min + (names?.indexOf(word.toLowerCase()) ?? -1);
    return value >= min && value <= max ? value : fail();
  };
  const [, range, from, to, step, single] = ITEM.exec(item) ?? fail();
  if (single !== undefined) numberOf(single);
  if (from !== undefined && numberOf(from) > numberOf(to!)) {
    const parts = `${numberOf(from)}-${max},${min}-${numberOf(to!)}`;
    throw new Rejection(
      `${name}: cron selects nothing for the descending range ${range}: write ${parts}, or remove it`,
    );
  }
  if (Number(step) === 0) fail();
  const stepMax = max - min + 1;
  if (step === undefined || Number(step) <= stepMax) return item;
  note(`${name}: as in cron, ${item} selects only the first value of its range`);
  return `${range}/${stepMax}`;
}

/**
 * Returns true if a change of the clocks within a year skips several times of the expression, or skips one and ends at another.
 * cron then makes up for each of them, whereas a schedule submits one job.
 */
export function sharesGap(expression: string, { changes, offsets }: Zone, nowWall: number): boolean {
  const cron = parseCron(expression).cron!;
  if (cron.fixedHour === 0 || expression.startsWith('*')) return false;
  return changes.some((wall, at) => {
    const [before, after] = [(wall + offsets[at]!) / 1_000, (wall + offsets[at + 1]!) / 1_000];
    return wall > nowWall && wall < nowWall + YEAR_MS && countMatches(cron, before, after + 1) > 1;
  });
}

/** Returns the minutes between the two closest times of an expression, whatever its days. At most one day. */
export function shortestInterval(expression: string): number {
  const cron = parseCron(expression.replace(/^(\S+ \S+) .*/, '$1 * * *').replace(/^@(?!hourly).*/, '@daily'))
    .cron!;
  const minutes = Array.from({ length: 2 * 24 * 60 }, (_, minute) => minute).filter(
    (minute) => countMatches(cron, minute * 60, minute * 60 + 60) > 0,
  );
  return Math.min(...minutes.slice(1).map((minute, at) => minute - minutes[at]!));
}
