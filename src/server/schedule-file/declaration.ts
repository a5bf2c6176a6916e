/** Reads the parsed content of a file that declares a set of schedules. Its keys are the flags of `schedules create`. */

import { ambiguityOf, parseTime } from '../../shared/base/time/date-time.js';
import { parseMs } from '../../shared/base/time/durations.js';
import { momentIn } from '../../shared/base/time/moment.js';
import type { Complete } from '../../shared/common/fields.js';
import { suggestion } from '../../shared/common/similar.js';
import type { JsonValue } from '../../shared/model/payload.js';
import type { DeclaredSchedule } from '../../shared/model/schedules/schedule-types.js';

/** Largest file, MiB. */
export const FILE_MIB_MAX = 1;
const SHOWN_CHARS_MAX = 60;
const PAYLOAD_DEPTH_MAX = 64;
const WHOLE_MAX = 2 ** 32 - 1;

/** Keys and positions from the top of the file to a value. */
export type Path = readonly (string | number)[];

/** Receives each mistake. */
export type Report = (path: Path, problem: string) => void;

export interface Declaration {
  readonly set: string;
  readonly schedules: readonly DeclaredSchedule[];
}

/** The keys of a schedule, each with its field in gRPC. */
const FIELDS: Readonly<Record<string, string>> = {
  name: 'name',
  function: 'job.function',
  cron: 'timing.cron',
  every: 'timing.every',
  zone: 'timing.time_zone',
  payload: 'job.payload',
  paused: 'paused',
  start: 'timing.start_at',
  end: 'timing.end_at',
  gap: 'timing.gap',
  fold: 'timing.fold',
  overlap: 'timing.overlap',
  jitter: 'timing.jitter',
  'catch-up': 'timing.catch_up_max',
  'catch-up-window': 'timing.catch_up_window',
  key: 'job.key',
  unique: 'job.unique_key',
  priority: 'job.priority',
  attempts: 'job.retry.max_attempts',
  'at-most-once': 'job.retry.max_attempts',
  backoff: 'job.retry.initial_backoff',
  'backoff-max': 'job.retry.max_backoff',
  'backoff-multiplier': 'job.retry.multiplier',
  'backoff-jitter': 'job.retry.jitter',
  'run-timeout': 'job.run_timeout',
  keep: 'job.result_retention',
  'content-type': 'job.content_type',
  meta: 'job.metadata',
};

export const SCHEDULE_KEYS = Object.keys(FIELDS);

export const SCHEDULE_CHOICES = {
  gap: ['run-after', 'skip'],
  fold: ['first', 'both'],
  overlap: ['allow', 'skip', 'replace'],
  priority: ['high', 'normal', 'low'],
} as const;

/** Returns the place in the file of a field of `ApplySchedulesRequest`, such as `schedules[2].timing.time_zone`. */
export function pathOfField(field: string): Path {
  const [, position, inner] = /^schedules\[(\d+)\]\.(.*)$/.exec(field) ?? [];
  if (position === undefined) return [field];
  return ['schedules', Number(position), ...SCHEDULE_KEYS.filter((key) => FIELDS[key] === inner)];
}

export function pathText(path: Path): string {
  return path
    .map((part, i) => (typeof part === 'number' ? `[${part}]` : i === 0 ? part : `.${part}`))
    .join('');
}

