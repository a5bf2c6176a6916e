import { NO_BYTES } from '../../../shared/base/bytes.js';
import type { Complete, Exhaustive } from '../../../shared/common/fields.js';
import type { Submission } from '../encoding/bodies.js';
import { readResult, readSubmission } from '../encoding/bodies.js';
import { ulidOf } from '../encoding/ulid-words.js';
import { heldOfJob } from '../flow/views.js';
import { afterView } from '../groups/views.js';
import type { LeaseView } from '../interface.js';
import { dueOf, earlier } from '../jobs/due.js';
import { FLAG_FOREGROUND, PAYLOAD, RESULT, RUNNING, SCHEDULED, SUCCEEDED } from '../jobs/fields.js';
import { attemptsIn } from '../jobs/history.js';
import { runTimeoutOf } from '../jobs/leases.js';
import { findRecord, type JobRecord, recordOf } from '../jobs/record.js';
import { checkpointOf } from '../jobs/reports.js';
import { isAtMostOnce, maxAttemptsOf, retryOf, unsetOptionsOf } from '../jobs/retry-policy.js';
import { waiterCount } from '../jobs/waiters.js';
import type { Session } from '../matching/class.js';
import { ALIAS, Dedupe } from '../repeats/dedupe.js';
import type { State } from '../state.js';
import { entriesOf } from '../steps/journal.js';
import type { StepsView } from '../steps/types.js';
import { journalView, replayView } from '../steps/view.js';
import {
  type AssignedJob,
  type Attempt,
  JOB_STATES,
  type JobError,
  type JobState,
  type JobView,
  type NodeView,
  type SessionView,
} from '../types.js';
import { hostOf } from '../workers/drains.js';

const NO_PROGRESS: JobView['progress'] = { numerator: 0, denominator: 0, message: '' };

export function jobView(state: State, seq: number, withBodies = true): Complete<JobView> | null {
  const assigned = assignedJob(state, seq, withBodies);
  if (assigned === null) return null;
  const job = recordOf(state, seq);
  const { extras } = job;
  const result = withBodies ? job.body(RESULT) : 0;
  const outcome = readResult(result === 0 ? NO_BYTES : state.payloads.get(result));
  const history = historyOf(job);
  const earlierAttempts = history.splice(0, extras?.earlier ?? 0);
  const log = job.page.attachments.get(extras?.log?.id ?? 0);
  const hasAttempt = job.state === RUNNING || (job.state === SUCCEEDED && job.attempt > 0);
  // The fields are copied one by one, because a spread with this many fields would give every view its own hidden class, which is
  // 1,000 times slower.
  return {
    seq: assigned.seq,
    id: assigned.id,
    namespace: assigned.namespace,
    function: assigned.function,
    state: assigned.state,
    priority: assigned.priority,
    payload: assigned.payload,
    payloadBlob: assigned.payloadBlob,
    contentType: assigned.contentType,
    metadata: assigned.metadata,
    traceparent: assigned.traceparent,
    uniqueKey: assigned.uniqueKey,
    maxAttempts: assigned.maxAttempts,
    unsetOptions: assigned.unsetOptions,
    runTimeoutMs: job.runTimeoutMs,
    attempt: assigned.attempt,
    token: assigned.token,
    createdWall: assigned.createdWall,
    createdUs: assigned.createdUs,
    startedWall: assigned.startedWall,
    revision: assigned.revision,
    key: assigned.key,
    scheduleId: assigned.scheduleId,
    nominalWall: assigned.nominalWall,
    checkpoint: assigned.checkpoint,
    journal: assigned.journal,
    replay: assigned.replay,
    snoozes: assigned.snoozes,
    groupId: assigned.groupId,
    after: job.ties?.after.length ? afterView(state, job.ties.after) : undefined,
    held: heldOfJob(state, job),
    foreground: (job.flags & FLAG_FOREGROUND) !== 0,
    waiters: waiterCount(extras),
    retry: retryOf(state, job),
    atMostOnce: isAtMostOnce(job) || undefined,
    startDeadlineWall: extras?.startDeadlineWall ?? 0,
    retentionMs:
      (job.extras?.resultRetentionMs ?? -1) < 0 ? job.ownRetentionMs : job.extras!.resultRetentionMs,
    attempts: hasAttempt ? [...history, lastAttempt(state, job, log)] : history,
    earlierAttempts,
    log: hasAttempt ? log : (log ?? history.at(-1)?.log),
    unacknowledged: job.isUnacknowledged,
    session: job.session,
    dueWall: dueWall(state, job),
    startedUs: job.startedUs,
    finishedWall: job.finishedWall,
    progress:
      extras === null
        ? NO_PROGRESS
        : { numerator: extras.numerator, denominator: extras.denominator, message: extras.message },
    cancelRequested: isBeingCancelled(job),
    cancelReason: extras?.cancelReason ?? '',
    result: outcome.result,
    resultBlob: extras?.resultBlob ?? null,
    resultContentType: outcome.contentType,
    error: withStack(extras?.error ?? null, history.at(-1)?.error ?? null),
    dataCount: job.dataCount,
    lastToken: job.lastToken,
  };
}

