import { variants } from '../encoding/codec.js';
import { list, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { reaches } from '../groups/table.js';
import type { State } from '../state.js';
import type { JobId } from '../tables/hash.js';
import { declare } from './declare.js';
import { refuse } from './result.js';
import { ACT, act } from './schedule-act.js';
import { DELETION, deleteById } from './schedule-delete.js';
import { UPDATE, update } from './schedule-set.js';
import { idRefusal } from './submit.js';

/**
 * As `scheduleAct`, `scheduleDelete` or the update of `scheduleSet`, for a caller that may change only the schedules of the functions in
 * `reach`. Any other schedule counts as missing. The check of the node does not suffice, because `scheduleApply` can replace the
 * function after it.
 */
export const scheduleWithin = declare({
  number: 70,
  fields: record({
    reach: list(text),
    change: variants('schedule change', 1, {
      act: record({ request: ACT }),
      update: record({ request: UPDATE }),
      delete: record({ request: DELETION }),
    }),
  }),
  answers: 1,
  apply(state, { reach, change: { kind, request } }) {
    const schedule = state.schedules.byId(request.id);
    const requestId = kind === 'delete' ? null : request.requestId;
    if (schedule !== null && !reaches(reach, schedule.content.function) && !isRepeated(state, requestId)) {
      state.auditedCall = null;
      refuse(state, (requestId && idRefusal(state, requestId)) ?? 'NOT_FOUND');
    } else if (kind === 'act') act(state, request);
    else if (kind === 'update') update(state, request);
    else deleteById(state, request);
  },
});

/** A repeated request changes nothing, and must get its first answer. */
function isRepeated(state: State, id: JobId | null): boolean {
  return id !== null && state.dedupe.findId(id.a, id.b, id.c, id.d) !== null;
}
