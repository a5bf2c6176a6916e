/** Finds options that a call does not have. JavaScript has no compiler for that, and an ignored `delay` runs a job at once. */
import { isDate } from 'node:util/types';
import { suggestion } from '../common/similar.js';
import { GearmeshError } from './errors.js';
import type { JobRules } from './rule-types.js';
import type { SecurityOptions } from './security-options.js';
import type { CallOptions, CancelOptions, JobOptions, ReadOptions, RetryPolicy } from './types.js';

/**
 * All fields of an object of options; the compiler reports a missing one. `true` permits any value, an array lists the permitted
 * texts, and an object lists the fields of a nested object. A `condition` narrows a selection: it may be absent, but not empty,
 * because a variable without a value would select everything.
 */
export type Known<Options> = {
  readonly [Name in keyof Required<Options>]: true | 'condition' | KnownValue<NonNullable<Options[Name]>>;
};
type KnownValue<Value> = [Value] extends [string] ? readonly Value[] : Flat<Value>;
type Flat<Options> = { readonly [Name in keyof Required<Options>]: true };

export const CALL_OPTIONS: Known<CallOptions> = { signal: true, timeoutMs: true };
export const CANCEL_OPTIONS: Known<CancelOptions> = { ...CALL_OPTIONS, reason: true, graceMs: true };
export const READ_OPTIONS: Known<ReadOptions> = {
  ...CALL_OPTIONS,
  consistency: ['linearizable', 'eventual'],
  minRevision: true,
};
export const VIEWS = ['basic', 'full'] as const;
export const TRANSPORTS = ['auto', 'grpc'] as const;
export const ENDPOINT_ORDERS = ['listed', 'random', 'leader'] as const;
/** `TlsSettings` rejects unknown fields of `tls`. */
export const SECURITY_OPTIONS: Known<SecurityOptions> = { tls: true, token: true, credentials: true };
export const RETRY_OPTIONS: Flat<RetryPolicy> = {
  maxAttempts: true,
  atMostOnce: true,
  initialBackoffMs: true,
  maxBackoffMs: true,
  multiplier: true,
  jitter: true,
};
/** The options of a job that the jobs of a schedule have too. */
export const TEMPLATE_OPTIONS: Known<
  Omit<JobOptions, 'runAt' | 'delayMs' | 'startDeadline' | keyof JobRules>
> = {
  id: true,
  contentType: true,
  metadata: true,
  priority: true,
  uniqueKey: true,
  key: true,
  retry: RETRY_OPTIONS,
  runTimeoutMs: true,
  resultRetentionMs: true,
  traceparent: true,
  cost: true,
};
/** `job-rules.ts` rejects unknown fields inside these options. */
export const RULE_OPTIONS: Known<JobRules> = {
  debounce: true,
  throttle: true,
  idempotencyKey: true,
  unique: true,
  groupId: true,
  after: true,
};
export const JOB_OPTIONS: Known<JobOptions> = {
  ...TEMPLATE_OPTIONS,
  ...RULE_OPTIONS,
  runAt: true,
  delayMs: true,
  startDeadline: true,
};

/** Our options, each with the names that BullMQ and similar libraries use for its purpose. */
const OTHER_NAMES: Readonly<Record<string, readonly string[]>> = {
  maxAttempts: ['attempts', 'retries', 'maxRetries', 'retryLimit'],
  initialBackoffMs: ['backoff', 'retryDelay', 'delay'],
  delayMs: ['startAfter'],
  id: ['jobId'],
  uniqueKey: ['deduplication', 'singletonKey', 'jobKey'],
  after: ['dependsOn', 'parent', 'parents'],
  key: ['group'],
  resultRetentionMs: ['removeOnComplete', 'removeOnFail'],
  startDeadline: ['ttl', 'deadline', 'expiresAt'],
  metadata: ['headers', 'meta'],
  function: ['name', 'fn', 'queue', 'functions'],
  payload: ['data', 'body'],
  endpoints: ['connection', 'host', 'port', 'url', 'servers', 'address'],
  namespace: ['prefix'],
  blockedMsMax: ['lockDuration', 'stalledInterval'],
  afterMs: ['delay', 'delayMs'],
  cron: ['pattern'],
  timeZone: ['tz'],
  startAt: ['startDate'],
  endAt: ['endDate'],
  pageSize: ['limit'],
};
/** Options of other libraries whose purpose is not served by an option here. */
const ADVICE: Readonly<Record<string, string>> = {
  repeat: 'use client.schedules.create',
  limiter: 'use client.queues.limit',
  opts: 'put the options next to function and payload',
};

