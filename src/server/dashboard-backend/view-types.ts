import type { NumericDefault, QueueDefaults } from '../../cluster/state/failure-types.js';
import type { ConditionRow, GroupDetail, GroupList, GroupsQuery, JobStateName } from './group-types.js';
import type { NodeRow } from './node-row.js';

/*
 * The queries of the dashboard and the content of their views. Times (`…At`, `since`) are milliseconds since 1970; 0: none. Long
 * texts are cut and end with "…". `actions` lists what the caller may do with an object in its present state.
 */

export type { JobStateName, NodeRow, NumericDefault, QueueDefaults };

export type JobAction = 'retry' | 'cancel' | 'delete' | 'acknowledge' | 'run-now';
/** Actions for which the user enters values. */
export type JobEdit = 'update' | 'update-payload' | 'signal';
export type FailureAction = 'retry-failures' | 'acknowledge-failures' | 'delete-failures';
/** From the highest to the lowest. */
export const PRIORITIES = ['high', 'normal', 'low'] as const;
export type FunctionAction = 'pause' | 'resume' | 'purge' | 'drop';
export type ScheduleAction = 'pause-schedule' | 'resume-schedule' | 'trigger-schedule' | 'delete-schedule';
export type Range = '5m' | '1h' | '24h';

export const FUNCTION_SORTS = [
  'name',
  'waiting',
  'oldest',
  'running',
  'workers',
  'failed',
  'accepted',
] as const;
export type FunctionSort = (typeof FUNCTION_SORTS)[number];

/** A part of a list. `find`: text to search for, in any case. Defaults: all namespaces, from 0, 50 rows. */
export interface ListQuery {
  readonly namespace?: string;
  readonly find?: string;
  readonly from?: number;
  readonly rows?: number;
}

/** `find` is searched in ids, function names, keys, errors, workers, metadata and payloads. */
export interface JobsQuery extends ListQuery {
  readonly function?: string;
  readonly state?: JobStateName;
  /** Text in the code or message of the last error. */
  readonly error?: string;
  /** Exact code and signature of the last error. */
  readonly code?: string;
  readonly signature?: string;
  readonly unacknowledged?: boolean;
  readonly key?: string;
  /** Id of a group that contains the job, directly or through nested groups. */
  readonly group?: string;
  /** Only jobs that have failed, expired or were cancelled, without the skipped ones. */
  readonly countsAsFailed?: boolean;
  /** Only jobs that wait for their next attempt after a failed one. It replaces `state`. */
  readonly inBackoff?: boolean;
  readonly unfinished?: boolean;
  /** True: the rows have `preview`, if the caller may read payloads. */
  readonly previews?: boolean;
  /** An entry of the metadata, as `name=value`. */
  readonly meta?: string;
  /** Range for the end of the job, or for its submission if it has not ended. `until` is not part of it. */
  readonly since?: number;
  readonly until?: number;
}

export interface FunctionName {
  readonly namespace: string;
  readonly function: string;
}

export type Query =
  | { readonly view: 'status' | 'overview' | 'cluster' }
  | { readonly view: 'history'; readonly range: Range }
  /** A leading `-` sorts in descending order. `oldest` sorts by age. Default: `name`. */
  | ({ readonly view: 'functions'; readonly sort?: FunctionSort | `-${FunctionSort}` } & ListQuery)
  | ({ readonly view: 'function' } & FunctionName)
  | ({ readonly view: 'jobs' } & JobsQuery)
  /** `job`: only the failures with the error of this job. */
  | ({ readonly view: 'failures'; readonly function?: string; readonly job?: string } & ListQuery)
  | { readonly view: 'job'; readonly job: string; readonly namespace?: string; readonly stepsBefore?: number }
  | ({ readonly view: 'groups' } & GroupsQuery & ListQuery)
  | { readonly view: 'group'; readonly namespace: string; readonly group: string }
  | ({ readonly view: 'workers' | 'schedules'; readonly function?: string } & ListQuery);

export interface Views {
  readonly status: Status;
  readonly overview: Overview;
  readonly history: Chart<ClusterSeries>;
  readonly functions: List<FunctionRow>;
  readonly function: FunctionDetail;
  readonly jobs: JobList;
  readonly failures: FailureList;
  readonly job: JobDetail;
  readonly groups: GroupList;
  readonly group: GroupDetail;
  /** Workers with a slow job come first. */
  readonly workers: List<WorkerRow>;
  /** In the order of their next runs. */
  readonly schedules: List<ScheduleRow>;
  readonly cluster: ClusterDetail;
}
export type ViewName = keyof Views;

