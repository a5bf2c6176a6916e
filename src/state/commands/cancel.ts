import type { ByteReader } from '../../base/bytes.js';
import { readCount } from '../codec.js';
import { loseLease } from '../jobs/attempts.js';
import { setTimer } from '../jobs/due.js';
import { CANCELLED, FLAG_CANCEL, RUNNING } from '../jobs/fields.js';
import { endWaiting } from '../jobs/queueing.js';
import { recordOf } from '../jobs/record.js';
import type { State } from '../state.js';
import { readJob } from './job-id.js';
import { answer, refuse } from './result.js';

/**
 * Cancels a job. A waiting job ends at once. The worker of a running job is asked to stop, and the lease ends after the grace
 * period, or at once if that period is 0. A repeated cancel can shorten the grace period, but not extend it.
 */
export function cancel(state: State, reader: ByteReader): void {
  const seq = readJob(state, reader);
  const reason = reader.string();
  const graceMs = readCount(reader);
  if (seq === 0) {
    refuse(state, 'NOT_FOUND');
    return;
  }
  const job = recordOf(state, seq);
  if (job.state === CANCELLED) {
    answer(state, { seq });
  } else if (job.state > RUNNING) {
    refuse(state, 'WRONG_STATE');
  } else if (job.state < RUNNING) {
    answer(state, { seq, value: 1 });
    endWaiting(state, seq, CANCELLED, reason);
  } else {
    state.pages.touch(job.page);
    const extras = job.ensureExtras();
    if (!job.isCancelRequested) extras.cancelReason = reason;
    job.flags |= FLAG_CANCEL;
    if (graceMs === 0) {
      answer(state, { seq, value: 1 });
      loseLease(state, seq, 'cancelled', null);
      return;
    }
    const due = state.elapsedUs + graceMs * 1000;
    if (extras.cancelDueUs === 0 || due < extras.cancelDueUs) extras.cancelDueUs = due;
    job.revision = state.index;
    setTimer(state, job);
    answer(state, { seq, value: 1 });
    const session = state.sessions.get(job.session)!;
    const { token } = job;
    state.effects.cancelRequested(session.id, session.epoch, seq, token, reason, graceMs);
    state.effects.job(seq, 'cancelling');
  }
}
