import type { ByteReader } from '../../base/bytes.js';
import { readCount } from '../codec.js';
import { start } from '../jobs/leases.js';
import { recordOf } from '../jobs/record.js';
import type { State } from '../state.js';

/** Starts reserved jobs. Tokens of leases that have ended meanwhile are ignored. */
export function startReserved(state: State, reader: ByteReader): void {
  for (let left = reader.u32(); left > 0; left--) {
    const seq = state.tokens.get(readCount(reader));
    if (seq === 0) continue;
    const job = recordOf(state, seq);
    if (job.isReserved) start(state, job);
  }
}
