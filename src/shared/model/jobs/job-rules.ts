/**
 * Converts the options that relate a job to other jobs. All functions throw TypeError or RangeError with the name of the option.
 * A missing or empty value is an error, because the job would run without its rule.
 */

import {
  ConditionState,
  type After as WireAfter,
  On as WireOn,
} from '../../../../proto/gen/gearmesh/v1/common.js';
import { type JobSpec, type Unique, UniqueScope } from '../../../../proto/gen/gearmesh/v1/job.js';
import type { Exhaustive } from '../../common/fields.js';
import { isUlid } from '../../common/ulid.js';
import { type Known, RULE_OPTIONS, rejectUnknown } from '../known-options.js';
import type { After, JobRules, On, UniqueOptions } from '../rule-types.js';
import type { JobOptions } from '../types.js';
import { ONS, toDuration } from './convert.js';

const IDEMPOTENCY_MS = 24 * 3_600_000;
const UNIQUE: Known<UniqueOptions> = {
  scope: ['live', 'waiting'],
  replace: true,
  maxDelayMs: true,
  windowMs: true,
  fromEnd: true,
};

/** Returns the submission with the rules of its options. */
export function withRules(spec: JobSpec, o: JobOptions): JobSpec {
  o satisfies Exhaustive<JobRules, keyof JobSpec, 'debounce' | 'throttle' | 'idempotencyKey'>;
  const hasUnique =
    o.debounce !== undefined || o.throttle !== undefined || o.unique !== undefined || 'idempotencyKey' in o;
  if (!hasUnique && !('groupId' in o) && !('after' in o)) return spec;
  const ruled: JobSpec = {
    ...spec,
    ...(hasUnique && toUniqueness(o)),
    groupId: 'groupId' in o ? requiredText('groupId', o.groupId) : '',
    after: 'after' in o ? eachCondition(o.after!, toAfter) : [],
  };
  if (ruled.after.length > 0 && ruled.unique?.scope === UniqueScope.WAITING)
    throw conflict(o.debounce === undefined ? "unique.scope 'waiting'" : 'debounce', 'after');
  return ruled;
}

/** Throws if the options of a schedule contain a rule. */
export function rejectRules(options: object): void {
  const name = Object.keys(RULE_OPTIONS).find((one) => (options as JobRules)[one as 'after'] !== undefined);
  if (name !== undefined) throw new TypeError(`${name}: the jobs of a schedule cannot have this option`);
}

function toUniqueness(o: JobOptions): Partial<JobSpec> {
  const { debounce, throttle, unique } = o;
  const [first, second] = [
    debounce !== undefined && 'debounce',
    throttle !== undefined && 'throttle',
    'idempotencyKey' in o && 'idempotencyKey',
    unique !== undefined ? 'unique' : Boolean(o.uniqueKey) && 'uniqueKey',
  ].filter((name) => name !== false);
  if (second !== undefined) throw conflict(first!, second);
  if (unique !== undefined) {
    rejectUnknown('unique', unique, UNIQUE);
    for (const name of ['maxDelayMs', 'windowMs'] as const)
      if (name in unique) milliseconds(`unique.${name}`, unique[name], name === 'windowMs' ? 1 : 0);
    return { uniqueKey: requiredText('uniqueKey', o.uniqueKey), unique: toUnique(unique) };
  }
  if (throttle !== undefined) {
    rejectUnknown('throttle', throttle, { key: true, ms: true });
    const uniqueKey = requiredText('throttle.key', throttle.key);
    return { uniqueKey, unique: toUnique({ windowMs: milliseconds('throttle.ms', throttle.ms, 1) }) };
  }
  if (debounce === undefined) {
    const uniqueKey = requiredText('idempotencyKey', o.idempotencyKey);
    return { uniqueKey, unique: toUnique({ windowMs: IDEMPOTENCY_MS }) };
  }
  rejectUnknown('debounce', debounce, { key: true, ms: true, maxMs: true });
  for (const name of ['delayMs', 'runAt'] as const)
    if (o[name] !== undefined) throw conflict('debounce', name);
  const { key, ms, maxMs } = debounce;
  return {
    uniqueKey: requiredText('debounce.key', key),
    delay: toDuration(milliseconds('debounce.ms', ms, 0)),
    unique: toUnique({
      scope: 'waiting',
      replace: true,
      maxDelayMs: maxMs === undefined ? undefined : milliseconds('debounce.maxMs', maxMs, ms),
    }),
  };
}

function toUnique(unique: UniqueOptions): Unique {
  return {
    scope: unique.scope === 'waiting' ? UniqueScope.WAITING : UniqueScope.LIVE,
    replace: flag('unique.replace', unique.replace),
    maxDelay: toDuration(unique.maxDelayMs),
    window: toDuration(unique.windowMs),
    fromEnd: flag('unique.fromEnd', unique.fromEnd),
  };
}

/** Converts one condition or a list. `convert` gets the name of each for its errors. */
export function eachCondition<T, R>(after: T | readonly T[], convert: (field: string, one: T) => R): R[] {
  if (!Array.isArray(after)) return [convert('after', after as T)];
  return Array.from(after as T[], (one, i) => convert(`after[${i}]`, one));
}

function toAfter(field: string, after: After): WireAfter {
  if (typeof after !== 'object' || after === null) return wireAfter({ jobId: jobId(field, after) });
  const given: { jobId?: string; groupId?: string; on?: On } = after;
  rejectUnknown(field, given, { jobId: true, groupId: true, on: ONS });
  if ('jobId' in given === 'groupId' in given)
    throw new TypeError(`${field}: expected either jobId or groupId`);
  if ('jobId' in given) return wireAfter({ jobId: jobId(`${field}.jobId`, given.jobId) }, given.on);
  return wireAfter({ groupId: requiredText(`${field}.groupId`, given.groupId) }, given.on);
}

export function wireAfter(id: { jobId: string } | { groupId: string }, on?: On): WireAfter {
  const wireOn = (WireOn.SUCCEEDED + ONS.indexOf(on ?? 'succeeded')) as WireOn;
  return { jobId: '', groupId: '', ...id, on: wireOn, state: ConditionState.UNSPECIFIED };
}

function jobId(field: string, id: unknown): string {
  if (typeof id === 'string' && isUlid(id)) return id;
  throw new TypeError(`${field}: expected the id of a job, not ${shown(id)}; for a group, pass { groupId }`);
}

export function requiredText(field: string, value: unknown): string {
  if (typeof value === 'string' && value !== '') return value;
  throw new TypeError(`${field}: expected a string that is not empty, not ${shown(value)}`);
}

export function flag(field: string, value: unknown = false): boolean {
  if (typeof value === 'boolean') return value;
  throw new TypeError(`${field}: expected true or false, not ${shown(value)}`);
}

export function milliseconds(field: string, ms: unknown, min: number): number {
  if (typeof ms === 'number' && ms >= min && ms <= Number.MAX_SAFE_INTEGER) return ms;
  throw new RangeError(`${field}: expected a number of milliseconds, at least ${min}, not ${shown(ms)}`);
}

function conflict(first: string, second: string): TypeError {
  return new TypeError(`${first} cannot be combined with ${second}`);
}

function shown(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value.slice(0, 40));
  return value === null || !['object', 'function'].includes(typeof value) ? String(value) : 'an object';
}