export interface List<Row> {
  /** Fewer than requested if they exceed 64 KiB. The next part begins at `from + rows.length`. */
  readonly rows: readonly Row[];
  /** Number of all rows that match. */
  readonly total: number;
}

/** The most severe first. */
export const PROBLEM_KINDS = [
  'no-leader',
  'node-offline',
  'disk-low',
  'diverged',
  'log-conflict',
  'node-sick',
  'node-overloaded',
  'failing',
  'quota',
  'no-workers',
  'drained',
  'stuck-slots',
  'blocked',
  'slow',
  'paused',
  'failed',
  'limit',
  'certificate',
] as const;

export interface Problem {
  readonly kind: (typeof PROBLEM_KINDS)[number];
  readonly severity: 'error' | 'warning';
  /** One or two sentences, without the time. */
  readonly text: string;
  /** 0 for a certificate. */
  readonly since: number;
  /** Null: the problem concerns the cluster. */
  readonly target: FunctionName | null;
}

export interface Status {
  readonly now: number;
  /** 0 while the node knows a leader. */
  readonly leaderlessSince: number;
  /** At most 20 of `problemCount`, the most severe first. */
  readonly problems: readonly Problem[];
  readonly problemCount: number;
  /** The sentence to show if there is no problem. */
  readonly healthy: string;
}

/** Jobs in backoff that the caller may run now: of one function, or of a namespace. */
export interface Backoff {
  readonly namespace: string;
  readonly function?: string;
  readonly jobs: number;
  readonly asOf: FailureList['asOf'];
}

/** Figures of one function, or their sums. Rates per second cover the last 5 to 10 seconds. */
export interface Figures {
  /** Queued jobs, including `held`: those that a limit holds back. */
  readonly waiting: number;
  readonly held: number;
  readonly scheduled: number;
  /** Those of `scheduled` that wait for their next attempt after a failed one. */
  readonly inBackoff: number;
  readonly running: number;
  /** Time since which the oldest queued job has been waiting. */
  readonly oldestAt: number;
  readonly acceptedPerSecond: number;
  readonly succeededPerSecond: number;
  /** Failed attempts, and all ended attempts, in the last minute. */
  readonly failedPerMinute: number;
  readonly attemptsPerMinute: number;
}

export interface Overview extends Figures {
  readonly backoffs: readonly Backoff[];
  readonly functions: number;
  /** The first 100 namespaces. */
  readonly namespaces: readonly string[];
  /** Null without the permission to list workers. `slots`: used and free ones. */
  readonly workers: { readonly count: number; readonly slots: number } | null;
  /** Of the last minute. Null if no job has started, or the caller does not see all functions. */
  readonly timeToStart: { readonly medianMs: number; readonly p95Ms: number } | null;
  readonly acceptedPerSecondHourAgo: number | null;
  readonly nodes: { readonly online: number; readonly total: number; readonly canLose: number } | null;
  /** At most 10 functions with a problem, and the 10 busiest of the others. */
  readonly attention: readonly FunctionRow[];
  readonly busiest: readonly FunctionRow[];
}

/** `accepted`, `succeeded` and `failed` (attempts) are per second. */
export const FUNCTION_SERIES = ['accepted', 'succeeded', 'failed', 'waiting', 'running'] as const;
export const CLUSTER_SERIES = [...FUNCTION_SERIES, 'startMedianMs', 'startP95Ms'] as const;
export type FunctionSeries = (typeof FUNCTION_SERIES)[number];
export type ClusterSeries = (typeof CLUSTER_SERIES)[number];

/** Value i of a series belongs to the time `startAt + i * stepMs`. Null is a gap. */
export interface Chart<Name extends string> {
  readonly startAt: number;
  readonly stepMs: number;
  readonly series: Readonly<Record<Name, readonly (number | null)[]>>;
}

export interface FunctionRow extends FunctionName, Figures {
  readonly workers: number;
  readonly freeSlots: number;
  readonly paused: boolean;
  /** Failed jobs that need attention. */
  readonly unacknowledged: number;
  /** One phrase for each limit, for example "5 running per key". */
  readonly limits: readonly string[];
  readonly problem: Problem['kind'] | null;
  /** Accepted jobs per second in the last hour, 20 values. Empty for a function without recent activity. */
  readonly lastHour: readonly (number | null)[];
  readonly actions: readonly FunctionAction[];
}

