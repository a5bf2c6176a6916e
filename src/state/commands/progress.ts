import type { ByteReader } from '../../base/bytes.js';
import { readCount } from '../codec.js';
import { start } from '../jobs/leases.js';
import { recordOf } from '../jobs/record.js';
import type { State } from '../state.js';

/**
 * Stores the progress of a running attempt. If the job is only reserved, it is started first. The lease token identifies the
 * attempt, so session and epoch are ignored.
 */
export function progress(state: State, reader: ByteReader): void {
  readCount(reader);
  readCount(reader);
  const seq = state.tokens.get(readCount(reader));
  const numerator = reader.f64();
  const denominator = reader.f64();
  const message = reader.string();
  if (seq === 0) return;
  const job = recordOf(state, seq);
  state.pages.touch(job.page);
  if (job.isReserved) start(state, job);
  const extras = job.ensureExtras();
  extras.numerator = numerator;
  extras.denominator = denominator;
  extras.message = message;
  job.revision = state.index;
  state.effects.job(seq, 'progress');
}
