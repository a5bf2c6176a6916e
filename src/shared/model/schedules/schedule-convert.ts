import { isDate } from 'node:util/types';
import { JobSpec } from '../../../../proto/gen/gearmesh/v1/job.js';
import {
  Fold,
  Gap,
  Overlap,
  type Calendar as WireCalendar,
  type DeclaredSchedule as WireDeclared,
  type Schedule as WireSchedule,
  type Timing as WireTiming,
} from '../../../../proto/gen/gearmesh/v1/schedule.js';
import type { Exhaustive } from '../../common/fields.js';
import {
  fromDuration,
  fromRetry,
  fromTemplate,
  fromTimestamp,
  toCount,
  toDuration,
  toSpec,
  toTimestamp,
} from '../jobs/convert.js';
import type { JobDefinition } from '../jobs/definition.js';
import { fallbackRetry, unchosen } from '../jobs/fallback-retry.js';
import { templateOf } from '../jobs/prepare.js';
import { andThen, type Eventual, located, mapAll } from '../jobs/schema.js';
import { type Known, RETRY_OPTIONS, rejectUnknown } from '../known-options.js';
import { ownPayload } from '../payload.js';
import type { CallOptions, JobOptions, RetryPolicy } from '../types.js';
import type {
  Calendar,
  ChangesOf,
  DeclaredSchedule,
  ScheduleChanges,
  ScheduleInfo,
  ScheduleOptions,
  Timing,
} from './schedule-types.js';
import { weekday } from './weekday.js';

const TIMING: Known<Timing> = {
  cron: true,
  everyMs: true,
  timeZone: true,
  gap: true,
  fold: true,
  jitterMs: true,
  startAt: true,
  endAt: true,
  overlap: true,
  catchUpMax: true,
  catchUpWindowMs: true,
};
const TIMING_FIELDS = Object.keys(TIMING);
const JOB_CHANGES: Known<ScheduleChanges['job'] & object> = {
  contentType: true,
  metadata: true,
  priority: true,
  key: true,
  retry: RETRY_OPTIONS,
  runTimeoutMs: true,
  resultRetentionMs: true,
  traceparent: true,
  cost: true,
};
const DECLARED: Known<DeclaredSchedule<string | JobDefinition>> = {
  name: true,
  function: true,
  payload: true,
  ...TIMING,
  paused: true,
  contentType: true,
  metadata: true,
  priority: true,
  key: true,
  uniqueKey: true,
  retry: RETRY_OPTIONS,
  runTimeoutMs: true,
  resultRetentionMs: true,
};
/** The options of a single schedule that the job of a declared one lacks. */
type NotDeclared = 'id' | 'traceparent' | 'cost' | 'paused' | keyof CallOptions;
export const CALENDAR: Known<Calendar> = {
  minute: true,
  hour: true,
  dayOfMonth: true,
  month: true,
  dayOfWeek: true,
};

/**
 * True unless the value is a calendar. A value with only unknown fields counts as an invalid timing, because as a calendar it
 * would match every minute.
 */
export function isTiming(times: Calendar | Timing): times is Timing {
  if (typeof times !== 'object' || times === null || TIMING_FIELDS.some((field) => field in times))
    return true;
  return Object.keys(times).length > 0 && !Object.keys(CALENDAR).some((field) => field in times);
}

/** Encodes a timing. Throws TypeError or RangeError for values that cannot be encoded; the server checks the rest. */
export function toTiming(timing: Timing): WireTiming {
  rejectUnknown('timing', timing, TIMING);
  return {
    cron: timing.cron ?? '',
    every: toDuration(timing.everyMs),
    timeZone: timing.timeZone ?? '',
    gap: choice('gap', timing.gap ?? 'run-after', { 'run-after': Gap.RUN_AFTER, skip: Gap.SKIP }),
    fold: choice('fold', timing.fold ?? 'first', { first: Fold.FIRST, both: Fold.BOTH }),
    jitter: toDuration(timing.jitterMs),
    startAt: toTimestamp('timing.startAt', timing.startAt),
    endAt: toTimestamp('timing.endAt', timing.endAt),
    overlap: choice('overlap', timing.overlap ?? 'allow', {
      allow: Overlap.ALLOW,
      skip: Overlap.SKIP,
      replace: Overlap.REPLACE,
    }),
    catchUpMax: toCount('timing.catchUpMax', timing.catchUpMax),
    catchUpWindow: toDuration(timing.catchUpWindowMs),
  };
}