export function isMapping(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** An invisible space in a name would give a second set, or a function that no worker has. */
export function isPadded(text: string): boolean {
  return /^[\s\u200b]|[\s\u200b]$/.test(text);
}

/** A mapping with fixed keys. Its methods return undefined for a key that is absent or invalid. */
export class Section {
  readonly values: Readonly<Record<string, unknown>>;

  constructor(
    value: unknown,
    readonly path: Path,
    readonly report: Report,
    keys: readonly string[],
    required: readonly string[],
  ) {
    this.values = isMapping(value) ? value : {};
    if (!isMapping(value)) {
      report(
        path,
        required.length > 1 ? `expected the keys ${required.join(' and ')}` : 'expected a mapping',
      );
      return;
    }
    for (const key of Object.keys(value)) {
      if (keys.includes(key)) continue;
      const similar = suggestion(key.toLowerCase(), keys, Math.min(3, key.length >> 1));
      this.problem(
        key.slice(0, SHOWN_CHARS_MAX),
        `unknown key${similar || `: expected one of ${keys.join(', ')}`}`,
      );
    }
    for (const key of required) if (!(key in value)) this.problem(key, 'is required');
  }

  problem(key: string, text: string): undefined {
    this.report([...this.path, key], text);
    return undefined;
  }

  /** An empty value is a mistake: it usually comes from a variable that is not set, or from a file that was cut. */
  parsed<T>(key: string, expected: string, parse: (text: string) => T | undefined): T | undefined {
    const value = this.values[key];
    if (value === undefined) return undefined;
    if (value === null || value === '') return this.problem(key, 'has no value');
    if (typeof value === 'object') return this.problem(key, `expected ${expected}, not a list or mapping`);
    const text = String(value);
    return parse(text) ?? this.problem(key, `expected ${expected}, not "${text.slice(0, SHOWN_CHARS_MAX)}"`);
  }

  text(key: string): string | undefined {
    return this.parsed(key, 'a text without spaces at its ends', (text) =>
      isPadded(text) ? undefined : text,
    );
  }

  choice<const T extends string>(key: string, ...choices: readonly T[]): T | undefined {
    return this.parsed(key, choices.join(' or '), (text) =>
      choices.find((one) => one === text.toLowerCase()),
    );
  }

  duration(key: string, min: 0 | 1): number | undefined {
    const expected = `a ${min === 0 ? '' : 'positive '}whole number with the unit ms, s, m, h or d, for example 90s`;
    return this.parsed(key, expected, (text) => {
      const ms = /^0$|[a-z]$/.test(text) ? parseMs(text) : undefined;
      return ms !== undefined && ms >= min && Number.isSafeInteger(ms) ? ms : undefined;
    });
  }

  number(key: string, kind: 'whole number' | 'number', min: 0 | 1): number | undefined {
    return this.parsed(key, `a ${kind} from ${min} on`, (text) => {
      const value = /^\d+(\.\d+)?(e[+-]?\d+)?$/i.test(text) ? Number(text) : Number.NaN;
      const isOfKind = kind === 'number' || Number.isInteger(value);
      return isOfKind && value >= min && value <= WHOLE_MAX ? value : undefined;
    });
  }
}

/** The result is meaningless if a mistake was reported. The cluster checks ranges, expressions and time zones. */
export function readDeclaration(content: unknown, report: Report): Declaration {
  const keys = ['set', 'schedules'];
  const top = new Section(content, [], report, keys, keys);
  const set = top.text('set') ?? '';
  const { schedules = [] } = top.values;
  if (Array.isArray(schedules))
    return { set, schedules: schedules.map((one, i) => readSchedule(one, ['schedules', i], report)) };
  top.problem('schedules', 'expected a list of schedules, each with a name and a function');
  return { set, schedules: [] };
}

export function readSchedule(value: unknown, path: Path, report: Report): Complete<DeclaredSchedule> {
  const section = new Section(value, path, report, SCHEDULE_KEYS, ['name', 'function']);
  const timeZone = section.text('zone');
  const moment = (key: 'start' | 'end'): Date | undefined => {
    const time = section.parsed(
      key,
      'a day or a time, for example 2030-01-31 or 2030-01-31T12:00',
      parseTime,
    );
    if (time === undefined) return undefined;
    if (ambiguityOf(String(section.values[key])) !== undefined)
      return section.problem(key, 'has a day and a month that can be swapped: write YEAR-MONTH-DAY');
    return (
      momentIn(time, timeZone ?? 'UTC', key) ??
      section.problem('zone', 'is not a known time zone: expected an IANA name such as Europe/Berlin')
    );
  };
  const retry = {
    maxAttempts: section.number('attempts', 'whole number', 1),
    atMostOnce: section.choice('at-most-once', 'true', 'false') === 'true' || undefined,
    initialBackoffMs: section.duration('backoff', 1),
    maxBackoffMs: section.duration('backoff-max', 1),
    multiplier: section.number('backoff-multiplier', 'number', 1),
    jitter: section.number('backoff-jitter', 'number', 0),
  };
  if (retry.atMostOnce && retry.maxAttempts! > 1)
    section.problem('attempts', 'must be 1 or absent with at-most-once');
  const { payload } = section.values;
  if (payload === null) section.problem('payload', 'has no value');
  checkPayload(section, payload, 0);
  return {
    name: section.text('name') ?? '',
    function: section.text('function') ?? '',
    cron: section.parsed('cron', 'a cron expression', (text) => text),
    everyMs: section.duration('every', 1),
    timeZone,
    payload: payload as JsonValue | undefined,
    paused: section.choice('paused', 'true', 'false') === 'true',
    startAt: moment('start'),
    endAt: moment('end'),
    gap: section.choice('gap', ...SCHEDULE_CHOICES.gap),
    fold: section.choice('fold', ...SCHEDULE_CHOICES.fold),
    overlap: section.choice('overlap', ...SCHEDULE_CHOICES.overlap),
    jitterMs: section.duration('jitter', 0),
    catchUpMax: section.number('catch-up', 'whole number', 0),
    catchUpWindowMs: section.duration('catch-up-window', 1),
    key: section.text('key'),
    uniqueKey: section.text('unique'),
    priority: section.choice('priority', ...SCHEDULE_CHOICES.priority),
    retry: Object.values(retry).some((one) => one !== undefined) ? retry : undefined,
    runTimeoutMs: section.duration('run-timeout', 0),
    resultRetentionMs: section.duration('keep', 0),
    contentType: section.text('content-type'),
    metadata: readMeta(section),
  };
}

/** Reports a value that JSON would not pass on as it was written. Returns false after a mistake. */
function checkPayload(section: Section, value: unknown, depth: number): boolean {
  if (typeof value === 'number' && !(Math.abs(value) <= Number.MAX_SAFE_INTEGER)) {
    section.problem('payload', 'has a number that JSON cannot keep exactly: put it in quotes');
    return false;
  }
  if (typeof value !== 'object' || value === null) return true;
  if (depth < PAYLOAD_DEPTH_MAX)
    return Object.values(value).every((inner) => checkPayload(section, inner, depth + 1));
  section.problem('payload', `is nested more than ${PAYLOAD_DEPTH_MAX} levels deep`);
  return false;
}

function readMeta(section: Section): Record<string, string> | undefined {
  const { meta } = section.values;
  if (meta === undefined) return undefined;
  if (!isMapping(meta) || Object.values(meta).some((value) => typeof value === 'object'))
    return section.problem('meta', 'expected a mapping of names to texts');
  return Object.fromEntries(Object.entries(meta).map(([name, value]) => [name, String(value)]));
}
