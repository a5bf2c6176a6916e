import {
  NodeRole,
  type Cluster as WireCluster,
  NodeCondition as WireCondition,
} from '../../../../proto/gen/gearmesh/v1/cluster.js';
import {
  Attempts,
  ConditionState,
  type After as WireAfter,
  type Attempt as WireAttempt,
  type JournalEntry as WireEntry,
  type Held as WireHeld,
  type Job as WireJob,
  type JobError as WireJobError,
  On as WireOn,
  Priority as WirePriority,
  type RetryPolicy as WireRetry,
  type JobState as WireState,
} from '../../../../proto/gen/gearmesh/v1/common.js';
import {
  Disposition,
  type JobSpec,
  type ListFailuresResponse,
  type SubmitResult as WireResult,
} from '../../../../proto/gen/gearmesh/v1/job.js';
import type { Duration } from '../../../../proto/gen/google/protobuf/duration.js';
import type { Timestamp } from '../../../../proto/gen/google/protobuf/timestamp.js';
import type { Complete, Exhaustive } from '../../common/fields.js';
import { GearmeshError } from '../errors.js';
import type { HeldInfo } from '../limit-types.js';
import { ownPayload, type PayloadInput } from '../payload.js';
import type { AfterInfo, JobRules } from '../rule-types.js';
import type { JournalEntry } from '../step-types.js';
import type {
  AttemptInfo,
  ClusterInfo,
  Failures,
  JobErrorInfo,
  JobInfo,
  JobOptions,
  JobState,
  NodeCondition,
  NodeInfo,
  Priority,
  RetryPolicy,
  SubmitResult,
  SubmittedFields,
} from '../types.js';
import { retryOf } from './fallback-retry.js';

/**
 * Converts milliseconds to a duration of the protocol. Throws RangeError for NaN and for values outside the range of safe
 * integers.
 */
export function toDuration(ms: number): Duration;
export function toDuration(ms: number | undefined): Duration | undefined;
export function toDuration(ms: number | undefined): Duration | undefined {
  if (ms === undefined) return undefined;
  if (!Number.isSafeInteger(Math.trunc(ms))) throw new RangeError(`${ms} is not a number of milliseconds`);
  const seconds = Math.trunc(ms / 1_000);
  const nanos = Math.round((ms - seconds * 1_000) * 1e6);
  // Rounding can make `nanos` a full second, for example for 56,999.9999999999 ms. That second is added to `seconds`.
  return Math.abs(nanos) === 1e9 ? { seconds: seconds + Math.sign(nanos), nanos: 0 } : { seconds, nanos };
}

export function fromDuration(duration: Duration): number;
export function fromDuration(duration: Duration | undefined): number | undefined;
export function fromDuration(duration: Duration | undefined): number | undefined {
  return duration === undefined ? undefined : duration.seconds * 1_000 + duration.nanos / 1e6;
}

/** Converts a timestamp to milliseconds since 1970-01-01 UTC. */
export function timestampMs(time: Timestamp): number {
  return time.seconds * 1_000 + Math.floor(time.nanos / 1e6);
}

export function fromTimestamp(time: Timestamp | undefined): Date | undefined {
  return time === undefined ? undefined : new Date(timestampMs(time));
}

/** Throws RangeError with the name of the field for anything but a valid Date. */
export function toTimestamp(field: string, date: Date | undefined): Timestamp | undefined {
  if (date === undefined) return undefined;
  if (typeof date.getTime !== 'function') throw new RangeError(`${field}: expected a Date`);
  const ms = date.getTime();
  if (Number.isNaN(ms)) throw new RangeError(`${field} is an invalid Date`);
  const seconds = Math.floor(ms / 1_000);
  return { seconds, nanos: (ms - seconds * 1_000) * 1e6 };
}

/** Returns a count for the protocol. Throws RangeError with the name of the field if it is not a whole number of 32 bits. */
export function toCount(field: string, count: number | undefined): number | undefined {
  if (count === undefined || count === count >>> 0) return count;
  throw new RangeError(`${field}: expected a whole number from 0 to 4,294,967,295, not ${count}`);
}

/** Converts an error of a conversion to INVALID_FIELD. */
export function invalidValue(cause: unknown): GearmeshError {
  if (cause instanceof GearmeshError && cause.reason === 'INVALID_FIELD') return cause;
  const message = cause instanceof Error ? cause.message : String(cause);
  return new GearmeshError('INVALID_ARGUMENT', 'INVALID_FIELD', message, { cause });
}

