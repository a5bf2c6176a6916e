import type { JobState } from '../job-states.js';

export const CONDITIONS_MAX = 100;
export const GROUP_DEPTH_MAX = 8;
/** Maximum number of different functions among the members of a group. */
export const GROUP_FUNCTIONS_MAX = 256;
/** A group with more jobs and nested groups shows no steps. */
export const STEPS_MAX = 100;
/** A group is stored at least this long after its end, so that a repeated creation finds it. */
export const GROUP_RETENTION_MS_MIN = 60_000;
export const IDLE_TIMEOUT_MS = 3_600_000;

/** The ends for which a job can wait. */
export const ON = ['succeeded', 'ended', 'failed'] as const;
/**
 * The positions are stored. `each` waits for a success, and makes the job a template (`fan-out.ts`). `undo` waits for a failure,
 * which is final once the job has started (`repair.ts`).
 */
export const ALL_ON = [...ON, 'each', 'undo'] as const;
export type On = (typeof ALL_ON)[number];
export type End = (typeof ON)[number];

export function endOf(on: On): End {
  return on === 'each' ? 'succeeded' : on === 'undo' ? 'failed' : on;
}

/**
 * How a job or group has ended, as far as conditions are concerned. `failing`: a group with a failure that has not ended. The
 * positions are stored.
 */
export const ENDINGS = ['live', 'failing', 'succeeded', 'failed', 'skipped', 'notNeeded'] as const;
export type Ending = (typeof ENDINGS)[number];
export type JobEnding = Exclude<Ending, 'failing'>;

/** Result of one condition, or of all conditions of a cohort. */
export type Decision = 'open' | 'met' | 'skipped' | 'notNeeded';

/** A condition on one predecessor. */
export interface After {
  readonly isGroup: boolean;
  /** '' with `each`: no predecessor, and so an empty list. */
  readonly id: string;
  readonly on: On;
}

export interface AfterView extends After {
  readonly state: 'open' | 'met' | 'unmet';
}

/** Rules for a submission with a unique key. Times of 0 are not set. */
export interface Unique {
  /** True: the submission does not join a job with a lease, but creates one that waits for its end. */
  readonly waiting: boolean;
  readonly replace: boolean;
  readonly maxDelayMs: number;
  readonly windowMs: number;
  readonly fromEnd: boolean;
}

/** Patterns of the functions for which a caller has a permission. Null: all. The state checks them, because only it is current. */
export type Reach = readonly string[] | null;

/** How a submission relates to other jobs. */
export interface Relations {
  /** '': none. */
  readonly groupId: string;
  readonly after: readonly After[];
  readonly unique: Unique | null;
  /** Functions whose jobs the caller may read, and may submit. */
  readonly readable: Reach;
  readonly writable: Reach;
}

/**
 * Replaces the name of a limit in the refusal of a submission or of a command on a group. For `after`, `cycle` and `template`,
 * the value of the limit is the position of the condition.
 */
export type Objection =
  | 'group'
  | 'after'
  | 'cycle'
  | 'functions'
  | 'depth'
  | 'awaited'
  | 'nested'
  | 'template'
  | 'outsider'
  | 'locked'
  | 'undone'
  | 'parent'
  | 'superseded'
  | 'turn'
  | 'unique';

export const GROUP_STATES = ['open', 'closed', 'succeeded', 'failed', 'cancelled'] as const;
export type GroupState = (typeof GROUP_STATES)[number];

export interface GroupOptions {
  readonly name: string;
  readonly keep: boolean;
  readonly failFast: boolean;
  readonly idleTimeoutMs: number;
  /** 0: the default. */
  readonly retentionMs: number;
  /** Only compared, when the group is created again. */
  readonly fingerprint?: string | undefined;
}

/** Jobs of a group and of its nested groups. `coalesced`: submissions that added no member. */
export type GroupCounts = Record<JobEnding | 'coalesced', number>;

export interface GroupView extends Omit<GroupOptions, 'fingerprint'> {
  readonly seq: number;
  readonly id: string;
  readonly namespace: string;
  /** '': none. */
  readonly parentId: string;
  readonly state: GroupState;
  readonly counts: Readonly<GroupCounts & { jobs: number }>;
  /** Number of live members with a failed attempt. */
  readonly retrying: number;
  readonly functions: readonly string[];
  readonly abandoned: boolean;
  readonly createdWall: number;
  /** 0: not ended. */
  readonly finishedWall: number;
  readonly revision: number;
  /** Empty unless requested. */
  readonly steps: readonly Step[];
}

/** A job or a nested group directly in a group with `keep`. */
export type Step = {
  readonly name: string;
  readonly after: readonly AfterView[];
  /** The latest error of the job, or of one failed or retrying member. '': none. */
  readonly errorCode: string;
  readonly errorMessage: string;
} & ({ readonly job: { readonly id: string; readonly state: JobState } } | { readonly group: GroupView });

export interface GroupQuery {
  /** Null: any. */
  readonly namespace: string | null;
  /** Empty: any. */
  readonly states: readonly GroupState[];
  readonly name: string;
  /** '': the groups without a parent. */
  readonly parentId: string;
  readonly pageSize: number;
  /** `next` of the previous page; 0: from the newest group on. */
  readonly after: number;
  /** Selects the groups that the caller may read. */
  readonly among?: (namespace: string, functions: readonly string[]) => boolean;
}

export interface GroupPage {
  readonly groups: readonly GroupView[];
  /** 0: the listing is complete. */
  readonly next: number;
}

/** Position among the inputs of a job: the position of a condition, and the seq after which its members continue. */
export interface InputPosition {
  readonly condition: number;
  readonly after: number;
}

export interface InputQuery extends InputPosition {
  /** Lease of the job that has waited. */
  readonly token: number;
  /** Selects a single input, regardless of the position. */
  readonly jobId?: string;
  /** Selects the children of this step of the job, in place of its conditions. */
  readonly step?: string | undefined;
}
