/**
 * The events that clients and workers observed, which are the only input of `check`. All times are in milliseconds since
 * the start of the run, by one clock of the observers (virtual time in a simulation), never by the clock of a node.
 * Payloads and results are recorded as text or as short digests. Equal texts mean equal bytes.
 */

/** `done`: applied and confirmed. `not-applied`: refused, nothing changed. `unknown`: may have been applied, or may still be. */
export type Fate = 'done' | 'not-applied' | 'unknown';

/** Job states as a reader sees them. */
export type SeenState = 'scheduled' | 'queued' | 'running' | 'succeeded' | 'failed' | 'cancelled' | 'expired';

/** A call. Its effect lies between `begin` and `end`; with an unknown result it may also come later or never. */
export interface Call {
  /** Name of the client or worker that made the call. Names are unique in a run. */
  readonly by: string;
  /** Node that was called; '' if the client library chose it. */
  readonly node: string;
  readonly begin: number;
  /** Null: no reply came. */
  readonly end: number | null;
  readonly fate: Fate;
  /** Error code; '' without an error. */
  readonly error: string;
}

/** The requested properties of a submitted job. */
export interface SubmittedJob {
  readonly job: string;
  readonly namespace: string;
  readonly function: string;
  /** 0 high, 1 normal, 2 low. */
  readonly priority: 0 | 1 | 2;
  readonly payload: string;
  /** '': the job is never coalesced. */
  readonly uniqueKey: string;
  /** Key for limits, order and fairness. Absent or '': none. */
  readonly key?: string;
  /** Earliest requested start; 0: as soon as possible. */
  readonly due: number;
  /** Latest requested start; 0: no limit. */
  readonly startDeadline: number;
  /** Largest number of attempts; 0: the cluster's default. */
  readonly maxAttempts: number;
  /** True if the job must never start twice. */
  readonly atMostOnce?: boolean;
  /** True if the submitter did not choose `maxAttempts`, so that a default of the function replaces it. */
  readonly isFallback?: boolean;
  /** Retention period after the end of the job, in milliseconds; -1: the cluster's default. */
  readonly retentionMs: number;
  /** True if the job is dropped once no client waits for it, like a Gearman foreground job. */
  readonly waits: boolean;
}

/** One job of a submission. All jobs of one submission have the same `call`. */
export interface Submit extends Call, SubmittedJob {
  readonly type: 'submit';
  /** Jobs of one stream are accepted in the order of `position`. There is no order between streams. */
  readonly stream: string;
  readonly position: number;
  /** Identifies the submission. With `allOrNothing`, all of its jobs are accepted or none. */
  readonly call: string;
  readonly allOrNothing: boolean;
  /** Null unless `fate` is `done`. For a coalesced job, `job` names the job that it joined. */
  readonly answer: { readonly job: string; readonly disposition: 'created' | 'same-id' | 'coalesced' } | null;
}

/** A job as shown by a read, a watch or the result of a run. */
export interface SeenJob {
  readonly state: SeenState;
  /** Number of attempts begun, including the running one. */
  readonly attempt: number;
  readonly payload: string;
  /** '' until there is a result. */
  readonly result: string;
  /** Code of the last error; '' without one. */
  readonly errorCode: string;
}

export interface Read extends Call {
  readonly type: 'read';
  readonly job: string;
  /** `local`: the current state of the node, which may be old. */
  readonly consistency: 'linearizable' | 'local';
  /** `absent`: the reply was that the job does not exist. Null: no reply. */
  readonly answer: SeenJob | 'absent' | null;
}

/** A request to cancel, retry or delete a job. */
export interface Change extends Call {
  readonly type: 'cancel' | 'retry' | 'delete';
  readonly job: string;
}

/** A request to change a waiting job. Absent fields stay as they are. */
export interface Update extends Call {
  readonly type: 'update';
  readonly job: string;
  readonly priority?: number | undefined;
  /** Earliest requested start. */
  readonly due?: number | undefined;
  readonly payload?: string | undefined;
}

/** A request to replace all defaults of a function from one source. Where no source has a value, that of `Guarantees` applies. */
export interface DefaultsChange extends Call {
  readonly type: 'defaults';
  readonly function: string;
  /** Absent: an operator. A worker sets only `atMostOnce`, for the jobs that it gets. */
  readonly source?: 'definition' | 'worker';
  /** True if a definition's defaults are removed. */
  readonly isRemoval?: boolean;
  readonly maxAttempts?: number | undefined;
  /** True if the attempts are given as a duration. */
  readonly hasRetryFor?: boolean;
  readonly atMostOnce?: boolean | undefined;
  readonly retentionMs?: number | undefined;
  readonly failedRetentionMs?: number | undefined;
}

/** A worker's request to store a checkpoint. */
export interface CheckpointSave extends Call {
  readonly type: 'checkpoint';
  readonly job: string;
  readonly token: number;
  /** Orders the checkpoints of one lease, from 1. A repetition has the same number and value. */
  readonly number: number;
  readonly value: string;
}

/** A worker received a job. The lease lasts until the worker reports an outcome or loses the lease. */
export interface Lease {
  readonly type: 'lease';
  readonly at: number;
  readonly worker: string;
  readonly node: string;
  readonly job: string;
  /** 0 if the protocol does not show it (Gearman). */
  readonly token: number;
  /** 0 if the protocol does not show it. */
  readonly attempt: number;
  readonly function: string;
  readonly payload: string;
  /**
   * Earliest time at which the lease can expire; a request may end it sooner. Absent for a lease that is tied to a connection.
   */
  readonly until?: number;
  /** True if the job may have been reserved ahead. Reads then show it as queued until its start is committed. */
  readonly isAhead?: boolean;
  /** The checkpoint with which the attempt begins; '': none. Absent if the protocol does not show it. */
  readonly checkpoint?: string;
}

