import type { Calendar } from '../../shared/base/time/calendar.js';
import type { AuditRecord } from './access/types.js';
import type { Attempt, Checkpoint, JobError, QueueDefaults, RetryPolicy } from './failure-types.js';
import type { FlowView, Held, LimitUse } from './flow/types.js';
import type { AfterView, InputPosition, Relations } from './groups/types.js';
import type { Disposition, JobState } from './job-states.js';
import type { EvictionCause } from './jobs/evictions.js';
import type { SetReport } from './schedules/sets.js';
import type { ScheduleOptions, ScheduleStatus } from './schedules/types.js';
import type { EntryView, ReplayView } from './steps/types.js';
import type { Turn } from './turn.js';

export * from './failure-types.js';
export * from './flow/types.js';
export * from './groups/types.js';
export * from './job-states.js';
export * from './quotas/types.js';
export * from './settings/setting-types.js';
export * from './steps/types.js';

/** Types of the input and output of the state machine. Times: `*Us` is the elapsed clock in µs, `*Wall` the wall clock in ms. */

/** 0 high, 1 normal, 2 low. */
export type PriorityRank = 0 | 1 | 2;

/**
 * Shortest retention that a RunJob request can set, milliseconds. Lower values are raised, so that the client can still get the
 * result after a lost connection.
 */
export const FOLLOWED_RETENTION_MS_MIN = 10_000;

/** What a bulk change can do. The positions are stored in the log. */
export const BULK_ACTIONS = ['cancel', 'retry', 'delete', 'acknowledge'] as const;
export type BulkAction = (typeof BULK_ACTIONS)[number];
/** States of the jobs that each action changes by default. */
export const BULK_STATES: Record<BulkAction, readonly JobState[]> = {
  cancel: ['scheduled', 'queued', 'running'],
  retry: ['failed'],
  delete: ['succeeded', 'failed', 'cancelled', 'expired'],
  acknowledge: ['failed'],
};

/** The reasons for which a bulk retry skips a job. */
export const WHY_NOT_RETRIED =
  'at most once and already started, overtaken by a newer job of its key, unique key in use, condition not met, undo started, parent has continued, or state changed in the meantime';

/** States that a filter can name. A retry of scheduled jobs ends their backoff. */
export function bulkStatesOf(action: BulkAction): readonly JobState[] {
  return action === 'retry' ? ['failed', 'cancelled', 'expired', 'scheduled'] : BULK_STATES[action];
}

/** Reference to a payload or result that is stored outside the log. */
export interface BlobRef {
  /** 32 lower-case hex digits, random. */
  readonly id: string;
  /** Size in bytes. */
  readonly size: number;
  /** SHA-256 of the whole content, 32 bytes. */
  readonly digest: Uint8Array;
}

/** Proof that a majority of the nodes stores a blob. A command that refers to a blob carries it. */
export interface BlobCount {
  /** Log index of the cluster membership that defined the majority. */
  readonly configuration: number;
  /** Replicated wall time (ms) at which the counting of the copies began. All copies were confirmed after that moment. */
  readonly wall: number;
}

/** A submitted job with validated fields. Absolute times are wall ms. A time, delay or timeout of 0 means "not set". */
export interface JobSpec {
  /** ULID, 26 characters. */
  readonly id: string;
  readonly function: string;
  /** Empty if `payloadBlob` is set. */
  readonly payload: Uint8Array;
  /** Null: the content is in `payload`. */
  readonly payloadBlob: BlobRef | null;
  readonly contentType: string;
  /** Sorted by key, ascending. */
  readonly metadata: readonly (readonly [string, string])[];
  readonly priority: PriorityRank;
  readonly runAtWall: number;
  readonly delayMs: number;
  /** Submissions with the same key join one job. '': no unique key. */
  readonly uniqueKey: string;
  /** Null: the defaults in the replicated settings. */
  readonly retry: RetryPolicy | null;
  readonly runTimeoutMs: number;
  readonly startDeadlineWall: number;
  /** Milliseconds; 0: the job is deleted when it ends; -1: the default. */
  readonly retentionMs: number;
  readonly traceparent: string;
  /** True for a foreground job. Only shown in views; the field `waits` decides whether the job can be dropped. */
  readonly foreground: boolean;
  /** The submitter waits for the end. A job that only waiting clients submitted is dropped when the last of them leaves. */
  readonly waits?: boolean;
  /** Seed of the backoff jitter, u32. Part of the submission, so that all replicas compute the same backoff. */
  readonly seed: number;
  /** The party for whom the job runs, for limits, order and fairness. Absent or '': none. */
  readonly key?: string | undefined;
  /** Absent: the job has no group, no conditions and no rules for its unique key. */
  readonly relations?: Relations | undefined;
  /** Absent: the job is not part of an import. Needs `SINCE.importTurns`, and has no effect in an all-or-nothing command. */
  readonly turn?: Turn | undefined;
}

