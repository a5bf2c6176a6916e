import { bufferOf } from '../common/buffer-of.js';
import { exactText } from '../common/exact-text.js';
import type { Exhaustive } from '../common/fields.js';
import type { CallerInfo, GrantInfo, TokenInfo, Withdrawal } from './access-types.js';
import type { AttemptInfo, FailureGroup, Failures, JobErrorInfo, QueueDefaults } from './failure-types.js';
import type { GroupInfo, StepInfo } from './groups/group-types.js';
import type { FlowInfo, HeldInfo, KeyInfo, Limit, PlaceInLine, SharedLimitInfo } from './limit-types.js';
import type { AfterInfo } from './rule-types.js';
import type { AppliedSchedules, ScheduleInfo, Timing } from './schedules/schedule-types.js';
import type { JournalEntry, SignalResult } from './step-types.js';
import type { BlobInfo, ClusterInfo, JobInfo, QueueInfo, RecoveryInfo } from './types.js';

/*
 * JSON of the SDK's values: the output of `--json`, and the jobs of the HTTP API. Scripts rely on it: fields may be added, but
 * never renamed or removed. Times are ISO 8601.
 */

/** Returns bytes as text if they are valid UTF-8; otherwise as base 64, with `_base64` appended to the name of the field. */
export function contentJson(name: string, bytes: Uint8Array): Record<string, string> {
  const text = exactText(bytes);
  if (text !== null) return { [name]: text };
  return { [`${name}_base64`]: bufferOf(bytes).toString('base64') };
}

/** Returns a payload or result like `contentJson`; for a blob, its SHA-256 digest. */
function partJson(name: string, bytes: Uint8Array, blob: BlobInfo | undefined): Record<string, string> {
  if (blob === undefined) return contentJson(name, bytes);
  return { [`${name}_sha256`]: Buffer.from(blob.sha256).toString('hex') };
}

const iso = (time: Date | undefined): string | null => time?.toISOString() ?? null;

/** Returns the JSON of an error; null if there is none. `full`: include the details and the stack of the error, if it has them. */
export function errorJson(error: JobErrorInfo | undefined, full: boolean): object | null {
  if (error === undefined) return null;
  const details = full && error.details.length > 0 ? contentJson('details', error.details) : {};
  return {
    code: error.code,
    message: error.message,
    ...details,
    ...(full && error.stack !== '' && { stack: error.stack }),
  };
}

function attemptJson(attempt: AttemptInfo, full: boolean): object {
  return {
    number: attempt.number,
    worker: attempt.worker,
    node: attempt.node,
    started_at: iso(attempt.startedAt),
    ended_at: iso(attempt.endedAt),
    error: errorJson(attempt.error, full),
    ...(full && attempt.log !== '' && { log: attempt.log }),
  };
}

export function failuresJson({ groups, omitted }: Failures): object {
  const failureJson = (group: FailureGroup): object => ({
    function: group.function,
    error_signature: group.errorSignature,
    jobs: group.jobs,
    unacknowledged: group.unacknowledged,
    first_at: iso(group.firstAt),
    last_at: iso(group.lastAt),
    error: { code: group.errorCode, message: group.errorMessage },
    example_job_id: group.exampleJobId,
  });
  return { groups: groups.map(failureJson), omitted };
}

export function defaultsJson(defaults: QueueDefaults): object {
  return {
    max_attempts: defaults.maxAttempts ?? null,
    retry_for_ms: defaults.retryForMs ?? null,
    at_most_once: defaults.atMostOnce ?? false,
    initial_backoff_ms: defaults.initialBackoffMs ?? null,
    max_backoff_ms: defaults.maxBackoffMs ?? null,
    multiplier: defaults.multiplier ?? null,
    jitter: defaults.jitter ?? null,
    run_timeout_ms: defaults.runTimeoutMs ?? null,
    retention_ms: defaults.retentionMs ?? null,
    failed_retention_ms: defaults.failedRetentionMs ?? null,
    on_failure: defaults.onFailure ?? null,
  };
}

