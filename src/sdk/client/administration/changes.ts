/** Converts changes of waiting jobs and of defaults. All functions throw TypeError or RangeError. */
import type { UpdateJobRequest } from '../../../../proto/gen/gearmesh/v1/job.js';
import type { SetQueueDefaultsRequest } from '../../../../proto/gen/gearmesh/v1/queue.js';
import { toCount, toDuration, toPriority, toTimestamp } from '../../../shared/model/jobs/convert.js';
import { type Known, rejectUnknown } from '../../../shared/model/known-options.js';
import { isStream, ownPayload } from '../../../shared/model/payload.js';
import type { DefaultsChanges, JobChanges, QueueDefaults } from '../../../shared/model/types.js';

const JOB_CHANGES: Known<JobChanges> = {
  priority: true,
  runAt: true,
  delayMs: true,
  payload: true,
  contentType: true,
  ifRevision: true,
};

export function toUpdate(changes: JobChanges): Omit<UpdateJobRequest, 'namespace' | 'jobId'> {
  rejectUnknown('changes', changes, JOB_CHANGES);
  if (isStream(changes.payload)) throw new TypeError('changes.payload: expected a value, not a stream');
  const payload =
    changes.payload === undefined ? undefined : ownPayload(changes.payload, changes.contentType, 'payload');
  return {
    priority: toPriority(changes.priority),
    runAt: toTimestamp('runAt', changes.runAt),
    delay: toDuration(changes.delayMs),
    payload: payload?.bytes,
    contentType: payload?.contentType ?? changes.contentType,
    ifRevision: changes.ifRevision ?? '',
  };
}

/** Names of the defaults in the protocol. */
const DEFAULT_FIELDS: Readonly<Record<keyof QueueDefaults, string>> = {
  maxAttempts: 'max_attempts',
  retryForMs: 'max_attempts',
  atMostOnce: 'max_attempts',
  initialBackoffMs: 'initial_backoff',
  maxBackoffMs: 'max_backoff',
  multiplier: 'multiplier',
  jitter: 'jitter',
  runTimeoutMs: 'run_timeout',
  retentionMs: 'retention',
  failedRetentionMs: 'failed_retention',
  onFailure: 'on_failure',
};
const DEFAULT_NAMES = Object.keys(DEFAULT_FIELDS) as (keyof QueueDefaults)[];
const DEFAULTS = Object.fromEntries(DEFAULT_NAMES.map((name) => [name, true])) as Known<DefaultsChanges>;

export function toDefaults(changes: DefaultsChanges): Pick<SetQueueDefaultsRequest, 'defaults' | 'clear'> {
  rejectUnknown('defaults', changes, DEFAULTS);
  const given = (name: Exclude<keyof QueueDefaults, 'atMostOnce' | 'onFailure'>): number | undefined => {
    const value = changes[name] ?? undefined;
    if (value === undefined || Number.isFinite(value)) return value;
    throw new TypeError(`defaults.${name}: expected a number, or null to remove it`);
  };
  const { atMostOnce } = changes;
  if (typeof (atMostOnce ?? false) !== 'boolean')
    throw new TypeError('defaults.atMostOnce: expected true or false, or null to remove it');
  if (typeof (changes.onFailure ?? '') !== 'string')
    throw new TypeError('defaults.onFailure: expected the name of a function, or null to remove it');
  const retryFor = toDuration(given('retryForMs'));
  const maxAttempts = atMostOnce || retryFor ? undefined : toCount('maxAttempts', given('maxAttempts'));
  const setsAttempts = atMostOnce || retryFor !== undefined || maxAttempts !== undefined;
  if (atMostOnce === false && !setsAttempts)
    throw new TypeError(
      'defaults.atMostOnce: false needs maxAttempts or retryForMs; or null removes all three',
    );
  const isRemoved = (name: keyof QueueDefaults): boolean =>
    changes[name] === null && (DEFAULT_FIELDS[name] !== 'max_attempts' || !setsAttempts);
  return {
    defaults: {
      maxAttempts,
      retryFor,
      atMostOnce: atMostOnce || undefined,
      initialBackoff: toDuration(given('initialBackoffMs')),
      maxBackoff: toDuration(given('maxBackoffMs')),
      multiplier: given('multiplier'),
      jitter: given('jitter'),
      runTimeout: toDuration(given('runTimeoutMs')),
      retention: toDuration(given('retentionMs')),
      failedRetention: toDuration(given('failedRetentionMs')),
      onFailure: changes.onFailure ?? undefined,
    },
    clear: DEFAULT_NAMES.filter(isRemoved).map((name) => DEFAULT_FIELDS[name]),
  };
}
