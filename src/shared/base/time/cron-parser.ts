import { type Cron, EMPTY_CRON, firstMatch } from './cron.js';
import { EVERY_MS_MIN, type Recurrence, SPAN_MS_MAX } from './cron-timing.js';
import { UNITS_MS } from './durations.js';

/** An invalid expression. The message names the field and the character, counted from 1 in the whole expression. */
export class CronError extends Error {
  override readonly name = 'CronError';
}

const LENGTH_MAX = 512;
const SHORT_FORMS: ReadonlyMap<string, string> = new Map([
  ['@yearly', '0 0 1 1 *'],
  ['@annually', '0 0 1 1 *'],
  ['@monthly', '0 0 1 * *'],
  ['@weekly', '0 0 * * 0'],
  ['@daily', '0 0 * * *'],
  ['@midnight', '0 0 * * *'],
  ['@hourly', '0 * * * *'],
]);

type Draft = { -readonly [word in keyof Cron]: number };

export interface Field {
  readonly name: string;
  readonly min: number;
  readonly max: number;
  /** Names of the values from `min` on. The first three letters are sufficient. */
  readonly names?: readonly string[];
  /** The words for the values below 32, and for the others. */
  readonly words: readonly (keyof Cron)[];
}

const HOUR: Field = { name: 'hour', min: 0, max: 23, words: ['hours'] };
const DAY_OF_MONTH: Field = { name: 'day of month', min: 1, max: 31, words: ['daysOfMonth'] };
const DAY_OF_WEEK: Field = {
  name: 'day of week',
  min: 0,
  max: 7,
  names: 'SUNDAY MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY'.split(' '),
  words: ['daysOfWeek'],
};
const FIELDS: readonly Field[] = [
  { name: 'second', min: 0, max: 59, words: ['secondsLow', 'secondsHigh'] },
  { name: 'minute', min: 0, max: 59, words: ['minutesLow', 'minutesHigh'] },
  HOUR,
  DAY_OF_MONTH,
  {
    name: 'month',
    min: 1,
    max: 12,
    names: 'JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER'.split(' '),
    words: ['months'],
  },
  DAY_OF_WEEK,
];

/** Parses a cron expression or a short form with `@`. Throws CronError, also for an expression that matches no date. */
export function parseCron(text: string): Recurrence {
  if (text.length > LENGTH_MAX) throw new CronError(`is longer than ${LENGTH_MAX} characters`);
  const foreign = text.search(/[^ -~\t\r\n]/);
  if (foreign >= 0) throw new CronError(`character ${foreign + 1}: expected a printable ASCII character`);
  const expression = text.trim().replace(/\s+/g, ' ');
  const lower = expression.toLowerCase();
  if (/^@every\b/.test(lower)) return { expression: '', cron: null, everyMs: parseInterval(text) };
  if (/^(cron_)?tz=/.test(lower)) throw new CronError('cannot contain a time zone: set it separately');
  if (lower.startsWith('@') && !SHORT_FORMS.has(lower)) {
    throw new CronError(
      `is not a known short form: expected ${[...SHORT_FORMS.keys()].join(', ')} or @every`,
    );
  }
  return { expression, cron: parseFields(SHORT_FORMS.get(lower) ?? text), everyMs: 0 };
}

function parseInterval(text: string): number {
  const part = /(\d+(?:\.\d+)?)(ms|[dhms])\s*/iy;
  part.lastIndex = /^\s*@every\s*/i.exec(text)![0].length;
  let ms = 0;
  do {
    const at = part.lastIndex;
    const match = part.exec(text);
    if (match === null) {
      throw new CronError(
        `interval, character ${at + 1}: expected a number with the unit d, h, m, s or ms, as in @every 1h30m`,
      );
    }
    ms += Math.round(Number(match[1]) * UNITS_MS.get(match[2]!.toLowerCase())!);
  } while (part.lastIndex < text.length);
  if (ms < EVERY_MS_MIN || ms > SPAN_MS_MAX) throw new CronError('the interval must be from 1s to 3650d');
  return ms;
}

function parseFields(text: string): Cron {
  const parts = [...text.matchAll(/\S+/g)];
  if (parts.length !== 5 && parts.length !== 6) {
    const remedy = parts.length > 6 ? ': remove a year, a command or a comment at the end' : '';
    throw new CronError(
      `expected 5 fields (minute, hour, day of month, month, day of week) or 6 with the second first, found ${parts.length}${remedy}`,
    );
  }
  const cron: Draft = { ...EMPTY_CRON, secondsLow: parts.length === 5 ? 1 : 0, eitherDay: 1, fixedHour: 1 };
  for (const [i, field] of FIELDS.slice(-parts.length).entries()) {
    const { 0: part, index } = parts[i]!;
    try {
      new FieldParser(field, part, index, cron).parse();
    } catch (error) {
      // A year or a command after five fields shifts all fields, so the error names an unexpected one.
      if (parts.length === 6) (error as CronError).message += ' (the first of 6 fields is the second)';
      throw error;
    }
    if (!/^[*?]/.test(part)) continue;
    if (field === HOUR) cron.fixedHour = 0;
    if (isDay(field)) cron.eitherDay = 0;
  }
  if (parts.length === 6 && parts[3]![0] === '?') rejectNumberedDay(parts[5]!);
  if (firstMatch(cron, 0, Number.POSITIVE_INFINITY) < 0) {
    throw new CronError(
      `day of month, character ${parts.at(-3)!.index + 1}: no selected month has such a day, so the schedule would never run`,
    );
  }
  return cron;
}