/** Returns the JSON of a job. `full`: include payload and result; the job must have been read with the view `full`. */
export function jobJson(job: JobInfo, full: boolean): object {
  const { checkpoint } = job;
  const json = {
    id: job.id,
    namespace: job.namespace,
    function: job.function,
    state: job.state,
    priority: job.priority,
    unique_key: job.uniqueKey,
    key: job.key,
    schedule_id: job.scheduleId,
    nominal_at: iso(job.nominalAt),
    group_id: job.groupId,
    after: job.after.map(afterJson),
    held: heldJson(job.held),
    place: placeJson(job.place),
    attempt: job.attempt,
    max_attempts: job.retry.maxAttempts ?? null,
    at_most_once: job.retry.atMostOnce === true,
    retry: {
      initial_backoff_ms: job.retry.initialBackoffMs ?? null,
      max_backoff_ms: job.retry.maxBackoffMs ?? null,
      multiplier: job.retry.multiplier ?? null,
      jitter: job.retry.jitter ?? null,
    },
    foreground: job.foreground,
    run_timeout_ms: job.runTimeoutMs ?? null,
    start_deadline: iso(job.startDeadline),
    result_retention_ms: job.resultRetentionMs ?? null,
    lease_token: job.leaseToken === 0 ? null : job.leaseToken,
    lease_ends_at: iso(job.leaseEndsAt),
    created_at: iso(job.createdAt),
    due_at: iso(job.dueAt),
    started_at: iso(job.startedAt),
    finished_at: iso(job.finishedAt),
    progress: job.progress ?? null,
    cancel_requested: job.cancelRequested,
    cancel_reason: job.cancelReason,
    error: errorJson(job.error, full),
    error_signature: job.errorSignature,
    unacknowledged: job.unacknowledged,
    attempts: job.attempts.map((attempt) => attemptJson(attempt, full)),
    earlier_attempts: job.earlierAttempts.map((attempt) => attemptJson(attempt, full)),
    snoozes: job.snoozes,
    journal: job.journal?.map((entry) => entryJson(entry, full)) ?? [],
    ...(full && { log: job.log }),
    checkpoint:
      checkpoint === undefined
        ? null
        : { content_type: checkpoint.contentType, ...(full && contentJson('value', checkpoint.value)) },
    metadata: job.metadata,
    traceparent: job.traceparent,
    content_type: job.contentType,
    payload_size: job.payloadSize,
    ...(full ? partJson('payload', job.payload, job.payloadBlob) : {}),
    result_content_type: job.resultContentType,
    result_size: job.resultSize,
    ...(full ? partJson('result', job.result, job.resultBlob) : {}),
    data_count: job.dataCount,
    gearman_handle: job.gearmanHandle,
    revision: job.revision,
  };
  job satisfies Exhaustive<JobInfo, keyof typeof json, 'payload' | 'payloadBlob' | 'result' | 'resultBlob'>;
  return json;
}

export function signalJson({ jobId, step, duplicate, revision }: SignalResult): object {
  return { job_id: jobId, step, duplicate, revision };
}

export function entryJson(entry: JournalEntry, full: boolean): object {
  const { kind, name, state, value, error = null, signals, signal } = entry;
  const times = { started_at: iso(entry.startedAt), due_at: iso(entry.dueAt), ended_at: iso(entry.endedAt) };
  return {
    kind,
    name,
    state,
    ...(full && { value, value_id: entry.valueId }),
    error,
    signals,
    signal,
    group_id: entry.groupId,
    ...times,
  };
}

function afterJson({ jobId, groupId, on, state }: AfterInfo): object {
  return { job_id: jobId, group_id: groupId, on, state };
}

function stepJson(step: StepInfo): object {
  return {
    name: step.name,
    job_id: step.jobId,
    state: step.state ?? null,
    error_code: step.errorCode,
    error_message: step.errorMessage,
    group: step.group === undefined ? null : groupJson(step.group),
    after: step.after.map(afterJson),
  };
}

export function groupJson(group: GroupInfo): object {
  const { jobs, live, succeeded, failed, skipped, notNeeded, coalesced } = group.counts;
  const json = {
    id: group.id,
    namespace: group.namespace,
    name: group.name,
    parent_id: group.parentId,
    state: group.state,
    counts: { jobs, live, succeeded, failed, skipped, not_needed: notNeeded, coalesced },
    retrying: group.retrying,
    functions: group.functions,
    keep: group.keep,
    fail_fast: group.failFast,
    idle_timeout_ms: group.idleTimeoutMs,
    retention_ms: group.retentionMs ?? null,
    abandoned: group.abandoned,
    created_at: iso(group.createdAt),
    finished_at: iso(group.finishedAt),
    steps: group.steps.map(stepJson),
    revision: group.revision,
  };
  group satisfies Exhaustive<GroupInfo, keyof typeof json>;
  return json;
}

/** A job for which a running job has waited. `size` and `contentType` describe its result. */
type InputInfo = Pick<JobInfo, 'function' | 'state' | 'groupId' | 'metadata' | 'error'> & {
  readonly jobId: string;
  readonly step: string;
  readonly contentType: string;
  readonly size: number;
};

/** Returns an input for HTTP workers and for commands. `result`: undefined if it is too large to include. */
export function inputJson(input: InputInfo, result: Uint8Array | undefined): object {
  return {
    job_id: input.jobId,
    function: input.function,
    step: input.step,
    state: input.state,
    group_id: input.groupId,
    metadata: input.metadata,
    error: errorJson(input.error, false),
    result_content_type: input.contentType,
    result_size: input.size,
    ...(result !== undefined && input.state === 'succeeded' && contentJson('result', result)),
  };
}

