/* The queries and views of groups and conditions. The conventions are those of `view-types.ts`. */

export type JobStateName =
  | 'scheduled'
  | 'queued'
  | 'running'
  | 'succeeded'
  | 'failed'
  | 'cancelled'
  | 'expired';
export type GroupState = 'open' | 'closed' | 'succeeded' | 'failed' | 'cancelled';
/** The end of a predecessor for which a job waits. */
export type On = 'succeeded' | 'ended' | 'failed' | 'each' | 'undo';

export type GroupAction = 'retry-members' | 'cancel-group' | 'wind-down-group';

/** `find` is searched in ids, names and functions. Without `find` and `parent`, nested groups are left out. */
export interface GroupsQuery {
  readonly state?: GroupState;
  /** Id of the group that directly contains the groups. Its namespace is `default` unless the query names one. */
  readonly parent?: string;
}

export interface GroupRow {
  readonly id: string;
  readonly namespace: string;
  readonly name: string;
  readonly state: GroupState;
  readonly abandoned: boolean;
  readonly counts: Readonly<
    Record<'jobs' | 'live' | 'succeeded' | 'failed' | 'skipped' | 'notNeeded' | 'coalesced', number>
  >;
  /** Number of live members with a failed attempt. */
  readonly retrying: number;
  readonly createdAt: number;
  readonly endedAt: number;
}

/** Groups, the newest first. */
export interface GroupList {
  readonly rows: readonly GroupRow[];
  readonly total: number;
}

/** What a page needs to name the state of a job. `dueAt` is 0 for a scheduled job that waits for predecessors. */
export interface JobStanding {
  readonly state: JobStateName;
  readonly dueAt?: number;
  readonly error?: { readonly code: string } | null;
}

/** A job or a nested group of a workflow. */
export type StepRow = {
  readonly name: string;
  /** Each condition with the position of the step that it names, which is an earlier one; -1 if it names no step. */
  readonly after: readonly (readonly [position: number, on: On])[];
  /** True if a condition is not decided yet. */
  readonly isPending: boolean;
  /** The latest error, if the step is retrying. */
  readonly retryError?: string;
} & ({ readonly job: JobStanding & { readonly id: string } } | { readonly group: GroupRow });

/** The failed members and the nested groups are the views `jobs` and `groups`. */
export interface GroupDetail extends GroupRow {
  /** '': none. */
  readonly parentId: string;
  /** The first 20 of `functionCount`. */
  readonly functions: readonly string[];
  readonly functionCount: number;
  readonly keep: boolean;
  readonly failFast: boolean;
  readonly idleTimeoutMs: number;
  /** 0: the default. */
  readonly retentionMs: number;
  /** Empty without `keep`, and if the steps are too many for a picture. */
  readonly steps: readonly StepRow[];
  /** The moment of the counts. A retry leaves out the jobs that failed later. */
  readonly asOf: { readonly lastJob: number; readonly index: number };
  readonly actions: readonly GroupAction[];
}

/** A condition of a job on a predecessor. */
export interface ConditionRow {
  readonly isGroup: boolean;
  readonly id: string;
  readonly on: On;
  readonly state: 'open' | 'met' | 'unmet';
  /** Name of the step, function or group; '' if it has none. Null if the predecessor is deleted, or the caller may not read it. */
  readonly name: string | null;
}
