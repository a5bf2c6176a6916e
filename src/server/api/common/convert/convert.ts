import {
  type Blob,
  type Job,
  Priority,
  type Attempt as ProtoAttempt,
  type JobError as ProtoJobError,
  type RetryPolicy as ProtoRetry,
  JobState as ProtoState,
  JobView as ViewKind,
} from '../../../../../proto/gen/gearmesh/v1/common.js';
import type { JobSpec as ProtoSpec } from '../../../../../proto/gen/gearmesh/v1/job.js';
import { Disposition as ProtoDisposition } from '../../../../../proto/gen/gearmesh/v1/job.js';
import type { QueueDefaults as ProtoDefaults, Queue } from '../../../../../proto/gen/gearmesh/v1/queue.js';
import {
  type Assignment as ProtoAssignment,
  LeaseLostReason as ProtoLost,
} from '../../../../../proto/gen/gearmesh/v1/worker.js';
import type { Duration } from '../../../../../proto/gen/google/protobuf/duration.js';
import type { Assignment, PlacedJob } from '../../../../cluster/node/contract/interface.js';
import { errorSignature, exactSignature } from '../../../../cluster/state/jobs/error-signature.js';
import {
  type AssignedJob,
  type Attempt,
  type BlobRef,
  type Disposition,
  FALLBACK,
  type JobError,
  type JobSpec,
  type JobState,
  type JobView,
  type LeaseLostReason,
  type QueueDefaults,
  type QueueView,
  type RetryPolicy,
  type ScheduleView,
} from '../../../../cluster/state/types.js';
import { gearmanHandle } from '../../../../shared/base/gearman-handle.js';
import { fromPermille } from '../../../../shared/base/time/retry-values.js';
import { bufferOf } from '../../../../shared/common/buffer-of.js';
import type { Complete, Exhaustive } from '../../../../shared/common/fields.js';
import { toJournal, toReplay } from '../calls/journal.js';
import { toAfter } from './after-convert.js';
import { toFlow, toHeld, toPlace, toSharedLimit } from './flow-convert.js';
import { toRevision } from './revision.js';
import { toDuration, toDurationIfSet, toTimestamp, toTimestampIfSet } from './time.js';

const NO_BYTES = new Uint8Array(0);

export const STATES: { readonly [state in JobState]: ProtoState } = {
  scheduled: ProtoState.SCHEDULED,
  queued: ProtoState.QUEUED,
  running: ProtoState.RUNNING,
  succeeded: ProtoState.SUCCEEDED,
  failed: ProtoState.FAILED,
  cancelled: ProtoState.CANCELLED,
  expired: ProtoState.EXPIRED,
};

const STATES_BY_PROTO = new Map(Object.entries(STATES).map(([state, proto]) => [proto, state as JobState]));

/** Converts the state of a job from the protocol. Returns undefined for a value that is not such a state. */
export function fromState(state: ProtoState): JobState | undefined {
  return STATES_BY_PROTO.get(state);
}

export const DISPOSITIONS: { readonly [disposition in Disposition]: ProtoDisposition } = {
  created: ProtoDisposition.CREATED,
  'same-id': ProtoDisposition.SAME_ID,
  coalesced: ProtoDisposition.COALESCED,
  replaced: ProtoDisposition.REPLACED,
};

const PRIORITIES = [Priority.HIGH, Priority.NORMAL, Priority.LOW] as const;

export const LEASE_LOST_REASONS: { readonly [reason in LeaseLostReason]: ProtoLost } = {
  timeout: ProtoLost.TIMEOUT,
  cancelled: ProtoLost.CANCELLED,
  detached: ProtoLost.DETACHED,
  released: ProtoLost.RELEASED,
  unacknowledged: ProtoLost.UNACKNOWLEDGED,
  deleted: ProtoLost.DELETED,
};

