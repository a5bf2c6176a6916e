import type { ByteReader } from '../../base/bytes.js';
import { Dedupe } from '../dedupe.js';
import type { State } from '../state.js';
import { answer, refuse } from './result.js';
import { digestWith, rememberId } from './schedule-create.js';

/** Deletes a schedule. The jobs that it created are not changed. A refusal is not audited. */
export function scheduleDelete(state: State, reader: ByteReader): void {
  const namespace = reader.string();
  const schedule = state.schedules.byId({
    a: reader.u32(),
    b: reader.u32(),
    c: reader.u32(),
    d: reader.u32(),
  });
  if (schedule === null || schedule.content.namespace !== namespace) {
    state.auditedCall = null;
    refuse(state, 'NOT_FOUND');
    return;
  }
  const { content, seq } = schedule;
  state.wallTimers.remove(schedule.timer);
  state.schedules.remove(schedule);
  // A late repetition of the command that created the schedule must not create it again. Ids that are older than the dedupe
  // window are refused anyway.
  if (Dedupe.time(content.a, content.b) >= state.dedupe.horizon(state.wall, state.settings)) {
    rememberId(state, content, seq, digestWith(content.digest, content.calendar));
  }
  answer(state, { seq, value: 1 });
}