/** The workers and the latest failures of a function are the views `workers` and `jobs`. */
export interface FunctionDetail extends FunctionRow {
  readonly backoffs: readonly Backoff[];
  readonly problems: readonly Problem[];
  /** For example "Empty in 4 min at the current rate." */
  readonly forecast: string;
  /** Numbers of stored jobs. */
  readonly ended: Readonly<Record<'succeeded' | 'failed' | 'cancelled' | 'expired', number>>;
  /** The last hour. */
  readonly chart: Chart<FunctionSeries>;
  /** Errors of the latest 100 failed attempts within an hour, the most frequent first. */
  readonly errors: readonly (ErrorText & { readonly count: number; readonly lastAt: number })[];
  /** The 20 keys with the most waiting jobs. */
  readonly keys: List<KeyRow>;
  readonly resultEviction?: { readonly keptMs: number; readonly cause: string } | undefined;
  /** The values that the function sets, those of them that a definition has declared, and the settings that apply otherwise. `cluster` is empty unless the caller may read it. */
  readonly defaults: {
    readonly own: QueueDefaults;
    readonly declared: QueueDefaults;
    readonly cluster: QueueDefaults;
    readonly actions: readonly 'defaults'[];
  };
}

/** Numbers of failed jobs. */
interface FailedCounts {
  readonly jobs: number;
  readonly unacknowledged: number;
}

/** The failed jobs of one function with the same error signature. */
export interface FailureRow extends FunctionName, FailedCounts {
  /** The filter for exactly these jobs. */
  readonly signature: string;
  readonly firstAt: number;
  readonly lastAt: number;
  /** Of the latest job. */
  readonly error: ErrorText;
  /** '': none is known. */
  readonly exampleId: string;
  readonly actions: readonly FailureAction[];
}

/** The groups with the most unacknowledged jobs come first. The counts are the sums of all groups that match. */
export interface FailureList extends List<FailureRow>, FailedCounts {
  /** Failed jobs of the selected functions that a limit on ended jobs has deleted. */
  readonly evicted: number;
  /** The moment of the counts. An action on a group leaves out the jobs that failed later. */
  readonly asOf: { readonly lastJob: number; readonly index: number };
}

export interface KeyRow {
  readonly key: string;
  readonly waiting: number;
  readonly running: number;
  readonly oldestAt: number;
  /** Why the key starts no job; '' if it may. */
  readonly held: string;
}

export interface ErrorText {
  readonly code: string;
  readonly message: string;
}

export interface JobRow extends FunctionName {
  readonly id: string;
  readonly state: JobStateName;
  /** The metadata `class`, which tells apart the kinds of jobs in the queue of a framework. */
  readonly class?: string | undefined;
  readonly key: string;
  readonly uniqueKey: string;
  readonly attempt: number;
  /** 0: no limit. */
  readonly maxAttempts: number;
  readonly createdAt: number;
  /** Start and worker of the last attempt. */
  readonly startedAt: number;
  readonly worker: string;
  readonly endedAt: number;
  /** Time at which a scheduled job will be queued, or a running job will time out. 0 while it waits for predecessors. */
  readonly dueAt: number;
  readonly error: ErrorText | null;
  readonly actions: readonly JobAction[];
  /** Size and start of the payload. `text` is empty for a payload file, and for bytes that are not text. */
  readonly preview?: { readonly bytes: number; readonly text: string } | undefined;
}

/** Jobs, the newest first. */
export interface JobList {
  readonly rows: readonly JobRow[];
  /** Number of matching jobs; null if it is unknown, because the search ended with a full page or still runs. */
  readonly total: number | null;
  readonly hasMore: boolean;
  /** Null for a finished list that selects only by function and state. `onDisk`: jobs that were skipped, because they are not in memory. */
  readonly search: {
    readonly searched: number;
    readonly of: number;
    readonly onDisk: number;
    /** Jobs without a match whose payloads were not searched, because they are files. */
    readonly unreadPayloads: number;
    readonly done: boolean;
  } | null;
}

interface Content {
  readonly bytes: number;
  readonly contentType: string;
  /** Changes with the content. 0 if the node shows no payloads. */
  readonly checksum: number;
}

/** A stack or a log. If it is cut, the page can ask for all of it. */
export interface Excerpt {
  readonly text: string;
  readonly isCut: boolean;
}

export interface AttemptRow {
  readonly number: number;
  readonly worker: string;
  readonly node: string;
  readonly startedAt: number;
  readonly endedAt: number;
  readonly error: ErrorText | null;
  /** Sizes of the texts that the page can ask for. */
  readonly stackBytes: number;
  readonly logBytes: number;
}