/** The part of `jobView` that the worker of a job receives. Null if the job's record is gone. */
export function assignedJob(state: State, seq: number, withPayload = true): Complete<AssignedJob> | null {
  const job = findRecord(state, seq);
  if (job === null) return null;
  const { fn, extras } = job;
  const scheduleId = job.cohort?.scheduleId || undefined;
  const entries = extras?.journal ? entriesOf(job) : undefined;
  const payload = withPayload ? job.body(PAYLOAD) : 0;
  const submission: Exhaustive<Submission, keyof AssignedJob> = readSubmission(
    payload === 0 ? NO_BYTES : state.payloads.get(payload),
  );
  return {
    seq,
    id: job.id,
    namespace: fn.namespace,
    function: fn.name,
    state: JOB_STATES[job.state]!,
    priority: job.priority,
    payload: submission.payload,
    payloadBlob: extras?.payloadBlob ?? null,
    contentType: submission.contentType,
    metadata: submission.metadata,
    traceparent: submission.traceparent,
    uniqueKey: extras?.uniqueKey ?? '',
    maxAttempts: maxAttemptsOf(state, job),
    unsetOptions: unsetOptionsOf(job),
    runTimeoutMs: assignedTimeoutMs(state, job),
    attempt: job.attempt,
    token: job.token,
    createdWall: job.createdWall,
    createdUs: job.createdUs,
    startedWall: job.startedWall,
    revision: job.revision,
    key: job.key?.text,
    scheduleId,
    nominalWall: scheduleId === undefined ? undefined : Dedupe.time(job.idWord(0), job.idWord(1)),
    checkpoint: extras === null ? undefined : checkpointOf(job),
    journal: entries && journalView(state, job, entries),
    replay: entries && replayView(state, job, entries),
    snoozes: extras?.snoozes || undefined,
    groupId: job.ties?.groupId || undefined,
  };
}

export function stepsView(state: State, seq: number, names: ReadonlySet<string>): StepsView {
  const job = findRecord(state, seq)!;
  const { flow, paused } = job.fn;
  return {
    entries: journalView(state, job, entriesOf(job), names),
    mayWait: !(
      flow?.isLimited ||
      job.key?.limit ||
      paused ||
      isBeingCancelled(job) ||
      assignedTimeoutMs(state, job) > 0
    ),
  };
}

/** Reads no body. Null if the lease has ended. */
export function leaseView(state: State, token: number): LeaseView | null {
  const job = findRecord(state, state.tokens.get(token));
  if (job === null) return null;
  const { seq, session, createdUs, startedWall } = job;
  const { cancelDueUs = 0, cancelReason: reason = '' } = job.extras ?? {};
  const endUs = earlier(job.leaseEndUs, cancelDueUs);
  const graceMs = Math.max(0, Math.floor((cancelDueUs - state.elapsedUs) / 1000));
  const holder = state.sessions.get(session);
  return {
    seq,
    namespace: job.fn.namespace,
    function: job.fn.name,
    session,
    epoch: holder?.epoch ?? 0,
    poll: holder?.isPoll
      ? { name: holder.name, host: holder.host, durationMs: holder.durationMs }
      : undefined,
    createdUs,
    startedWall,
    runTimeoutMs: assignedTimeoutMs(state, job),
    endWall: endUs === 0 ? 0 : Math.floor(state.wall + (endUs - state.elapsedUs) / 1000),
    dueUs: job.state === RUNNING ? dueOf(job) : 0,
    cancelRequested: isBeingCancelled(job),
    cancel: job.isCancelRequested && cancelDueUs !== 0 ? { reason, graceMs } : undefined,
  };
}

