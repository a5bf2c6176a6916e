import { previousFiring } from '../../../shared/base/time/calendar.js';
import { beforeNewest, countTimes, nextTime, type Times } from '../../../shared/base/time/cron-timing.js';
import { offsetAt } from '../../../shared/base/time/zone.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import type { ScheduleExtras } from './extras.js';
import { idAt, requestedIdAt } from './ids.js';
import { FIRST_KEY, jitterDelayMs, plan, replanNext, timesOf, touchSchedule } from './plan.js';
import { checkJob, liveJobsOf, submitChecked, wouldOverlap } from './submission.js';
import type { Schedule } from './table.js';

/** A time that is later than this is missed. */
const LATE_MS_MAX = 10_000;
/** Time after which a backfill that had to wait tries again. */
const BACKFILL_WAIT_MS = 1_000;
/** A backfill waits while the live jobs of its schedule have this many payload bytes, so that one call cannot fill the disks. */
const BACKFILL_BYTES_MAX = 64 * 1024 * 1024;
/** Steps of a firing, and of the search among missed times. */
const FIRING_STEPS = 16;
const SEARCH_STEPS = 16;
/** Copying this much of a payload counts as one step. */
const BYTES_PER_STEP = 2_048;

/**
 * Handles a due wall timer with a negative key. Creates at most one job; the timer stays due if more are due. Returns the steps
 * that count against the entry's budget for firings.
 */
export function fireSchedule(state: State, key: number): number {
  if (key === FIRST_KEY) {
    replanNext(state);
    return 1;
  }
  const schedule = state.schedules.get(key - FIRST_KEY)!;
  const { extras, nextWall, fired } = schedule;
  const steps = FIRING_STEPS + (hasMissed(state, schedule) ? SEARCH_STEPS : 0);
  touchSchedule(state, schedule);
  if (nextWall === 0 || nextWall > state.wall) continueBackfill(state, schedule, extras!);
  else if (nextWall <= state.restoredWall) skipUntilRestore(state, schedule);
  else if (extras === null || extras.timing === null) fireCalendar(state, schedule);
  else fireTiming(state, schedule, extras);
  plan(state, schedule);
  if (state.level < SINCE.scheduleTimings) return 0;
  return steps + (schedule.fired - fired) * Math.floor(payloadBytes(state, schedule) / BYTES_PER_STEP);
}

export function hasMissed(state: State, schedule: Schedule): boolean {
  return schedule.nextWall !== 0 && state.wall - schedule.nextWall > LATE_MS_MAX;
}

function payloadBytes(state: State, { payload }: Schedule): number {
  return payload === null ? 0 : state.payloads.length(payload.handle);
}

/** Times before the start of a restored cluster get no job, as during a pause. The old cluster may have fired them. */
function skipUntilRestore(state: State, schedule: Schedule): void {
  schedule.ensureExtras().doneWall = state.restoredWall - jitterDelayMs(schedule);
}

/** Of the due minutes of a calendar, only the latest one gets a job. */
function fireCalendar(state: State, schedule: Schedule): void {
  const minute = previousFiring(schedule.content.calendar, state.wall);
  if (state.level >= SINCE.scheduleTimings && minute > schedule.nextWall) {
    addMissed(state, schedule, countTimes(timesOf(state, schedule), schedule.nextWall, minute));
  }
  fireAt(state, schedule, minute);
}

/** Fires the oldest due time, or skips the missed times that get no job. */
function fireTiming(state: State, schedule: Schedule, extras: ScheduleExtras): void {
  const times = timesOf(state, schedule);
  const delayMs = jitterDelayMs(schedule);
  const nominal = schedule.nextWall - delayMs;
  if (hasMissed(state, schedule)) {
    const doneWall = skipUpTo(times, nominal, Math.floor(state.wall) - delayMs);
    if (doneWall >= nominal) {
      addMissed(state, schedule, countTimes(times, nominal - 1, doneWall));
      extras.doneWall = doneWall;
      // The next time is fired in the same step. Otherwise it could be missed again in each later step, under overload.
      const next = nextTime(times, doneWall);
      if (next !== 0 && next + delayMs <= state.wall) fireInZone(state, schedule, times, next);
      return;
    }
  }
  fireInZone(state, schedule, times, nominal);
}

