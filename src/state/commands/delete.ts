import type { ByteReader } from '../../base/bytes.js';
import { deleteEnded } from '../jobs/ended.js';
import { RUNNING } from '../jobs/fields.js';
import { recordOf } from '../jobs/record.js';
import type { State } from '../state.js';
import { readJob } from './job-id.js';
import { answer, refuse } from './result.js';

/** Deletes the record of an ended job. Its id is remembered for the dedupe window. */
export function deleteJob(state: State, reader: ByteReader): void {
  const seq = readJob(state, reader);
  if (seq === 0) {
    refuse(state, 'NOT_FOUND');
    return;
  }
  if (recordOf(state, seq).state <= RUNNING) {
    refuse(state, 'WRONG_STATE');
    return;
  }
  answer(state, { seq, value: 1 });
  deleteEnded(state, seq);
}
