import type { Timing } from '../../../shared/base/time/cron-timing.js';
import { bool, type Format, f64, list, optional, text, u8 } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { ID_WORDS } from '../encoding/shared-formats.js';
import type { JobId } from '../tables/hash.js';
import { TIMING } from './format.js';

/** An unfinished backfill. It keeps the timing with which it was requested. */
export interface Backfill {
  readonly requestId: JobId;
  readonly timing: Timing;
  readonly anchorWall: number;
  readonly endWall: number;
  /** All times up to this one are done. */
  doneWall: number;
  /** Number of remaining times. */
  left: number;
}

/** The part of a schedule's record that exists from `SINCE.scheduleTimings` on. */
export class ScheduleExtras {
  /** Null: the calendar applies. */
  timing: Timing | null = null;
  /** Key of the jobs; '': none. */
  key = '';
  paused = false;
  /** Digest of the command that created the schedule. A repetition of that command is recognised even after an update. */
  createDigest = 0;
  /** 1 plus the number of updates. */
  version = 1;
  /** See `Times.anchorWall`. */
  anchorWall = 0;
  /** Nominal times up to this one get no regular job, because they were missed or lie before a creation, update or resume. */
  doneWall = 0;
  /** UTC offset of `Schedule.lastWall`, according to the time zone data at that firing. */
  lastOffsetMs = 0;
  /** Number of times without a job: too late, or due while a job was live. */
  missed = 0;
  overlapped = 0;
  lastJob: JobId | null = null;
  /** Oldest first. Only the first one creates jobs. */
  backfills: Backfill[] = [];
  /** Due time of the next step of the first backfill. */
  backfillWall = 0;
}

const BACKFILL: Format<Backfill> = record({
  requestId: ID_WORDS,
  timing: TIMING as Format<Timing>,
  anchorWall: f64,
  endWall: f64,
  doneWall: f64,
  left: f64,
});

export const SCHEDULE_EXTRAS: Format<ScheduleExtras> = record({
  timing: TIMING,
  key: text,
  paused: bool,
  createDigest: f64,
  version: f64,
  anchorWall: f64,
  doneWall: f64,
  lastOffsetMs: f64,
  missed: f64,
  overlapped: f64,
  backfillWall: f64,
  lastJob: optional(ID_WORDS, null),
  backfills: list(BACKFILL, u8),
});
