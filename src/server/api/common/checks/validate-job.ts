import type { RetryPolicy as ProtoRetry } from '../../../../../proto/gen/gearmesh/v1/common.js';
import { Priority } from '../../../../../proto/gen/gearmesh/v1/common.js';
import type { JobSpec as ProtoSpec } from '../../../../../proto/gen/gearmesh/v1/job.js';
import type { NodeApi } from '../../../../cluster/node/contract/interface.js';
import type { GearmeshError } from '../../../../cluster/state/errors.js';
import {
  ALL_FALLBACKS,
  AT_MOST_ONCE,
  COST_KEY,
  COST_MAX,
  COST_TEXT,
  FALLBACK,
  FOLLOWED_RETENTION_MS_MIN,
  type JobSpec,
  type PriorityRank,
  type RetryPolicy,
  type Settings,
} from '../../../../cluster/state/types.js';
import { REPEATABLE } from '../../../../shared/base/time/retries.js';
import type { Complete, Exhaustive } from '../../../../shared/common/fields.js';
import {
  ATTEMPTS_MAX,
  DELAY_MS_MAX,
  DURATION_MS_MAX,
  METADATA_BYTES_MAX,
  MULTIPLIER_MAX,
  UNIQUE_KEY_BYTES_MAX,
} from '../limits.js';
import { type Checker, utf8Length } from './validate.js';
import { blobTooLarge, checkBlob, payloadTooLarge } from './validate-payload.js';
import { checkRelations } from './validate-relations.js';

const NO_METADATA: readonly (readonly [string, string])[] = [];

/**
 * Checks a job and converts it for the core. Returns null if `checker` holds violations afterwards. The payload remains a view of
 * the message. Runs for every submitted job, and therefore avoids temporary objects.
 */
export function checkJobSpec(
  checker: Checker,
  api: NodeApi,
  settings: Settings,
  spec: Exhaustive<ProtoSpec, keyof JobSpec, 'resultRetention' | 'groupId' | 'after' | 'unique'>,
  foreground: boolean,
): JobSpec | null {
  if (spec.id !== '') checker.jobId('id', spec.id);
  const delayMs = checker.duration('delay', spec.delay, 0, DELAY_MS_MAX, 0);
  const out: Complete<JobSpec, 'waits' | 'turn'> = {
    id: spec.id,
    function: checker.name('function', spec.function),
    payload: spec.payload,
    payloadBlob: checkBlob(checker, 'payload', spec.payloadBlob, spec.payload),
    contentType: checker.optionalName('content_type', spec.contentType),
    metadata: metadata(checker, spec.metadata),
    priority: checkPriority(checker, spec.priority),
    runAtWall: checker.timestamp('run_at', spec.runAt),
    delayMs,
    uniqueKey: checker.text('unique_key', spec.uniqueKey, UNIQUE_KEY_BYTES_MAX),
    key: spec.key ? checker.optionalName('key', spec.key) : undefined,
    relations: checkRelations(checker, spec, delayMs),
    retry: spec.retry === undefined ? null : retryPolicy(checker, settings, spec.retry),
    runTimeoutMs: checker.duration('run_timeout', spec.runTimeout, 0, DURATION_MS_MAX, 0),
    startDeadlineWall: checker.timestamp('start_deadline', spec.startDeadline),
    retentionMs: retention(checker, spec, foreground),
    traceparent: checker.traceparent('traceparent', spec.traceparent),
    foreground,
    seed: api.u32(),
  };
  if (spec.runAt !== undefined && spec.delay !== undefined) {
    checker.add('delay', 'cannot be combined with run_at');
  }
  if (!checker.isValid) return null;
  return out.id === '' ? { ...out, id: api.newJobId() } : out;
}

/** Returns an error if the payload, inline or uploaded, is over its limit. `prefix`: path of the job in the request. */
export function specTooLarge(prefix: string, spec: ProtoSpec, settings: Settings): GearmeshError | null {
  const inline = payloadTooLarge(`${prefix}.payload`, spec.payload.length, settings, 'payload_blob');
  return inline ?? blobTooLarge(`${prefix}.payload_blob`, spec.payloadBlob?.size ?? 0, settings);
}

