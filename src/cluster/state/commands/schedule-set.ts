import { NO_CALENDAR } from '../../../shared/base/time/calendar.js';
import type { Timing } from '../../../shared/base/time/cron-timing.js';
import { offsetAt } from '../../../shared/base/time/zone.js';
import { variants } from '../encoding/codec.js';
import { bool, count, optional, type ReadOf, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { SINCE } from '../levels.js';
import { exceededQuota, submittedBytes } from '../quotas/use.js';
import { repetitionDigest } from '../repeats/repetition.js';
import { digestOf, TIMING } from '../schedules/format.js';
import { jitterDelayMs, timesOf, touchSchedule } from '../schedules/plan.js';
import type { Schedule } from '../schedules/table.js';
import { newTiming, PROBLEM, type ScheduleChange, type ScheduleRequest } from '../schedules/types.js';
import type { State } from '../state.js';
import type { JobSpec, ScheduleSpec } from '../types.js';
import { type Command, declare, type FieldsOf } from './declare.js';
import { limitRefusal } from './result.js';
import { CREATION, createOnce, scheduleCreate, templateOf, timingProblem } from './schedule-create.js';
import { ACTION, applyOnce, REQUEST, type Result } from './schedule-request.js';
import { type SubmittedSpec, TEMPLATE } from './spec.js';

export const UPDATE = record(REQUEST, {
  expectedVersion: count,
  timing: TIMING,
  job: optional(record({ name: text, spec: TEMPLATE }), null),
});

/**
 * Creates a schedule with options, or updates a schedule. The state must contain the time zone. The `value` of a refusal is a
 * `PROBLEM`, or 0.
 */
export const scheduleSet = declare({
  number: 49,
  fields: variants('schedule action', ACTION.create, {
    create: record({ options: record({ timing: TIMING, paused: bool }) }, CREATION),
    update: UPDATE,
  }),
  answers: 1,
  apply(state, change) {
    if (change.kind === 'create') createOnce(state, change, change.options);
    else update(state, change);
  },
});

/** Returns the command that creates this schedule: `scheduleCreate` if it suffices, because it needs no feature level. */
export function creationOf(namespace: string, spec: ScheduleSpec): Command {
  const { job, calendar, timing = null, paused = false } = spec;
  const creation = { namespace, fn: job.function, calendar, job: { namespace, spec: job } };
  if (timing === null && !paused && (job.key ?? '') === '') return scheduleCreate(creation);
  return scheduleSet({ kind: 'create', options: { timing, paused }, ...creation });
}

/** Returns the fields of `scheduleSet` for an update. */
export function updateOf(
  request: ScheduleRequest,
  { job, ...change }: ScheduleChange<JobSpec>,
): Extract<FieldsOf<typeof scheduleSet>, { kind: 'update' }> {
  const { namespace, requestId: id } = request;
  const template = job === null ? null : { name: job.function, spec: { namespace, spec: { ...job, id } } };
  return { kind: 'update', ...request, ...change, job: template };
}

export function update(state: State, request: ReadOf<typeof UPDATE>): void {
  const { namespace, expectedVersion, job } = request;
  const digests = [digestOf(request.timing, [ACTION.update, job?.spec.digest ?? -1])];
  if (state.level >= SINCE.repetitionComparesOptions) {
    const jobDigest = job === null ? -1 : repetitionDigest(state, { namespace, name: job.name }, job.spec);
    digests.unshift(digestOf(request.timing, [ACTION.update, jobDigest, expectedVersion]));
  }
  applyOnce(state, request, digests, (schedule) => {
    const timing = request.timing === null ? null : updatedTiming(state, schedule, request.timing);
    if (expectedVersion !== 0 && expectedVersion !== (schedule.extras?.version ?? 1)) {
      return { refusal: 'WRONG_STATE', value: PROBLEM.otherVersion };
    }
    const problem = timing === null ? 0 : timingProblem(state, timing, anchorFor(state, schedule, timing));
    if (problem !== 0) return { refusal: 'INVALID_FIELD', value: problem };
    const refusal = job === null ? null : refusalOfTemplate(state, schedule, job.name, job.spec);
    if (refusal !== null) return refusal;
    touchSchedule(state, schedule);
    schedule.ensureExtras().version++;
    if (timing !== null) setTiming(state, schedule, timing);
    if (job !== null) setTemplate(state, schedule, job.spec);
    return {};
  });
}

/** An unchanged expression keeps its meaning, which depends on the feature level at which it was stored. */
export function updatedTiming(state: State, { extras }: Schedule, timing: Timing): Timing {
  const stored = extras?.timing;
  const isKept =
    state.level >= SINCE.anyMinuteIgnoresClockChanges &&
    stored?.expression.toLowerCase() === timing.expression.toLowerCase();
  return isKept ? { ...timing, cron: stored.cron } : newTiming(state.level, timing);
}

function refusalOfTemplate(
  state: State,
  schedule: Schedule,
  name: string,
  spec: SubmittedSpec,
): Result | null {
  const { content } = schedule;
  const { payloadBytesMax } = state.settings;
  if (name !== content.function) return { refusal: 'INVALID_FIELD', value: PROBLEM.otherFunction };
  if (spec.uniqueKey !== content.uniqueKey)
    return { refusal: 'INVALID_FIELD', value: PROBLEM.otherUniqueKey };
  if (spec.payloadBlob !== null) return { refusal: 'INVALID_FIELD' };
  if (spec.payloadBytes > payloadBytesMax) return limitRefusal(state, 'payloadBytesMax');
  const quota = exceededQuota(
    state,
    content.namespace,
    0,
    submittedBytes(spec) - state.schedules.bytesOf(schedule),
  );
  return quota && limitRefusal(state, quota);
}

export function setTemplate(state: State, schedule: Schedule, spec: SubmittedSpec): void {
  schedule.ensureExtras().key = spec.key;
  schedule.content = { ...schedule.content, ...templateOf(state, spec) };
  state.schedules.setPayload(schedule, spec.body);
}

/** An unchanged interval keeps its times. Otherwise frequent updates would postpone its next job for ever. */
function anchorFor(state: State, { extras }: Schedule, timing: Timing): number {
  return extras?.timing?.everyMs === timing.everyMs ? extras.anchorWall : state.wall;
}

export function setTiming(state: State, schedule: Schedule, timing: Timing): void {
  const extras = schedule.ensureExtras();
  const before = timesOf(state, schedule);
  const zone = state.schedules.shared.zone(timing.timeZone)!;
  const keepsTimes =
    zone === before.zone &&
    timing.expression === before.timing.expression &&
    timing.everyMs === before.timing.everyMs;
  // If only policies change, a time that still waits for its jitter or its catch-up keeps its job.
  const pending =
    keepsTimes && schedule.nextWall !== 0
      ? schedule.nextWall - jitterDelayMs(schedule)
      : Number.POSITIVE_INFINITY;
  extras.doneWall = Math.min(state.wall, pending - 1);
  if (zone !== before.zone) extras.lastOffsetMs = offsetAt(zone, schedule.lastWall);
  extras.anchorWall = anchorFor(state, schedule, timing);
  extras.timing = timing;
  schedule.content = { ...schedule.content, calendar: NO_CALENDAR };
}
