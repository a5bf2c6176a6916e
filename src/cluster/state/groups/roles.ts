import { findRecord } from '../jobs/record.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import type { Condition, Ties } from './format.js';
import type { Group } from './table.js';
import { endOf } from './types.js';

/*
 * Roles are decided when a job or group is created, and stored, so that a raise of the feature level changes no decision.
 *
 * - A workflow is a group with a fingerprint. A group directly in it is a *step*, and ends like a job: it fails only at its end,
 *   and it is not needed if none of its members was.
 * - A job of a workflow that waits only for parts of that workflow is a step too. It ends only after all its predecessors, even if
 *   it is skipped. A clean-up behind it therefore never overtakes them.
 * - A job *cleans up* in a group if it waits for a failure or for any end within that group, or for another job that cleans up there.
 */

export function isWorkflow(state: State, group: Group | null | undefined): boolean {
  return state.level >= SINCE.workflowRoles && group?.options.fingerprint !== undefined;
}

/** The roles of a new member of `group`. */
export function rolesOf(
  state: State,
  group: Group | null,
  after: readonly Condition[],
): Pick<Ties, 'cleanUpDepth' | 'isStep'> {
  if (group === null || state.level < SINCE.workflowRoles) return { cleanUpDepth: 0, isStep: false };
  const { path } = group;
  let { cleanUpDepth } = group;
  let isStep = after.length > 0 && isWorkflow(state, path[0]);
  for (const { seq, isGroup, on } of after) {
    const ties = isGroup ? null : findRecord(state, seq)?.ties;
    const within = state.groups.get(ties?.groupSeq ?? seq);
    const shared = path.filter((outer) => within?.isWithin(outer)).length;
    const inherited = Math.min(shared, (ties ?? within)?.cleanUpDepth ?? 0);
    cleanUpDepth = Math.max(cleanUpDepth, endOf(on) === 'succeeded' ? inherited : shared);
    isStep &&= shared > 0;
  }
  return { cleanUpDepth, isStep };
}

/** True if a failure can release such jobs. */
export function reactsToFailure({ after }: Ties): boolean {
  return after.some(({ on }) => endOf(on) !== 'succeeded');
}