function metadata(checker: Checker, map: Record<string, string>): readonly (readonly [string, string])[] {
  let pairs: [string, string][] | null = null;
  let bytes = 0;
  for (const key in map) {
    if (!Object.hasOwn(map, key)) continue;
    const value = map[key]!;
    bytes += utf8Length(key) + utf8Length(value);
    checker.name('metadata', key);
    if (key === COST_KEY && !COST_TEXT.test(value))
      checker.add('metadata', `${COST_KEY} must be a whole number from 0 to ${COST_MAX}`);
    pairs ??= [];
    pairs.push([key, value]);
  }
  if (pairs === null) return NO_METADATA;
  if (bytes > METADATA_BYTES_MAX) checker.add('metadata', `is larger than ${METADATA_BYTES_MAX} bytes`);
  if (pairs.length > 1) pairs.sort((a, b) => (a[0] < b[0] ? -1 : 1));
  return pairs;
}

export function checkPriority(checker: Checker, priority: Priority): PriorityRank {
  switch (priority) {
    case Priority.HIGH:
      return 0;
    case Priority.UNSPECIFIED:
    case Priority.NORMAL:
      return 1;
    case Priority.LOW:
      return 2;
    default:
      checker.add('priority', 'is not a known priority');
      return 1;
  }
}

function retryPolicy(checker: Checker, settings: Settings, retry: ProtoRetry): RetryPolicy {
  const unset = (value: { seconds: number; nanos: number } | undefined) =>
    value === undefined || (value.seconds === 0 && value.nanos === 0);
  const initialBackoffMs = unset(retry.initialBackoff)
    ? settings.initialBackoffMs
    : checker.duration('retry.initial_backoff', retry.initialBackoff, 1, DURATION_MS_MAX, 0);
  let maxBackoffMs = Math.max(settings.maxBackoffMs, initialBackoffMs);
  if (!unset(retry.maxBackoff)) {
    maxBackoffMs = checker.duration('retry.max_backoff', retry.maxBackoff, 1, DURATION_MS_MAX, 0);
    if (maxBackoffMs < initialBackoffMs) {
      checker.add('retry.max_backoff', `is shorter than initial_backoff (${initialBackoffMs} milliseconds)`);
    }
  }
  const isAtMostOnce = retry.maxAttempts === AT_MOST_ONCE;
  if (isAtMostOnce && ((retry.fallbacks ?? 0) & FALLBACK.maxAttempts) !== 0)
    checker.add('retry.fallbacks', 'cannot include ATTEMPTS_AT_MOST_ONCE');
  return {
    maxAttempts: isAtMostOnce
      ? AT_MOST_ONCE
      : checker.count('retry.max_attempts', retry.maxAttempts, 0, ATTEMPTS_MAX),
    initialBackoffMs,
    maxBackoffMs,
    multiplierPermille:
      retry.multiplier === 0
        ? settings.multiplierPermille
        : checker.permille('retry.multiplier', retry.multiplier, 1, MULTIPLIER_MAX),
    jitterPermille:
      retry.jitter === undefined
        ? settings.jitterPermille
        : checker.permille('retry.jitter', retry.jitter, 0, 1),
    fallbacks:
      checker.count('retry.fallbacks', retry.fallbacks ?? 0, 0, ALL_FALLBACKS) |
      (retry.repeatable ? REPEATABLE : 0) |
      (unset(retry.initialBackoff) ? FALLBACK.initialBackoffMs : 0) |
      (unset(retry.maxBackoff) ? FALLBACK.maxBackoffMs : 0) |
      (retry.multiplier === 0 ? FALLBACK.multiplierPermille : 0) |
      (retry.jitter === undefined ? FALLBACK.jitterPermille : 0),
  };
}

/** Returns the retention in milliseconds, or -1 for the default of the cluster. */
function retention(checker: Checker, spec: ProtoSpec, foreground: boolean): number {
  const ms = checker.duration('result_retention', spec.resultRetention, 0, DURATION_MS_MAX, -1);
  return foreground && ms >= 0 ? Math.max(ms, FOLLOWED_RETENTION_MS_MIN) : ms;
}
