import { GearmeshError } from '../../cluster/state/errors.js';
import { SETTING_BOUNDS } from '../../cluster/state/settings/setting-bounds.js';
import {
  GROUP_STATES,
  JOB_STATES,
  NUMERIC_DEFAULTS,
  type NumericDefault,
  STEP_NAME_BYTES_MAX,
} from '../../cluster/state/types.js';
import { isSignatureFilter } from '../../shared/base/text/other-errors.js';
import { parseBounded } from '../../shared/common/bounds.js';
import { isUlid } from '../../shared/common/ulid.js';
import { type Ask, isJson, LIMITS } from './protocol.js';
import { FUNCTION_SORTS, PRIORITIES, type Query, type ViewName } from './view-types.js';

/* Checks what a browser sends. Each function throws INVALID_FIELD with the name of the field and what was expected. */

interface Rule {
  readonly expected: string;
  readonly accepts: (value: unknown) => boolean;
  readonly isOptional?: boolean;
}
type Shape = Readonly<Record<string, Rule>>;

function number(min: number, max: number): Rule {
  return {
    expected: `a whole number from ${min} to ${max}`,
    accepts: (value) => typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max,
  };
}

function oneOf(values: readonly unknown[]): Rule {
  return { expected: `one of ${values.join(', ')}`, accepts: (value) => values.includes(value) };
}

function text(expected: string, accepts: (value: string) => boolean): Rule {
  return { expected, accepts: (value) => typeof value === 'string' && accepts(value) };
}

function optional(shape: Shape): Shape {
  return Object.fromEntries(
    Object.entries(shape).map(([field, rule]) => [field, { ...rule, isOptional: true }]),
  );
}

const TEXT = text(
  `a text of at most ${LIMITS.textLength} characters`,
  ({ length }) => length <= LIMITS.textLength,
);
const ULID = text('an id of 26 characters', isUlid);
const COUNT = number(0, Number.MAX_SAFE_INTEGER);
const BOOLEAN = oneOf([true, false]);
/** Up to the end of the year 9999. */
const TIME = number(0, 253_402_300_799_999);
const SIGNATURE = text(
  `the code of an error, a colon and its message, at most ${LIMITS.signatureLength} characters`,
  (value) => isSignatureFilter(value) && value.length <= LIMITS.signatureLength,
);
const ENTRY = text('name=value', (value) => value.indexOf('=') > 0 && value.length <= LIMITS.textLength);
const LIST = { namespace: TEXT, find: TEXT, from: number(0, LIMITS.from), rows: number(1, LIMITS.rows) };
const FUNCTION = { namespace: TEXT, function: TEXT };
const JOB = { namespace: TEXT, job: ULID };
const SCHEDULE = { namespace: TEXT, schedule: ULID };
const PART = { ...JOB, offset: COUNT };
const REPORT = { ...PART, ...optional({ attempt: COUNT, startedAt: COUNT }) };
const BULK = { lastJob: COUNT, index: COUNT, after: COUNT, changed: COUNT, skipped: COUNT };
// An empty id would select all jobs.
const GROUP = {
  namespace: TEXT,
  group: text('the id of a group', (value) => value !== '' && TEXT.accepts(value)),
};
const FAILURES = {
  ...FUNCTION,
  // An empty name would select all functions.
  function: text('the name of a function', (value) => value !== '' && TEXT.accepts(value)),
  signature: SIGNATURE,
  unacknowledged: BOOLEAN,
  since: TIME,
  ...BULK,
};

/** A default has the bounds of the setting that it replaces. No setting exists for the run timeout. */
function defaultRule(name: NumericDefault): Rule {
  const { min, max } = SETTING_BOUNDS[name === 'runTimeoutMs' ? 'maxBackoffMs' : name];
  const { expected, accepts } = number(min, max);
  return { expected, accepts: (value) => value === null || accepts(value), isOptional: true };
}