export function toMetadata(pairs: readonly (readonly [string, string])[]): { [key: string]: string } {
  const map: { [key: string]: string } = {};
  for (const [key, value] of pairs) {
    // Assigning to __proto__ would change the prototype instead of adding a key.
    if (key === '__proto__') Object.defineProperty(map, key, { value, enumerable: true });
    else map[key] = value;
  }
  return map;
}

export function toBlob(ref: BlobRef): Blob;
export function toBlob(ref: BlobRef | null): Blob | undefined;
export function toBlob(ref: BlobRef | null): Blob | undefined {
  return ref === null ? undefined : { id: ref.id, size: ref.size, sha256: ref.digest };
}

export function toJobError(error: JobError | null, full = true): ProtoJobError | undefined {
  if (error === null) return undefined;
  return {
    code: error.code,
    message: error.message,
    details: full ? error.details : NO_BYTES,
    stack: textOf(error.stack, full),
  };
}

function textOf(bytes: Uint8Array | undefined, full: boolean): string {
  return bytes === undefined || !full ? '' : bufferOf(bytes).toString();
}

function toAttempt(attempt: Attempt, full: boolean): ProtoAttempt {
  return {
    number: attempt.number,
    worker: attempt.worker,
    node: attempt.node,
    startedAt: toTimestampIfSet(attempt.startedWall),
    endedAt: toTimestampIfSet(attempt.endedWall),
    error: toJobError(attempt.error, full),
    log: textOf(attempt.log, full),
  };
}

function toRetry(retry: RetryPolicy): ProtoRetry {
  return {
    maxAttempts: retry.maxAttempts,
    initialBackoff: toDuration(retry.initialBackoffMs),
    maxBackoff: toDuration(retry.maxBackoffMs),
    multiplier: fromPermille(retry.multiplierPermille),
    jitter: fromPermille(retry.jitterPermille),
  };
}

/** The policy without its fallbacks; undefined if it has none. */
export function toChosenRetry(retry: RetryPolicy | null): ProtoRetry | undefined {
  const fallbacks = retry?.fallbacks ?? 0;
  if (retry === null || fallbacks === 0) return undefined;
  const all = toRetry(retry);
  const isChosen = (name: keyof typeof FALLBACK): boolean => (fallbacks & FALLBACK[name]) === 0;
  return {
    maxAttempts: isChosen('maxAttempts') ? all.maxAttempts : 0,
    initialBackoff: isChosen('initialBackoffMs') ? all.initialBackoff : undefined,
    maxBackoff: isChosen('maxBackoffMs') ? all.maxBackoff : undefined,
    multiplier: isChosen('multiplierPermille') ? all.multiplier : 0,
    jitter: isChosen('jitterPermille') ? all.jitter : undefined,
  };
}

/** Fields of a job that only the server uses, and fields that `Job` has in another form. */
type Internal = 'replay' | 'lastToken' | 'createdUs' | 'startedUs' | 'session' | 'waiters' | 'unsetOptions';
type Reshaped = 'seq' | 'token' | 'maxAttempts' | 'retentionMs';