export function heldJson(held: HeldInfo | undefined): object | null {
  if (held === undefined) return null;
  const { reason, used, max, perMs, until, blockedBy } = held;
  return { reason, used, max, per_ms: perMs, until: iso(until), blocked_by: blockedBy };
}

export function placeJson(place: PlaceInLine | undefined): object | null {
  return place === undefined
    ? null
    : {
        ahead: place.ahead,
        exact: place.exact,
        other_keys: place.otherKeys,
        other_functions: place.otherFunctions,
      };
}

function limitJson({ running, starts, perMs }: Required<Limit>): object {
  return { running, starts, per_ms: perMs };
}

export function sharedLimitJson(limit: SharedLimitInfo): object {
  const { name, cost, used, defaultCost, pausedUntil } = limit;
  return {
    name,
    ...limitJson(limit),
    cost,
    default_cost: defaultCost,
    used,
    paused_until: pausedUntil?.toISOString() ?? null,
  };
}

export function flowJson({ all, perKey, ordered, stopAfterFailure }: FlowInfo): object {
  return { all: limitJson(all), per_key: limitJson(perKey), ordered, stop_after_failure: stopAfterFailure };
}

export function keyJson(key: KeyInfo): object {
  return {
    key: key.key,
    waiting: key.waiting,
    scheduled: key.scheduled,
    running: key.running,
    oldest_waiting_since: iso(key.oldestWaitingSince),
    limit: key.limit === undefined ? null : limitJson(key.limit),
    weight: key.weight,
    paused_until: iso(key.pausedUntil),
    held: heldJson(key.held),
  };
}

export function queueJson(queue: QueueInfo): object {
  const { totals } = queue;
  return {
    namespace: queue.namespace,
    function: queue.function,
    paused: queue.paused,
    paused_by_restore: queue.pausedByRestore,
    waiting: queue.waiting,
    scheduled: queue.scheduled,
    in_backoff: queue.inBackoff,
    running: queue.running,
    kept: queue.kept,
    oldest_waiting_since: iso(queue.oldestWaitingSince),
    workers: queue.workers,
    credits: queue.credits,
    demand: queue.demand ?? null,
    jobs_max: queue.jobsMax,
    flow: flowJson(queue.flow),
    shared_limit: queue.sharedLimit ? sharedLimitJson(queue.sharedLimit) : null,
    held: queue.held,
    keys: queue.keys,
    defaults: defaultsJson(queue.defaults),
    declared_defaults: queue.declaredDefaults ? defaultsJson(queue.declaredDefaults) : null,
    result_eviction: queue.resultEviction
      ? { kept_for_ms: queue.resultEviction.keptForMs, cause: queue.resultEviction.cause }
      : null,
    unacknowledged: queue.unacknowledged,
    totals: {
      submitted: totals.submitted,
      coalesced: totals.coalesced,
      started: totals.started,
      succeeded: totals.succeeded,
      failed_attempts: totals.failedAttempts,
      failed: totals.failed,
      retried: totals.retried,
      cancelled: totals.cancelled,
      expired: totals.expired,
      leases_lost: totals.leasesLost,
      failed_evicted: totals.failedEvicted,
    },
  };
}

function timingJson(timing: Timing): object {
  return {
    cron: timing.cron ?? null,
    every_ms: timing.everyMs ?? null,
    time_zone: timing.timeZone,
    gap: timing.gap,
    fold: timing.fold,
    jitter_ms: timing.jitterMs,
    start_at: iso(timing.startAt),
    end_at: iso(timing.endAt),
    overlap: timing.overlap,
    catch_up_max: timing.catchUpMax,
    catch_up_window_ms: timing.catchUpWindowMs ?? null,
  };
}