const QUERIES: Readonly<Record<ViewName, Shape>> = {
  status: {},
  overview: {},
  cluster: {},
  history: { range: oneOf(['5m', '1h', '24h']) },
  functions: optional({ ...LIST, sort: oneOf(FUNCTION_SORTS.flatMap((sort) => [sort, `-${sort}`])) }),
  function: FUNCTION,
  jobs: optional({
    ...LIST,
    function: TEXT,
    state: oneOf(JOB_STATES),
    error: TEXT,
    code: TEXT,
    signature: SIGNATURE,
    unacknowledged: BOOLEAN,
    key: TEXT,
    group: TEXT,
    countsAsFailed: BOOLEAN,
    inBackoff: BOOLEAN,
    unfinished: BOOLEAN,
    previews: BOOLEAN,
    meta: ENTRY,
    since: COUNT,
    until: COUNT,
  }),
  failures: optional({ ...LIST, function: TEXT, job: ULID }),
  job: { job: TEXT, ...optional({ namespace: TEXT, stepsBefore: COUNT }) },
  groups: optional({ ...LIST, state: oneOf(GROUP_STATES), parent: TEXT }),
  group: GROUP,
  workers: optional({ ...LIST, function: TEXT }),
  schedules: optional({ ...LIST, function: TEXT }),
};

const ASKS: Readonly<Record<Ask['do'], Shape>> = {
  retry: JOB,
  cancel: JOB,
  delete: JOB,
  acknowledge: JOB,
  'run-now': JOB,
  update: { ...JOB, revision: COUNT, ...optional({ priority: oneOf(PRIORITIES), runAt: TIME }) },
  'update-payload': { ...JOB, revision: COUNT, text: text('a text', () => true) },
  signal: {
    ...JOB,
    name: text(
      'the name of a signal',
      (name) => /^\P{Cc}+$/u.test(name) && Buffer.byteLength(name) <= STEP_NAME_BYTES_MAX,
    ),
    text: text('JSON', (value) => value === '' || isJson(value)),
  },
  'retry-failures': FAILURES,
  'acknowledge-failures': FAILURES,
  'delete-failures': FAILURES,
  'retry-members': { ...GROUP, ...BULK },
  'cancel-group': GROUP,
  'wind-down-group': GROUP,
  'end-backoff': { namespace: TEXT, ...optional({ function: TEXT }), ...BULK },
  defaults: { ...FUNCTION, ...Object.fromEntries(NUMERIC_DEFAULTS.map((name) => [name, defaultRule(name)])) },
  pause: FUNCTION,
  resume: FUNCTION,
  purge: FUNCTION,
  drop: FUNCTION,
  'pause-schedule': SCHEDULE,
  'resume-schedule': SCHEDULE,
  'trigger-schedule': SCHEDULE,
  'delete-schedule': SCHEDULE,
  'drain-worker': { namespace: TEXT, name: TEXT },
  'resume-worker': { namespace: TEXT, name: TEXT },
  transfer: { to: TEXT },
  payload: PART,
  result: PART,
  checkpoint: PART,
  step: { ...PART, position: COUNT, startedAt: COUNT },
  stack: REPORT,
  log: REPORT,
};

export function invalid(field: string, expected: string): GearmeshError {
  return new GearmeshError('INVALID_FIELD', { message: `${field}: expected ${expected}` });
}

/** Returns the fields of the shape in its order, so that equal queries have the same JSON. */
function read<Result>(body: unknown, shape: Shape): Result {
  const fields: Record<string, unknown> = {};
  for (const [field, { accepts, expected, isOptional }] of Object.entries(shape)) {
    const value = (body as Record<string, unknown> | null)?.[field];
    if (value === undefined && isOptional === true) continue;
    if (!accepts(value)) throw invalid(field, expected);
    fields[field] = value;
  }
  return fields as Result;
}

function readVariant<Result>(body: unknown, tag: string, shapes: Readonly<Record<string, Shape>>): Result {
  const head = { [tag]: oneOf(Object.keys(shapes)) };
  return read(body, { ...head, ...shapes[read<Record<string, string>>(body, head)[tag]!] });
}

/** Returns the name and the value of the only member of a message. */
export function readMessage(json: string): [string, unknown] {
  let message: unknown = null;
  try {
    message = parseBounded(json);
  } catch {
    throw invalid('message', 'JSON');
  }
  const members = typeof message === 'object' && message !== null ? Object.entries(message) : [];
  if (members.length !== 1) throw invalid('message', 'an object with one member');
  return members[0]!;
}

export function readHello(body: unknown): { readonly protocol: number; readonly token?: string } {
  return read(body, { protocol: COUNT, ...optional({ token: text('a text', () => true) }) });
}

export function readId(body: unknown): number {
  return read<{ id: number }>(body, { id: COUNT }).id;
}

export function readQuery(body: unknown): Query {
  return readVariant(body, 'view', QUERIES);
}

export function readAsk(body: unknown): Ask {
  return readVariant(body, 'do', ASKS);
}
