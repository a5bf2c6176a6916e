import type { AfterInfo } from '../rule-types.js';
import type { CallOptions, JobState, ReadOptions } from '../types.js';

/** State of a group. `open`: waits for `groups.close`. `closed`: waits for its members. In the other states it has ended. */
export type GroupState = 'open' | 'closed' | 'succeeded' | 'failed' | 'cancelled';

/** Numbers of the jobs of a group and of its nested groups. Deleted jobs still count. */
export interface GroupCounts {
  /** All members: the sum of the next five numbers. */
  readonly jobs: number;
  /** Scheduled, queued or running. */
  readonly live: number;
  readonly succeeded: number;
  /** Failed, expired, or cancelled with another code than SKIPPED and NOT_NEEDED. */
  readonly failed: number;
  readonly skipped: number;
  readonly notNeeded: number;
  /** Submissions that joined a job by its unique key. */
  readonly coalesced: number;
}

/** A job or a nested group directly in a group with `keep`. */
export interface StepInfo {
  /** The metadata `step` of the job, else its function. For a group: its name, else its id. */
  readonly name: string;
  /** '' for a group. */
  readonly jobId: string;
  /** State of the job. Undefined for a group. */
  readonly state: JobState | undefined;
  /** Code of the latest error of the job, or of one failed or retrying member; '' if there is none. */
  readonly errorCode: string;
  /** The first 200 characters of the message of that error. */
  readonly errorMessage: string;
  /** The nested group, without its steps. Undefined for a job. */
  readonly group: GroupInfo | undefined;
  /** Conditions of the job, or of the jobs directly in the nested group. */
  readonly after: readonly AfterInfo[];
}

/** State of a group at `revision`. */
export interface GroupInfo {
  readonly id: string;
  readonly namespace: string;
  readonly name: string;
  /** Id of the group that contains this one; '' if there is none. */
  readonly parentId: string;
  readonly state: GroupState;
  readonly counts: GroupCounts;
  /** Number of live members with a failed attempt. */
  readonly retrying: number;
  /** Functions of the members, in the order of their first use. */
  readonly functions: readonly string[];
  /** True if the group or an enclosing group was created with `keep`. */
  readonly keep: boolean;
  readonly failFast: boolean;
  readonly idleTimeoutMs: number;
  /** As created. Undefined: the default. */
  readonly retentionMs: number | undefined;
  /** True if the cluster has closed the group because of `idleTimeoutMs`. */
  readonly abandoned: boolean;
  readonly createdAt: Date;
  /** Time at which the group ended. */
  readonly finishedAt: Date | undefined;
  /** Log position of the last change. Opaque; can be passed as `minRevision`. */
  readonly revision: string;
  /** Jobs and nested groups, oldest first. Only from `get`, `watch` and `wait`, for a group with `keep` that has at most 100 of them. */
  readonly steps: readonly StepInfo[];
}

export interface GroupOptions extends CallOptions {
  /** Id of the group in its namespace, e.g. `import-2026-05-01`. Up to 255 bytes. Default: the SDK generates one. */
  readonly id?: string;
  /** Name for people. Up to 255 bytes. */
  readonly name?: string;
  /** Id of a group that contains the new one. Groups have up to 8 levels. */
  readonly parentId?: string;
  /** True: members and their results are stored for as long as the group. `ctx.inputs()` needs this. Default false. */
  readonly keep?: boolean;
  /**
   * True: the first failure of a member cancels the others, except the clean-up: members that wait for a failure or for any end,
   * and the members after those. Default false.
   */
  readonly failFast?: boolean;
  /** Time without a live member after which an open group fails as abandoned, milliseconds. 1 s to 365 days. Default 1 hour. */
  readonly idleTimeoutMs?: number;
  /**
   * Time for which the group is stored after its end, milliseconds. 1 minute to 365 days. Default 1 day, and 7 days for a failed
   * group.
   */
  readonly retentionMs?: number;
}

export interface CloseGroupOptions extends CallOptions {
  /** True: closes the group even if a submission to it was rejected, e.g. because you have repeated it. Default false. */
  readonly ignoreRejected?: boolean;
}

export interface CancelGroupOptions extends CallOptions {
  /**
   * False: also cancels the clean-up, which is the members that wait for a failure or for any end within the group, and the members
   * after those. Default true.
   */
  readonly cleanUp?: boolean;
}

export interface ListGroupsOptions extends ReadOptions {
  /** The group has one of these states. Default: any. */
  readonly states?: readonly GroupState[];
  readonly name?: string;
  /** Lists the groups directly in this group. Default: the groups without a parent. */
  readonly parentId?: string;
  /** Groups per request, 1 to 1,000. Default 100. */
  readonly pageSize?: number;
}

export interface WaitOptions {
  /** Ends the wait, which then rejects with an `AbortedError`. The group continues. */
  readonly signal?: AbortSignal;
  /** Time limit of the whole wait, milliseconds. Default: no limit. */
  readonly timeoutMs?: number;
}