/**
 * Encodes the schedules of a set. Throws like `toTiming`, with the position of the schedule. Returns a promise only if a definition
 * has an asynchronous schema.
 */
export function toDeclared(schedules: readonly DeclaredSchedule[]): WireDeclared[];
export function toDeclared(
  schedules: readonly DeclaredSchedule<string | JobDefinition>[],
): Eventual<WireDeclared[]>;
export function toDeclared(
  schedules: readonly DeclaredSchedule<string | JobDefinition>[],
): Eventual<WireDeclared[]> {
  if (!Array.isArray(schedules)) throw new TypeError('schedules: expected an array');
  return mapAll(schedules, (schedule: DeclaredSchedule<string | JobDefinition>, position) => {
    const path = `schedules[${position}]`;
    rejectUnknown(path, schedule, DECLARED);
    const { name, function: fn, payload, paused = false, ...rest } = schedule;
    rest satisfies Exhaustive<ScheduleOptions, keyof typeof rest, NotDeclared>;
    if (typeof name !== 'string') throw new TypeError(`${path}.name: expected a string`);
    if (typeof paused !== 'boolean') throw new TypeError(`${path}.paused: expected true or false`);
    return located(path, () => {
      const timing = toTiming(Object.fromEntries(Object.entries(rest).filter(([field]) => field in TIMING)));
      return andThen(templateOf(fn, payload, rest, 'schedule'), (job) => ({
        name,
        paused,
        timing,
        job,
      }));
    });
  });
}

/** Throws TypeError for a field of a timing among the options of a schedule, where it would have no effect. */
export function rejectTimingFields(options: object): void {
  const field = TIMING_FIELDS.find((one) => one in options);
  if (field !== undefined) throw new TypeError(`options.${field}: belongs to the timing, the first argument`);
}

function choice<T>(field: string, name: string, values: Readonly<Record<string, T>>): T {
  if (Object.hasOwn(values, name)) return values[name]!;
  throw new RangeError(`timing.${field}: expected ${Object.keys(values).join(' or ')}, not '${name}'`);
}

function fromTiming(timing: WireTiming): Timing {
  return {
    cron: timing.cron || undefined,
    everyMs: fromDuration(timing.every),
    timeZone: timing.timeZone,
    gap: timing.gap === Gap.SKIP ? 'skip' : 'run-after',
    fold: timing.fold === Fold.BOTH ? 'both' : 'first',
    jitterMs: fromDuration(timing.jitter) ?? 0,
    startAt: fromTimestamp(timing.startAt),
    endAt: fromTimestamp(timing.endAt),
    overlap:
      timing.overlap === Overlap.SKIP ? 'skip' : timing.overlap === Overlap.REPLACE ? 'replace' : 'allow',
    catchUpMax: timing.catchUpMax,
    catchUpWindowMs: fromDuration(timing.catchUpWindow),
  };
}

/** Returns a copy that the caller can no longer modify, with the payload as bytes. Throws TypeError. */
export function ownChanges(changes: ScheduleChanges): ScheduleChanges {
  rejectUnknown('changes', changes, { timing: true, payload: true, job: true });
  const { timing, job } = deepCopy({ timing: changes.timing, job: changes.job });
  if (job !== undefined) rejectUnknown('job', job, JOB_CHANGES);
  if (changes.payload === undefined) return { timing, job };
  const { bytes, contentType } = ownPayload(changes.payload, job?.contentType ?? undefined, 'payload');
  return { timing, payload: bytes, job: { ...job, contentType } };
}

function deepCopy<T>(value: T): T {
  if (isDate(value)) return new Date(value) as T;
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, deepCopy(one)])) as T;
}