export function toJob(
  job: Exhaustive<PlacedJob, keyof Job, Internal | Reshaped | 'hiddenBytes'>,
  view: ViewKind,
  cluster: string,
): Complete<Job> {
  const full = view === ViewKind.FULL;
  const p = job.progress;
  return {
    id: job.id,
    namespace: job.namespace,
    function: job.function,
    state: STATES[job.state],
    priority: PRIORITIES[job.priority],
    payload: full ? job.payload : NO_BYTES,
    payloadSize: job.hiddenBytes?.payload ?? job.payloadBlob?.size ?? job.payload.length,
    contentType: job.contentType,
    metadata: toMetadata(job.metadata),
    traceparent: job.traceparent,
    uniqueKey: job.uniqueKey,
    foreground: job.foreground,
    retry: toRetry(job.retry),
    atMostOnce: job.atMostOnce,
    runTimeout: toDurationIfSet(job.runTimeoutMs),
    startDeadline: toTimestampIfSet(job.startDeadlineWall),
    resultRetention: job.retentionMs < 0 ? undefined : toDuration(job.retentionMs),
    attempt: job.attempt,
    attempts: job.attempts.map((attempt) => toAttempt(attempt, full)),
    earlierAttempts: job.earlierAttempts?.map((attempt) => toAttempt(attempt, full)) ?? [],
    log: textOf(job.log, full),
    checkpoint: job.checkpoint && (full ? job.checkpoint : { ...job.checkpoint, value: NO_BYTES }),
    journal: job.journal && toJournal(job.journal, full),
    snoozes: job.snoozes ?? 0,
    unacknowledged: job.unacknowledged ?? false,
    // A reserved job is still queued, but already has a lease. The API shows its token only after the job has started.
    leaseToken: job.state === 'queued' ? 0 : job.token,
    createdAt: toTimestamp(job.createdWall),
    dueAt: job.state === 'scheduled' ? toTimestampIfSet(job.dueWall) : undefined,
    leaseEndsAt:
      job.state === 'running' ? toTimestampIfSet(Math.ceil(job.dueWall / 1_000) * 1_000) : undefined,
    startedAt: toTimestampIfSet(job.startedWall),
    finishedAt: toTimestampIfSet(job.finishedWall),
    progress: hasProgress(job)
      ? { numerator: p.numerator, denominator: p.denominator, message: p.message }
      : undefined,
    cancelRequested: job.cancelRequested,
    cancelReason: job.cancelReason,
    result: full ? job.result : NO_BYTES,
    resultSize: job.hiddenBytes?.result ?? job.resultBlob?.size ?? job.result.length,
    resultContentType: job.resultContentType,
    error: toJobError(job.error, full),
    errorSignature: job.error === null ? '' : exactSignature(errorSignature(job.error)),
    dataCount: job.dataCount,
    gearmanHandle: gearmanHandle(cluster, job.seq),
    revision: toRevision(job.revision),
    payloadBlob: toBlob(job.payloadBlob),
    resultBlob: toBlob(job.resultBlob),
    key: job.key ?? '',
    scheduleId: job.scheduleId ?? '',
    nominalAt: toTimestampIfSet(job.nominalWall ?? 0),
    held: job.held && toHeld(job.held),
    place: job.place && toPlace(job.place),
    after: job.after?.map(toAfter) ?? [],
    groupId: job.groupId ?? '',
  };
}

/** Fields of a submission that the jobs of a schedule do not share. */
type PerJob =
  | 'id'
  | 'payloadBlob'
  | 'runAtWall'
  | 'delayMs'
  | 'startDeadlineWall'
  | 'foreground'
  | 'waits'
  | 'relations'
  | 'turn'
  | 'seed';

/** Converts the template of a schedule's jobs, as it is requested or stored. */
export function toTemplate(
  job: Pick<ScheduleView, Exclude<keyof JobSpec, PerJob>> | JobSpec,
  view: ViewKind,
): Complete<ProtoSpec> {
  return {
    id: '',
    function: job.function,
    key: job.key || undefined,
    payload: view === ViewKind.FULL ? job.payload : NO_BYTES,
    payloadBlob: undefined,
    contentType: job.contentType,
    metadata: toMetadata(job.metadata),
    priority: PRIORITIES[job.priority],
    runAt: undefined,
    delay: undefined,
    uniqueKey: job.uniqueKey,
    retry: job.retry === null ? undefined : toRetry(job.retry),
    runTimeout: toDurationIfSet(job.runTimeoutMs),
    startDeadline: undefined,
    resultRetention: job.retentionMs < 0 ? undefined : toDuration(job.retentionMs),
    traceparent: job.traceparent,
    after: [],
    groupId: '',
    unique: undefined,
  };
}

export function hasProgress(job: JobView): boolean {
  const { numerator, denominator, message } = job.progress;
  return numerator !== 0 || denominator !== 0 || message !== '';
}

/** Fields of an assigned job that its worker does not need. */
export type NotAssigned = 'seq' | 'state' | 'runTimeoutMs' | 'createdUs' | 'startedWall' | 'revision';

