import type { Duration } from '../../../../../proto/gen/google/protobuf/duration.js';
import type { Timestamp } from '../../../../../proto/gen/google/protobuf/timestamp.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { ambiguityOf, parseTime } from '../../../../shared/base/time/date-time.js';
import { parseMs } from '../../../../shared/base/time/durations.js';
import { Checker, invalid } from '../../common/checks/validate.js';
import { toDuration, toTimestamp } from '../../common/convert/time.js';

/** Names in this API of the fields that the checks of the gRPC edge report. */
const OPTION_OF_FIELD: ReadonlyMap<string, string> = new Map([
  ['as_of', 'as-of'],
  ['checkpoint.content_type', 'Content-Type'],
  ['content_type', 'Content-Type'],
  ['defaults', 'query'],
  ['error.code', 'code'],
  ['error_code', 'error'],
  ['error_signature', 'signature'],
  ['failed_retention', 'keep-failed'],
  ['filter', 'query'],
  ['filter.states', 'state'],
  ['group_id', 'group'],
  ['idle_timeout', 'idle-timeout'],
  ['if_revision', 'if-revision'],
  ['initial_backoff', 'backoff'],
  ['max_backoff', 'backoff-max'],
  ['metadata', 'meta'],
  ['name', 'function'],
  ['next_page_token', 'next'],
  ['on_failure', 'on-failure'],
  ['page_token', 'page'],
  ['parent_id', 'parent'],
  ['pause_key', 'pause-key'],
  ['pause_limit', 'pause-limit'],
  ['result_content_type', 'Content-Type'],
  ['result_retention', 'keep'],
  ['retention', 'keep'],
  ['retry.max_backoff', 'backoff-max'],
  ['retry_after', 'after'],
  ['retry_for', 'retry-for'],
  ['run_at', 'at'],
  ['run_timeout', 'run-timeout'],
  ['states', 'state'],
  ['schedule_id', 'schedule'],
  ['signals', 'signal'],
  ['suspension.steps', 'step'],
  ['start_deadline', 'start-before'],
  ['unique_key', 'unique'],
]);

/** Options with the text of an error, which can quote any bytes. */
const REPORT_OPTIONS = ['code', 'message'];
const META = 'meta.';
const TIME = 'a date and time with a zone, for example 2030-01-31T12:00:00Z';

function absoluteTime(text: string): Timestamp | undefined {
  // The unencoded + of an offset arrives as a space.
  const time = parseTime(text.replace(/(?<=T[\d:.]+) (?=\d)/, '+'));
  return time?.kind === 'absolute' ? toTimestamp(time.ms) : undefined;
}

/** Throws for text that is not percent-encoded UTF-8. A lenient decoder would map different names to the same one. */
export function percentDecode(field: string, text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw invalid(field, 'is not percent-encoded UTF-8: write % as %25');
  }
}

/** Replaces invalid UTF-8, and keeps a % that begins no escape. */
function decodeReport(text: string): string {
  return text.replace(/(?:%[\da-f]{2})+/gi, (run) => Buffer.from(run.replaceAll('%', ''), 'hex').toString());
}

/** Throws an error of the cluster again. The field of gRPC with which its message names a group is replaced by the option. */
export function throwWithOptionNames(error: unknown): never {
  if (!(error instanceof GearmeshError)) throw error;
  const field = /^(group|parent)_id(?=: )/.exec(error.message)?.[0] ?? '';
  const option = OPTION_OF_FIELD.get(field);
  if (option === undefined) throw error;
  throw new GearmeshError(error.code, {
    message: option + error.message.slice(field.length),
    outcome: error.outcome,
    violations: error.violations.map((one) => (one.field === field ? { ...one, field: option } : one)),
  });
}

/** The options in the query of a request. The methods `read…` return undefined for an absent option, and collect violations. */
export class Options extends Checker {
  readonly #values = new Map<string, string[]>();
  readonly #known: readonly string[];

  /** Throws for an option that is not in `known`. There, `meta.NAME` stands for all options that begin with `meta.`. */
  constructor(query: string, known: readonly string[]) {
    super();
    this.#known = known;
    for (const pair of query.replaceAll('+', ' ').split('&')) {
      if (pair === '') continue;
      const [encodedName = '', ...rest] = pair.split('=');
      const name = this.#withoutIndex(percentDecode('query', encodedName));
      const isMeta = name.startsWith(META);
      if (!known.includes(isMeta ? `${META}NAME` : name)) {
        throw invalid(name, `is not an option of this call; its options are ${known.join(', ')}`);
      }
      const value = REPORT_OPTIONS.includes(name)
        ? decodeReport(rest.join('='))
        : percentDecode(name, rest.join('='));
      // An empty value usually comes from a shell variable that is not set. Many errors have an empty message.
      if (value === '' && !isMeta && name !== 'message') throw invalid(name, 'has no value');
      const earlier = this.#values.get(name);
      if (earlier === undefined) this.#values.set(name, [value]);
      else earlier.push(value);
    }
  }

