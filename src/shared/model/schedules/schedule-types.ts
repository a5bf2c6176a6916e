import type { InputOf, JobDefinition } from '../jobs/definition.js';
import type { PayloadInput } from '../payload.js';
import type { JobRules } from '../rule-types.js';
import type {
  CallOptions,
  Change,
  JobOptions,
  RetryPolicy,
  SubmitResult,
  SubmittedFields,
} from '../types.js';

/** Times and policies of a schedule. Exactly one of `cron` and `everyMs` is required. docs/using/schedules.md has the details. */
export interface Timing {
  /** Cron expression with five fields, or six with the second first, e.g. `30 2 * * MON-FRI`; or `@daily`, `@every 90s`. */
  readonly cron?: string;
  /** Fixed interval, milliseconds. From 1 s to 3,650 days. It counts from `startAt`, or else from the creation. */
  readonly everyMs?: number;
  /** IANA name, e.g. `Europe/Berlin`. Default `UTC`. */
  readonly timeZone?: string;
  /** Policy for a time that does not exist because the clocks go forward. Default `run-after`: one job after the gap. */
  readonly gap?: 'run-after' | 'skip';
  /** Policy for a time that occurs twice because the clocks go back. Default `first`. */
  readonly fold?: 'first' | 'both';
  /** Upper bound of a delay that is the same for all jobs of the schedule, milliseconds. Up to 24 h. Default 0. */
  readonly jitterMs?: number;
  /** Earliest time, inclusive. */
  readonly startAt?: Date;
  /** Latest time, inclusive. */
  readonly endAt?: Date;
  /**
   * Policy while another job of the schedule has not ended. `skip`: the time gets no job. `replace`: that job is cancelled, and the new one
   * starts after its end. Default `allow`.
   */
  readonly overlap?: 'allow' | 'skip' | 'replace';
  /** Number of missed times that still get a job after an outage; the newest are chosen. 0 to 1,000. Default 1. */
  readonly catchUpMax?: number;
  /** Missed times that are older than this get no job, milliseconds. Default: no bound. */
  readonly catchUpWindowMs?: number;
}

/** Changes of the fields of `T`. An absent field keeps its value, and null restores the default. */
export type ChangesOf<T> = { readonly [Field in keyof T]?: T[Field] | null };

/** Changes of a schedule. Its function and unique key cannot change. */
export interface ScheduleChanges {
  /** `cron` and `everyMs` replace each other. A schedule with a calendar needs one of them. */
  readonly timing?: ChangesOf<Timing>;
  /** New payload. Its type determines the content type, unless `job` sets one. */
  readonly payload?: PayloadInput;
  /** `metadata` is replaced as a whole. Absent fields of `retry` keep their values. */
  readonly job?: ChangesOf<
    Omit<JobOptions, 'id' | 'uniqueKey' | 'runAt' | 'delayMs' | 'startDeadline' | keyof JobRules>
  >;
}

/** Options of the calls that make a schedule submit additional jobs. */
export interface ScheduleRunOptions extends CallOptions {
  /**
   * ULID of the request. A repeated request with this id has no further effect. After an error with the outcome UNKNOWN, pass
   * its `metadata.requestId`. Default: a new id, which the SDK uses for all of its retries.
   */
  readonly requestId?: string;
}

export interface TriggerResult extends Change, Pick<SubmitResult, 'jobId' | 'disposition'> {}

export interface PreviewOptions extends CallOptions {
  /** Only later times are returned. Default: now. */
  readonly after?: Date;
  /** Largest number of times, 1 to 1,000. Default 10. */
  readonly count?: number;
}

export interface ScheduleTime {
  /** Time without jitter. */
  readonly nominalAt: Date;
  /** The same time in the time zone of the schedule, e.g. `2027-03-28T03:00:00+02:00`. */
  readonly localTime: string;
}

/**
 * Times at which a schedule submits a job: every minute (UTC) that matches all fields. An absent field or `*` matches any value.
 */
export interface Calendar {
  /** 0 to 59. */
  readonly minute?: number | string;
  /** 0 to 23. */
  readonly hour?: number | string;
  /** 1 to 31. */
  readonly dayOfMonth?: number | string;
  /** 1 to 12. */
  readonly month?: number | string;
  /**
   * `mon`, `tue`, `wed`, `thu`, `fri`, `sat` or `sun`. If `dayOfMonth` is given too, both must match. Numbers are rejected,
   * because cron counts from Sunday and the protocol from Monday.
   */
  readonly dayOfWeek?: number | string;
}