/** Runs a conversion. Throws INVALID_FIELD if it fails. */
export function converted<T>(convert: () => T): T {
  try {
    return convert();
  } catch (error) {
    throw invalidValue(error);
  }
}

const STATES: readonly JobState[] = [
  'scheduled',
  'queued',
  'running',
  'succeeded',
  'failed',
  'cancelled',
  'expired',
];

/** Converts a state. States that this version of the SDK does not know become `queued`, so that they never look terminal. */
export function fromState(state: WireState): JobState {
  return STATES[state - 1] ?? 'queued';
}

export function toState(state: JobState): WireState {
  const at = STATES.indexOf(state);
  if (at < 0) throw new RangeError(`'${state}' is not a job state`);
  return (at + 1) as WireState;
}

const TO_PRIORITY: Readonly<Record<Priority, WirePriority>> = {
  high: WirePriority.HIGH,
  normal: WirePriority.NORMAL,
  low: WirePriority.LOW,
};

export function fromPriority(priority: WirePriority): Priority {
  return priority === WirePriority.HIGH ? 'high' : priority === WirePriority.LOW ? 'low' : 'normal';
}

export function toPriority(priority: Priority | undefined): WirePriority {
  if (priority === undefined) return WirePriority.UNSPECIFIED;
  const wire = TO_PRIORITY[priority] as WirePriority | undefined;
  if (wire === undefined)
    throw new RangeError(`'${String(priority)}' is not a priority: expected high, normal or low`);
  return wire;
}

export function toRetry(retry: ReturnType<typeof retryOf>): WireRetry | undefined {
  if (retry === undefined) return undefined;
  const { maxAttempts = 0, atMostOnce = false } = retry;
  if (maxAttempts !== maxAttempts >>> 0 || maxAttempts === Attempts.AT_MOST_ONCE)
    throw new RangeError(`${maxAttempts} is not a number of attempts`);
  if (typeof atMostOnce !== 'boolean') throw new TypeError('retry.atMostOnce: expected true or false');
  if (atMostOnce && maxAttempts > 1)
    throw new RangeError(`a job that starts at most once has 1 attempt, not ${maxAttempts}`);
  return {
    maxAttempts: atMostOnce ? Attempts.AT_MOST_ONCE : maxAttempts,
    initialBackoff: toDuration(retry.initialBackoffMs),
    maxBackoff: toDuration(retry.maxBackoffMs),
    multiplier: retry.multiplier ?? 0,
    jitter: retry.jitter,
    fallbacks: retry.fallbacks || undefined,
  };
}

const NO_OPTIONS: JobOptions = {};
const NO_METADATA: { [key: string]: string } = {};
const NO_CONDITIONS: WireAfter[] = [];

/**
 * Converts a submission to the protocol, without the options that `withRules` adds. Throws RangeError or TypeError for a value
 * that cannot be encoded, so that the value cannot later break a frame that also contains other jobs.
 */
export function toSpec(
  id: string,
  fn: string,
  payload: PayloadInput | undefined,
  o: Exhaustive<JobOptions, keyof JobSpec, keyof JobRules | 'cost'> = NO_OPTIONS,
): Complete<Exhaustive<JobSpec, keyof JobOptions, 'function' | 'payload' | 'payloadBlob'>> {
  if (typeof fn !== 'string') throw new TypeError('the name of a function must be a string');
  const key = o.key ?? '';
  if (typeof key !== 'string')
    throw new TypeError(`key: expected a string, not a value of the type ${typeof key}`);
  const { bytes, contentType } = ownPayload(payload, o.contentType, 'payload');
  const metadata = o.metadata === undefined ? NO_METADATA : copyMetadata(o.metadata);
  return {
    id,
    function: fn,
    payload: bytes,
    contentType,
    metadata: o.cost === undefined ? metadata : { ...metadata, 'gearmesh-cost': `${toCost(o.cost)}` },
    priority: toPriority(o.priority),
    runAt: toTimestamp('runAt', o.runAt),
    delay: toDuration(o.delayMs),
    uniqueKey: o.uniqueKey ?? '',
    retry: toRetry(retryOf(o)),
    runTimeout: toDuration(o.runTimeoutMs),
    startDeadline: toTimestamp('startDeadline', o.startDeadline),
    resultRetention: toDuration(o.resultRetentionMs),
    traceparent: o.traceparent ?? '',
    payloadBlob: undefined,
    key: key === '' ? undefined : key,
    after: NO_CONDITIONS,
    groupId: '',
    unique: undefined,
  };
}