/** The job that a schedule submits, and the times at which it submits one. */
export interface ScheduleSpec extends ScheduleOptions {
  /** `id` is the id of the schedule. `runAtWall`, `delayMs` and `startDeadlineWall` are ignored. */
  readonly job: JobSpec;
  readonly calendar: Calendar;
}

/** Reasons for which the state machine rejects a command. All but the last two are codes of the error table. */
export type Refusal =
  | 'NOT_FOUND'
  | 'ID_REUSED'
  | 'ID_TOO_OLD'
  | 'ID_IN_FUTURE'
  | 'LEASE_LOST'
  | 'SESSION_UNKNOWN'
  | 'WRONG_STATE'
  | 'LIMIT_REACHED'
  | 'INVALID_FIELD'
  | 'PERMISSION_DENIED'
  | 'RESULT_OVER_QUOTA'
  | 'BLOB_UNCOUNTED';

export interface FunctionSpec {
  readonly name: string;
  /** Maximum number of jobs of this function that the session runs at the same time; 0: limited only by its credit. */
  readonly concurrency: number;
  /** Run timeout for this function in this session, milliseconds; 0: the timeout of the job. */
  readonly runTimeoutMs: number;
  /** True if the worker replays journals. */
  readonly steps?: true;
  /** True if the jobs that the session gets must never start twice. */
  readonly atMostOnce?: true;
  /** Defaults for the jobs that the session gets. Its `atMostOnce` overrides their own attempts. Needs `SINCE.workerPolicies`. */
  readonly policy?: QueueDefaults;
}

/** Result of an attempt, as reported by its worker. */
export type Outcome = {
  /** No job with the key of this job starts for this time. Ignored for a job without a key. */
  readonly pauseKeyMs?: number | undefined;
  readonly limitUse?: LimitUse | undefined;
} & (
  | {
      readonly kind: 'complete';
      readonly seq: number;
      readonly token: number;
      /** Empty if `resultBlob` is set. */
      readonly result: Uint8Array;
      /** Null: the content is in `result`. */
      readonly resultBlob: BlobRef | null;
      readonly resultContentType: string;
      readonly dataCount: number; // number of data chunks that the attempt sent to watchers
    }
  | {
      readonly kind: 'fail';
      readonly seq: number;
      readonly token: number;
      readonly error: JobError;
      /** `by-defaults`: only if the defaults of the function set the number of attempts. */
      readonly retryable: boolean | 'by-defaults';
      /** Delay before the next attempt; 0: the backoff of the job's retry policy. */
      readonly retryAfterMs: number;
      readonly dataCount: number;
    }
  | { readonly kind: 'release'; readonly seq: number; readonly token: number; readonly reason: string }
  | { readonly kind: 'snooze'; readonly seq: number; readonly token: number; readonly delayMs: number }
  | {
      readonly kind: 'suspend';
      readonly seq: number;
      readonly token: number;
      readonly steps: readonly string[];
    }
);

export interface Progress {
  readonly numerator: number;
  readonly denominator: number;
  readonly message: string;
}