/** Returns the JSON of a schedule. `full`: include the payload; the schedule must have been read with the view `full`. */
export function scheduleJson(schedule: ScheduleInfo, full: boolean): object {
  const { calendar } = schedule;
  const json = {
    id: schedule.id,
    namespace: schedule.namespace,
    set: schedule.set,
    name: schedule.name,
    function: schedule.function,
    calendar: {
      minute: calendar.minute,
      hour: calendar.hour,
      day_of_month: calendar.dayOfMonth,
      month: calendar.month,
      day_of_week: calendar.dayOfWeek,
    },
    timing: schedule.timing === undefined ? null : timingJson(schedule.timing),
    paused: schedule.paused,
    priority: schedule.priority,
    key: schedule.key,
    unique_key: schedule.uniqueKey,
    max_attempts: schedule.retry?.maxAttempts ?? null,
    at_most_once: schedule.retry?.atMostOnce === true,
    created_at: iso(schedule.createdAt),
    next_at: iso(schedule.nextAt),
    last_at: iso(schedule.lastAt),
    fired: schedule.fired,
    coalesced: schedule.coalesced,
    skipped: schedule.skipped,
    skipped_by: schedule.skippedBy,
    missed: schedule.missed,
    overlapped: schedule.overlapped,
    backfill_pending: schedule.backfillPending,
    jitter_delay_ms: schedule.jitterDelayMs,
    last_job_id: schedule.lastJobId,
    metadata: schedule.metadata,
    content_type: schedule.contentType,
    payload_size: schedule.payloadSize,
    ...(full ? contentJson('payload', schedule.payload) : {}),
    gearman_handle: schedule.gearmanHandle,
    revision: schedule.revision,
  };
  type LeftOut = 'traceparent' | 'runTimeoutMs' | 'resultRetentionMs';
  schedule satisfies Exhaustive<ScheduleInfo, keyof typeof json, LeftOut | 'payload' | 'retry'>;
  return json;
}

export function appliedJson(set: string, dryRun: boolean, applied: AppliedSchedules): object {
  const { created, changed, removed, unchanged, ids, revision } = applied;
  return { set, dry_run: dryRun, created, changed, removed, unchanged, ids, revision };
}

export function clusterJson(cluster: ClusterInfo): object {
  return {
    cluster: cluster.name,
    cluster_id: cluster.id,
    leader: cluster.leader === '' ? null : cluster.leader,
    term: cluster.term,
    hash_disagreement: cluster.hashDisagreement === '' ? null : cluster.hashDisagreement,
    feature_level: cluster.featureLevel,
    next_feature_level: cluster.nextFeatureLevel,
    feature_level_raise_in_ms: cluster.featureLevelRaiseInMs ?? null,
    feature_level_waits_for: cluster.featureLevelWaitsFor,
    joining: cluster.joining.map((node) => ({ id: node.name, peer: node.peerAddress })),
    last_backup_at: iso(cluster.lastBackupAt),
    nodes: cluster.nodes.map((node) => ({
      id: node.name,
      role: node.role,
      reachable: node.reachable,
      reachable_since: iso(node.reachableSince),
      up: node.up,
      stalled: node.stalled,
      applied_index: node.appliedIndex,
      commit_index: node.commitIndex,
      state_hash: node.stateHash,
      state_hash_index: node.stateHashIndex,
      log_bytes: node.logBytes,
      grpc: node.grpcAddress,
      peer: node.peerAddress,
      http: node.httpAddress,
      version: node.version,
      disk_id: node.diskId,
      condition: node.condition,
      supported_feature_level: node.supportedFeatureLevel,
      sickness: node.sickness || null,
      overload: node.overload || null,
      disk_pending_ms: node.diskPendingMs,
      disk_low: node.diskLow,
      stuck_slots: node.stuckSlots,
      erased_before: iso(node.erasure?.erasedBefore),
      erasure_obstacle: node.erasure?.obstacle || null,
    })),
  };
}

export function recoveryJson(info: RecoveryInfo): object {
  return {
    node: info.node,
    recovered: info.clusterId !== '',
    jobs: info.jobs,
    as_of: iso(info.asOf),
    log_index: info.logIndex,
    lost_log_entries: info.lostLogEntries,
    lost_jobs_max: info.lostJobsMax,
    lost_schedules_max: info.lostSchedulesMax,
    losses: info.losses,
    cluster_id: info.clusterId === '' ? null : info.clusterId,
    revision: info.revision === '' ? null : info.revision,
    grpc: info.grpcAddress,
    others: info.others,
  };
}

export function tokenJson(token: TokenInfo): object {
  return {
    name: token.name,
    id: token.id,
    created_at: iso(token.createdAt),
    expires_at: iso(token.expiresAt),
    last_used_at: iso(token.lastUsedAt),
    previous_expires_at: iso(token.previousExpiresAt),
  };
}

export function grantJson({ principal, role, namespace, function: fn }: GrantInfo): object {
  return { principal, role, namespace, function: fn };
}

export function withdrawalJson({ schedules, revision }: Withdrawal): object {
  return {
    schedules: schedules.map(({ scheduleId: id, namespace, function: fn }) => ({
      id,
      namespace,
      function: fn,
    })),
    revision,
  };
}

export function callerJson(caller: CallerInfo): object {
  return {
    principal: caller.principal,
    groups: caller.groups,
    credential: caller.credential,
    expires_at: iso(caller.expiresAt),
    grants: caller.grants.map(grantJson),
    mode: caller.mode,
    enforced: caller.enforced,
  };
}
