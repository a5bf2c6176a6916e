import type { ByteReader } from '../../base/bytes.js';
import { readCount } from '../codec.js';
import { setTimer } from '../jobs/due.js';
import { recordOf } from '../jobs/record.js';
import type { State } from '../state.js';
import { answer, refuse } from './result.js';

/**
 * Extends leases with a fixed duration: they end `durationMs` from now. Leases that last as long as their session are refused
 * with WRONG_STATE.
 */
export function leaseExtend(state: State, reader: ByteReader): void {
  const durationMs = readCount(reader);
  for (let left = reader.u32(); left > 0; left--) {
    const seq = state.tokens.get(readCount(reader));
    if (seq === 0) {
      refuse(state, 'LEASE_LOST');
      continue;
    }
    const job = recordOf(state, seq);
    if (job.leaseEndUs === 0) {
      refuse(state, 'WRONG_STATE');
      continue;
    }
    state.pages.touch(job.page);
    const due = state.elapsedUs + durationMs * 1000;
    job.leaseEndUs = due;
    setTimer(state, job);
    answer(state, { value: due, seq });
  }
}