export interface JobDetail extends JobRow {
  readonly priority: (typeof PRIORITIES)[number];
  readonly revision: number;
  readonly edits: readonly JobEdit[];
  readonly unacknowledged: boolean;
  readonly snoozes: number;
  readonly metadata: readonly (readonly [string, string])[];
  readonly traceparent: string;
  /** '': none. */
  readonly groupId: string;
  readonly after: readonly ConditionRow[];
  /** Sentences that explain why a queued job has not started. */
  readonly why: readonly string[];
  /** The stored attempts, the oldest first: those before the latest retry by hand, and those since. */
  readonly earlierAttempts: readonly AttemptRow[];
  readonly attempts: readonly AttemptRow[];
  /** The stack of the last error, and the end of the log of the latest attempt. */
  readonly stack: Excerpt | null;
  readonly log: Excerpt | null;
  readonly progress: {
    readonly numerator: number;
    readonly denominator: number;
    readonly message: string;
  } | null;
  readonly cancelRequested: boolean;
  readonly cancelReason: string;
  readonly startDeadlineAt: number;
  /** Time for which a schedule created the job. */
  readonly nominalAt: number;
  readonly payload: Content;
  /** Null unless the job has succeeded. */
  readonly result: Content | null;
  readonly checkpoint: Content | null;
  /** The steps from the position `first` up to `stepsBefore`, the awaited signals and messages, and the messages among them. */
  readonly journal: List<JournalRow> & { readonly first: number } & Record<
      'signals' | 'messages',
      readonly string[]
    >;
}

interface JournalRow extends Pick<AttemptRow, 'startedAt' | 'endedAt' | 'error'> {
  readonly title: string;
  readonly text: string;
  readonly hasEnded: boolean;
  readonly valueBytes: number;
  readonly groupId: string;
}

export type WorkerAction = 'drain-worker' | 'resume-worker';

export interface WorkerRow {
  readonly id: number;
  readonly name: string;
  readonly namespace: string;
  readonly host: string;
  /** '': the row stands for a drain whose workers have left. */
  readonly node: string;
  /** Name or host whose drain stops its assignments; '': none. */
  readonly drain: string;
  readonly recentFailures: number;
  /** True while it gets no jobs because it keeps failing. */
  readonly resting: boolean;
  readonly actions: readonly WorkerAction[];
  /** False: the worker has lost its connection, and keeps its jobs for the grace period. */
  readonly connected: boolean;
  /** The first 10 of `functionCount`. */
  readonly functions: readonly string[];
  readonly functionCount: number;
  readonly usedSlots: number;
  /** Slots besides `usedSlots` whose handlers still run after the end of their attempts. */
  readonly stuckSlots: number;
  readonly freeSlots: number;
  /** The 3 jobs that have been running longest. `slow`: for more than a minute, and ten times as long as is usual. */
  readonly jobs: readonly {
    readonly id: string;
    readonly function: string;
    readonly startedAt: number;
    readonly slow: boolean;
  }[];
}

/** A time with the offset from UTC that a zone has at that time. */
export type ZonedTime = Readonly<Record<'at' | 'offsetMs', number>>;

export interface ScheduleRow extends FunctionName {
  readonly id: string;
  /** For example `nightly in the set shop`. Absent without a set. */
  readonly declaredAs?: string;
  /** A cron expression, or for example `@every 90s`. */
  readonly timing: string;
  readonly timeZone: string;
  /** Present if a run cancels the unfinished job of the schedule. */
  readonly replaces?: true;
  readonly paused: boolean;
  /** The next three runs, or as many as remain. */
  readonly next: readonly ZonedTime[];
  readonly last: ZonedTime;
  /** The job of the last run; null if it is unknown. `stored` false: the job was deleted after its retention. */
  readonly lastJob: { readonly id: string; readonly state: JobStateName; readonly stored: boolean } | null;
  readonly fired: number;
  readonly missed: number;
  /** Runs that were rejected, and the reason for the last one. */
  readonly skipped: number;
  readonly skippedBy: string;
  readonly actions: readonly ScheduleAction[];
}

export interface ClusterDetail {
  readonly id: string;
  readonly name: string;
  /** '': none. */
  readonly leader: string;
  readonly term: number;
  readonly canLose: number;
  readonly nodes: readonly NodeRow[];
  readonly featureLevel: {
    readonly level: number;
    readonly next: number;
    readonly waitsFor: readonly string[];
  };
  /** By the name of the setting. `used` null: not measured. */
  readonly limits: readonly { readonly name: string; readonly value: number; readonly used: number | null }[];
  readonly accessMode: 'enforce' | 'count' | 'off';
  /** The first 100 tokens and the newest 20 audit records. Null unless the caller is an administrator. */
  readonly access: {
    readonly tokens: List<{
      readonly name: string;
      /** For example `viewer of mail* in default`. */
      readonly grants: readonly string[];
      readonly expiresAt: number;
      readonly lastUsedAt: number;
    }>;
    readonly audit: readonly {
      readonly at: number;
      readonly principal: string;
      readonly action: string;
      readonly target: string;
      readonly outcome: string;
    }[];
  } | null;
}
