import { combined, hasOrderedBackoffs, isSet } from '../defaults.js';
import { list, oneOf, optional, text, u32 } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { QUEUE_DEFAULTS } from '../encoding/shared-formats.js';
import { dropFunction } from '../feed/dropped-ends.js';
import { leaveShared } from '../flow/shared.js';
import { NO_FLOW } from '../flow/types.js';
import { setFlow } from '../flow/upkeep.js';
import { type FunctionState, JOBS_MAX } from '../functions.js';
import { STATES } from '../inspect/job-filter.js';
import { EXPIRED, QUEUED, RUNNING, SCHEDULED, SUCCEEDED } from '../jobs/fields.js';
import { SINCE } from '../levels.js';
import { functionsLimit } from '../reserves.js';
import type { State } from '../state.js';
import { groupsRead } from '../steps/children.js';
import { dropPurges } from '../sweeps/purge.js';
import { addSweep, CLOSES, PACED, SWEEP } from '../sweeps/sweep.js';
import { DEFAULT_NAMES } from '../types.js';
import { declare } from './declare.js';
import { answer, refuse, refuseLimit } from './result.js';

/** A purge that fits into this many entries is not paced, because its caller may count on an empty queue at the next call. */
const QUICK_ENTRIES = 4;
const WAITING = (1 << SCHEDULED) | (1 << QUEUED);

export const QUEUE = record({ namespace: text, fn: text });

/** Creates a function before its first job or worker. An existing function is not changed. */
export const queueCreate = declare({
  number: 27,
  level: 1,
  fields: QUEUE,
  answers: 1,
  apply(state, { namespace, fn: name }) {
    if (findOrCreate(state, namespace, name) !== null) answer(state, {});
  },
});

/**
 * Limits the number of live jobs of a function. Existing jobs stay, even if they exceed the limit. `jobsMax`: for submissions of
 * high, normal and low priority; 0: no limit.
 */
export const queueLimits = declare({
  number: 26,
  level: 1,
  fields: record(QUEUE, { jobsMax: JOBS_MAX }),
  answers: 1,
  apply(state, { namespace, fn: name, jobsMax }) {
    // A command that only removes limits does not create the function.
    if (jobsMax.every((limit) => limit === 0) && state.functions.find(namespace, name) === null) {
      answer(state, {});
      return;
    }
    const fn = findOrCreate(state, namespace, name);
    if (fn === null) return;
    state.pages.touch(fn.page);
    fn.jobsMax = jobsMax;
    answer(state, { value: fn.live });
  },
});

/** Removes the defaults in `clear`, and sets those in `defaults`. Refused if the initial backoff would exceed the longest one. */
export const queueDefaults = declare({
  number: 51,
  fields: record(QUEUE, { defaults: QUEUE_DEFAULTS, clear: list(oneOf('default', DEFAULT_NAMES)) }),
  answers: 1,
  apply(state, { namespace, fn: name, defaults, clear }) {
    const known = state.functions.find(namespace, name);
    const before = known?.defaultsByHand ?? null;
    const changed = combined((one) => (isSet(defaults, one) || clear.includes(one) ? defaults : before));
    if (!hasOrderedBackoffs(changed)) {
      refuse(state, 'INVALID_FIELD');
      return;
    }
    if (defaults.onFailure !== undefined && findOrCreate(state, namespace, defaults.onFailure) === null)
      return;
    const isEmpty = !DEFAULT_NAMES.some((one) => isSet(changed, one));
    // A command that only removes defaults does not create the function.
    if (known !== null || !isEmpty) {
      const fn = findOrCreate(state, namespace, name);
      if (fn === null) return;
      state.pages.touch(fn.page);
      fn.setDefaults(isEmpty ? null : changed, fn.declaredDefaults);
    }
    answer(state, {});
  },
});

/** Replaces the declared defaults; null removes them. */
export const declareDefaults = declare({
  number: 108,
  fields: record(QUEUE, { defaults: optional(QUEUE_DEFAULTS, null) }),
  answers: 1,
  apply(state, { namespace, fn: name, defaults }) {
    if (defaults !== null || state.functions.find(namespace, name) !== null) {
      const fn = findOrCreate(state, namespace, name);
      if (fn === null) return;
      state.pages.touch(fn.page);
      fn.setDefaults(fn.defaultsByHand, defaults);
    }
    answer(state, {});
  },
});