  /** Options are not nested. */
  override within(): void {}

  override add(field: string, description: string): void {
    const rename = (name: string): string =>
      this.#known.includes(name) ? name : (OPTION_OF_FIELD.get(name) ?? name);
    super.add(rename(field), description.replace(/[a-z]+_[a-z_]+/g, rename));
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  readAll(name: string): readonly string[] {
    return this.#values.get(name) ?? [];
  }

  read(name: string): string | undefined {
    const values = this.readAll(name);
    if (values.length > 1) this.add(name, 'occurs more than once');
    return values[0];
  }

  /** Reads an option that can be repeated. */
  readEach<T>(name: string, expected: string, parse: (text: string) => T | undefined): T[] {
    const values = this.readAll(name).map(parse);
    if (values.includes(undefined)) this.add(name, `must be ${expected}`);
    return values.filter((value) => value !== undefined);
  }

  readMetadata(): Record<string, string> {
    const names = [...this.#values.keys()].filter((name) => name.startsWith(META));
    return Object.fromEntries(names.map((name) => [name.slice(META.length), this.read(name)!]));
  }

  readNumber(name: string, min: number, max = Number.MAX_SAFE_INTEGER): number | undefined {
    return this.#parse(name, 'a whole number', (text) =>
      /^\d+$/.test(text) ? this.count(name, Number(text), min, max) : undefined,
    );
  }

  readDecimal(name: string, min: number, max: number): number | undefined {
    return this.#parse(name, 'a number, for example 0.5', (text) =>
      /^\d+(\.\d+)?$/.test(text) ? this.count(name, Number(text), min, max) : undefined,
    );
  }

  readFlag(name: string): boolean | undefined {
    return this.readChoice(name, { true: true, false: false });
  }

  /** Reads a list that is separated by commas. */
  readChoices<T>(name: string, choices: Readonly<Record<string, T>>): T[] {
    const parse = (text: string): T[] | undefined => {
      const parts = text.split(',');
      return parts.every((part) => Object.hasOwn(choices, part))
        ? parts.map((part) => choices[part]!)
        : undefined;
    };
    return this.#parse(name, `among ${Object.keys(choices).join(', ')}`, parse) ?? [];
  }

  readChoice<T>(name: string, choices: Readonly<Record<string, T>>): T | undefined {
    return this.#parse(name, `one of ${Object.keys(choices).join(', ')}`, (text) =>
      Object.hasOwn(choices, text) ? choices[text] : undefined,
    );
  }

  /** Only 0 needs no unit: `wait=30` could mean seconds or milliseconds. */
  readDuration(name: string): Duration | undefined {
    return this.#parse(name, 'a whole number with the unit ms, s, m, h or d, for example 30s', (text) => {
      const ms = /^0$|[a-z]$/.test(text) ? parseMs(text) : undefined;
      return ms === undefined ? undefined : toDuration(ms);
    });
  }

  readMs(name: string, min: number, max: number, absent: number): number {
    return this.duration(name, this.readDuration(name), min, max, absent);
  }

  readTime(name: string): Timestamp | undefined {
    return this.#parse(name, TIME, (text) => this.#time(name, text));
  }

  /** Reads a time, or a duration that is counted back from `nowMs`. */
  readPastTime(name: string, nowMs: number): Timestamp | undefined {
    return this.#parse(name, `${TIME}, or a duration with its unit, for example 2h`, (text) => {
      const agoMs = /[a-z]$/.test(text) ? parseMs(text) : undefined;
      return agoMs === undefined ? this.#time(name, text) : toTimestamp(Math.max(0, nowMs - agoMs));
    });
  }

  /** Libraries of Ruby and PHP number the values of a list: `function[0]=a&function[1]=b`. Throws unless they are in order. */
  #withoutIndex(written: string): string {
    const [, name = '', index] = /^([a-z-]+)\[(\d+)\]$/.exec(written) ?? [];
    if (!this.#known.includes(name)) return written;
    const { length } = this.readAll(name);
    if (index !== `${length}`) throw invalid(written, `must be ${name}[${length}]: the indexes count from 0`);
    return name;
  }

  #time(name: string, text: string): Timestamp | undefined {
    const time = absoluteTime(text);
    if (time && ambiguityOf(text))
      this.add(name, 'has a day and a month that can be swapped: write YEAR-MONTH-DAY');
    return time;
  }

  #parse<T>(name: string, expected: string, parse: (text: string) => T | undefined): T | undefined {
    const text = this.read(name);
    if (text === undefined) return undefined;
    const value = parse(text);
    if (value === undefined) this.add(name, `must be ${expected}`);
    return value;
  }
}