/** The part of a job that its worker receives. A copy, except for `payload`: a view that is valid only in this turn. */
export interface AssignedJob {
  readonly seq: number;
  readonly id: string;
  readonly namespace: string;
  readonly function: string;
  readonly state: JobState;
  readonly priority: PriorityRank;
  readonly payload: Uint8Array;
  readonly payloadBlob: BlobRef | null;
  readonly contentType: string;
  readonly metadata: readonly (readonly [string, string])[];
  readonly traceparent: string;
  readonly uniqueKey: string;
  readonly maxAttempts: number;
  /** Bits of `UNSET` for the options that neither the submission nor the function sets. */
  readonly unsetOptions?: number | undefined;
  /** Run timeout of the running attempt: the worker's if it has set one, else the job's. 0: none. */
  readonly runTimeoutMs: number;
  readonly attempt: number;
  /** Token of the live lease, 0 without one. A queued job with a token is reserved. */
  readonly token: number;
  readonly createdWall: number;
  readonly createdUs: number;
  readonly startedWall: number;
  /** Log index of the last change. */
  readonly revision: number;
  /** Absent or '': the job has no key. */
  readonly key?: string | undefined;
  /** The schedule that created the job, and the time in its calendar, wall ms. Absent, or '' and 0, for other jobs. */
  readonly scheduleId?: string | undefined;
  readonly nominalWall?: number | undefined;
  readonly checkpoint?: Checkpoint | undefined;
  readonly journal?: readonly EntryView[] | undefined;
  readonly replay?: ReplayView | undefined;
  /** Absent: 0. */
  readonly snoozes?: number | undefined;
  /** Absent: the job is in no group. */
  readonly groupId?: string | undefined;
}

/** A job as of `revision`. A copy, except for `payload` and `result`: views that are valid only in this turn. */
export interface JobView extends AssignedJob {
  /** Run timeout with which the job was submitted. 0: none. */
  readonly runTimeoutMs: number;
  readonly foreground: boolean;
  /** Number of clients that wait for the end of the job. Counts only clients that submitted it with `waits`. */
  readonly waiters: number;
  readonly retry: RetryPolicy;
  /** True if the job never starts twice. */
  readonly atMostOnce?: boolean | undefined;
  readonly startDeadlineWall: number;
  readonly retentionMs: number;
  /** The newest unsuccessful attempts, at most `Settings.attemptsKept`, then the running or successful attempt. */
  readonly attempts: readonly Attempt[];
  /** Attempts from before the latest retry by hand. */
  readonly earlierAttempts?: readonly Attempt[] | undefined;
  /** Of the current or latest attempt, UTF-8. */
  readonly log?: Uint8Array | undefined;
  /** True if the job has failed, and nobody has acknowledged it. */
  readonly unacknowledged?: boolean | undefined;
  readonly session: number;
  /** Time at which a scheduled job will be queued, or at which a running job will lose its lease; 0: no such time. */
  readonly dueWall: number;
  readonly startedUs: number;
  readonly finishedWall: number;
  readonly progress: Progress;
  readonly cancelRequested: boolean;
  readonly cancelReason: string;
  readonly result: Uint8Array;
  readonly resultBlob: BlobRef | null;
  readonly resultContentType: string;
  readonly error: JobError | null;
  readonly dataCount: number;
  /** Token of the latest lease that has ended with an outcome; 0: none. */
  readonly lastToken: number;
  /** Set for a queued job behind a closed gate. Changes without a new `revision`. */
  readonly held?: Held | undefined;
  /** Absent: the job has no conditions. Their states change without a new `revision`. */
  readonly after?: readonly AfterView[] | undefined;
}

/** A schedule as of `revision`. A copy, except for `payload`: a view that is valid only in this turn. */
export interface ScheduleView extends ScheduleStatus {
  /** Jobs and schedules take their seqs from one counter. */
  readonly seq: number;
  readonly id: string;
  readonly namespace: string;
  readonly calendar: Calendar;
  readonly function: string;
  readonly priority: PriorityRank;
  readonly payload: Uint8Array;
  readonly contentType: string;
  readonly metadata: readonly (readonly [string, string])[];
  readonly traceparent: string;
  readonly uniqueKey: string;
  /** Null: the defaults in the replicated settings. */
  readonly retry: RetryPolicy | null;
  readonly runTimeoutMs: number;
  /** Milliseconds; -1: the default. */
  readonly retentionMs: number;
  readonly createdWall: number;
  /** Includes the jitter. 0: paused, or no further time. */
  readonly nextWall: number;
  /** Nominal time of the last regular firing; 0: none yet. */
  readonly lastWall: number;
  /** Number of firings that created a job, that joined a job with the same unique key, and that were rejected. */
  readonly fired: number;
  readonly coalesced: number;
  readonly skipped: number;
  /** Why the last rejected firing was rejected: the name of the limit that was reached, or a `Refusal`. '': none was rejected. */
  readonly skippedBy: string;
  readonly revision: number;
}

