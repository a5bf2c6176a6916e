import { bool, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { SINCE } from '../levels.js';
import { matchLater, updateAvailability } from '../matching/availability.js';
import { countInClass } from '../matching/classes.js';
import type { State } from '../state.js';
import type { CommandResult } from '../types.js';
import { DRAINS_MAX, drainKey, isNamed, NAMESPACE_DRAINS_MAX } from '../workers/drains.js';
import { declare } from './declare.js';
import { answer, refuse } from './result.js';

/**
 * Drains or resumes the workers with a name or host. They keep the jobs that they hold. Refused with NOT_FOUND if the name has neither a
 * drain nor a worker, and with WRONG_STATE if it resumes a worker that only another drain holds. `isPolling`: the proposing node knows such
 * a worker that is between two polls, and so has no session.
 */
export const setDrain = declare({
  number: 116,
  level: SINCE.workerDrains,
  fields: record({ namespace: text, name: text, drained: bool, isPolling: bool }),
  answers: 1,
  apply(state, { namespace, name, drained, isPolling }) {
    const { drains } = state;
    const key = drainKey(namespace, name);
    const sessions = [...state.sessions.all()].filter((session) => isNamed(session, namespace, name));
    if (drains.get(key) !== null) {
      if (!drained) drains.delete(key);
    } else if (sessions.length === 0 && !isPolling) {
      return refuse(state, 'NOT_FOUND');
    } else if (drained) {
      const refusal = limitOfDrains(state, namespace);
      if (refusal !== null) return answer(state, refusal);
      drains.put({ namespace, name, sinceWall: state.wall });
    } else if (sessions.some((session) => session.isDrained)) {
      return refuse(state, 'WRONG_STATE');
    }
    answer(state, {});
    state.pollers.recount();
    for (const session of sessions) {
      state.pages.touch(session.page);
      countInClass(session, -1);
      session.isDrained = drains.of(session) !== null;
      countInClass(session, 1);
      updateAvailability(state, session);
      matchLater(state, session);
    }
  },
});

function limitOfDrains({ drains }: State, namespace: string): Partial<CommandResult> | null {
  const refusal = { refusal: 'LIMIT_REACHED', limit: 'drainsMax' } as const;
  if (drains.size >= DRAINS_MAX) return { ...refusal, limitValue: DRAINS_MAX };
  if (drains.size < NAMESPACE_DRAINS_MAX) return null;
  const own = drains.all().filter((drain) => drain.namespace === namespace);
  return own.length < NAMESPACE_DRAINS_MAX ? null : { ...refusal, limitValue: NAMESPACE_DRAINS_MAX };
}
