import { count, optional, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { dropUnusedFlow, ensureFlow, markOpened } from '../flow/review.js';
import { SINCE } from '../levels.js';
import { hasQuota, NO_QUOTA, QUOTAS_MAX } from '../quotas/types.js';
import { declare } from './declare.js';
import { answer } from './result.js';

const AMOUNT = optional(count, undefined);

/** Changes the quotas of a namespace. An absent value stays, and 0 lifts a quota. */
export const setQuota = declare({
  number: 115,
  level: SINCE.quotas,
  fields: record({ namespace: text, jobs: AMOUNT, bytes: AMOUNT, functions: AMOUNT, running: AMOUNT }),
  answers: 1,
  apply(state, { namespace, ...change }) {
    const { namespaces } = state;
    const before = namespaces.find(namespace)?.quota ?? NO_QUOTA;
    const {
      jobs = before.jobs,
      bytes = before.bytes,
      functions = before.functions,
      running = before.running,
    } = change;
    const quota = { jobs, bytes, functions, running };
    if (hasQuota(quota) && !hasQuota(before) && namespaces.withQuota.size >= QUOTAS_MAX)
      return answer(state, { refusal: 'LIMIT_REACHED', limit: 'quotasMax', limitValue: QUOTAS_MAX });
    namespaces.setQuota(namespace, quota);
    answer(state, {});
    if (running === before.running) return;
    for (const fn of [...state.functions.inNamespace(namespace).values()].sort((a, b) => a.id - b.id)) {
      ensureFlow(state, fn);
      markOpened(state, fn);
      dropUnusedFlow(state, fn);
    }
  },
});
