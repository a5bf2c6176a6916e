import { count, list, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { isKeyInUse, keysFull } from '../flow/job-steps.js';
import { costOf } from '../flow/shared.js';
import type { FunctionState } from '../functions.js';
import { isMovable, keepsOrder, moveJob } from '../jobs/move.js';
import type { JobPage } from '../jobs/page.js';
import { findRecord, type JobRecord, recordOf } from '../jobs/record.js';
import type { State } from '../state.js';
import { purgeEarly } from '../sweeps/purge.js';
import type { CommandResult } from '../types.js';
import { uniqueHolder } from '../unique/holders.js';
import { declare } from './declare.js';
import { findOrCreate, QUEUE } from './queues.js';
import { answer, limitRefusal } from './result.js';
import { countedJobs } from './submit.js';
import { QUEUE_LIMIT } from './verdict.js';

/**
 * One step of a bulk move from the function `fn` to the function `to`. A job stays if it is not movable, if its unique key is in
 * use at `to`, if it costs more than the shared limit of `to` ever admits, or for the order of its key. The answer is that of
 * `changeJobs`.
 */
export const moveJobs = declare({
  number: 109,
  fields: record(QUEUE, { to: text, seqs: list(count) }),
  answers: 1,
  apply(state, { namespace, fn: name, to: toName, seqs }) {
    const from = state.functions.find(namespace, name);
    const to = findOrCreate(state, namespace, toName);
    if (to === null) return;
    const pages = new Set<JobPage>();
    let value = 0;
    let result: Partial<CommandResult> = {};
    for (const seq of seqs) {
      const job = findRecord(state, seq);
      if (job === null || job.fn !== from || from === to || !isMovable(state, job)) continue;
      if (purgeEarly(state, from, seq) || !fits(state, job, to) || !keepsOrder(state, job, to)) continue;
      const refusal = roomRefusal(state, job, to);
      if (refusal !== null) {
        result = value === 0 ? refusal : { seq };
        break;
      }
      pages.add(job.page);
      moveJob(state, recordOf(state, seq), to);
      value++;
    }
    // See `changeJobs`.
    for (const page of [...pages].slice(0, -1)) state.pages.updateHash(page);
    answer(state, { ...result, value });
  },
});

function fits(state: State, job: JobRecord, to: FunctionState): boolean {
  const shared = to.flow?.shared;
  if (shared?.settings.costMax && costOf(state, shared, job) > shared.settings.costMax) return false;
  return uniqueHolder(state, to, job.extras?.uniqueKey ?? '') === 0;
}

function roomRefusal(state: State, job: JobRecord, to: FunctionState): Partial<CommandResult> | null {
  const jobs = countedJobs(state, to);
  if (jobs >= state.settings.jobsPerFunctionMax) return limitRefusal(state, 'jobsPerFunctionMax');
  const limit = to.jobsMax[job.priority];
  if (limit !== 0 && jobs >= limit)
    return { refusal: 'LIMIT_REACHED', limit: QUEUE_LIMIT, limitValue: limit };
  return job.key !== null && keysFull(state, to.namespace) && !isKeyInUse(state, to, job.key.text)
    ? limitRefusal(state, 'keysMax')
    : null;
}
