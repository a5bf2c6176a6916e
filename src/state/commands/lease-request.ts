import type { ByteReader } from '../../base/bytes.js';
import { readCount } from '../codec.js';
import { matchLater, updateAvailability } from '../matching/availability.js';
import { checkFunctions, joinClass } from '../matching/classes.js';
import type { State } from '../state.js';
import { readFunctions } from './functions.js';
import { answer, refuse, refuseLimit } from './result.js';
import { attachToOrigin } from './session-open.js';

const NO_SECRET = Buffer.alloc(0);

/**
 * Opens a long poll: a session that receives up to `max` jobs together, and no further jobs afterwards. A repetition of the
 * request, at any node, is answered with the same session.
 */
export function leaseRequest(state: State, reader: ByteReader): void {
  request(state, reader, 0);
}

/** Like `leaseRequest`, with a limit in bytes: see `Session.bytesMax`. Feature level 2. */
export function leaseWithin(state: State, reader: ByteReader): void {
  request(state, reader, readCount(reader));
}

function request(state: State, reader: ByteReader, bytesMax: number): void {
  const namespace = reader.string();
  const name = reader.string();
  const requestId = reader.string();
  const max = readCount(reader);
  const durationMs = readCount(reader);
  const functions = readFunctions(reader);
  if (requestId === '' || max === 0 || durationMs === 0) {
    refuse(state, 'INVALID_FIELD');
    return;
  }
  let session = state.sessions.byRequest(namespace, requestId);
  if (session !== null) {
    state.pages.touch(session.page);
    attachToOrigin(state, session);
    answer(state, { value: session.id, epoch: session.epoch });
    matchLater(state, session);
    return;
  }
  if (state.sessions.size >= state.settings.sessionsMax) {
    refuseLimit(state, 'sessionsMax');
    return;
  }
  const refusal = checkFunctions(state, namespace, functions);
  if (refusal !== null) {
    refuseLimit(state, refusal.limit);
    return;
  }
  const id = ++state.lastSession;
  session = state.sessions.create(id, namespace, name, NO_SECRET, false, requestId, durationMs);
  session.bytesMax = bytesMax;
  joinClass(state, session, functions);
  session.granted = Math.min(max, state.settings.creditsPerSessionMax);
  attachToOrigin(state, session);
  updateAvailability(state, session);
  answer(state, { value: id, epoch: session.epoch });
  matchLater(state, session);
}
