import { type ReadOf, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { ID } from '../encoding/shared-formats.js';
import { Dedupe } from '../repeats/dedupe.js';
import { clearTimer } from '../schedules/plan.js';
import type { Schedule } from '../schedules/table.js';
import type { State } from '../state.js';
import { declare } from './declare.js';
import { answer, refuse } from './result.js';
import { rememberId } from './schedule-create.js';

export const DELETION = record({ namespace: text, id: ID });

/** Deletes a schedule. The jobs that it created are not changed. A refusal is not audited. */
export const scheduleDelete = declare({
  number: 24,
  level: 1,
  fields: DELETION,
  answers: 1,
  apply: deleteById,
});

export function deleteById(state: State, { namespace, id }: ReadOf<typeof DELETION>): void {
  const schedule = state.schedules.byId(id);
  if (schedule === null || schedule.content.namespace !== namespace) {
    state.auditedCall = null;
    refuse(state, 'NOT_FOUND');
    return;
  }
  removeSchedule(state, schedule);
  answer(state, { seq: schedule.seq, value: 1 });
}

export function removeSchedule(state: State, schedule: Schedule): void {
  const { content, seq } = schedule;
  clearTimer(state, schedule);
  state.schedules.remove(schedule);
  // A late repetition of the command that created the schedule must not create it again. Ids that are older than the dedupe
  // window are refused anyway.
  if (Dedupe.time(content.a, content.b) >= state.dedupe.horizon(state.wall, state.settings)) {
    rememberId(state, content, seq, schedule.createDigest);
  }
}
