import { bytes, count, optional, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { start } from '../jobs/leases.js';
import { type JobRecord, recordOf } from '../jobs/record.js';
import { appendToLog, storeCheckpoint } from '../jobs/reports.js';
import type { State } from '../state.js';
import { declare } from './declare.js';
import { answer, refuse } from './result.js';

/** Changes the job of a live lease, and answers. A reserved job is started first. */
function changeLeased(state: State, token: number, change: (job: JobRecord) => void): void {
  const seq = state.tokens.get(token);
  if (seq === 0) {
    refuse(state, 'LEASE_LOST');
    return;
  }
  const job = recordOf(state, seq);
  state.pages.touch(job.page);
  if (job.isReserved) start(state, job);
  change(job);
  job.revision = state.index;
  answer(state, { seq });
}

export const appendLog = declare({
  number: 60,
  fields: record({ token: count, offset: optional(count, null), text: bytes }),
  answers: 1,
  apply: (state, log) => changeLeased(state, log.token, (job) => appendToLog(job, log.offset, log.text)),
});

export const saveCheckpoint = declare({
  number: 61,
  fields: record({ token: count, number: count, contentType: text, value: bytes }),
  answers: 1,
  apply: (state, { token, number, ...checkpoint }) =>
    changeLeased(state, token, (job) => storeCheckpoint(job, number, checkpoint)),
});