function isBeingCancelled(job: JobRecord): boolean {
  return job.isCancelRequested || job.hasBegunCleanUp;
}

function assignedTimeoutMs(state: State, job: JobRecord): number {
  if (job.isAhead) return runTimeoutOf(state, state.sessions.get(job.session)!, job);
  return job.state === RUNNING && job.dueUs !== 0 ? (job.dueUs - job.startedUs) / 1000 : job.runTimeoutMs;
}

function historyOf({ extras, page: { attachments } }: JobRecord): Attempt[] {
  return attemptsIn(extras?.history ?? '').map(({ error, stack, log, ...attempt }) => ({
    ...attempt,
    error: error === null || stack === 0 ? error : { ...error, stack: attachments.get(stack) },
    log: attachments.get(log),
  }));
}

/** The error of a job has the stack of its last attempt, unless the job has ended for another reason. */
function withStack(error: JobError | null, last: JobError | null): JobError | null {
  return error !== null && error.code === last?.code && error.message === last.message
    ? { ...error, stack: last.stack }
    : error;
}

/** The running or successful attempt. */
function lastAttempt(state: State, job: JobRecord, log: Uint8Array | undefined): Attempt {
  const runner = state.runners.get(job.runner);
  return {
    number: job.attempt,
    worker: runner?.worker ?? '',
    node: runner?.node ?? '',
    startedWall: job.startedWall,
    endedWall: job.state === RUNNING ? 0 : job.finishedWall,
    error: null,
    log,
  };
}

/** Wall ms at which a scheduled job will be queued, or at which a running job will lose its lease; 0: no such time. */
function dueWall(state: State, job: JobRecord): number {
  if (job.state !== RUNNING && job.state !== SCHEDULED) return 0;
  if (job.state === SCHEDULED && job.dueUs === 0) return job.isBlocked ? 0 : job.runAtWall;
  const due = dueOf(job);
  return due === 0 ? 0 : Math.floor(state.wall + (due - state.elapsedUs) / 1000);
}

export function jobState(state: State, seq: number): JobState | null {
  const job = findRecord(state, seq);
  return job === null ? null : JOB_STATES[job.state]!;
}

/**
 * Time in µs that a running job waited in its queue, or that a reserved one has waited so far. If the job was queued at its
 * submission, the time is measured by the elapsed clock, which has the finer resolution. Otherwise it is measured by the wall
 * clock, and so includes periods without a leader.
 */
export function waitedUs(state: State, seq: number): number {
  const job = recordOf(state, seq);
  const queued = job.queuedWall;
  const isRunning = job.state === RUNNING;
  const us =
    queued === job.createdWall
      ? (isRunning ? job.startedUs : state.elapsedUs) - job.createdUs
      : ((isRunning ? job.startedWall : state.wall) - queued) * 1000;
  return Math.max(0, us);
}

export function endedView(
  state: State,
  seq: number,
): { readonly id: string; readonly state: JobState; readonly revision: number } | null {
  const tomb = state.dedupe.findSeq(seq);
  if (tomb === null || tomb.state === ALIAS) return null;
  return { id: ulidOf((word) => tomb.id(word)), state: JOB_STATES[tomb.state]!, revision: tomb.revision };
}

export function nodeView({ name, incarnation, up, stalled, grpc, http, version }: NodeView): NodeView {
  return { name, incarnation, up, stalled, grpc, http, version };
}

export function sessionView(session: Session): SessionView {
  return {
    id: session.id,
    epoch: session.epoch,
    namespace: session.namespace,
    name: session.name,
    host: hostOf(session),
    incarnation: session.incarnation,
    node: session.node,
    state: session.incarnation === 0 ? 'detached' : 'attached',
    resumable: session.resumable,
    reserves: session.reserves,
    ...(session.isResting && { isResting: true }),
    credit: session.available,
    held: session.held.size,
    functions: session.functions,
  };
}
