import type { Calendar } from './calendar.js';
import { type Cron, countMatches, EMPTY_CRON, firstMatch } from './cron.js';
import { showMs } from './durations.js';
import { periodAt, type Zone } from './zone.js';

/** Times and policies of a schedule. `Timing` in `schedule.proto` describes the fields. A bound of 0 means "no bound". */
export interface Timing {
  /** The text of `cron`; '' for an interval. */
  readonly expression: string;
  /** Null for an interval. */
  readonly cron: Cron | null;
  /** 0 for a cron expression. */
  readonly everyMs: number;
  readonly timeZone: string;
  readonly gap: 'run-after' | 'skip';
  readonly fold: 'first' | 'both';
  readonly jitterMs: number;
  readonly startWall: number;
  readonly endWall: number;
  readonly overlap: 'allow' | 'skip' | 'replace';
  readonly catchUpMax: number;
  readonly catchUpWindowMs: number;
}

export type Recurrence = Pick<Timing, 'expression' | 'cron' | 'everyMs'>;

export const DEFAULT_TIMING: Omit<Timing, keyof Recurrence> = {
  timeZone: 'UTC',
  gap: 'run-after',
  fold: 'first',
  jitterMs: 0,
  startWall: 0,
  endWall: 0,
  overlap: 'allow',
  catchUpMax: 1,
  catchUpWindowMs: 0,
};

export const EVERY_MS_MIN = 1_000;
/** Longest interval, and the furthest that a backfill or a preview reaches into the past: 3,650 days. */
export const SPAN_MS_MAX = 3_650 * 86_400_000;
/** End of the year 9999, the latest time that the API can express. */
const WALL_MAX = 253_402_300_799_999;

/** Everything that determines the nominal times of a schedule. Times are milliseconds since 1970-01-01 UTC. */
export interface Times {
  readonly timing: Timing;
  readonly zone: Zone;
  /** Time at which the interval was accepted. Without `startWall`, the interval counts from the start of this second. */
  readonly anchorWall: number;
}

/** Returns the timing that has the same times as a calendar. */
export function timingOfCalendar(calendar: Calendar): Timing {
  return {
    ...DEFAULT_TIMING,
    expression: '',
    cron: { ...EMPTY_CRON, ...calendar, secondsLow: 1 },
    everyMs: 0,
  };
}

/** Returns the cron expression, or a text such as `@every 90s`. */
export function timingText({ expression, everyMs }: Recurrence): string {
  return everyMs === 0 ? expression : `@every ${showMs(everyMs)}`;
}

/** Returns the first nominal time after `afterWall`, or 0 if there is none. */
export function nextTime(times: Times, afterWall: number): number {
  const { cron, everyMs, startWall, endWall } = times.timing;
  const after = Math.max(afterWall, startWall - 1);
  const upTo = endWall || WALL_MAX;
  if (cron === null) {
    const next = originOf(times) + (intervalsUpTo(times, after) + 1) * everyMs;
    return next <= upTo ? next : 0;
  }
  for (const { from, end, offset, endsGap } of stretches(times, cron, after, upTo)) {
    const local = endsGap ? from : firstMatch(cron, from, end);
    if (local >= 0) return (local - offset) * 1000;
  }
  return 0;
}

/** As `nextTime`, but also returns 0 for a time whose UTC offset is not known yet. */
export function nextKnownTime(times: Times, afterWall: number): number {
  const next = nextTime(times, afterWall);
  return next < times.zone.untilWall ? next : 0;
}

/** Counts the nominal times after `afterWall`, up to and including `upToWall`. The cost does not depend on their number. */
export function countTimes(times: Times, afterWall: number, upToWall: number): number {
  const { cron, startWall, endWall } = times.timing;
  const after = Math.max(afterWall, startWall - 1);
  const upTo = Math.min(upToWall, endWall || WALL_MAX);
  if (after >= upTo) return 0;
  if (cron === null) return intervalsUpTo(times, upTo) - intervalsUpTo(times, after);
  let count = 0;
  for (const { from, end, endsGap } of stretches(times, cron, after, upTo)) {
    count += endsGap ? 1 + countMatches(cron, from + 1, end) : countMatches(cron, from, end);
  }
  return count;
}

/** Returns a time from `afterWall` on, after which only the newest `most` nominal times up to `upToWall` follow. */
export function beforeNewest(times: Times, afterWall: number, upToWall: number, most: number): number {
  if (most === 0) return upToWall;
  if (countTimes(times, afterWall, upToWall) <= most) return afterWall;
  let low = afterWall;
  let high = upToWall;
  // Bisection: more than `wanted` times lie between `low` and `high`, and `most - wanted` times follow `high`.
  for (let wanted = most; wanted > 0 && high - low > 1; ) {
    const middle = Math.floor((low + high) / 2);
    const count = countTimes(times, middle, high);
    if (count > wanted) {
      low = middle;
    } else {
      high = middle;
      wanted -= count;
    }
  }
  return high;
}

function originOf({ timing, anchorWall }: Times): number {
  return timing.startWall || anchorWall - (anchorWall % 1000);
}

function intervalsUpTo(times: Times, wall: number): number {
  return Math.floor((wall - originOf(times)) / times.timing.everyMs);
}

/** Local seconds with one UTC offset, from `from` on and before `end`. Each match in them is a nominal time. */
interface Stretch {
  readonly from: number;
  readonly end: number;
  /** Seconds. */
  readonly offset: number;
  /** True if `from` is a nominal time even without a match, in place of the matches in the gap before it. */
  readonly endsGap: boolean;
}

/** Divides a period at the changes of the clocks, and applies the policies for gaps and folds. */
function* stretches(
  { timing, zone }: Times,
  cron: Cron,
  afterWall: number,
  upToWall: number,
): Iterable<Stretch> {
  const { changes, offsets } = zone;
  const limit = Math.floor(upToWall / 1000) + 1;
  let from = Math.floor(afterWall / 1000) + 1;
  for (let period = periodAt(zone, from * 1000); from < limit; period++) {
    const offset = offsets[period]! / 1000;
    const end = period < changes.length ? Math.min(limit, changes[period]! / 1000) : limit;
    let endsGap = false;
    if (period > 0 && cron.fixedHour === 1) {
      const change = changes[period - 1]! / 1000;
      const previous = offsets[period - 1]! / 1000;
      if (timing.fold === 'first') from = Math.max(from, change + previous - offset);
      endsGap =
        timing.gap === 'run-after' &&
        from === change &&
        firstMatch(cron, change + previous, change + offset) >= 0;
    }
    yield { from: from + offset, end: end + offset, offset, endsGap };
    from = end;
  }
}
