/** The steps that all changes of an existing schedule share. */

import { type ReadOf, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { ID } from '../encoding/shared-formats.js';
import { ALIAS } from '../repeats/dedupe.js';
import { digestOf } from '../schedules/format.js';
import { plan } from '../schedules/plan.js';
import type { Schedule } from '../schedules/table.js';
import { DISPOSITIONS } from '../schedules/types.js';
import type { State } from '../state.js';
import { type JobId, mixId, mixText } from '../tables/hash.js';
import type { CommandResult } from '../types.js';
import { answer } from './result.js';
import { idRefusal } from './submit.js';

export const REQUEST = record({ namespace: text, id: ID, requestId: ID });

/** Numbers of the kinds of `scheduleSet` and `scheduleAct`. */
export const ACTION = { create: 1, update: 2, pause: 3, resume: 4, trigger: 5, backfill: 6 } as const;

export type Result = Partial<CommandResult>;

/**
 * Carries out a request once, and answers it. A tombstone keeps the answer for repetitions. The first of `contentDigests` covers the
 * action and its fields; a further one is its value at a lower feature level.
 * `change` either returns a refusal, or touches and changes the schedule. Refusals and repetitions are not audited.
 */
export function applyOnce(
  state: State,
  { namespace, id, requestId }: ReadOf<typeof REQUEST>,
  contentDigests: readonly number[],
  change: (schedule: Schedule) => Result,
): void {
  const { auditedCall, settings } = state;
  state.auditedCall = null;
  const { a, b, c, d } = requestId;
  const digests = contentDigests.map((one) =>
    digestOf(null, [one, mixText(namespace, 1), id.a, id.b, id.c, id.d]),
  );
  const tomb = state.dedupe.findId(a, b, c, d);
  const schedule = state.schedules.byId(id);
  if (tomb !== null) {
    const first = {
      seq: tomb.seq,
      value: tomb.token,
      epoch: tomb.outcome || DISPOSITIONS.indexOf('same-id'),
    };
    answer(state, tomb.state === ALIAS && digests.includes(tomb.digest) ? first : { refusal: 'ID_REUSED' });
  } else if (schedule === null || schedule.content.namespace !== namespace) {
    // A request that is too old may have been applied before its schedule was deleted.
    answer(state, { refusal: idRefusal(state, requestId) ?? 'NOT_FOUND' });
  } else {
    const result = refusalOfId(state, requestId) ?? change(schedule);
    if (result.refusal === undefined) {
      const { seq = schedule.seq, value = 0, epoch = 0 } = result;
      state.dedupe.add(state.wall, settings, a, b, c, d, seq, ALIAS, value, state.index, digests[0]!, epoch);
      state.auditedCall = auditedCall;
      plan(state, schedule);
    }
    answer(state, result);
  }
}

/** Returns null if the id can get a tombstone. */
export function refusalOfId(state: State, id: JobId): Result | null {
  const { settings } = state;
  const isTaken =
    state.schedules.byId(id) !== null ||
    state.ids.find(mixId(id.a, id.b, id.c, id.d), id, state.idMatches) !== 0;
  const refusal = isTaken ? 'ID_REUSED' : idRefusal(state, id);
  if (refusal !== null) return { refusal };
  if (state.dedupe.makeRoom(state.wall, settings, 1)) return null;
  return { refusal: 'LIMIT_REACHED', limit: 'dedupeEntriesMax', limitValue: settings.dedupeEntriesMax };
}
