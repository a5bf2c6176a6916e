/** Turns the lines of a file into jobs. */
import { JOB_STATES } from '../../../cluster/state/types.js';
import type { JobOptions, JobState } from '../../../sdk/client/index.js';
import { IMPORT_KEY_PREFIX } from '../../../shared/base/text/import-key.js';
import { parseBounded } from '../../../shared/common/bounds.js';
import type { Complete } from '../../../shared/common/fields.js';
import { JSON_TYPE, parseJson } from '../../../shared/model/payload.js';
import { CliError } from '../cli-error.js';
import { isUnedited, memberText, roundedInteger, unescaped } from './json-text.js';

/** A line that describes no valid job. The message begins with the field, if there is one. */
export class BadLine extends Error {}

export interface LineJob {
  readonly function: string;
  readonly payload: Buffer;
  readonly options: JobOptions;
  /** Id of the exported job; '': none. */
  readonly origin: string;
}

export interface LineFormat {
  /** Returns null for a line that is not selected. Throws BadLine. */
  parse(text: string): LineJob | null;
  /** Throws CliError if lines are missing. */
  checkEnd?(): void;
}

type Fields = Readonly<Record<string, unknown>>;

const ATTEMPTS_MAX = 10_000;
const PRIORITIES = ['high', 'normal', 'low'] as const;
const RETRY_FIELDS = new Set(['initial_backoff_ms', 'max_backoff_ms', 'multiplier', 'jitter']);
/** The fields that an import reads, and then those of an export that it ignores. */
const FIELDS = new Set(
  `id function state priority unique_key key group_id after journal checkpoint attempt max_attempts at_most_once retry run_timeout_ms
  start_deadline result_retention_ms due_at metadata traceparent content_type payload payload_exact payload_base64 payload_sha256
  payload_size
  namespace schedule_id nominal_at held place foreground lease_token lease_ends_at created_at started_at finished_at progress
  cancel_requested cancel_reason error error_signature unacknowledged attempts earlier_attempts snoozes log result_content_type
  result_size result result_exact result_base64 result_sha256 data_count gearman_handle revision export_total cursor`.split(
    /\s+/,
  ),
);
const TIES = [
  ['journal', 'steps or signals'],
  ['checkpoint', 'a checkpoint'],
  ['group_id', 'a group'],
  ['after', 'conditions'],
] as const;
const TIME = /^(\d{4}-\d\d-\d\d)[T ]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:?\d\d)$/;

/** Each line is the payload of a job with these options. */
export function payloadLines(fn: string, given: JobOptions): LineFormat {
  const options = { ...given, contentType: given.contentType ?? JSON_TYPE };
  const isJson = /[/+]json\s*(;|$)/i.test(options.contentType);
  return {
    parse(text) {
      if (isJson) jsonOf(text, '; for lines of text, pass --content-type text/plain');
      else if (text.includes('\r'))
        throw new BadLine('has a carriage return within it; lines must end with LF or CRLF');
      return { function: fn, payload: Buffer.from(text), options, origin: '' };
    },
  };
}

/** Each line is an object with the fields of an export. `fn` replaces its function. With `isPartial`, lines of an export may be missing. */
export function exportedLines(
  fn: string | undefined,
  states: readonly JobState[],
  isPartial: boolean,
): LineFormat {
  /** Numbers of all lines, of those from exports, and of those that the exports have written. */
  let [lines, exported, written] = [0, 0, 0];
  return {
    parse(text) {
      const line = jsonOf(text, '; each job must be one line, as from "jq -c"');
      if (!isObject(line))
        throw new BadLine(
          `is not a JSON object${Array.isArray(line) ? "; split an array with jq -c '.[]'" : ''}`,
        );
      rejectUnknown(line, FIELDS, '');
      lines++;
      exported += Number('export_total' in line);
      written += numberOf(line, 'export_total') ?? 0;
      const state = choice(line, 'state', JOB_STATES);
      if (state !== undefined && !states.includes(state)) return null;
      for (const [name, what] of TIES)
        if (name === 'checkpoint' ? line[name] : (line[name] as string | null)?.length)
          throw new BadLine(`${name}: an import cannot copy ${what}; remove the line, or that field`);
      const name = fn ?? textOf(line, 'function');
      if (!name) throw new BadLine('function: is missing; add it, or pass --function');
      const { payload, type } = payloadOf(line, text);
      return {
        function: name,
        payload,
        options: optionsOf(line, type, state),
        origin: textOf(line, 'id') ?? '',
      };
    },
    checkEnd() {
      if (isPartial || (lines > 0 && exported === written)) return;
      const problem =
        lines === 0
          ? 'is empty, as after an export that has failed'
          : exported > written
            ? 'lacks the last line of its export'
            : `has ${exported} of the ${written} lines of its export`;
      throw new CliError(
        'USAGE',
        `the input ${problem}; nothing was imported`,
        'if you intend that, pass --partial',
      );
    },
  };
}

function optionsOf(
  line: Fields,
  type: string,
  state: JobState | undefined,
): Complete<
  JobOptions,
  'id' | 'delayMs' | 'cost' | 'unique' | 'debounce' | 'throttle' | 'idempotencyKey' | 'groupId' | 'after'
