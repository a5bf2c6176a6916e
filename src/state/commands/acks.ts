import type { ByteReader } from '../../base/bytes.js';
import { readCount } from '../codec.js';
import { FLAG_ACKED } from '../jobs/fields.js';
import { type JobRecord, recordOf } from '../jobs/record.js';
import type { State } from '../state.js';

/** Marks assignments as received by the worker. Ignored for an old epoch. */
export function acks(state: State, reader: ByteReader): void {
  const session = state.sessions.get(readCount(reader));
  const current = session !== null && session.epoch === readCount(reader);
  if (session === null) readCount(reader);
  for (let left = reader.u32(); left > 0; left--) {
    const seq = state.tokens.get(readCount(reader));
    if (seq === 0 || !current) continue;
    const job = recordOf(state, seq);
    if (job.session === session.id) acknowledge(state, job);
  }
}

/** Acknowledges a lease, so that the acknowledgement timeout does not end it. */
export function acknowledge(state: State, job: JobRecord): void {
  if (job.isAcknowledged) return;
  state.pages.touch(job.page);
  job.flags |= FLAG_ACKED;
}