/** Applies the catch-up policy to the missed times from `oldest` on. Returns the time up to which they get no job. */
export function skipUpTo(times: Times, oldest: number, now: number): number {
  const { catchUpMax, catchUpWindowMs } = times.timing;
  const missedUpTo = now - LATE_MS_MAX - 1;
  const tooOldUpTo = catchUpWindowMs === 0 ? 0 : Math.min(now - catchUpWindowMs - 1, missedUpTo);
  return beforeNewest(times, Math.max(oldest - 1, tooOldUpTo), missedUpTo, catchUpMax);
}

export function addMissed(state: State, schedule: Schedule, count: number): void {
  schedule.ensureExtras().missed += count;
  state.schedules.shared.touch().missed += count;
}

/**
 * Returns the due time to fire, from `oldest` on. A schedule that has one job at a time fires only the newest, because a job for
 * an older time would displace it. Counts the older times as the policy would.
 */
function chooseTime(state: State, schedule: Schedule, times: Times, oldest: number): number {
  const isExclusive = times.timing.overlap !== 'allow';
  if (state.level < SINCE.newestDueTimeFires || (!isExclusive && schedule.content.uniqueKey === ''))
    return oldest;
  const now = Math.floor(state.wall) - jitterDelayMs(schedule);
  const older = countTimes(times, oldest, now);
  if (older === 0) return oldest;
  if (isExclusive) {
    addOverlapped(state, schedule, older);
  } else {
    schedule.coalesced += older;
    state.firingsCoalesced += older;
  }
  return nextTime(times, beforeNewest(times, oldest, now, 1));
}

function addOverlapped(state: State, schedule: Schedule, count: number): void {
  schedule.ensureExtras().overlapped += count;
  state.schedules.shared.touch().overlapped += count;
}

function fireInZone(state: State, schedule: Schedule, times: Times, oldest: number): void {
  const nominal = chooseTime(state, schedule, times, oldest);
  schedule.ensureExtras().lastOffsetMs = offsetAt(times.zone, nominal);
  fireAt(state, schedule, nominal);
}

/** No time gets two regular jobs, because `plan` only chooses times after `lastWall`. */
function fireAt(state: State, schedule: Schedule, nominal: number): void {
  const { shared } = state.schedules;
  schedule.lastWall = nominal;
  shared.lateMs = state.wall - nominal - jitterDelayMs(schedule);
  if (wouldOverlap(state, schedule)) {
    addOverlapped(state, schedule, 1);
  } else {
    submitChecked(state, schedule, checkJob(state, schedule, idAt(schedule.content, nominal)));
  }
}

/** Creates the next job of the first backfill. Waits where a regular time would lose its job. */
function continueBackfill(state: State, schedule: Schedule, extras: ScheduleExtras): void {
  const backfill = extras.backfills[0]!;
  const { timing, anchorWall, endWall } = backfill;
  const times = { timing, anchorWall, zone: state.schedules.shared.zone(timing.timeZone)! };
  const nominal = nextTime(times, backfill.doneWall);
  extras.backfillWall = state.wall;
  // New time zone data can have moved the last time out of the period.
  if (nominal === 0 || nominal > endWall) {
    extras.backfills.shift();
    return;
  }
  const verdict = checkJob(state, schedule, requestedIdAt(backfill.requestId, nominal));
  if (
    wouldOverlap(state, schedule, false) ||
    liveJobsOf(state, schedule) * payloadBytes(state, schedule) >= BACKFILL_BYTES_MAX ||
    verdict.refusal === 'LIMIT_REACHED' ||
    verdict.disposition === 'coalesced'
  ) {
    extras.backfillWall += BACKFILL_WAIT_MS;
    return;
  }
  backfill.doneWall = nominal;
  if (--backfill.left === 0) extras.backfills.shift();
  submitChecked(state, schedule, verdict);
}
