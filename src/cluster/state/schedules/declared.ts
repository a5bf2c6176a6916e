/** Compares a schedule of a set with its declaration, and changes it to match. */

import { countTimes, type Timing } from '../../../shared/base/time/cron-timing.js';
import type { Exhaustive } from '../../../shared/common/fields.js';
import { setTemplate, setTiming, updatedTiming } from '../commands/schedule-set.js';
import type { NoOption, SingleJobOption, SubmittedSpec } from '../commands/spec.js';
import { hasContent } from '../encoding/bodies.js';
import type { State } from '../state.js';
import { FALLBACK, type RetryPolicy } from '../types.js';
import { addMissed, hasMissed, skipUpTo } from './fire.js';
import { regularRequestId } from './ids.js';
import { jitterDelayMs, plan, setPaused, timesOf, touchSchedule } from './plan.js';
import type { Schedule } from './table.js';
import { BACKFILLS_MAX } from './types.js';

export interface Declared {
  readonly name: string;
  readonly fn: string;
  readonly timing: Timing;
  readonly paused: boolean;
  /** Its id is that of the schedule, if the schedule is new. */
  readonly job: SubmittedSpec;
}

type Compared = 'uniqueKey' | 'priority' | 'runTimeoutMs' | 'retentionMs' | 'key' | 'retry';

export function matches(state: State, schedule: Schedule, declared: Declared): boolean {
  const { content, extras, payload, membership } = schedule;
  const job: Exhaustive<SubmittedSpec, Compared, NoOption | SingleJobOption> = declared.job;
  return (
    membership?.paused === declared.paused &&
    hasTiming(schedule, declared.timing) &&
    content.function === declared.fn &&
    content.uniqueKey === job.uniqueKey &&
    content.priority === job.priority &&
    content.runTimeoutMs === job.runTimeoutMs &&
    content.retentionMs === job.retentionMs &&
    extras?.key === job.key &&
    chosenText(content.retry) === chosenText(job.retry) &&
    (payload === null
      ? !hasContent(job.body)
      : Buffer.compare(state.payloads.get(payload.handle), job.body) === 0)
  );
}

/** Ignores the case of texts, and the parsed expression, which can depend on the version of the node that parsed it. */
export function hasTiming({ extras }: Schedule, timing: Timing): boolean {
  const stored = extras?.timing ?? null;
  const isSame = (field: keyof Timing): boolean =>
    field === 'cron' || String(stored?.[field]).toLowerCase() === String(timing[field]).toLowerCase();
  return stored !== null && (Object.keys(timing) as (keyof Timing)[]).every(isSame);
}

/** Leaves out the values that came from the settings of the cluster, because those can change between two applications. */
export function chosenText(retry: RetryPolicy | null): string {
  if (retry === null) return '';
  const names = Object.keys(FALLBACK) as (keyof typeof FALLBACK)[];
  return names.map((name) => (((retry.fallbacks ?? 0) & FALLBACK[name]) === 0 ? retry[name] : '')).join();
}

/** Changes a schedule, which keeps its id and its counters. */
export function redeclare(state: State, schedule: Schedule, set: string, declared: Declared): void {
  const { name, fn, timing, paused, job } = declared;
  touchSchedule(state, schedule);
  const extras = schedule.ensureExtras();
  extras.version++;
  if (!hasTiming(schedule, timing)) {
    keepDueTimes(state, schedule);
    setTiming(state, schedule, updatedTiming(state, schedule, timing));
    extras.doneWall = state.wall;
  }
  setTemplate(state, schedule, job);
  if (paused !== (schedule.membership?.paused ?? false)) setPaused(state, schedule, paused);
  state.schedules.setNames(schedule, fn, job.uniqueKey, { set, name, paused });
  plan(state, schedule);
}

/**
 * Hands the past times that still wait for their jitter or their turn to a backfill, which keeps the present timing. Their jobs
 * get the ids of regular jobs.
 */
function keepDueTimes(state: State, schedule: Schedule): void {
  const delayMs = jitterDelayMs(schedule);
  const oldest = schedule.nextWall - delayMs;
  const endWall = Math.floor(state.wall);
  if (schedule.nextWall === 0 || oldest > endWall) return;
  const extras = schedule.ensureExtras();
  const times = timesOf(state, schedule);
  let doneWall = oldest - 1;
  if (extras.backfills.length >= BACKFILLS_MAX) doneWall = endWall;
  else if (hasMissed(state, schedule))
    doneWall = Math.max(doneWall, skipUpTo(times, oldest, endWall - delayMs));
  if (doneWall >= oldest) addMissed(state, schedule, countTimes(times, oldest - 1, doneWall));
  const left = countTimes(times, doneWall, endWall);
  if (left === 0) return;
  if (extras.backfills.length === 0) extras.backfillWall = schedule.nextWall;
  const { timing, anchorWall } = times;
  const requestId = regularRequestId(schedule.content);
  extras.backfills.push({ requestId, timing, anchorWall, endWall, doneWall, left });
}
