import { bool, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import type { FunctionState } from '../functions.js';
import { QUEUED } from '../jobs/fields.js';
import { SINCE } from '../levels.js';
import { reopen } from '../matching/match.js';
import type { State } from '../state.js';
import { addSweep, SWEEP } from '../sweeps/sweep.js';
import { declare } from './declare.js';
import { findOrCreate, QUEUE } from './queues.js';
import { answer } from './result.js';

/** Bounds the size of the page `meta`. */
const PAUSED_NAMESPACES_MAX = 10_000;

/**
 * Pauses or resumes a queue. A paused queue accepts jobs but assigns none. A function can be paused before its first job. This
 * pause replaces that of a restore or of `pauseAll`, so their commands do not end it. No queue of a paused namespace can be resumed.
 */
export const pause = declare({
  number: 18,
  level: 1,
  fields: record(QUEUE, { paused: bool }),
  answers: 1,
  apply(state, { namespace, fn: name, paused }) {
    if (!paused && state.functions.pausedNamespaces.has(namespace)) {
      answer(state, { refusal: 'WRONG_STATE', limit: 'namespace' });
      return;
    }
    const fn = findOrCreate(state, namespace, name);
    if (fn === null) return;
    answer(state, { value: fn.counts[QUEUED]! });
    if (fn.paused === paused && !fn.pausedByRestore && !fn.pausedWithAll) return;
    state.pages.touch(fn.page);
    fn.paused = paused;
    fn.pausedByRestore = false;
    fn.pausedWithAll = false;
    if (!paused) releaseEnded(state, fn);
    reopen(state, fn);
  },
});

/** Pauses the queues of a namespace that are not paused, or resumes those that it has paused. Answer: `value` is their number. */
export const pauseAll = declare({
  number: 110,
  fields: record({ namespace: text, paused: bool }),
  answers: 1,
  apply(state, { namespace, paused }) {
    const { pausedNamespaces } = state.functions;
    if (paused && pausedNamespaces.size >= PAUSED_NAMESPACES_MAX && !pausedNamespaces.has(namespace)) {
      answer(state, {
        refusal: 'LIMIT_REACHED',
        limit: 'pausedNamespacesMax',
        limitValue: PAUSED_NAMESPACES_MAX,
      });
      return;
    }
    if (!paused) pausedNamespaces.delete(namespace);
    else if (state.level >= SINCE.pausedNamespaces) pausedNamespaces.add(namespace);
    const changed = state.functions
      .all()
      .filter((fn) => fn.namespace === namespace && (paused ? !fn.paused : fn.pausedWithAll));
    answer(state, { value: changed.length });
    for (const fn of changed) {
      state.pages.touch(fn.page);
      fn.paused = paused;
      fn.pausedWithAll = paused;
      if (!paused) releaseEnded(state, fn);
      reopen(state, fn);
    }
  },
});

/** Resumes the queues that a restore has paused. Those of a paused namespace join its pause. Answer: `value` is the number of the others. */
export const resumeRestored = declare({
  number: 66,
  fields: record({}),
  answers: 1,
  apply(state) {
    const { pausedNamespaces } = state.functions;
    const paused = state.functions.all().filter((fn) => fn.pausedByRestore);
    answer(state, { value: paused.filter((fn) => !pausedNamespaces.has(fn.namespace)).length });
    for (const fn of paused) {
      state.pages.touch(fn.page);
      fn.paused = fn.pausedWithAll = pausedNamespaces.has(fn.namespace);
      fn.pausedByRestore = false;
      if (!fn.paused) releaseEnded(state, fn);
      reopen(state, fn);
    }
  },
});

/** Lets the retention of a restored function run again. One sweep serves all functions that are resumed before it begins. */
function releaseEnded(state: State, fn: FunctionState): void {
  if (!fn.keepsEnded) return;
  state.pages.touch(fn.page);
  fn.keepsEnded = false;
  if (!fn.kept?.some(({ size }) => size > 0)) return;
  const last = state.sweeps.at(-1);
  if (last?.kind !== SWEEP.releaseKept || last.cursor !== 0 || last.subject !== state.lastJob)
    addSweep(state, SWEEP.releaseKept, state.lastJob, 0);
}
