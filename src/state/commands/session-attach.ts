import type { ByteReader } from '../../base/bytes.js';
import { readCount } from '../codec.js';
import { holderOf } from '../jobs/leases.js';
import { recordOf } from '../jobs/record.js';
import { updateAvailability } from '../matching/availability.js';
import { clearGrace } from '../matching/classes.js';
import { releaseUnclaimed } from '../sessions-end.js';
import type { State } from '../state.js';
import { addSweep, SWEEP } from '../sweep.js';
import { acknowledge } from './acks.js';
import { answer, refuse } from './result.js';
import { attachToOrigin } from './session-open.js';

const SECRET_BYTES = 16;

/**
 * Attaches a worker that reconnects to the same node or to another one, and starts a new epoch: commands of older epochs are
 * ignored. The worker lists the leases that it still has. The session loses all other leases. If one log entry cannot end that
 * many leases, a sweep ends the rest.
 */
export function sessionAttach(state: State, reader: ByteReader): void {
  const session = state.sessions.get(readCount(reader));
  const secret = reader.raw(SECRET_BYTES);
  const claimed: number[] = [];
  for (let left = reader.u32(); left > 0; left--) claimed.push(readCount(reader));
  if (session === null || session.closing || session.isPoll || !session.secretDigest.equals(secret)) {
    refuse(state, 'SESSION_UNKNOWN');
    return;
  }
  state.pages.touch(session.page);
  if (session.incarnation !== 0) {
    state.effects.sessionDetached(session.id, session.epoch, session.incarnation);
  }
  clearGrace(state, session);
  session.epoch++;
  session.granted = 0;
  session.assigned = 0;
  updateAvailability(state, session);
  attachToOrigin(state, session);
  const value = { value: session.id, epoch: session.epoch };
  for (const token of claimed) {
    const seq = state.tokens.get(token);
    if (seq !== 0 && holderOf(state, seq) === session.id) acknowledge(state, recordOf(state, seq));
  }
  claimed.sort((a, b) => a - b);
  addSweep(state, SWEEP.unclaimed, session.id, session.epoch, 0, [state.lastToken, ...claimed]);
  if (releaseUnclaimed(state, state.sweeps.at(-1)!)) state.sweeps.pop();
  answer(state, value);
}