/** Applies the result of `ownChanges` to a schedule in the view `full`. Returns the changed parts. Throws like `toTiming`. */
export function toUpdate(
  stored: WireSchedule,
  changes: ScheduleChanges,
): { timing: WireTiming | undefined; job: JobSpec | undefined } {
  const { timing, payload, job } = changes;
  const schedule = fromSchedule(stored);
  const chosen = stored.chosenRetry && fromRetry(stored.chosenRetry);
  return {
    timing: timing === undefined ? undefined : changedTiming(schedule.timing ?? {}, timing),
    job: payload === undefined && job === undefined ? undefined : changedJob(schedule, chosen, changes),
  };
}

function changedTiming(before: Timing, changes: ChangesOf<Timing>): WireTiming {
  const hasNewTimes = (changes.cron ?? changes.everyMs ?? null) !== null;
  return toTiming(
    changed<Timing>(hasNewTimes ? { ...before, cron: undefined, everyMs: undefined } : before, changes),
  );
}

/** `chosen` is the retry policy without its fallbacks; undefined if it has none. */
function changedJob(
  schedule: ScheduleInfo,
  chosen: RetryPolicy | undefined,
  { payload, job = {} }: ScheduleChanges,
): JobSpec {
  if (job.cost === null) throw new TypeError('job.cost: to remove the cost, replace job.metadata');
  const before = chosen ?? schedule.retry;
  const retry = job.retry && changed<RetryPolicy>(before ?? {}, job.retry);
  // The endless retries of a schedule from Gearman have no backoff, and cannot be submitted.
  const keepsFallback = chosen !== undefined && job.retry !== null && schedule.retry?.maxBackoffMs !== 0;
  const options = {
    ...changed<JobOptions>({ ...schedule, retry: before }, { ...job, retry }),
    ...(keepsFallback && fallbackRetry(unchosen(schedule.retry!, chosen))),
  };
  return toSpec('', schedule.function, payload === undefined ? schedule.payload : payload, options);
}

function changed<T extends object>(before: T, changes: ChangesOf<T>): T {
  const given = Object.entries(changes).filter(([, value]) => value !== undefined);
  return { ...before, ...Object.fromEntries(given.map(([field, value]) => [field, value ?? undefined])) };
}

/** Encodes a calendar. Only the day of the week is validated here; the other fields are left to the server. */
export function toCalendar(calendar: Calendar): WireCalendar {
  return {
    minute: String(calendar.minute ?? ''),
    hour: String(calendar.hour ?? ''),
    dayOfMonth: String(calendar.dayOfMonth ?? ''),
    month: String(calendar.month ?? ''),
    dayOfWeek: weekday(calendar.dayOfWeek),
  };
}

const NO_CALENDAR: WireCalendar = { minute: '', hour: '', dayOfMonth: '', month: '', dayOfWeek: '' };

export function fromSchedule(schedule: WireSchedule): ScheduleInfo {
  return {
    id: schedule.id,
    namespace: schedule.namespace,
    set: schedule.set,
    name: schedule.name,
    calendar: schedule.calendar ?? NO_CALENDAR,
    timing: schedule.timing && fromTiming(schedule.timing),
    paused: schedule.paused,
    ...fromTemplate(schedule.job ?? JobSpec.create()),
    payloadSize: schedule.payloadSize,
    createdAt: fromTimestamp(schedule.createdAt),
    nextAt: fromTimestamp(schedule.nextAt),
    lastAt: fromTimestamp(schedule.lastAt),
    fired: schedule.fired,
    coalesced: schedule.coalesced,
    skipped: schedule.skipped,
    skippedBy: schedule.skippedBy,
    missed: schedule.missed,
    overlapped: schedule.overlapped,
    lastJobId: schedule.lastJobId,
    jitterDelayMs: fromDuration(schedule.jitterDelay) ?? 0,
    backfillPending: schedule.backfillPending,
    gearmanHandle: schedule.gearmanHandle,
    revision: schedule.revision,
  };
}