export interface QueueView {
  readonly namespace: string;
  readonly function: string;
  /** Number of queued jobs by priority: high, normal, low. Includes reserved jobs. */
  readonly waiting: readonly [number, number, number];
  readonly scheduled: number;
  /** Those of `scheduled` that wait for their next attempt after a failed one. */
  readonly inBackoff: number;
  /** Unfinished jobs that have recorded steps; absent if there is none. */
  readonly jobsWithSteps?: number;
  /** Not part of `workers`; absent if there is none. */
  readonly drainedWorkers?: number;
  readonly running: number;
  readonly succeeded: number;
  readonly failed: number;
  readonly cancelled: number;
  readonly expired: number;
  /** Number of failed jobs that nobody has acknowledged. */
  readonly unacknowledged: number;
  /** Earliest time at which a job that still waits was queued, wall ms; 0: no job waits. */
  readonly oldestWaitingWall: number;
  /** Number of attached sessions that support the function, and the sum of their free credits. */
  readonly workers: number;
  readonly credits: number;
  /** Number of running jobs, and of queued jobs that limits and pauses allow to start now. */
  readonly demand: number;
  readonly paused: boolean;
  /** True if a restore from a backup has paused the queue; otherwise absent. */
  readonly pausedByRestore?: boolean | undefined;
  /** Limits on the number of live jobs, for submissions of high, normal and low priority; 0: no limit. */
  readonly jobsMax: readonly [number, number, number];
  /** Totals since the function was created, equal on all nodes. */
  readonly totals: QueueTotals;
  /** Absent if the function has neither keys nor limits. */
  readonly flow?: FlowView | undefined;
  /** Those in force. With `retryForMs`, `maxAttempts` is the result for the backoff of the cluster. */
  readonly defaults?: QueueDefaults | undefined;
  readonly declaredDefaults?: QueueDefaults | undefined;
  /** Present if a result was evicted that would still be within its retention. `keptMs`: the time since the end of the latest one. */
  readonly resultEviction?: { readonly keptMs: number; readonly cause: EvictionCause } | undefined;
}

/** Log index and wall ms of a request for an erasure; both 0: none. */
export interface ErasureRequest {
  readonly index: number;
  readonly wall: number;
}

export interface QueueTotals {
  readonly submitted: number;
  readonly coalesced: number;
  readonly started: number;
  readonly succeeded: number;
  readonly failedAttempts: number;
  readonly failed: number;
  readonly retried: number;
  readonly cancelled: number;
  readonly expired: number;
  readonly leasesLost: number;
  /** Failed jobs that a limit on ended jobs deleted. */
  readonly failedEvicted: number;
}

export type SessionState = 'attached' | 'detached';

export interface SessionView {
  readonly id: number;
  readonly epoch: number;
  readonly namespace: string;
  readonly name: string;
  readonly host: string; // see `hostOf`
  readonly incarnation: number;
  readonly node: string;
  readonly state: SessionState;
  /** The session outlasts its connection, and can continue at another node. */
  readonly resumable: boolean;
  /** Jobs are reserved for this session: each stays queued until the session starts it. */
  readonly reserves: boolean;
  /** The session gets no jobs for the moment, because it keeps failing. */
  readonly isResting?: true;
  readonly credit: number; // number of jobs that can be assigned to the session now
  readonly held: number; // number of jobs for which the session has a lease
  readonly functions: readonly FunctionSpec[];
}