type Fields = { readonly [name: string]: true | 'condition' | readonly unknown[] | Fields };

/** Throws TypeError for an unknown field, even if its value is undefined, and for an empty condition. `name` is that of the argument. */
export function rejectUnknown<Options>(name: string, options: Options, known: Known<NoInfer<Options>>): void {
  const problem = problemOf(name, options, known as Fields);
  if (problem !== null) throw new TypeError(problem);
}

/** As `rejectUnknown`, for a call of the client. Throws INVALID_FIELD. */
export function checkOptions<Options>(
  options: Options,
  known: Known<NoInfer<Options>>,
  name = 'options',
): void {
  const problem = problemOf(name, options, known as Fields);
  if (problem !== null) throw new GearmeshError('INVALID_ARGUMENT', 'INVALID_FIELD', problem);
}

/** Describes the first wrong field; null if there is none. */
function problemOf(path: string, options: unknown, known: Fields): string | null {
  if (typeof options !== 'object' || options === null)
    return `${path}: expected an object with any of ${Object.keys(known).join(', ')}`;
  for (const name of Object.keys(options)) {
    const rule = Object.hasOwn(known, name) ? known[name] : undefined;
    if (rule === true) continue;
    const value = (options as Record<string, unknown>)[name];
    const field = `${path}.${name}`;
    if (rule === undefined) return `${field}: unknown field${hint(name, known)}`;
    if (rule === 'condition') {
      if (isEmpty(value)) return `${field} has no value: omit it to select any value`;
    } else if (value !== undefined && value !== null) {
      if (Array.isArray(rule) && !rule.includes(value)) return `${field}: expected ${rule.join(' or ')}`;
      const problem = Array.isArray(rule) ? null : problemOf(field, value, rule as Fields);
      if (problem !== null) return problem;
    }
  }
  return null;
}

function isEmpty(value: unknown): boolean {
  if (value === undefined || value === null || value === '') return true;
  return typeof value === 'object' && !isDate(value) && Object.keys(value).length === 0;
}

/** Returns the end of the message about an unknown name: the option that was probably meant, or else all options. */
function hint(wrong: string, known: Fields): string {
  const names = Object.keys(known);
  const nested = Object.entries(known).flatMap(([name, rule]) =>
    typeof rule !== 'object' || Array.isArray(rule)
      ? []
      : Object.keys(rule).map((inner) => `${name}.${inner}`),
  );
  const meant = [...names, ...nested].find((path) => {
    const name = path.slice(path.indexOf('.') + 1);
    return stem(name) === stem(wrong) || OTHER_NAMES[name]?.includes(wrong);
  });
  // The time limit of a call is easily taken for that of the job.
  if (meant === 'timeoutMs' && 'runTimeoutMs' in known)
    return ': did you mean runTimeoutMs (for an attempt) or timeoutMs (for this call)?';
  if (wrong === 'jobId' && 'idempotencyKey' in known)
    return ': did you mean idempotencyKey (for any text) or id (for a ULID)?';
  if (wrong === 'group' && 'groupId' in known)
    return ': did you mean groupId (for a group) or key (for a tenant)?';
  if (meant !== undefined) return `: did you mean ${meant}?`;
  if (Object.hasOwn(ADVICE, wrong)) return `: ${ADVICE[wrong]}`;
  return suggestion(wrong, names, Math.min(3, wrong.length >> 1)) || `; expected ${names.join(', ')}`;
}

/** Removes spelling and unit from a name: `run_timeout` and `runTimeoutMs` have the same stem. */
function stem(name: string): string {
  return name
    .toLowerCase()
    .replace(/[-_]/g, '')
    .replace(/(ms|millis|seconds)$/, '');
}
