import { ByteWriter } from '../../../shared/base/bytes.js';
import { readSubmission, writeMeta } from '../encoding/bodies.js';
import { bytes, count, oneOf, optional, text, type WrittenOf } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { QUEUED } from '../jobs/fields.js';
import { findRecord, type JobRecord } from '../jobs/record.js';
import { type Content, changeWaiting, payloadBody } from '../jobs/update.js';
import { exceededQuota, payloadBytes, submittedBytes } from '../quotas/use.js';
import type { State } from '../state.js';
import { purgeEarly } from '../sweeps/purge.js';
import type { PriorityRank } from '../types.js';
import { declare } from './declare.js';
import { findJob } from './job-id.js';
import { JOB } from './jobs.js';
import { answer, refuse, refuseLimit } from './result.js';

/** `value` of the refusal WRONG_STATE if `ifRevision` is not the revision of the job. */
export const OTHER_REVISION = 1;
/** The same if the job is reserved ahead. It soon starts or returns to its queue. */
export const RESERVED_AHEAD = 2;
/** The same for a new payload of a job whose steps have used the old one. */
export const HAS_STEPS = 3;

const PAYLOAD_CHANGE = record({ value: bytes, contentType: optional(text, undefined) });

/** Absent fields stay as they are. `delayMs` replaces `runAtWall`. `ifRevision` 0: any. */
const UPDATE = record(JOB, {
  ifRevision: count,
  priority: optional(oneOf<PriorityRank>('priority', [0, 1, 2]), undefined),
  runAtWall: optional(count, undefined),
  delayMs: optional(count, undefined),
  payload: optional(PAYLOAD_CHANGE, undefined),
});

/** Changes a scheduled job, or a queued one that no session has reserved. */
export const updateJob = declare({
  number: 44,
  fields: UPDATE,
  answers: 1,
  apply(state, update) {
    const { namespace, id, ifRevision, payload } = update;
    const job = findRecord(state, findJob(state, namespace, id));
    // A new place in the queue would hide the job from a purge that selects it.
    if (job === null || purgeEarly(state, job.fn, job.seq)) refuse(state, 'NOT_FOUND');
    else if (job.isAhead) answer(state, { refusal: 'WRONG_STATE', value: RESERVED_AHEAD });
    else if (job.state > QUEUED || job.isReserved) refuse(state, 'WRONG_STATE');
    else if (payload && job.hasSteps) answer(state, { refusal: 'WRONG_STATE', value: HAS_STEPS });
    else if (ifRevision !== 0 && ifRevision !== job.revision)
      answer(state, { refusal: 'WRONG_STATE', value: OTHER_REVISION });
    else if ((payload?.value.length ?? 0) > state.settings.payloadBytesMax)
      refuseLimit(state, 'payloadBytesMax');
    else {
      const content = payload && contentWith(state, job, payload);
      const growth = content
        ? submittedBytes({ body: content.body, payloadBlob: null }) - payloadBytes(state, job)
        : 0;
      const quota = exceededQuota(state, namespace, 0, growth);
      if (quota !== null) return refuseLimit(state, quota);
      answer(state, { seq: job.seq, value: 1 });
      const dueWall = update.delayMs === undefined ? update.runAtWall : state.wall + update.delayMs;
      changeWaiting(state, job, update.priority ?? job.priority, dueWall, content);
    }
  },
});

const scratch = new ByteWriter();

export function contentWith(
  state: State,
  job: JobRecord,
  payload: WrittenOf<typeof PAYLOAD_CHANGE>,
): Content {
  const submission = readSubmission(payloadBody(state, job));
  scratch.reset();
  writeMeta(scratch, { ...submission, contentType: payload.contentType ?? submission.contentType });
  scratch.raw(payload.value);
  return { body: scratch.view(), blob: null };
}
