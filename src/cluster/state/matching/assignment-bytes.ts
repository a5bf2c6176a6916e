import { PAYLOAD, RESULT } from '../jobs/fields.js';
import type { JobRecord } from '../jobs/record.js';
import { checkpointBody } from '../jobs/reports.js';
import type { State } from '../state.js';
import { journalBytes } from '../steps/journal.js';

/** Upper limit for the bytes of an assignment's fixed fields: numbers, times, protobuf tags and the reference to a blob. */
const FIXED_BYTES = 256;
/** Upper limit for the bytes of a schedule's id and the nominal time. */
const SCHEDULE_BYTES = 64;
/** UTF-8 needs at most three bytes for each UTF-16 unit of a string. */
const BYTES_PER_UNIT = 3;
/** The view of a journal adds times, and repeats names. */
const JOURNAL_FACTOR = 4;

/**
 * Upper limit for the bytes that a job takes in an answer to a worker. Computed from replicated values only, so the state machine
 * may base decisions on it.
 */
export function assignmentBytes(state: State, job: JobRecord): number {
  const payload = job.body(PAYLOAD);
  const units =
    job.fn.namespace.length +
    job.fn.name.length +
    (job.extras?.uniqueKey.length ?? 0) +
    (job.key?.text.length ?? 0) +
    (job.ties?.groupId.length ?? 0);
  const fixed = FIXED_BYTES + (job.cohort === null ? 0 : SCHEDULE_BYTES) + (checkpointBody(job)?.length ?? 0);
  return (
    fixed +
    JOURNAL_FACTOR * journalBytes(job).length +
    units * BYTES_PER_UNIT +
    (payload === 0 ? 0 : state.payloads.length(payload))
  );
}

/** Size of the result and the history of a job. Its stacks and logs are left out. */
export function outcomeBytes(state: State, job: JobRecord): number {
  const result = job.body(RESULT);
  return (job.extras?.history.length ?? 0) + (result === 0 ? 0 : state.payloads.length(result));
}