/** Fields of a submission that the jobs of a schedule do not share. */
type PerJob = 'id' | 'payloadBlob' | 'runAt' | 'delay' | 'startDeadline' | 'after' | 'groupId' | 'unique';
type Template = Omit<SubmittedFields, 'payloadSize'> & { readonly retry: RetryPolicy | undefined };

/** Converts the template of a schedule's jobs. */
export function fromTemplate(job: Exhaustive<JobSpec, keyof Template, PerJob>): Complete<Template> {
  return {
    function: job.function,
    payload: job.payload,
    uniqueKey: job.uniqueKey,
    contentType: job.contentType,
    metadata: job.metadata,
    priority: fromPriority(job.priority),
    key: job.key ?? '',
    retry: job.retry === undefined ? undefined : fromRetry(job.retry),
    runTimeoutMs: fromDuration(job.runTimeout),
    resultRetentionMs: fromDuration(job.resultRetention),
    traceparent: job.traceparent,
  };
}

export function toCost(cost: unknown): number {
  if (typeof cost === 'number' && cost >= 0 && cost <= 999_999_999) return Math.ceil(cost);
  throw new RangeError('cost: expected a number from 0 to 999,999,999');
}

export function copyMetadata(metadata: Readonly<Record<string, string>>): { [key: string]: string } {
  const copy: { [key: string]: string } = {};
  for (const [key, value] of entriesOf(metadata)) {
    if (typeof value !== 'string') throw new TypeError(`metadata '${key}' is not a string`);
    copy[key] = value;
  }
  return copy;
}

/** As `Object.entries`, which would find nothing in a `Map` or in `Headers`. */
export function entriesOf(fields: object): [string, unknown][] {
  return Symbol.iterator in Object(fields) && !Array.isArray(fields)
    ? [...(fields as Map<string, unknown>)]
    : Object.entries(fields);
}

export function fromDisposition(disposition: Disposition): SubmitResult['disposition'] {
  if (disposition === Disposition.SAME_ID) return 'same-id';
  if (disposition === Disposition.REPLACED) return 'replaced';
  return disposition === Disposition.COALESCED ? 'coalesced' : 'created';
}

export function fromSubmitResult(result: WireResult): SubmitResult {
  return {
    jobId: result.jobId,
    disposition: fromDisposition(result.disposition),
    state: fromState(result.state),
    revision: result.revision,
  };
}

export function fromJobError(error: WireJobError | undefined): JobErrorInfo | undefined {
  return error === undefined
    ? undefined
    : { code: error.code, message: error.message, details: error.details, stack: error.stack };
}

export function fromRetry(
  retry: WireRetry | undefined,
  atMostOnce = retry?.maxAttempts === Attempts.AT_MOST_ONCE,
): RetryPolicy {
  return {
    maxAttempts: retry?.maxAttempts,
    initialBackoffMs: fromDuration(retry?.initialBackoff),
    maxBackoffMs: fromDuration(retry?.maxBackoff),
    multiplier: retry?.multiplier,
    jitter: retry?.jitter,
    ...(atMostOnce && { atMostOnce, maxAttempts: 1 }),
  };
}

const HELD_REASONS = [
  'running',
  'rate',
  'key-running',
  'key-rate',
  'key-paused',
  'key-order',
  'key-failed',
  'shared-running',
  'shared-rate',
  'shared-cost',
  'shared-paused',
  'quota-running',
] as const;

export function fromHeld(held: WireHeld | undefined): HeldInfo | undefined {
  if (held === undefined) return undefined;
  const { reason, per, until, ...counts } = held;
  return {
    ...counts,
    reason: HELD_REASONS[reason - 1] ?? 'other',
    perMs: fromDuration(per) ?? 0,
    until: fromTimestamp(until),
  };
}

function fromAttempt({ startedAt, endedAt, error, ...attempt }: WireAttempt): AttemptInfo {
  return {
    ...attempt,
    startedAt: fromTimestamp(startedAt),
    endedAt: fromTimestamp(endedAt),
    error: fromJobError(error),
  };
}