/**
 * Starts sweeps that remove the function's jobs in the given states. Waiting jobs are cancelled first. Running jobs cannot be
 * purged. Answer: `value` is the number of jobs that will be removed.
 */
export const purge = declare({
  number: 19,
  level: 1,
  fields: record(QUEUE, { states: STATES }),
  answers: 1,
  apply(state, { namespace, fn: name, states: mask }) {
    const fn = state.functions.find(namespace, name);
    if (mask === 0 || mask >= 1 << (EXPIRED + 1) || (mask & (1 << RUNNING)) !== 0) {
      refuse(state, 'INVALID_FIELD');
      return;
    }
    let value = 0;
    if (fn !== null) {
      for (let number = 0; number <= EXPIRED; number++) {
        if ((mask & (1 << number)) !== 0) value += fn.counts[number]!;
      }
      if (value > 0) addPurges(state, fn, mask, value);
      if ((mask & (1 << SUCCEEDED)) !== 0)
        for (const { counts, functions } of groupsRead(state, fn))
          if (functions.length === 1) value -= counts.succeeded - counts.lostResults;
    }
    answer(state, { value });
  },
});

function addPurges(state: State, fn: FunctionState, mask: number, jobs: number): void {
  const pace =
    state.level >= SINCE.pacedPurges && jobs > QUICK_ENTRIES * state.settings.sweepSteps ? PACED : 0;
  const waiting = state.level >= SINCE.purgeClosesQueue ? mask & WAITING : 0;
  if (waiting !== 0) {
    fn.purging = true;
    addSweep(state, SWEEP.purge, fn.id, waiting | CLOSES | pace, state.lastOrder);
  }
  if (mask !== waiting) addSweep(state, SWEEP.purge, fn.id, (mask & ~waiting) | pace, state.lastOrder);
}

/**
 * Removes a function. Its name, totals and limits are removed at once, its ended jobs by a sweep. The function counts against
 * `functionsMax` until its last job is removed. The command is refused if the function has live jobs or unacknowledged failures, or
 * if a session supports it. That includes detached sessions, because their workers may return. Answer: `value` is the number of ended jobs.
 */
export const queueDrop = declare({
  number: 28,
  level: 1,
  fields: QUEUE,
  answers: 1,
  apply(state, { namespace, fn: name }) {
    const fn = state.functions.find(namespace, name);
    if (fn === null) {
      refuse(state, 'NOT_FOUND');
      return;
    }
    if (fn.live > 0 || fn.classes.length > 0) {
      refuse(state, 'WRONG_STATE');
      return;
    }
    if (state.level >= SINCE.failuresStay && fn.unacknowledged > 0) {
      answer(state, { refusal: 'WRONG_STATE', limit: 'failures', value: fn.unacknowledged });
      return;
    }
    let value = 0;
    for (let number = SUCCEEDED; number < fn.counts.length; number++) value += fn.counts[number]!;
    answer(state, { value });
    dropPurges(state, fn);
    if (fn.flow?.shared) leaveShared(state, fn);
    dropFunction(state, fn);
    if (fn.flow !== null) setFlow(state, fn, NO_FLOW);
    if (value > 0 || fn.flow !== null) addSweep(state, SWEEP.drop, fn.id, 0);
    else state.functions.free(fn);
  },
});

/** Removes at most `most` functions that nothing uses. Their totals are lost, except for the feed. */
export const dropUnused = declare({
  number: 56,
  fields: record({ most: u32 }),
  answers: 0,
  apply(state, { most }) {
    for (const fn of state.functions.unused(most)) {
      dropFunction(state, fn);
      state.functions.free(fn);
    }
  },
});

/** Returns the function and creates it if necessary. Returns null after refusing the command if there are too many functions. */
export function findOrCreate(state: State, namespace: string, name: string): FunctionState | null {
  const known = state.functions.find(namespace, name);
  if (known !== null) return known;
  const limit = functionsLimit(state, namespace);
  if (limit === null) return state.functions.create(namespace, name);
  refuseLimit(state, limit);
  return null;
}
