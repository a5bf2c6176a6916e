import type { ByteReader } from '../../base/bytes.js';
import { type Calendar, nextFiring } from '../../base/calendar.js';
import { hasContent } from '../bodies.js';
import { readCalendar, SPEC_FLAG } from '../codec.js';
import { ALIAS } from '../dedupe.js';
import { setScheduleTimer } from '../schedules/fire.js';
import type { Schedule } from '../schedules/table.js';
import type { State } from '../state.js';
import { type JobId, mix32 } from '../tables/hash.js';
import { answer, refuse, refuseLimit } from './result.js';
import { SubmittedSpec } from './spec.js';
import { idRefusal } from './submit.js';

const spec = new SubmittedSpec();
/** Results, as in `CommandResult.value`. */
const CREATED = 0;
const SAME_ID = 1;
const COALESCED = 2;

/**
 * Creates a schedule, unless one with the same id exists, or one of the same function with the same unique key. So a client that
 * sends the command at each start creates only one schedule. Only a creation is audited, so that such a client does not displace
 * other audit records.
 */
export function scheduleCreate(state: State, reader: ByteReader): void {
  const { auditedCall } = state;
  state.auditedCall = null;
  const namespace = reader.string();
  const name = reader.string();
  const calendar = readCalendar(reader);
  spec.read(reader);
  const digest = digestWith(spec.digest, calendar);
  if (answerKnownId(state, digest)) return;
  const { settings } = state;
  const refusal = state.schedules.bySameTail(spec) === null ? idRefusal(state, spec) : 'ID_REUSED';
  const next = nextFiring(calendar, state.wall);
  // A blob belongs to one job, but a schedule creates many jobs.
  if (refusal !== null || next === 0 || spec.payloadBlob !== null) {
    refuse(state, refusal ?? 'INVALID_FIELD');
    return;
  }
  if (!state.dedupe.makeRoom(state.wall, settings, 1)) {
    refuseLimit(state, 'dedupeEntriesMax');
    return;
  }
  const holder = state.schedules.holder(namespace, name, spec.uniqueKey);
  if (holder !== null) {
    rememberId(state, spec, holder.seq, digest);
    answer(state, { value: COALESCED, seq: holder.seq });
  } else if (spec.payloadBytes > settings.payloadBytesMax) {
    refuseLimit(state, 'payloadBytesMax');
  } else if (state.schedules.size >= settings.schedulesMax) {
    refuseLimit(state, 'schedulesMax');
  } else {
    const schedule = create(state, namespace, name, calendar, next);
    state.auditedCall = auditedCall;
    answer(state, { value: CREATED, seq: schedule.seq });
  }
}

/** Answers a command whose id is known. Returns false for a new id. */
function answerKnownId(state: State, digest: number): boolean {
  const schedule = state.schedules.byId(spec);
  if (schedule !== null) {
    if (digestWith(schedule.content.digest, schedule.content.calendar) === digest)
      answer(state, { value: SAME_ID, seq: schedule.seq });
    else refuse(state, 'ID_REUSED');
    return true;
  }
  // The id has a tombstone if its schedule was coalesced with another one or has been deleted.
  const tomb = state.dedupe.findId(spec.a, spec.b, spec.c, spec.d);
  if (tomb === null) return false;
  const joined = state.schedules.get(tomb.seq) !== null;
  if (tomb.digest !== digest) refuse(state, 'ID_REUSED');
  else answer(state, { value: joined ? COALESCED : SAME_ID, seq: tomb.seq });
  return true;
}

/**
 * Digest of a schedule: the digest of its jobs, mixed with the calendar. A job and a schedule with the same id and content
 * therefore have different digests, so neither is mistaken for a repetition of the other.
 */
export function digestWith(digest: number, calendar: Calendar): number {
  const { minutesLow, minutesHigh, hours, daysOfMonth, months, daysOfWeek } = calendar;
  let mixed = mix32(digest ^ 0x5ced);
  for (const set of [minutesLow, minutesHigh, hours, daysOfMonth, months, daysOfWeek]) {
    mixed = mix32(mixed ^ set) + 1;
  }
  return mixed >>> 0;
}

function create(state: State, namespace: string, name: string, calendar: Calendar, next: number): Schedule {
  const { a, b, c, d, seed, uniqueKey, retry, runTimeoutMs, retentionMs, body } = spec;
  const schedule = state.schedules.create(
    {
      seq: ++state.lastJob,
      a,
      b,
      c,
      d,
      namespace,
      function: name,
      calendar,
      digest: spec.digest,
      seed,
      priority: spec.flags & SPEC_FLAG.priority,
      uniqueKey,
      retry,
      runTimeoutMs,
      retentionMs,
      createdWall: state.wall,
    },
    hasContent(body) ? body : body.subarray(0, 0),
  );
  schedule.nextWall = next;
  schedule.revision = state.index;
  setScheduleTimer(state, schedule);
  return schedule;
}

/** Remembers the id of a schedule that joined another schedule or was deleted. */
export function rememberId(state: State, id: JobId, seq: number, digest: number): void {
  const { a, b, c, d } = id;
  state.dedupe.add(state.wall, state.settings, a, b, c, d, seq, ALIAS, 0, state.index, digest, 0);
}