/** A worker was notified that its lease has ended. */
export interface LeaseLost {
  readonly type: 'lease-lost';
  readonly at: number;
  readonly worker: string;
  readonly token: number;
}

/**
 * A worker closed its connection or found it broken. Recorded before the worker connects or attaches again, and when it
 * closes its session. Assignments sent shortly before may never have reached it.
 */
export interface Interrupted {
  readonly type: 'interrupted';
  readonly at: number;
  /**
   * End of the interruption. Default: `at`. Jobs that were assigned until then may have returned to their queue without reaching
   * the worker, for example while the worker was stopping.
   */
  readonly until?: number;
  readonly worker: string;
  readonly node: string;
}

/** A worker reported the outcome of an attempt. `not-applied` with the error LEASE_LOST: the report came too late. */
export interface Settle extends Call {
  readonly type: 'settle';
  /** True for a release which declares that the work has not begun. */
  readonly isUnstarted?: boolean;
  /** The released job may return to its former place. */
  readonly keepsPlace?: boolean;
  readonly job: string;
  /** 0 if the protocol does not show it (Gearman). */
  readonly token: number;
  readonly outcome: 'complete' | 'fail' | 'release' | 'snooze';
  /** Delay of a `snooze`. */
  readonly delayMs?: number;
  /** Result of a `complete`; otherwise ''. */
  readonly result: string;
  /** True for a `fail` that allows another attempt. */
  readonly retryable: boolean;
}

/** One event of a watch. Events of a watch are recorded in order. */
export interface Watched {
  readonly type: 'watched';
  readonly at: number;
  /** Unique for each opened watch. */
  readonly watch: string;
  readonly node: string;
  readonly job: string;
  /** `ended`: last event of a complete watch. `broken`: the connection or the node failed, and no event follows. */
  readonly event: 'accepted' | 'queued' | 'started' | 'attempt-failed' | 'cancelling' | 'ended' | 'broken';
  /** Null for `broken`. May also be null for `accepted` if the job had already ended. */
  readonly seen: SeenJob | null;
}

/** The state of one job on one node after all faults have ended and the cluster is at rest. */
export interface FinalState {
  readonly type: 'last';
  readonly node: string;
  readonly job: string;
  /** Time of the observation, from which the age of an ended job is derived. */
  readonly at: number;
  readonly seen: SeenJob | 'absent';
  /**
   * For a job that a schedule created: `<schedule id>/<minute of the firing>`, even if the job is absent by now. Otherwise ''.
   * If the schedule has a timing, the id of the job replaces the minute.
   */
  readonly madeBy: string;
}

export type HistoryEvent =
  | Submit
  | Read
  | Change
  | Update
  | DefaultsChange
  | CheckpointSave
  | Lease
  | LeaseLost
  | Interrupted
  | Settle
  | Watched
  | FinalState;

/** A period in which a leader without verified time may have followed a clock that was wrong by `errorMs`. */
export interface UnverifiedTime {
  readonly from: number;
  readonly until: number;
  readonly errorMs: number;
}

/** Settings of the cluster on which its guarantees depend. Times are in milliseconds. */
export interface Guarantees {
  /** Largest difference between the cluster's wall time, which decides when jobs are due, and the clock of the observers. */
  readonly skewMs: number;
  /** Periods for which `skewMs` is not promised. Default: none. */
  readonly unverified?: readonly UnverifiedTime[];
  readonly maxAttempts: number;
  /** Retention of jobs that succeeded, were cancelled or expired. */
  readonly retentionMs: number;
  /** Retention of jobs that failed. */
  readonly failedRetentionMs: number;
  /** Time after a submission for which its job id is remembered. */
  readonly dedupeWindowMs: number;
  /**
   * The acknowledgement timeout: if a lease never reaches a connected worker, the cluster waits at least this long before it
   * revokes the lease. Set it only if workers record every `interrupted`. If it is absent, the order of jobs is not checked: any
   * job may then have lost its place in the queue through a lease that no worker observed.
   */
  readonly unseenLeaseMs?: number;
  /** True if a job that was reserved ahead can return to its queue without an `interrupted` event. */
  readonly hasUnseenReturns?: boolean;
}

export interface History {
  /** All events, in the order in which they were recorded. Calls are recorded at their end. */
  readonly events: readonly HistoryEvent[];
  readonly guarantees: Guarantees;
}

/** Names of the rules, as used in reports and tests. */
export const RULES = [
  'lost',
  'invented',
  'altered',
  'lease-overlap',
  'lease-order',
  'lease-short',
  'fence',
  'repeated-outcome',
  'outcome-changed',
  'outcome-invented',
  'replicas-differ',
  'not-linearizable',
  'order',
  'unique-key',
  'early',
  'late-start',
  'attempts',
  'started-twice',
  'retention',
  'same-id',
  'all-or-nothing',
  'not-applied',
  'watch',
  'schedule',
  'unfinished',
  'checkpoint',
  'stale-checkpoint',
  'snooze',
  'update',
] as const;
export type Rule = (typeof RULES)[number];

export interface Violation {
  /** `undecided`: too many jobs could not be checked completely. */
  readonly rule: Rule | 'undecided';
  /** One sentence with the job, the observation, its place and time, and the guarantee. */
  readonly text: string;
  /** The smallest set of events that shows the violation. */
  readonly events: readonly HistoryEvent[];
}
