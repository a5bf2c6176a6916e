/** Concurrency limit and rate limit. Both count the jobs of all workers at all nodes. */
export interface Limit {
  /** Largest number of jobs that run at the same time. 0: no limit. */
  readonly running?: number;
  /** Largest number of attempts that start in any window of `perMs`. 0: no limit. */
  readonly starts?: number;
  /** Length of the window, milliseconds. From 10 ms to 1 day. Required with `starts`. */
  readonly perMs?: number;
}

/** Changes of the limits for starting the jobs of a function. Absent fields keep their values, also within a `Limit`. */
export interface FlowLimits {
  /** Limits for all jobs together. */
  readonly all?: Limit;
  /** Limits for the jobs of each key. They do not apply to jobs without a key. */
  readonly perKey?: Limit;
  /** True: the jobs of a key run one at a time, in the order in which they were queued. */
  readonly ordered?: boolean;
  /** True: a failed job blocks its key until it is retried or deleted. Requires `ordered`. */
  readonly stopAfterFailure?: boolean;
}

/** Limits that are in force. */
export interface FlowInfo extends Required<FlowLimits> {
  readonly all: Required<Limit>;
  readonly perKey: Required<Limit>;
}

/**
 * Largest number of unfinished jobs and unacknowledged failures of a function. A submission above the limit is rejected with
 * LIMIT_REACHED. The priority of the submitted job selects the limit, but jobs of all priorities count. The three values are set
 * together: 0 or absent means no limit.
 */
export interface JobsMax {
  readonly high?: number;
  readonly normal?: number;
  readonly low?: number;
}

/** Limit that several functions share. `SharedLimitChanges` describes its values. */
export interface SharedLimitInfo extends Required<Limit> {
  readonly name: string;
  readonly cost: number;
  readonly defaultCost: number;
  /** What counts against each of the three limits. */
  readonly used: { readonly running: number; readonly starts: number; readonly cost: number };
  readonly pausedUntil: Date | undefined;
}

/** Changes of one key. Absent fields keep their values. */
export interface KeyChanges {
  /**
   * Limits of this key, instead of the function's `perKey`. Absent fields take the values that apply to the key now. Null:
   * `perKey` applies again.
   */
  readonly limit?: Limit | null;
  /** Share of the workers, relative to other keys. 1 to 1,000; initially 1. */
  readonly weight?: number;
  /** Time from now for which no job of the key starts, milliseconds. Up to 365 days. 0 ends a pause. */
  readonly pauseMs?: number;
}

/** Limit that keeps a queued job from starting, even if a worker is free. */
export interface HeldInfo {
  /**
   * `running` and `rate` are the limits of the function. `key-order`: an earlier job of the key has not ended. `key-failed`: a
   * failed job blocks the key. `other`: a reason that this version of the SDK does not know.
   */
  readonly reason:
    | 'running'
    | 'rate'
    | 'key-running'
    | 'key-rate'
    | 'key-paused'
    | 'key-order'
    | 'key-failed'
    | 'shared-running'
    | 'shared-rate'
    | 'shared-cost'
    | 'shared-paused'
    | 'quota-running'
    | 'other';
  /** Number of running jobs or of starts that count against the limit. */
  readonly used: number;
  /** Value of a concurrency or rate limit, else 0. */
  readonly max: number;
  /** Window of a rate limit in milliseconds, else 0. */
  readonly perMs: number;
  /** Time at which the limit admits the next job. Undefined if unknown. */
  readonly until: Date | undefined;
  /** Id of the job that blocks the ordered key, else ''. */
  readonly blockedBy: string;
  /** Name of the shared limit, if that holds the job. */
  readonly sharedLimit?: string | undefined;
}

/** Position among the queued jobs of the function that have the same key, or that have no key. */
export interface PlaceInLine {
  /** Number of these jobs that start earlier. */
  readonly ahead: number;
  /** False if the line is too long to count. `ahead` is then a lower bound. */
  readonly exact: boolean;
  /** Number of other keys whose jobs take turns with these jobs. */
  readonly otherKeys: number;
  /** Up to five other functions whose jobs wait for the same workers, and may start earlier. Only those that you may read. */
  readonly otherFunctions?: readonly string[];
}

export interface KeyInfo {
  readonly key: string;
  /** Jobs that wait for their start time or for the next attempt. */
  readonly scheduled: number;
  /** Queued jobs. */
  readonly waiting: number;
  readonly running: number;
  /** Time at which the oldest waiting job was queued. */
  readonly oldestWaitingSince: Date | undefined;
  /** Limits of this key. Undefined: the function's `perKey` applies. */
  readonly limit: Required<Limit> | undefined;
  readonly weight: number;
  readonly pausedUntil: Date | undefined;
  /** Limit that holds the next job back. */
  readonly held: HeldInfo | undefined;
}

/** The quotas of a namespace, or what counts against them. */
export interface QuotaAmounts {
  /** Unfinished jobs and unacknowledged failures. */
  readonly jobs: number;
  /** Size of the payloads of these jobs, and of the large payloads and results of all stored jobs. */
  readonly bytes: number;
  readonly functions: number;
  /** Jobs that run at the same time, in all functions together. */
  readonly running: number;
}

export interface NamespaceInfo {
  readonly name: string;
  /** 0: no quota. */
  readonly quota: QuotaAmounts;
  readonly used: QuotaAmounts;
}
