import type { CallOptions } from '../../cluster/node/contract/interface.js';
import {
  SET_SCHEDULES_MAX,
  type SetRequest,
  UncheckedFunctionError,
} from '../../cluster/node/operations/schedule-sets.js';
import type { ResultOf } from '../../cluster/node/operations/table.js';
import type { Guard } from './guard.js';
import type { Judge } from './judge.js';
import { firstRefusal, type Refusal } from './refusals.js';

/** Number of tries while other callers add functions to the set. */
const TRIES_MAX = 5;

/**
 * Applies a set if the caller may submit jobs of all functions that the set has before and afterwards. The command names the
 * checked functions, and the state refuses it if the set has another one. So a concurrent change cannot bypass the check.
 */
export async function applySchedules(
  guard: Guard,
  request: SetRequest,
  call: CallOptions,
): Promise<ResultOf<'applySchedules'>> {
  const { judge, node } = guard;
  const { namespace, set } = request;
  const declared = new Set(request.schedules.map(({ job }) => job.function));
  let others: string[] = [];
  const check = (): Refusal | null =>
    judge.check('submit') ??
    firstRefusal([...declared], (fn) => judge.check('submit', { namespace, fn })) ??
    firstRefusal(others, (fn) => checkOther(judge, request, fn));
  for (let tries = 1; ; tries++) {
    try {
      return await guard.audited(check, call, (audited) => {
        const permitted = judge.checked.everywhere('submit') ? undefined : others;
        return node.change('applySchedules', { ...request, permitted }, audited);
      });
    } catch (error) {
      if (!(error instanceof UncheckedFunctionError) || tries === TRIES_MAX) throw error;
    }
    const { schedules } = await node.listSchedules(
      { namespace, set, pageSize: SET_SCHEDULES_MAX, after: 0, budget: SET_SCHEDULES_MAX },
      { ...call, consistency: 'linearizable', minRevision: 0 },
    );
    others = [...new Set(schedules.map((schedule) => schedule.function))].filter((fn) => !declared.has(fn));
  }
}

/** Checks a function that leaves the set. The refusal names only a function that the caller can see. */
function checkOther(judge: Judge, { namespace, set }: SetRequest, fn: string): Refusal | null {
  const refusal = judge.check('submit', { namespace, fn });
  if (refusal === null || refusal.code === 'NO_LEADER' || judge.checked.sees(namespace, fn)) return refusal;
  const message = `the set ${JSON.stringify(set)} has schedules of other functions, which ${judge.identity.principal} may not change`;
  return { ...refusal, shownAs: { code: refusal.code, message } };
}
