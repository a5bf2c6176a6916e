/** Converts schedules to the keys of a file, which is the reverse of `readSchedule`. */
import { isUtf8 } from 'node:buffer';
import type { Schedule as WireSchedule } from '../../../../../proto/gen/gearmesh/v1/schedule.js';
import {
  readSchedule,
  SCHEDULE_CHOICES,
  SCHEDULE_KEYS,
} from '../../../../server/schedule-file/declaration.js';
import { DEFAULT_TIMING } from '../../../../shared/base/time/cron-timing.js';
import { showMs } from '../../../../shared/base/time/durations.js';
import type { Complete } from '../../../../shared/common/fields.js';
import { fromRetry } from '../../../../shared/model/jobs/convert.js';
import { encodePayload, JSON_TYPE } from '../../../../shared/model/payload.js';
import { fromSchedule } from '../../../../shared/model/schedules/schedule-convert.js';
import type { DeclaredSchedule, Timing } from '../../../../shared/model/schedules/schedule-types.js';
import { createCommand } from '../../commands/schedule-changes.js';
import { descriptionOf, flagsOf, type Schema, schemaOf, type Values } from '../keys.js';
import { NAME_SCHEMA } from '../names.js';

/** Returns the declaration that leaves a schedule of a set as it is. */
export function declarationOf(wire: WireSchedule): DeclaredSchedule {
  const stored = fromSchedule(wire);
  const job: Complete<Omit<DeclaredSchedule, keyof Timing>> = {
    name: stored.name,
    function: stored.function,
    payload: stored.payload,
    paused: stored.paused,
    contentType: stored.contentType,
    metadata: stored.metadata,
    priority: stored.priority,
    key: stored.key,
    uniqueKey: stored.uniqueKey,
    retry: wire.chosenRetry ? fromRetry(wire.chosenRetry) : stored.retry,
    runTimeoutMs: stored.runTimeoutMs,
    resultRetentionMs: stored.resultRetentionMs,
  };
  return { ...stored.timing, ...job };
}

/** Returns the value whose JSON is exactly this text, if a file can hold it. */
function jsonOf(text: string): unknown {
  try {
    const payload: unknown = JSON.parse(text);
    readSchedule({ name: 'n', function: 'f', payload }, [], (_, problem) => {
      throw new RangeError(problem);
    });
    return typeof payload !== 'string' && JSON.stringify(payload) === text ? payload : undefined;
  } catch {
    return undefined;
  }
}

/** The reader rejects what a file cannot hold: null for bytes that are not text, and '' for a missing content type. */
function payloadKeys(schedule: DeclaredSchedule): Record<string, unknown> {
  const { bytes, contentType } = encodePayload(schedule.payload, schedule.contentType);
  const text = isUtf8(bytes) ? Buffer.from(bytes).toString() : null;
  const json = contentType === JSON_TYPE && text !== null ? jsonOf(text) : undefined;
  const payload = text === '' ? undefined : (json ?? text);
  const usual = encodePayload(payload as string | undefined).contentType;
  return { payload, 'content-type': contentType === usual ? undefined : contentType };
}

/** Returns the item of a file, without the keys that have their default values. */
export function scheduleItem(schedule: DeclaredSchedule): Record<string, unknown> {
  const { retry = {}, metadata = {} } = schedule;
  const unless = <T>(value: T, usual: T): T | undefined => (value === usual ? undefined : value);
  const ms = (value: number | undefined): string | undefined => (value === undefined ? value : showMs(value));
  const all: Record<string, unknown> = {
    name: schedule.name,
    function: schedule.function,
    cron: schedule.cron,
    every: ms(schedule.cron ? undefined : schedule.everyMs),
    zone: unless(schedule.timeZone, DEFAULT_TIMING.timeZone),
    ...payloadKeys(schedule),
    paused: schedule.paused || undefined,
    start: schedule.startAt?.toISOString(),
    end: schedule.endAt?.toISOString(),
    gap: unless(schedule.gap, DEFAULT_TIMING.gap),
    fold: unless(schedule.fold, DEFAULT_TIMING.fold),
    overlap: unless(schedule.overlap, DEFAULT_TIMING.overlap),
    jitter: ms(schedule.jitterMs || undefined),
    'catch-up': unless(schedule.catchUpMax, DEFAULT_TIMING.catchUpMax),
    'catch-up-window': ms(schedule.catchUpWindowMs),
    key: schedule.key || undefined,
    unique: schedule.uniqueKey || undefined,
    priority: unless(schedule.priority, 'normal'),
    attempts: (!retry.atMostOnce && retry.maxAttempts) || undefined,
    'at-most-once': retry.atMostOnce || undefined,
    backoff: ms(retry.initialBackoffMs),
    'backoff-max': ms(retry.maxBackoffMs),
    'backoff-multiplier': retry.multiplier || undefined,
    'backoff-jitter': retry.jitter,
    'run-timeout': ms(schedule.runTimeoutMs),
    keep: ms(schedule.resultRetentionMs),
    meta: Object.keys(metadata).length > 0 ? Object.fromEntries(Object.entries(metadata).sort()) : undefined,
  };
  return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined));
}

export function scheduleValues(schedule: DeclaredSchedule): Values {
  const { name: _, ...item } = scheduleItem(schedule);
  const textOf = (key: string, value: unknown): string =>
    typeof value === 'string' && key !== 'payload' ? value : JSON.stringify(value);
  return Object.fromEntries(Object.entries(item).map(([key, value]) => [key, textOf(key, value)]));
}

/** The keys that are no flags of `schedules create`, or whose flags have another form. */
const OWN_SCHEMAS: Readonly<Record<string, Schema>> = {
  name: { description: 'Name of the schedule, unique within the namespace and the set.', ...NAME_SCHEMA },
  function: { description: 'Function of the jobs.', ...NAME_SCHEMA },
  payload: {
    description: 'Payload of the jobs. A text is sent as it is, any other value as JSON.',
    not: { type: 'null' },
  },
  meta: {
    description: 'Metadata of the jobs.',
    type: 'object',
    additionalProperties: { type: ['string', 'number', 'boolean'] },
  },
};

export function scheduleSchema(): Schema {
  const flags = flagsOf(createCommand);
  const choices: Readonly<Record<string, readonly string[]>> = SCHEDULE_CHOICES;
  const ofFlag = (key: string): Schema => {
    const option = flags.find((one) => one.name() === key)!;
    // The flags also serve `schedules update`, where "none" removes a value.
    const excluded = key === 'every' || key === 'catch-up-window' ? ['0', 'none'] : [];
    const values = option.required ? choices[key] : [true, false, 'true', 'false'];
    return {
      description: descriptionOf(option),
      ...(values ? { enum: values } : schemaOf(option, excluded)),
    };
  };
  return {
    type: 'object',
    properties: Object.fromEntries(SCHEDULE_KEYS.map((key) => [key, OWN_SCHEMAS[key] ?? ofFlag(key)])),
    required: ['name', 'function'],
    additionalProperties: false,
  };
}