/** Quartz and Spring both write six fields with `?`, but Quartz numbers the days from Sunday = 1, so `6L` is its last Friday. */
function rejectNumberedDay({ 0: text, index }: RegExpExecArray): void {
  const at = text.search(/(?<=^|[,-])\d/);
  if (at < 0) return;
  throw new CronError(
    `day of week, character ${index + at + 1}: a number after "?" is ambiguous, because 1 is Sunday in Quartz and Monday in cron: use names, as in MON-FRI, FRI#3 or FRIL`,
  );
}

function isDay(field: Field): boolean {
  return field === DAY_OF_MONTH || field === DAY_OF_WEEK;
}

/** Converts a day of the week from the numbers of cron to those of `Calendar`. */
function fromMonday(day: number): number {
  return (day + 6) % 7;
}

/** Reads one field, and sets its bits in the draft. */
class FieldParser {
  #at = 0;

  /** `start`: position of `text` in the expression. */
  constructor(
    private readonly field: Field,
    private readonly text: string,
    private readonly start: number,
    private readonly cron: Draft,
  ) {}

  parse(): void {
    do this.#item();
    while (this.#take(','));
    if (this.#at < this.text.length) this.#fail('a comma or the end of the field');
  }

  #item(): void {
    const { field } = this;
    if (this.#take('*') || (isDay(field) && this.#take('?'))) {
      this.#range(field.min, field.max);
    } else if (field === DAY_OF_MONTH && this.#take('L')) {
      if (this.#take('W')) this.#set('nearest', 0);
      else this.#set('beforeLast', this.#take('-') ? this.#number(0, 30) : 0);
    } else {
      this.#afterValue(this.#value());
    }
  }

  #afterValue(value: number): void {
    const { field } = this;
    if (field === DAY_OF_MONTH && this.#take('W')) {
      this.#set('nearest', value);
    } else if (field === DAY_OF_WEEK && (this.#take('L') || this.#take('#L'))) {
      this.#set('last', fromMonday(value));
    } else if (field === DAY_OF_WEEK && this.#take('#')) {
      const week = this.#number(1, 5) - 1;
      this.#set(week === 4 ? 'fifth' : 'nth', (week % 4) * 7 + fromMonday(value));
    } else if (this.#take('-')) {
      this.#range(value, this.#rangeEnd(value));
    } else if (this.text[this.#at] === '/') {
      // The week ends on Saturday, as in Kubernetes and Quartz. Otherwise MON/2 would include Sunday.
      this.#range(value, field === DAY_OF_WEEK ? Math.max(value, 6) : field.max);
    } else {
      this.#range(value, value);
    }
  }

  #rangeEnd(first: number): number {
    const { min, max } = this.field;
    const at = this.#at;
    const last = this.#value();
    if (last >= first) return last;
    // Sunday also ends a range, as in SAT-SUN.
    if (this.field === DAY_OF_WEEK && last === 0) return max;
    this.#at = at;
    return this.#fail(`an ascending range, such as ${first}-${max},${min}-${last}`);
  }

  /** Reads an optional step, and sets the bits of the range. */
  #range(first: number, last: number): void {
    const { field } = this;
    const step = this.#take('/') ? this.#number(1, field.max - field.min + 1, 'a step') : 1;
    for (let value = first; value <= last; value += step) {
      this.#set(field.words[value >> 5]!, field === DAY_OF_WEEK ? fromMonday(value) : value % 32);
    }
  }

  #value(): number {
    const { min, max, names } = this.field;
    if (names === undefined) return this.#number(min, max);
    const named = names.findIndex((name) => this.#take(name) || this.#take(name.slice(0, 3)));
    return named >= 0
      ? min + named
      : this.#number(min, max, `a name such as ${names[1]!.slice(0, 3)} or a number`);
  }

  #number(min: number, max: number, what = 'a number'): number {
    const digits = /^\d*/.exec(this.text.slice(this.#at))![0];
    const value = Number(digits);
    if (digits === '' || value < min || value > max) this.#fail(`${what} from ${min} to ${max}`);
    this.#at += digits.length;
    return value;
  }

  #take(token: string): boolean {
    const isNext = this.text.slice(this.#at, this.#at + token.length).toUpperCase() === token;
    if (isNext) this.#at += token.length;
    return isNext;
  }

  #set(word: keyof Cron, bit: number): void {
    this.cron[word] = (this.cron[word] | (1 << bit)) >>> 0;
  }

  #fail(expected: string): never {
    const token = /^(\w{1,20}|.)/.exec(this.text.slice(this.#at));
    const found = token === null ? 'the end of the field' : JSON.stringify(token[0]);
    throw new CronError(
      `${this.field.name}, character ${this.start + this.#at + 1}: expected ${expected}, found ${found}`,
    );
  }
}
