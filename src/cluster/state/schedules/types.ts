import type { Timing } from '../../../shared/base/time/cron-timing.js';
import type { Zone } from '../../../shared/base/time/zone.js';
import type { Disposition } from '../job-states.js';
import { SINCE } from '../levels.js';

/** Maximum number of unfinished backfills of one schedule, and of times in one backfill. */
export const BACKFILLS_MAX = 8;
export const BACKFILL_TIMES_MAX = 100_000;
/** Maximum number of jobs that one job replaces. It bounds the work of a firing, and the conditions of the job. */
export const REPLACED_MAX = 100;

/**
 * Returns a parsed timing as a new schedule stores it at this feature level. As in Debian's cron, an expression whose minute field
 * begins with `*` follows the clock through gaps and folds. The parser leaves that rule out, so that the commands for a text,
 * and their digests, are the same in all versions.
 */
export function newTiming(level: number, timing: Timing): Timing {
  const { cron, expression } = timing;
  if (
    level < SINCE.anyMinuteIgnoresClockChanges ||
    cron === null ||
    expression.split(' ').at(-5)?.[0] !== '*'
  )
    return timing;
  return { ...timing, cron: { ...cron, fixedHour: 0 } };
}

/** Reason for the refusal of a command on a schedule, in the `value` of its answer. */
export const PROBLEM = {
  noTime: 1,
  unknownZone: 2,
  otherFunction: 3,
  otherUniqueKey: 4,
  otherVersion: 5,
  overlaps: 6,
  tooManyTimes: 7,
  tooManyBackfills: 8,
  uniqueKeyTaken: 9,
  uncheckedFunction: 10,
  tooManyToReplace: 11,
} as const;

/** The parts of `ScheduleSpec` that need `SINCE.scheduleTimings`. */
export interface ScheduleOptions {
  /** Replaces the calendar, which must then be `NO_CALENDAR`. */
  readonly timing?: Timing;
  readonly paused?: boolean;
}

/** The parts of `ScheduleView` that change only from `SINCE.scheduleTimings` on. See `ScheduleExtras`. */
export interface ScheduleStatus {
  readonly timing: Timing | null;
  readonly anchorWall: number;
  readonly key: string;
  readonly paused: boolean;
  readonly missed: number;
  readonly overlapped: number;
  /** '': none. */
  readonly lastJobId: string;
  readonly jitterDelayMs: number;
  /** Number of jobs that unfinished backfills have yet to create. */
  readonly backfillPending: number;
  readonly version: number;
  /** Both are '' for a schedule without a set. */
  readonly set: string;
  readonly name: string;
}

/** Identifies a schedule, and one change of it. */
export interface ScheduleRequest {
  readonly namespace: string;
  readonly id: string;
  /** A ULID. A repeated request gets the first answer and has no further effect. */
  readonly requestId: string;
}

export interface ScheduleChange<Job> {
  /** Null: no change. */
  readonly timing: Timing | null;
  /** Null: no change. The id is ignored. */
  readonly job: Job | null;
  /** 0: any version. */
  readonly expectedVersion: number;
}

/** What the state knows about all schedules together. */
export interface ScheduleSummary {
  /** Totals since the cluster was formed, including deleted schedules. */
  readonly missed: number;
  readonly overlapped: number;
  /** Node-local: time by which the latest regular firing was late, ms. */
  readonly lateMs: number;
  /** Ignores the case of the name. Null if the state does not contain the zone. */
  zone(name: string): Zone | null;
  /** All zones but UTC. */
  zones(): readonly Zone[];
}

/** Indexed by the `value` in the answer to a creation, and by the `epoch` in the answer to a change. */
export const DISPOSITIONS: readonly Disposition[] = ['created', 'same-id', 'coalesced'];
