import { type ByteReader, MalformedBytesError } from '../../base/bytes.js';
import { readCount } from '../codec.js';
import { changeWaiters } from '../jobs/waiters.js';
import type { State } from '../state.js';

/** For each job in the command, changes the number of waiting clients at the node that sent the batch. Ignores ended jobs. */
export function waiters(state: State, reader: ByteReader): void {
  for (let left = reader.u32(); left > 0; left--) {
    const seq = readCount(reader);
    const change = reader.f64();
    if (!Number.isSafeInteger(change))
      throw new MalformedBytesError(
        `the change of a number of waiters must be a whole number, not ${change}`,
      );
    changeWaiters(state, seq, change);
  }
}
