/**
 * End of a predecessor for which a job waits. `succeeded`: for a group, each member has succeeded or was not needed. `ended`: any
 * end. `failed`: the job has failed, expired or was cancelled; for a group, its first member has.
 *
 * `undo` is `failed`, and the predecessor cannot be retried once the job has started. `each` is `succeeded`, and replaces the job in its
 * group by one job for each element of the predecessor's result.
 */
export type On = 'succeeded' | 'ended' | 'failed' | 'each' | 'undo';

/** Condition on a job or a group. A string is the id of a job. The default of `on` is `succeeded`. */
export type After =
  | string
  | { readonly jobId: string; readonly on?: On }
  | { readonly groupId: string; readonly on?: On };

/** Rules for a submission with a `uniqueKey`. */
export interface UniqueOptions {
  /**
   * Jobs that the submission can join. `live`, the default: any unfinished job. `waiting`: only a job that waits. If the job is
   * running, one more job is created, which starts after its end.
   */
  readonly scope?: 'live' | 'waiting';
  /** True: the submission replaces the payload, metadata and start time of a waiting job. Default false. */
  readonly replace?: boolean;
  /** With `replace`: longest time between the acceptance of the waiting job and its start, milliseconds. Default: no limit. */
  readonly maxDelayMs?: number;
  /** Time after the acceptance of a job in which submissions join it, even if it has ended, milliseconds. Up to 365 days. */
  readonly windowMs?: number;
  /** True: the window begins at the end of the job. Default false. */
  readonly fromEnd?: boolean;
}

/**
 * Options that relate a job to other jobs. `debounce`, `throttle` and `idempotencyKey` each set the unique key, so a job can have only one
 * of them. `idempotencyKey`, `groupId` and `after` must not be `undefined`: omit the option instead.
 */
export interface JobRules {
  /**
   * The job starts `ms` milliseconds after the last submission with this key, and at most `maxMs` after the first. It gets the
   * newest payload. A submission during the run creates one more job, which starts after the running one.
   */
  readonly debounce?: { readonly key: string; readonly ms: number; readonly maxMs?: number };
  /** For `ms` milliseconds after the acceptance of a job, submissions with this key return that job and create none. */
  readonly throttle?: { readonly key: string; readonly ms: number };
  /** For 24 hours, submissions with this key return the first job and create none. Any text of up to 1 KiB. */
  readonly idempotencyKey?: string;
  /** Further rules for `uniqueKey`, which is then required. */
  readonly unique?: UniqueOptions;
  /** Id of a group of which the job becomes a member. */
  readonly groupId?: string;
  /**
   * Up to 100 conditions. The job starts when all are met. If one cannot be met, the job is cancelled with the code SKIPPED or
   * NOT_NEEDED.
   */
  readonly after?: After | readonly After[];
}

/** Condition of a job. Exactly one of the two ids is not ''. */
export interface AfterInfo {
  readonly jobId: string;
  readonly groupId: string;
  readonly on: On;
  /** `open`: not decided yet. `unmet`: the predecessor has ended in another way. */
  readonly state: 'open' | 'met' | 'unmet';
}
