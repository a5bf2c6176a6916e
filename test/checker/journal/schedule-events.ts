/* The events of schedules in a journal. Times are wall milliseconds of the state machine. */

/** One version of a time zone with at most one change of the clocks. */
export interface ZoneRules {
  readonly type: 'zone';
  readonly name: string;
  /** Newer versions sort later. */
  readonly version: string;
  readonly changeWall: number;
  /** UTC offsets before the change and from then on, in milliseconds. */
  readonly before: number;
  readonly after: number;
}

/** A schedule after its creation, an update, a pause or its resumption. */
export interface ScheduleSettings {
  readonly type: 'schedule';
  readonly schedule: string;
  /** Seconds of each local minute at which the schedule fires; empty for an interval. */
  readonly seconds: readonly number[];
  /** True if `gap` and `fold` apply. */
  readonly hasFixedHours: boolean;
  /** Interval, counted from the second of `anchorWall`; 0 for a cron expression. */
  readonly everyMs: number;
  readonly anchorWall: number;
  readonly zone: string;
  readonly gap: 'run-after' | 'skip';
  readonly fold: 'first' | 'both';
  readonly overlap: 'allow' | 'skip' | 'replace';
  /** Delay of each job after its nominal time. */
  readonly delayMs: number;
  /** Last possible time; 0: none. */
  readonly endWall: number;
  readonly catchUpMax: number;
  /** 0: no limit. */
  readonly catchUpWindowMs: number;
  /** True for a deleted schedule too. */
  readonly paused: boolean;
}

/** A schedule created a job. */
export interface Firing {
  readonly type: 'fired';
  readonly schedule: string;
  readonly job: string;
  readonly nominalWall: number;
  /** False for the jobs of triggers and backfills. */
  readonly isRegular: boolean;
}

export type ScheduleEvent =
  | ZoneRules
  | ScheduleSettings
  | Firing
  | { readonly type: 'started' | 'cancelling' | 'ended'; readonly schedule: string; readonly job: string }
  /** A limit of the cluster rejected one job of the schedule. */
  | { readonly type: 'rejected'; readonly schedule: string };

/** A trigger or a backfill with all its repetitions. The periods of backfills overlap neither each other nor the run. */
export type JobRequest =
  | {
      readonly type: 'trigger';
      readonly schedule: string;
      /** Id in the reply; null if the request was not acknowledged. */
      readonly job: string | null;
    }
  | {
      readonly type: 'backfill';
      readonly schedule: string;
      readonly startWall: number;
      readonly endWall: number;
      /** Number of times in the reply; null unless the backfill is known to have finished undisturbed. */
      readonly count: number | null;
    };