export function fromAfter({ jobId, groupId, on, state }: WireAfter): AfterInfo {
  return {
    jobId,
    groupId,
    on: ONS[on - WireOn.SUCCEEDED] ?? 'succeeded',
    state: state === ConditionState.MET ? 'met' : state === ConditionState.UNMET ? 'unmet' : 'open',
  };
}

export function fromEntry({ errorCode: code, errorMessage: message, ...entry }: WireEntry): JournalEntry {
  return {
    ...entry,
    kind: (['run', 'sleep', 'wait', 'call', 'signal', 'receive', 'message', 'cancel'] as const)[
      entry.kind - 1
    ]!,
    state: (['open', 'waiting', 'ended'] as const)[entry.state - 1]!,
    value: Buffer.from(entry.value).toString(),
    error: code === '' ? undefined : { code, message },
    startedAt: fromTimestamp(entry.startedAt)!,
    dueAt: fromTimestamp(entry.dueAt),
    endedAt: fromTimestamp(entry.endedAt),
  };
}

export function fromJob(job: Exhaustive<WireJob, keyof JobInfo, 'atMostOnce'>): JobInfo {
  return {
    ...job,
    state: fromState(job.state),
    priority: fromPriority(job.priority),
    retry: fromRetry(job.retry, job.atMostOnce),
    runTimeoutMs: fromDuration(job.runTimeout),
    startDeadline: fromTimestamp(job.startDeadline),
    resultRetentionMs: fromDuration(job.resultRetention),
    attempts: job.attempts.map(fromAttempt),
    earlierAttempts: job.earlierAttempts.map(fromAttempt),
    createdAt: fromTimestamp(job.createdAt),
    dueAt: fromTimestamp(job.dueAt),
    leaseEndsAt: fromTimestamp(job.leaseEndsAt),
    nominalAt: fromTimestamp(job.nominalAt),
    held: fromHeld(job.held),
    journal: job.journal?.entries.map(fromEntry),
    after: job.after.map(fromAfter),
    startedAt: fromTimestamp(job.startedAt),
    finishedAt: fromTimestamp(job.finishedAt),
    error: fromJobError(job.error),
  };
}

export function fromFailures({ groups, omitted }: ListFailuresResponse): Failures {
  return {
    groups: groups.map(({ error, firstAt, lastAt, ...group }) => ({
      ...group,
      firstAt: fromTimestamp(firstAt)!,
      lastAt: fromTimestamp(lastAt)!,
      errorCode: error?.code ?? '',
      errorMessage: error?.message ?? '',
    })),
    omitted,
  };
}

const ROLES: Readonly<Partial<Record<NodeRole, NodeInfo['role']>>> = {
  [NodeRole.LEADER]: 'leader',
  [NodeRole.FOLLOWER]: 'follower',
  [NodeRole.CANDIDATE]: 'candidate',
  [NodeRole.LEARNER]: 'learner',
};

const CONDITIONS: { readonly [condition in WireCondition]?: NodeCondition } = {
  [WireCondition.SERVING]: 'serving',
  [WireCondition.STALLED]: 'stalled',
  [WireCondition.DRAINING]: 'draining',
  [WireCondition.STARTING]: 'starting',
  [WireCondition.CATCHING_UP]: 'catching-up',
  [WireCondition.EMPTY]: 'empty',
  [WireCondition.UNREACHABLE]: 'unreachable',
};

export function fromCluster({ featureLevelRaiseIn, ...cluster }: WireCluster): ClusterInfo {
  return {
    ...cluster,
    lastBackupAt: fromTimestamp(cluster.lastBackupAt),
    featureLevelRaiseInMs: fromDuration(featureLevelRaiseIn),
    nodes: cluster.nodes.map(({ diskPending, erasure, ...node }) => ({
      ...node,
      role: ROLES[node.role] ?? 'unknown',
      reachableSince: fromTimestamp(node.reachableSince),
      condition: CONDITIONS[node.condition] ?? (node.reachable ? 'starting' : 'unreachable'),
      diskPendingMs: fromDuration(diskPending) ?? 0,
      stuckSlots: node.stuckSlots ?? 0,
      ...(erasure && { erasure: { ...erasure, erasedBefore: fromTimestamp(erasure.erasedBefore) } }),
    })),
  };
}

/** In the order of their numbers in the protos. */
export const ONS: readonly AfterInfo['on'][] = ['succeeded', 'ended', 'failed', 'each', 'undo'];
