/** Computes the next time of a schedule, and keeps its timer. */
import { nextFiring } from '../../../shared/base/time/calendar.js';
import { nextTime, type Times, timingOfCalendar } from '../../../shared/base/time/cron-timing.js';
import { firstWallAt, offsetAt } from '../../../shared/base/time/zone.js';
import type { State } from '../state.js';
import { mix32, mixId } from '../tables/hash.js';
import { hashRecord, type Schedule } from './table.js';

/**
 * The timer key of a schedule is this number plus its seq. So the keys are negative, unlike those of jobs, and of schedules that
 * are due at the same time the oldest fires first. The number itself is the key of the timer for `replanNext`.
 */
export const FIRST_KEY = -(2 ** 53);

export function timesOf(state: State, { content, extras }: Schedule): Times {
  const timing = extras?.timing ?? timingOfCalendar(content.calendar);
  return { timing, zone: state.schedules.shared.zone(timing.timeZone)!, anchorWall: extras?.anchorWall ?? 0 };
}

/** The constant delay of all firings of a schedule, ms. */
export function jitterDelayMs({ content, extras }: Schedule): number {
  const jitterMs = extras?.timing?.jitterMs ?? 0;
  return jitterMs === 0 ? 0 : (mix32(mixId(content.a, content.b, content.c, content.d)) >>> 0) % jitterMs;
}

/** Prepares a schedule for a change. Call `plan` after the change. */
export function touchSchedule(state: State, schedule: Schedule): void {
  state.pages.touch(schedule.page);
  schedule.revision = state.index;
}

/** A pause ends the backfills. Times during a pause get no job. */
export function setPaused(state: State, schedule: Schedule, paused: boolean): void {
  const extras = schedule.ensureExtras();
  if (paused) extras.backfills = [];
  else if (extras.paused) extras.doneWall = Math.max(extras.doneWall, state.wall - jitterDelayMs(schedule));
  extras.paused = paused;
}

/** Completes a change: sets `nextWall`, the hash and the timer according to the other fields. */
export function plan(state: State, schedule: Schedule): void {
  schedule.nextWall = nextDueWall(state, schedule);
  hashRecord(schedule);
  clearTimer(state, schedule);
  setTimer(state, schedule);
}

function nextDueWall(state: State, schedule: Schedule): number {
  const { content, extras, lastWall } = schedule;
  if (extras?.paused === true) return 0;
  let after = Math.max(content.createdWall, lastWall, extras?.doneWall ?? 0);
  if (extras === null || extras.timing === null) return nextFiring(content.calendar, after);
  const times = timesOf(state, schedule);
  if (
    lastWall !== 0 &&
    times.timing.cron?.fixedHour === 1 &&
    offsetAt(times.zone, lastWall) !== extras.lastOffsetMs
  ) {
    // New time zone data has moved the local time of the last firing. That local time must not get a second job.
    after = Math.max(after, firstWallAt(times.zone, lastWall + extras.lastOffsetMs));
  }
  const nominal = nextTime(times, after);
  return nominal === 0 ? 0 : nominal + jitterDelayMs(schedule);
}

function setTimer(state: State, schedule: Schedule): void {
  const { extras } = schedule;
  let due = schedule.nextWall || Number.POSITIVE_INFINITY;
  if (extras !== null && extras.backfills.length > 0) due = Math.min(due, extras.backfillWall);
  if (Number.isFinite(due)) schedule.timer = state.wallTimers.add(due, FIRST_KEY + schedule.seq);
}

export function clearTimer(state: State, owner: { timer: number }): void {
  if (owner.timer !== 0) state.wallTimers.remove(owner.timer);
  owner.timer = 0;
}

/** Sets the timers after a restore. */
export function restoreScheduleTimers(state: State): void {
  for (const schedule of state.schedules.all()) setTimer(state, schedule);
  setReplanTimer(state);
}

/** Starts to compute all next times again, one schedule in each step. */
export function replanAll(state: State): void {
  state.schedules.shared.touch().replanFrom = 1;
  setReplanTimer(state);
}

/** This timer is due before all others, so no schedule fires at a time from outdated time zone data. */
function setReplanTimer(state: State): void {
  const { shared } = state.schedules;
  if (shared.replanFrom !== 0 && shared.timer === 0) shared.timer = state.wallTimers.add(0, FIRST_KEY);
}

export function replanNext(state: State): void {
  const shared = state.schedules.shared.touch();
  const schedule = state.schedules.after(shared.replanFrom - 1);
  shared.replanFrom = schedule === null ? 0 : schedule.seq + 1;
  if (schedule === null) {
    clearTimer(state, shared);
  } else if (nextDueWall(state, schedule) !== schedule.nextWall) {
    touchSchedule(state, schedule);
    plan(state, schedule);
  }
}