> {
  const retry = field(line, 'retry', isObject, 'an object') ?? {};
  rejectUnknown(retry, RETRY_FIELDS, 'retry.');
  const uniqueKey = textOf(line, 'unique_key');
  const atMostOnce = field(line, 'at_most_once', (one) => typeof one === 'boolean', 'true or false');
  const attempts = numberOf(line, 'max_attempts');
  if (attempts !== undefined && !(Number.isInteger(attempts) && attempts > 0))
    throw new BadLine('max_attempts: expected a whole number above 0');
  const policy = {
    atMostOnce: atMostOnce || undefined,
    // The defaults of a function, and the Gearman port, allow more attempts than a submission.
    maxAttempts: attempts && Math.min(attempts, ATTEMPTS_MAX),
    initialBackoffMs: numberOf(retry, 'initial_backoff_ms', 'retry.') || undefined,
    maxBackoffMs: numberOf(retry, 'max_backoff_ms', 'retry.') || undefined,
    multiplier: numberOf(retry, 'multiplier', 'retry.'),
    jitter: numberOf(retry, 'jitter', 'retry.'),
  };
  // As for a retry, the deadline does not apply to a job that has started or ended.
  const isFresh = !line.attempt && (state === undefined || state === 'scheduled' || state === 'queued');
  const isTexts = (one: unknown): one is Record<string, string> =>
    isObject(one) && Object.values(one).every((value) => typeof value === 'string');
  return {
    contentType: textOf(line, 'content_type') ?? type,
    priority: choice(line, 'priority', PRIORITIES),
    key: textOf(line, 'key'),
    uniqueKey: uniqueKey?.startsWith(IMPORT_KEY_PREFIX) ? undefined : uniqueKey,
    metadata: field(line, 'metadata', isTexts, 'an object whose values are strings'),
    traceparent: textOf(line, 'traceparent'),
    retry: Object.values(policy).some((one) => one !== undefined) ? policy : undefined,
    runTimeoutMs: numberOf(line, 'run_timeout_ms'),
    resultRetentionMs: numberOf(line, 'result_retention_ms'),
    runAt: timeOf(line, 'due_at'),
    startDeadline: isFresh ? timeOf(line, 'start_deadline') : undefined,
  };
}

/** `type` is the content type of a line without one. */
function payloadOf(line: Fields, text: string): { payload: Buffer; type: string } {
  const { payload } = line;
  const base64 = textOf(line, 'payload_base64');
  if (base64 !== undefined) {
    if ((payload ?? null) !== null) throw new BadLine('payload_base64: cannot be combined with payload');
    const bytes = Buffer.from(base64, 'base64');
    if (bytes.toString('base64') !== base64)
      throw new BadLine('payload_base64: expected base 64 with padding');
    return { payload: bytes, type: 'application/octet-stream' };
  }
  if (payload === undefined) {
    if (line.payload_size || line.payload_sha256 || line.payload_exact)
      throw new BadLine('payload: is missing, although the job has one; "gearmesh jobs export" writes it');
    return { payload: Buffer.alloc(0), type: '' };
  }
  if (typeof payload === 'string') {
    if (/\p{Cs}/u.test(payload)) throw new BadLine('payload: contains half of a character');
    return { payload: Buffer.from(payload), type: 'text/plain; charset=utf-8' };
  }
  const json = unescaped(memberText(text, 'payload')!);
  const exact = textOf(line, 'payload_exact');
  if (exact === undefined) return { payload: Buffer.from(json), type: JSON_TYPE };
  jsonOf(exact, '', 'payload_exact: ');
  if (isUnedited(json, exact)) return { payload: Buffer.from(exact), type: JSON_TYPE };
  if (roundedInteger(json, exact) !== undefined)
    throw new BadLine(
      'payload: the edit has rounded a large integer; use jq 1.7 or later, or remove payload_exact to accept that',
    );
  return { payload: Buffer.from(json), type: JSON_TYPE };
}

function jsonOf(text: string, advice: string, subject = ''): unknown {
  try {
    return parseBounded(text, parseJson);
  } catch (error) {
    if (error instanceof RangeError) throw new BadLine(subject + error.message);
    throw new BadLine(
      `${subject}is not JSON (${(error as Error).message.replace(/ \(line .*/, '')})${advice}`,
    );
  }
}

function isObject(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

function rejectUnknown(fields: Fields, known: ReadonlySet<string>, path: string): void {
  for (const name in fields)
    if (!known.has(name))
      throw new BadLine(
        `${path}${name.slice(0, 60)}: is not a field of a job${path ? '' : '; if each line is a payload, use "gearmesh submit --lines"'}`,
      );
}

/** Returns undefined for a field that is absent or null. */
function field<T>(
  fields: Fields,
  name: string,
  isValid: (value: unknown) => value is T,
  expected: string,
  path = '',
): T | undefined {
  const value = fields[name] ?? undefined;
  if (value === undefined || isValid(value)) return value;
  throw new BadLine(`${path}${name}: expected ${expected}`);
}

function textOf(fields: Fields, name: string): string | undefined {
  return field(fields, name, (one) => typeof one === 'string', 'a string');
}

function numberOf(fields: Fields, name: string, path = ''): number | undefined {
  const isValid = (one: unknown): one is number => Number.isFinite(one) && (one as number) >= 0;
  return field(fields, name, isValid, 'a number that is not negative', path);
}

function choice<T extends string>(fields: Fields, name: string, values: readonly T[]): T | undefined {
  return field(fields, name, (one): one is T => values.includes(one as T), `one of ${values.join(', ')}`);
}

function timeOf(fields: Fields, name: string): Date | undefined {
  // `Date` would turn February 30 into a day of March.
  const isValid = (one: unknown): one is string => {
    const day = typeof one === 'string' && !Number.isNaN(Date.parse(one)) ? TIME.exec(one)?.[1] : undefined;
    return day !== undefined && new Date(day).toISOString().startsWith(day);
  };
  const text = field(fields, name, isValid, 'a time with a zone, such as 2030-01-31T12:00:00Z');
  return text === undefined ? undefined : new Date(text);
}