export function toAssignment(
  assignment: Assignment,
  lease?: ProtoAssignment['lease'],
): Complete<ProtoAssignment> {
  const job: Exhaustive<AssignedJob, keyof ProtoAssignment, NotAssigned | 'replay' | 'id' | 'token'> =
    assignment.job;
  return {
    leaseToken: assignment.token,
    jobId: job.id,
    namespace: job.namespace,
    function: job.function,
    payload: job.payload,
    contentType: job.contentType,
    metadata: toMetadata(job.metadata),
    attempt: assignment.attempt,
    maxAttempts: job.maxAttempts,
    deadline: toTimestampIfSet(assignment.deadlineWall),
    traceparent: job.traceparent,
    priority: PRIORITIES[job.priority],
    createdAt: toTimestamp(job.createdWall),
    uniqueKey: job.uniqueKey,
    payloadBlob: toBlob(job.payloadBlob),
    key: job.key ?? '',
    scheduleId: job.scheduleId ?? '',
    nominalAt: toTimestampIfSet(job.nominalWall ?? 0),
    checkpoint: job.checkpoint,
    journal: job.journal && toReplay(job.journal, job.replay),
    snoozes: job.snoozes ?? 0,
    groupId: job.groupId ?? '',
    lease,
    unsetOptions: job.unsetOptions || undefined,
    mayRepeat: job.attempt > 1 ? false : undefined,
  };
}

function toDefaults(defaults: QueueDefaults): ProtoDefaults {
  const duration = (ms?: number): Duration | undefined => (ms === undefined ? undefined : toDuration(ms));
  return {
    maxAttempts: defaults.maxAttempts,
    initialBackoff: duration(defaults.initialBackoffMs),
    maxBackoff: duration(defaults.maxBackoffMs),
    multiplier: defaults.multiplierPermille && fromPermille(defaults.multiplierPermille),
    jitter: defaults.jitterPermille && fromPermille(defaults.jitterPermille),
    runTimeout: duration(defaults.runTimeoutMs),
    retention: duration(defaults.retentionMs),
    failedRetention: duration(defaults.failedRetentionMs),
    retryFor: duration(defaults.retryForMs),
    atMostOnce: defaults.atMostOnce,
    onFailure: defaults.onFailure,
  };
}

export function toQueue(queue: QueueView): Queue {
  return {
    namespace: queue.namespace,
    function: queue.function,
    waitingHigh: queue.waiting[0],
    waitingNormal: queue.waiting[1],
    waitingLow: queue.waiting[2],
    scheduled: queue.scheduled,
    inBackoff: queue.inBackoff,
    running: queue.running,
    succeeded: queue.succeeded,
    failed: queue.failed,
    cancelled: queue.cancelled,
    expired: queue.expired,
    oldestWaitingSince: toTimestampIfSet(queue.oldestWaitingWall),
    workers: queue.workers,
    drainedWorkers: queue.drainedWorkers,
    credits: queue.credits,
    demand: queue.demand,
    paused: queue.paused,
    pausedByRestore: queue.pausedByRestore === true,
    totals: { ...queue.totals },
    jobsMaxHigh: queue.jobsMax[0],
    jobsMaxNormal: queue.jobsMax[1],
    jobsMaxLow: queue.jobsMax[2],
    flow: queue.flow && toFlow(queue.flow),
    sharedLimit: queue.flow?.shared && toSharedLimit(queue.flow.shared),
    held: queue.flow?.held ?? 0,
    keys: queue.flow?.keys ?? 0,
    defaults: queue.defaults && toDefaults(queue.defaults),
    declaredDefaults: queue.declaredDefaults && toDefaults(queue.declaredDefaults),
    resultEviction: queue.resultEviction && {
      keptFor: toDuration(queue.resultEviction.keptMs),
      cause: queue.resultEviction.cause,
    },
    unacknowledged: queue.unacknowledged,
    stuckWorkers: [],
  };
}
