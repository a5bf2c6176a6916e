import { isDeepStrictEqual } from 'node:util';
import { JobView, type RetryPolicy } from '../../../../../proto/gen/gearmesh/v1/common.js';
import type { JobSpec as ProtoSpec } from '../../../../../proto/gen/gearmesh/v1/job.js';
import type { ScheduleSpec, ScheduleView } from '../../../../cluster/state/types.js';
import { formatCalendar } from '../../../../shared/base/time/calendar.js';
import { toTiming } from '../../common/checks/schedule-timing.js';
import { toTemplate } from '../../common/convert/convert.js';

/**
 * Returns the paths of the fields in which a requested schedule differs from the existing one with the same id or unique key.
 * Ignores the trace context, which differs between requests, and the pause, which is no part of the declaration.
 */
export function changedFields(requested: ScheduleSpec, request: ProtoSpec, existing: ScheduleView): string[] {
  const [wanted, stored] = [toTemplate(requested.job, JobView.FULL), toTemplate(existing, JobView.FULL)];
  const isSame = (field: keyof ProtoSpec): boolean => {
    if (field === 'traceparent') return true;
    if (field === 'payload') return Buffer.compare(wanted.payload, stored.payload) === 0;
    if (field === 'retry') return isSameRetry(request.retry, wanted.retry, stored.retry);
    return isDeepStrictEqual(wanted[field], stored[field]);
  };
  return [...changedTimes(requested, existing), ...pathsOfChanged('job', wanted, isSame)];
}

function changedTimes({ calendar, timing }: ScheduleSpec, existing: ScheduleView): string[] {
  if (timing !== undefined && existing.timing !== null)
    return differences('timing', toTiming(timing), toTiming(existing.timing));
  if (timing !== undefined || existing.timing !== null) return ['timing'];
  return differences('calendar', formatCalendar(calendar), formatCalendar(existing.calendar));
}

/** Ignores the case of texts, as cron expressions and the names of time zones do. */
function differences<Message extends object>(path: string, left: Message, right: Message): string[] {
  const text = (value: unknown): string => JSON.stringify(value ?? null).toLowerCase();
  return pathsOfChanged(path, left, (field) => text(left[field]) === text(right[field]));
}

function pathsOfChanged<Message extends object>(
  path: string,
  message: Message,
  isSame: (field: keyof Message) => boolean,
): string[] {
  return (Object.keys(message) as (keyof Message & string)[])
    .filter((field) => !isSame(field))
    .map((field) => `${path}.${field.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)}`);
}

/**
 * Compares only those fields of the backoff that the request sets. The others hold the defaults of the cluster, which may have changed since
 * the schedule was created.
 */
function isSameRetry(requested?: RetryPolicy, wanted?: RetryPolicy, stored?: RetryPolicy): boolean {
  if (requested === undefined || wanted === undefined || stored === undefined) return wanted === stored;
  const isSame = (field: keyof RetryPolicy): boolean => isDeepStrictEqual(wanted[field], stored[field]);
  return (
    isSame('maxAttempts') &&
    (requested.initialBackoff === undefined || isSame('initialBackoff')) &&
    (requested.maxBackoff === undefined || isSame('maxBackoff')) &&
    (requested.multiplier === 0 || isSame('multiplier')) &&
    (requested.jitter === undefined || isSame('jitter'))
  );
}
