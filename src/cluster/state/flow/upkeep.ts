import type { FunctionState } from '../functions.js';
import type { State } from '../state.js';
import { addSweep, SWEEP, type Sweep } from '../sweeps/sweep.js';
import { dropUnusedFlow, ensureFlow, reviewFunction, reviewKey } from './review.js';
import { reviewShared } from './shared.js';
import { SHARED_TIMERS } from './shared-table.js';
import type { QueueFlow } from './types.js';

/* Reviews that no job causes: those after a change of limits, and those that timers start. */

/** Minimum time from an entry to a Tick for the timers of gates. They cause at most 100 entries per second. */
const TICK_GAP_US = 10_000;
/** Number of keys of other functions that a sweep passes in one step. */
const PASSED_PER_STEP = 32;

/** Replaces the limits of a function. Stricter limits apply at once; a sweep opens the keys that looser limits admit. */
export function setFlow(state: State, fn: FunctionState, settings: QueueFlow): void {
  const flow = ensureFlow(state, fn);
  const concernsKeys = flow.keysInUse > 0 && !isEqualForKeys(flow.settings, settings);
  state.pages.touch(fn.page);
  flow.settings = settings;
  reviewFunction(state, fn);
  const isAhead = ({ kind, subject, cursor }: Sweep): boolean =>
    kind === SWEEP.reviewKeys && subject === fn.id && cursor === 0;
  if (concernsKeys && !state.sweeps.some(isAhead)) addSweep(state, SWEEP.reviewKeys, fn.id, 0);
  dropUnusedFlow(state, fn);
}

function isEqualForKeys(a: QueueFlow, b: QueueFlow): boolean {
  return (
    a.ordered === b.ordered &&
    a.stopAfterFailure === b.stopAfterFailure &&
    a.perKey.runningMax === b.perKey.runningMax &&
    a.perKey.startsMax === b.perKey.startsMax &&
    a.perKey.perMs === b.perKey.perMs
  );
}

/**
 * Reviews the keys of the function `sweep.subject` with an id above `sweep.cursor`. The keys of a dropped function lose their
 * settings, which removes them. Returns false if the steps ran out.
 */
export function reviewKeys(state: State, sweep: Sweep): boolean {
  const fn = state.functions.get(sweep.subject);
  if (fn === null || fn.flow === null) return true;
  let passed = 0;
  for (const key of state.keys.rows.after(sweep.cursor)) {
    if (state.stepsLeft <= 0) return false;
    sweep.cursor = key.id;
    if (key.functionId !== fn.id) {
      if (++passed % PASSED_PER_STEP === 0) state.stepsLeft--;
      continue;
    }
    state.stepsLeft--;
    if (fn.dropped) {
      state.keys.rows.touch(key);
      key.limit = null;
      key.weight = 1;
      key.pausedUntilUs = 0;
    }
    reviewKey(state, fn, key);
  }
  return true;
}

/** Reviews the gates whose timers are due, as many as `State.stepsLeft` allows. */
export function reviewDue(state: State): void {
  const { gateTimers, functions } = state;
  while (gateTimers.due <= state.elapsedUs && state.stepsLeft-- > 0) {
    if (gateTimers.key < 0) {
      reviewFunction(state, functions.byId(-gateTimers.key));
    } else if (gateTimers.key > SHARED_TIMERS) {
      reviewShared(state, state.limits.rows.get(gateTimers.key - SHARED_TIMERS)!);
    } else {
      const key = state.keys.rows.get(gateTimers.key)!;
      reviewKey(state, functions.byId(key.functionId), key);
    }
  }
}

/** Elapsed µs at which the gates need an entry; Infinity: never. */
export function gatesDueUs({ gateTimers, elapsedUs }: State): number {
  const { due } = gateTimers;
  return due <= elapsedUs ? due : Math.max(due, elapsedUs + TICK_GAP_US);
}
