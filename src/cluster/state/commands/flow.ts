import { text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { hasLimits } from '../flow/flow.js';
import { changedFlow, FLOW_CHANGE, KEY_CHANGE } from '../flow/format.js';
import { isKeyInUse, keysFull } from '../flow/job-steps.js';
import { ensureKey, reviewKey } from '../flow/review.js';
import {
  type FlowLimit,
  KEY_BYTES_MAX,
  KEY_PAUSE_MS_MAX,
  KEY_WEIGHT_MAX,
  type KeyChange,
  NO_FLOW,
  NO_LIMIT,
  RATE_PER_MS_MAX,
  RATE_PER_MS_MIN,
} from '../flow/types.js';
import { setFlow } from '../flow/upkeep.js';
import type { State } from '../state.js';
import { declare } from './declare.js';
import { findOrCreate, QUEUE } from './queues.js';
import { answer, refuse, refuseLimit } from './result.js';

/** Changes the limits and the order of a function. Leases above a new limit continue. */
export const queueFlow = declare({
  number: 42,
  fields: record(QUEUE, { change: FLOW_CHANGE }),
  answers: 1,
  apply(state, { namespace, fn: name, change }) {
    const known = state.functions.find(namespace, name);
    const settings = changedFlow(known?.flow?.settings ?? NO_FLOW, change);
    const { all, perKey, ordered, stopAfterFailure } = settings;
    if (isRefused(state, isValidLimit(all) && isValidLimit(perKey) && (ordered || !stopAfterFailure))) return;
    // A command that only removes limits does not create the function.
    if (hasLimits(settings) || known !== null) {
      const fn = findOrCreate(state, namespace, name);
      if (fn === null) return;
      setFlow(state, fn, settings);
      state.limitsChangedUs = state.elapsedUs;
    }
    answer(state, {});
  },
});

/** Changes the limit, the weight or the pause of one key, which need not have jobs. */
export const keyFlow = declare({
  number: 43,
  fields: record(QUEUE, { key: text, change: KEY_CHANGE }),
  answers: 1,
  apply(state, { namespace, fn: name, key: keyText, change }) {
    if (
      isRefused(state, keyText !== '' && Buffer.byteLength(keyText) <= KEY_BYTES_MAX && isValidChange(change))
    )
      return;
    if (!isKeyInUse(state, state.functions.find(namespace, name), keyText)) {
      if (setsOnlyDefaults(change)) {
        answer(state, {});
        return;
      }
      if (keysFull(state, namespace)) {
        refuseLimit(state, 'keysMax');
        return;
      }
    }
    const fn = findOrCreate(state, namespace, name);
    if (fn === null) return;
    const key = ensureKey(state, fn, keyText);
    state.keys.rows.touch(key);
    if (change.limit !== undefined) [key.limit, state.limitsChangedUs] = [change.limit, state.elapsedUs];
    if (change.weight !== undefined) key.weight = change.weight;
    if (change.pauseMs !== undefined) key.pausedUntilUs = state.elapsedUs + change.pauseMs * 1000;
    reviewKey(state, fn, key);
    answer(state, {});
  },
});

/** Refuses an invalid command. */
function isRefused(state: State, isValid: boolean): boolean {
  if (isValid) return false;
  refuse(state, 'INVALID_FIELD');
  return true;
}

function isValidLimit({ startsMax, perMs }: FlowLimit): boolean {
  return startsMax === 0 ? perMs === 0 : perMs >= RATE_PER_MS_MIN && perMs <= RATE_PER_MS_MAX;
}

function isValidChange({ limit, weight = 1, pauseMs = 0 }: KeyChange): boolean {
  return (
    isValidLimit(limit ?? NO_LIMIT) && weight >= 1 && weight <= KEY_WEIGHT_MAX && pauseMs <= KEY_PAUSE_MS_MAX
  );
}

function setsOnlyDefaults({ limit = null, weight = 1, pauseMs = 0 }: KeyChange): boolean {
  return limit === null && weight === 1 && pauseMs === 0;
}
