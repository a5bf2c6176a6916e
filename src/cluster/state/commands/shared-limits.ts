import { count, list, optional, type ReadOf, text, u32 } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { joinShared, leaveShared, reviewShared } from '../flow/shared.js';
import { SharedLimit } from '../flow/shared-table.js';
import { NO_SHARED_LIMIT, type SharedSettings } from '../flow/types.js';
import type { FunctionState } from '../functions.js';
import { REACH } from '../groups/format.js';
import { reaches } from '../groups/table.js';
import { functionsLimit } from '../reserves.js';
import type { State } from '../state.js';
import { declare } from './declare.js';
import { answer, refuse, refuseLimit } from './result.js';

const NAMED = record({ namespace: text, name: text, reach: REACH });
const NUMBER = optional(u32, undefined);
const CHANGE = record({
  runningMax: NUMBER,
  startsMax: NUMBER,
  costMax: NUMBER,
  perMs: NUMBER,
  defaultCost: NUMBER,
});

/**
 * Creates or changes a shared limit. Absent values and an empty list of functions change nothing. Refusals: NOT_FOUND also if a
 * function is outside `reach`; WRONG_STATE if the function at the position `value` has another limit; INVALID_FIELD without a window.
 */
export const sharedLimitSet = declare({
  number: 81,
  fields: record(NAMED, { functions: list(text), change: CHANGE, pauseMs: optional(count, undefined) }),
  answers: 1,
  apply(state, { namespace, name, reach, functions, change, pauseMs }) {
    const known = state.limits.find(namespace, name);
    const before = membersOf(state, known);
    const names = [...functions, ...before.map((fn) => fn.name)];
    if (names.length === 0 || !names.every((one) => reaches(reach, one))) return refuse(state, 'NOT_FOUND');
    const found = functions.map((one) => state.functions.find(namespace, one));
    const taken = found.findIndex((fn) => (fn?.flow?.shared ?? known) !== known);
    if (taken >= 0) return answer(state, { refusal: 'WRONG_STATE', value: taken });
    const settings = changed(known?.settings ?? NO_SHARED_LIMIT, change);
    if (settings.perMs === 0 && settings.startsMax + settings.costMax > 0)
      return refuse(state, 'INVALID_FIELD');
    const missing = found.filter((fn) => fn === null).length;
    const reached = missing > 0 ? functionsLimit(state, namespace, missing) : null;
    if (reached !== null) return refuseLimit(state, reached);

    const limit = known ?? new SharedLimit(state.limits.rows.nextId, namespace, name);
    if (known === null) state.limits.rows.add(limit);
    state.limits.rows.touch(limit);
    if (
      (['costMax', 'perMs', 'defaultCost'] as const).some(
        (field) => settings[field] !== limit.settings[field],
      )
    ) {
      limit.changedAtToken = state.lastToken;
      limit.neededCost = 0;
    }
    limit.settings = settings;
    state.limitsChangedUs = state.elapsedUs;
    if (pauseMs !== undefined) limit.pausedUntilUs = state.elapsedUs + pauseMs * 1000;
    for (const one of functions) {
      const fn = state.functions.find(namespace, one) ?? state.functions.create(namespace, one);
      if (fn.flow?.shared !== limit) joinShared(state, limit, fn);
    }
    for (const fn of before) if (functions.length > 0 && !functions.includes(fn.name)) leaveShared(state, fn);
    reviewShared(state, limit);
    answer(state, {});
  },
});

export const sharedLimitDelete = declare({
  number: 82,
  fields: NAMED,
  answers: 1,
  apply(state, { namespace, name, reach }) {
    const members = membersOf(state, state.limits.find(namespace, name));
    if (members.length === 0 || !members.every((fn) => reaches(reach, fn.name)))
      return refuse(state, 'NOT_FOUND');
    for (const fn of members) leaveShared(state, fn);
    answer(state, {});
  },
});

function membersOf(state: State, limit: SharedLimit | null): FunctionState[] {
  return limit?.members.map((id) => state.functions.byId(id)) ?? [];
}

function changed(before: SharedSettings, change: ReadOf<typeof CHANGE>): SharedSettings {
  const { startsMax = before.startsMax, costMax = before.costMax } = change;
  return {
    runningMax: change.runningMax ?? before.runningMax,
    startsMax,
    costMax,
    perMs: startsMax + costMax === 0 ? 0 : (change.perMs ?? before.perMs),
    defaultCost: change.defaultCost ?? before.defaultCost,
  };
}
