import { nextFiring, previousFiring } from '../../base/calendar.js';
import { bodyLength } from '../bodies.js';
import { SubmittedSpec } from '../commands/spec.js';
import { acceptSubmission, checkRoom, isKnownId, newVerdict } from '../commands/submit.js';
import type { State } from '../state.js';
import { mix32, mixNumber } from '../tables/hash.js';
import type { Schedule } from './table.js';

const job = new SubmittedSpec();
/** Body of a submission without content: an empty meta and no payload. */
const EMPTY_BODY = Buffer.alloc(4);
const time = Buffer.alloc(8);

/**
 * The timer key of a schedule is this number plus its seq. So the keys are negative, unlike those of jobs, and of schedules that
 * are due at the same time the oldest fires first.
 */
const FIRST_KEY = -(2 ** 53);

/** Sets the timer of a schedule that has none. */
export function setScheduleTimer(state: State, schedule: Schedule): void {
  schedule.timer = state.wallTimers.add(schedule.nextWall, FIRST_KEY + schedule.seq);
}

/** The schedule that belongs to a negative timer key. */
export function scheduleOfKey(state: State, key: number): Schedule {
  return state.schedules.get(key - FIRST_KEY)!;
}

/**
 * Fires a schedule that is due: submits a job for the latest minute of its calendar that has begun. If several firings were
 * missed while there was no leader, only the latest one takes place. No minute ever gets two jobs: each firing is for a later
 * minute than the previous one, and the id of the job is derived from the schedule and the minute.
 */
export function fireSchedule(state: State, schedule: Schedule): void {
  const { content } = schedule;
  state.pages.touch(schedule.page);
  state.wallTimers.remove(schedule.timer);
  const minute = previousFiring(content.calendar, state.wall);
  schedule.lastWall = minute;
  schedule.nextWall = nextFiring(content.calendar, state.wall);
  schedule.revision = state.index;
  setScheduleTimer(state, schedule);
  fill(state, schedule, minute);
  const verdict = newVerdict();
  let fn = state.functions.find(content.namespace, content.function);
  if (!isKnownId(state, job, verdict))
    checkRoom(state, content.namespace, content.function, fn, job, verdict);
  // The id is already known only if a client has chosen it for a job of its own.
  else verdict.refusal = 'ID_REUSED';
  if (verdict.refusal !== null) {
    schedule.skipped++;
    schedule.skippedBy = verdict.limit === '' ? verdict.refusal : verdict.limit;
    state.firingsSkipped++;
    return;
  }
  if (verdict.disposition === 'coalesced') {
    schedule.coalesced++;
    state.firingsCoalesced++;
  } else {
    schedule.fired++;
    state.firingsCreated++;
  }
  fn ??= state.functions.create(content.namespace, content.function);
  // No batch is being applied, so no node needs an answer.
  state.wantsAnswers = false;
  acceptSubmission(state, fn, job, verdict);
}

/** Fills `job` with the submission for a minute. Its id is that of the schedule, with the minute as the timestamp. */
function fill(state: State, schedule: Schedule, minute: number): void {
  const { content, payload } = schedule;
  time.writeUIntBE(minute, 0, 6);
  job.a = time.readUInt32LE(0);
  job.b = (time.readUInt16LE(4) | (content.b & 0xffff0000)) >>> 0;
  job.c = content.c;
  job.d = content.d;
  job.digest = content.digest;
  job.seed = mix32(content.seed ^ mixNumber(minute));
  job.flags = content.priority;
  job.uniqueKey = content.uniqueKey;
  job.retry = content.retry;
  job.runAtWall = 0;
  job.delayMs = 0;
  job.runTimeoutMs = content.runTimeoutMs;
  job.startDeadlineWall = 0;
  job.retentionMs = content.retentionMs;
  job.body = payload === null ? EMPTY_BODY : state.payloads.get(payload.handle);
  job.payloadBytes = bodyLength(job.body);
}
