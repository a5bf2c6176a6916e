/* Events about jobs with a group, conditions or a unique key. A group is identified by its seq, because its id can be used again. */

export type Ending = 'live' | 'succeeded' | 'failed' | 'skipped' | 'notNeeded';
export type Counts = Readonly<Record<Ending, number>>;

export interface Condition {
  /** The id of a job, or the seq of a group. */
  readonly of: string | number;
  readonly on: 'succeeded' | 'ended' | 'failed';
  readonly isUndo?: boolean;
}

export interface JobAccepted {
  readonly type: 'accepted';
  readonly job: string;
  /** 0: none. */
  readonly group: number;
  readonly after: readonly Condition[];
  /** Namespace, function and unique key; '': no unique key. */
  readonly uniqueKey: string;
  /** 0: no window. */
  readonly windowMs: number;
  readonly fromEnd: boolean;
  /** True for a job with the condition `each`. */
  readonly isTemplate?: boolean;
}

export interface GroupCreated {
  readonly type: 'created';
  readonly group: number;
  /** 0: none. */
  readonly parent: number;
  readonly failFast: boolean;
  /** True for a group directly in a workflow. */
  readonly isStep?: boolean;
}

export type RelationEvent =
  | JobAccepted
  | GroupCreated
  /** The submission of a member has joined this job. */
  | { readonly type: 'joined'; readonly job: string; readonly group: number }
  /** `uniqueKey`: as in `JobAccepted`, which a move to another function outdates. */
  | { readonly type: 'leased'; readonly job: string; readonly payload: string; readonly uniqueKey?: string }
  | { readonly type: 'released' | 'deleted'; readonly job: string }
  /** `mayStopKey`: the job has a key and had failed. Its retry then may ignore the unique key. */
  | { readonly type: 'retried'; readonly job: string; readonly mayStopKey: boolean }
  | {
      readonly type: 'ended';
      readonly job: string;
      readonly ending: Ending;
      readonly isSuperseded: boolean;
      readonly uniqueKey?: string;
    }
  /** `doomed`: a client has tried to cancel the group. The effects of an entry do not show whether it succeeded. */
  | { readonly type: 'closed' | 'abandoned' | 'doomed' | 'group-deleted'; readonly group: number }
  /** What the state machine shows after the entry. Only changes are recorded. */
  | { readonly type: 'shown'; readonly group: number; readonly state: string; readonly counts: Counts }
  | { readonly type: 'totals'; readonly blockedJobs: number; readonly windows: number };
