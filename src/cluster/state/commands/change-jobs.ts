import { bool, count, list, oneOf, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { groupOf } from '../groups/members.js';
import { defersCancellation } from '../groups/repair.js';
import { STATES } from '../inspect/job-filter.js';
import { acknowledgeFailure, deleteEnded } from '../jobs/ended.js';
import { broadErrorTest } from '../jobs/error-signature.js';
import { RUNNING } from '../jobs/fields.js';
import type { JobPage } from '../jobs/page.js';
import { findRecord, type JobRecord } from '../jobs/record.js';
import { needsOwnRetry } from '../jobs/repeat.js';
import { changeWaiting } from '../jobs/update.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import { isLeftByParent, isReadByParent } from '../steps/children.js';
import { purgeEarly } from '../sweeps/purge.js';
import { BULK_ACTIONS, type CommandResult } from '../types.js';
import { declare } from './declare.js';
import { cancelForCaller, queueAgain, retryRefusal } from './jobs.js';
import { answer } from './result.js';

/** True if the end of this live job may let another one start: it has a lease, an undo or the lock of a key, or an older job awaits its group. */
function holdsBack(state: State, job: JobRecord, graceMs: number): boolean {
  if (job.token !== 0 || job.key?.lock === job.seq || defersCancellation(state, job, graceMs)) return true;
  return groupOf(state, job)?.path.some(({ seq }) => state.predecessors.get(seq)?.live) === true;
}

/**
 * One step of a bulk change. A node has selected the jobs, and the command checks again those conditions of the filter that can
 * have changed since. No job is assigned while the command cancels, so it starts none of its own jobs.
 *
 * Answer: `value` is the number of changed jobs. If a limit ends a retry early, `seq` is the first job that it did not reach. The
 * command is refused for the limit if it changed no job before.
 */
export const changeJobs = declare({
  number: 57,
  fields: record({
    action: oneOf('bulk action', BULK_ACTIONS),
    seqs: list(count),
    states: STATES,
    revisionMax: count,
    errorCode: text,
    errorSignature: text,
    // For `cancel`. With `sparesHolders`, the jobs that hold others back stay as they are.
    reason: text,
    graceMs: count,
    sparesHolders: bool,
  }),
  answers: 1,
  apply(state, { action, seqs, states, revisionMax, errorCode, errorSignature, ...cancel }) {
    const hasError = broadErrorTest(errorCode, errorSignature);
    const pages = new Set<JobPage>();
    let value = 0;
    let result: Partial<CommandResult> = {};
    for (const seq of seqs) {
      const job = findRecord(state, seq);
      if (job === null || job.fn.dropped || (states & (1 << job.state)) === 0) continue;
      if (job.revision > revisionMax || !hasError(job.extras?.error ?? null)) continue;
      if (action === 'cancel') {
        if (job.hasBegunCleanUp && cancel.graceMs > 0) continue;
        if (job.state > RUNNING || (cancel.sparesHolders && holdsBack(state, job, cancel.graceMs))) continue;
        cancelForCaller(state, job, cancel.reason, cancel.graceMs);
      } else if (action === 'delete') {
        if (job.state <= RUNNING || isReadByParent(state, job)) continue;
        deleteEnded(state, seq);
      } else if (action === 'acknowledge') {
        if (!acknowledgeFailure(state, job)) continue;
      } else if (job.isInBackoff && state.level >= SINCE.retryInBackoff) {
        if (purgeEarly(state, job.fn, seq)) continue;
        changeWaiting(state, job, job.priority, 0, undefined);
      } else {
        if (isLeftByParent(state, job) || (state.level >= SINCE.overtakenJobs && needsOwnRetry(job)))
          continue;
        const refusal = retryRefusal(state, job);
        if (refusal?.refusal === 'LIMIT_REACHED') {
          result = value === 0 ? refusal : { seq };
          break;
        }
        if (refusal !== null) continue;
        queueAgain(state, job);
      }
      pages.add(job.page);
      value++;
    }
    // Otherwise the next state hash would stop the node until it has hashed the pages of all steps. The next step
    // continues in the last page.
    for (const page of [...pages].slice(0, -1)) state.pages.updateHash(page);
    answer(state, { ...result, value });
  },
});