/** Options of the jobs of a schedule. `id` is the id of the schedule. */
export interface ScheduleOptions
  extends Omit<JobOptions, 'runAt' | 'delayMs' | 'startDeadline' | keyof JobRules>,
    CallOptions {
  /** True: the schedule begins paused. Default false. */
  readonly paused?: boolean;
}

export interface ScheduleResult {
  /** Id of the schedule. Differs from the submitted id if the schedule was coalesced. */
  readonly scheduleId: string;
  /**
   * `created`: a new schedule. `same-id`: the schedule had already been accepted. `coalesced`: another schedule of the function
   * has the same unique key.
   */
  readonly disposition: 'created' | 'same-id' | 'coalesced';
  /** Handle of the schedule for Gearman clients. */
  readonly gearmanHandle: string;
  /** Log position at which the schedule was created or found. Opaque; can be passed as `minRevision`. */
  readonly revision: string;
}

/** One schedule of a set: its times, and the function, payload and options of its jobs. */
export interface DeclaredSchedule<Fn extends string | JobDefinition = string>
  extends Timing,
    Pick<
      JobOptions,
      | 'contentType'
      | 'metadata'
      | 'priority'
      | 'key'
      | 'uniqueKey'
      | 'retry'
      | 'runTimeoutMs'
      | 'resultRetentionMs'
    > {
  /** Identifies the schedule within its set. */
  readonly name: string;
  /** Name of the function, or its definition. */
  readonly function: Fn;
  /** For a definition: its input. */
  readonly payload?: InputOf<Fn>;
  /** True: the schedule begins paused. For an existing schedule, only a change of this value pauses or resumes it. */
  readonly paused?: boolean;
}

export interface ApplySchedulesOptions extends CallOptions {
  /** True: only reports what the call would do. Default false. */
  readonly dryRun?: boolean;
  /** Must be true for an empty list, which deletes all schedules of the set. Default false. */
  readonly allowEmpty?: boolean;
}

/** The names of the schedules of a set, by the effect of the call on them. */
export interface AppliedSchedules extends Change {
  readonly created: readonly string[];
  readonly changed: readonly string[];
  readonly removed: readonly string[];
  readonly unchanged: readonly string[];
  /** Ids by name. A dry run omits the schedules that are not in the set yet. */
  readonly ids: Readonly<Record<string, string>>;
}

/** State of a schedule at `revision`. */
export interface ScheduleInfo extends SubmittedFields {
  readonly id: string;
  readonly namespace: string;
  /** The set of the schedule, and its name in that set. Both are '' unless `apply` manages the schedule. */
  readonly set: string;
  readonly name: string;
  /** All fields are '' if the schedule has a `timing`. */
  readonly calendar: Readonly<Record<keyof Calendar, string>>;
  /** Undefined if the schedule has a `calendar`. */
  readonly timing: Timing | undefined;
  readonly paused: boolean;
  /** Undefined: the cluster's defaults. */
  readonly retry: RetryPolicy | undefined;
  readonly createdAt: Date | undefined;
  /** Time of the next submission, with jitter. Undefined if the schedule is paused or has no further time. */
  readonly nextAt: Date | undefined;
  /** Nominal time of the last regular submission, accepted or not. Undefined before the first. */
  readonly lastAt: Date | undefined;
  /** Number of submissions that created a job. */
  readonly fired: number;
  /** Number of submissions that returned an existing job with the same unique key. */
  readonly coalesced: number;
  /** Number of submissions that the cluster rejected. They are not retried. */
  readonly skipped: number;
  /** Cause of the latest rejection: a limit, e.g. `limits.jobs-max`, or an error reason. '' if no submission was rejected. */
  readonly skippedBy: string;
  /** Number of times that passed during an outage and got no job. */
  readonly missed: number;
  /** Number of times that got no job because of `overlap`. */
  readonly overlapped: number;
  /** Id of the latest job; '' if there is none. */
  readonly lastJobId: string;
  /** Delay of each submission after its nominal time, milliseconds. */
  readonly jitterDelayMs: number;
  /** Number of jobs that backfills have yet to create. */
  readonly backfillPending: number;
  /** Handle of the schedule for Gearman clients. */
  readonly gearmanHandle: string;
  /** Log position of the last change. Opaque; can be passed as `minRevision`. */
  readonly revision: string;
}