export interface NodeView {
  readonly name: string;
  readonly incarnation: number;
  readonly up: boolean;
  readonly stalled: boolean;
  readonly grpc: string;
  readonly http: string;
  readonly version: string;
}

/** Kinds of job events that watchers receive. */
export type JobEventKind =
  | 'accepted'
  | 'queued'
  | 'started'
  | 'progress'
  | 'attempt-failed'
  | 'cancelling'
  | 'ended'
  | 'deleted';

export type LeaseLostReason =
  | 'timeout'
  | 'cancelled'
  | 'detached'
  | 'released'
  | 'unacknowledged'
  | 'deleted';

/** Answer to a command that is neither a submission nor an outcome. Fields that do not apply are 0 or ''. */
export interface CommandResult {
  readonly refusal: Refusal | null;
  /** For LIMIT_REACHED: key and value of the limit. */
  readonly limit: string;
  readonly limitValue: number;
  /** Depends on the command: see the methods of `BatchBuilder`. */
  readonly value: number;
  readonly epoch: number;
  readonly seq: number;
  /** Only for `scheduleApply`. */
  readonly setReport?: SetReport;
}

/**
 * Receives the effects of an apply, synchronously and in order. Implementations only record them: they may read the core, but
 * must not apply entries. A reaction that changes the state is a new command. `position` is the index of an answer among those of
 * its batch, as returned by `BatchBuilder`.
 */
export interface Effects {
  /** Returns false if this node needs no answers for the batch, because another node made it. */
  batchStart(incarnation: number, batchNumber: number): boolean;
  batchEnd(incarnation: number, batchNumber: number): void;
  /** Called for a batch that is not applied. `expected`: number of the next batch to apply; 0: unknown or retired incarnation. */
  batchSkipped(incarnation: number, batchNumber: number, expected: number): void;
  /** Answer to a submission. `seq`: the new or existing job; 0 if the submission is refused. */
  submitted(
    position: number,
    disposition: Disposition,
    seq: number,
    refusal: Refusal | null,
    limit: string,
    limitValue: number,
  ): void;
  /**
   * Called once for each outcome of an `outcomes` command. If `refusal` is null, the outcome was accepted at log index
   * `revision`. For a repeated outcome, that is the index at which it was first accepted.
   */
  outcome(position: number, token: number, refusal: Refusal | null, revision: number): void;
  command(position: number, result: CommandResult): void;
  /** The session received a lease on the job. */
  assigned(session: number, epoch: number, seq: number, token: number): void;
  leaseLost(session: number, epoch: number, seq: number, token: number, reason: LeaseLostReason): void;
  cancelRequested(
    session: number,
    epoch: number,
    seq: number,
    token: number,
    reason: string,
    graceMs: number,
  ): void;
  job(seq: number, kind: JobEventKind): void;
  sessionDetached(session: number, epoch: number, incarnation: number): void;
  /** The session was removed: it was closed, its grace has ended, or its long poll is finished. */
  sessionClosed(session: number, incarnation: number): void;
  nodeUp(name: string, nonce: number, incarnation: number): void;
  nodeRetired(incarnation: number): void;
  /** A job refers to this blob from now on. Every node must store the blob. */
  blobTaken(ref: BlobRef): void;
  /** No job refers to this blob any more. The blob can be deleted. */
  blobReleased(id: string): void;
  /** A record was added to the audit log. Called only for batches whose answers this node needs. */
  audited?(record: AuditRecord): void;
}

/** Data that the state lost because pages of its snapshot were damaged. */
export interface LostData {
  /** Upper limit for the number of lost jobs. It is not exact, because a lost page may have held up to 256 jobs. */
  jobsMax: number;
  schedulesMax: number;
  /** True if ids of ended jobs were lost. Repeated submissions of these jobs are then not recognised. */
  ids: boolean;
  /** True if the page with the nodes of the old cluster was lost. */
  nodes: boolean;
  /** True if a page of tokens or grants was lost. `startNewCluster` then deletes all of them and sets `enforced`. */
  access: boolean;
  auditRecordsMax: number;
}

export interface InputPage {
  readonly jobs: readonly JobView[];
  /** Null: the listing is complete. */
  readonly next: InputPosition | null;
}
