import { SET_UP, SET_UPS_MAX } from '../access/set-ups.js';
import { SINCE } from '../levels.js';
import { declare } from './declare.js';
import { answer, refuse } from './result.js';

/**
 * Replaces the items of a set if it still has this version, where 0 stands for no set. A set without items is removed. Answer: `value`
 * is the new version.
 */
export const recordSetUp = declare({
  number: 113,
  level: SINCE.setUps,
  fields: SET_UP,
  answers: 1,
  apply(state, { name, version, items }) {
    const { setUps } = state.access;
    const known = setUps.get(name);
    if (version !== (known?.version ?? 0)) return refuse(state, 'WRONG_STATE');
    if (items.length === 0) {
      if (known !== null) setUps.delete(name);
      return answer(state, { value: 0 });
    }
    if (known === null && setUps.size >= SET_UPS_MAX)
      return answer(state, { refusal: 'LIMIT_REACHED', limit: 'setUpsMax', limitValue: SET_UPS_MAX });
    // Two commands of one entry must give different versions.
    const next = Math.max(state.index, version + 1);
    setUps.put({ name, version: next, items });
    answer(state, { value: next });
  },
});
