/** Below `SINCE.nodeTimesDeliveries`, the state ends each lease that its worker has not acknowledged in time. */
import { loseLease } from '../jobs/attempts.js';
import { recordOf } from '../jobs/record.js';
import { SINCE } from '../levels.js';
import { matchAll } from '../matching/match.js';
import type { State } from '../state.js';

/** Elapsed time at which the next acknowledgement is late; Infinity: none. */
export function acksDueUs(state: State): number {
  const { settings, acks } = state;
  while (acks.size > 0 && unacknowledged(state, acks.token) === 0) acks.shift();
  return acks.startedUs + settings.ackTimeoutMs * 1000;
}

export function fireAcks(state: State): void {
  const { acks } = state;
  const latest = state.elapsedUs - state.settings.ackTimeoutMs * 1000;
  while (acks.startedUs <= latest && state.stepsLeft > 0) {
    const seq = unacknowledged(state, acks.token);
    acks.shift();
    if (seq === 0) continue;
    state.stepsLeft--;
    loseLease(state, seq, 'unacknowledged', null);
    matchAll(state);
  }
}

/** Seq of the job with this lease if the worker has not confirmed the assignment and the state times that, else 0. */
function unacknowledged(state: State, token: number): number {
  const seq = state.tokens.get(token);
  if (seq === 0 || state.level >= SINCE.nodeTimesDeliveries) return 0;
  return recordOf(state, seq).isAcknowledged ? 0 : seq;
}
