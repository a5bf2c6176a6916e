import { MalformedBytesError } from '../../../shared/base/bytes.js';
import { count, f64, list, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { ID } from '../encoding/shared-formats.js';
import { keysFull, retryInKey } from '../flow/job-steps.js';
import { TOTAL } from '../functions.js';
import { decideConditions, isSuperseded, isUnmet, noteEnding } from '../groups/conditions.js';
import { noteGuestEnding } from '../groups/guests.js';
import { stopLingering } from '../groups/lifecycle.js';
import { retryMember } from '../groups/members.js';
import { defersCancellation, isUndone, prepareRecall } from '../groups/repair.js';
import { beginCleanUp, loseLease, needsCleanUp } from '../jobs/attempts.js';
import { setTimer } from '../jobs/due.js';
import { acknowledgeFailure, deleteEnded } from '../jobs/ended.js';
import { unlistEnded } from '../jobs/ended-lists.js';
import { type Extras, newExtras } from '../jobs/extras.js';
import { CANCELLED, FAILED, FLAG_CANCEL, QUEUED, RUNNING } from '../jobs/fields.js';
import { attemptsIn } from '../jobs/history.js';
import { start } from '../jobs/leases.js';
import { addToTotal, clearRunner, enterState, unqueue } from '../jobs/lifecycle.js';
import { block, endWaiting, queue } from '../jobs/queueing.js';
import { findRecord, type JobRecord, recordOf } from '../jobs/record.js';
import { changeWaiters } from '../jobs/waiters.js';
import { SINCE } from '../levels.js';
import { bodyBytes, countUse, exceededQuota } from '../quotas/use.js';
import { exceeds } from '../reserves.js';
import type { State } from '../state.js';
import { purgeEarly } from '../sweeps/purge.js';
import { mixText } from '../tables/hash.js';
import type { CommandResult } from '../types.js';
import { uniqueHolder } from '../unique/holders.js';
import { declare } from './declare.js';
import { findJob } from './job-id.js';
import { answer, limitRefusal, refuse } from './result.js';
import { countedJobs } from './submit.js';
import { QUEUE_LIMIT } from './verdict.js';

export const JOB = record({ namespace: text, id: ID });

/**
 * Cancels a job. A waiting job ends at once. The worker of a running job is asked to stop, and the lease ends after the grace
 * period, or at once if that period is 0. A repeated cancel can shorten the grace period, but not extend it.
 */
export const cancel = declare({
  number: 15,
  level: 1,
  fields: record(JOB, { reason: text, graceMs: count }),
  answers: 1,
  apply(state, { namespace, id, reason, graceMs }) {
    const seq = findJob(state, namespace, id);
    if (seq === 0) {
      refuse(state, 'NOT_FOUND');
      return;
    }
    const job = recordOf(state, seq);
    if (job.state === CANCELLED) {
      answer(state, { seq });
    } else if (job.state > RUNNING) {
      refuse(state, 'WRONG_STATE');
    } else {
      answer(state, { seq, value: 1 });
      cancelForCaller(state, job, reason, graceMs);
    }
  },
});

export function cancelForCaller(state: State, job: JobRecord, reason: string, graceMs: number): void {
  if (!defersCancellation(state, job, graceMs)) {
    cancelLive(state, job, reason, graceMs);
  } else if (!job.isCancelRequested) {
    state.pages.touch(job.page);
    job.ensureExtras().cancelReason = reason;
    job.flags |= FLAG_CANCEL;
    job.revision = state.index;
  }
}

/** Cancels a job that has not ended. A job that is reserved ahead may have begun, so it is cancelled as a running job. */
export function cancelLive(state: State, job: JobRecord, reason: string, graceMs: number): void {
  const { seq } = job;
  // A repeated cancellation must not cut a clean-up short.
  if (job.hasBegunCleanUp && graceMs > 0) return;
  if (job.isAhead || (job.isReserved && needsCleanUp(job))) start(state, job);
  if (job.state < RUNNING && needsCleanUp(job)) {
    if (purgeEarly(state, job.fn, seq)) return;
    state.pages.touch(job.page);
    unqueue(state, job);
    job.extras!.cancelReason = reason;
    beginCleanUp(state, job);
    return;
  }
  if (job.state < RUNNING) {
    endWaiting(state, seq, CANCELLED, reason);
    return;
  }
  state.pages.touch(job.page);
  const extras = job.ensureExtras();
  if (!job.isCancelRequested) extras.cancelReason = reason;
  job.flags |= FLAG_CANCEL;
  if (graceMs === 0) {
    loseLease(state, seq, 'cancelled', null);
    return;
  }
  const due = state.elapsedUs + graceMs * 1000;
  if (extras.cancelDueUs === 0 || due < extras.cancelDueUs) extras.cancelDueUs = due;
  job.revision = state.index;
  setTimer(state, job);
  const session = state.sessions.get(job.session)!;
  const { token } = job;
  state.effects.cancelRequested(session.id, session.epoch, seq, token, reason, graceMs);
  state.effects.job(seq, 'cancelling');
}

/**
 * Queues a failed, cancelled or expired job again, like a new job. It keeps its id, its creation time, and its options except the
 * start deadline. From `SINCE.jobRepairs` on it also keeps its history, checkpoint and journal.
 */
export const retry = declare({
  number: 16,
  level: 1,
  fields: JOB,
  answers: 1,
  apply(state, { namespace, id }) {
    const seq = findJob(state, namespace, id);
    if (seq === 0) {
      refuse(state, 'NOT_FOUND');
      return;
    }
    const job = recordOf(state, seq);
    const refusal = retryRefusal(state, job);
    answer(state, refusal ?? { seq, value: 1 });
    if (refusal === null) queueAgain(state, job);
  },
});

/** Returns null if the job can be retried. */
export function retryRefusal(state: State, job: JobRecord): Partial<CommandResult> | null {
  const { fn } = job;
  if (job.state < FAILED) return { refusal: 'WRONG_STATE' };
  if (job.ties !== null && isUnmet(decideConditions(state, job.ties)))
    return { refusal: 'WRONG_STATE', limit: 'after' };
  if (isUndone(state, job) || (job.state === CANCELLED && job.hasBegunCleanUp))
    return { refusal: 'WRONG_STATE', limit: 'undone' };
  // Its payload is older than that of a job which may have run since.
  if (state.level >= SINCE.supersededIsFinal && isSuperseded(job))
    return { refusal: 'WRONG_STATE', limit: 'superseded' };
  // The jobs behind a stopped key can fill a limit or hold the unique key, and they end only after this retry.
  if (state.level >= SINCE.keyStopperSpared && job.stopsKey) return null;
  if (uniqueHolder(state, fn, job.extras?.uniqueKey ?? '') !== 0) return { refusal: 'WRONG_STATE' };
  // An unacknowledged failure already counts for the quotas.
  const quota = job.isUnacknowledged ? null : exceededQuota(state, fn.namespace, 1, bodyBytes(state, job));
  if (quota !== null) return limitRefusal(state, quota);
  if (exceeds(state, 'jobsMax', fn.namespace, countedJobs(state, null)))
    return limitRefusal(state, 'jobsMax');
  if (countedJobs(state, fn) >= state.settings.jobsPerFunctionMax)
    return limitRefusal(state, 'jobsPerFunctionMax');
  const limit = fn.jobsMax[job.priority];
  if (limit !== 0 && countedJobs(state, fn) >= limit)
    return { refusal: 'LIMIT_REACHED', limit: QUEUE_LIMIT, limitValue: limit };
  return job.key?.isCounted === false && keysFull(state, fn.namespace)
    ? limitRefusal(state, 'keysMax')
    : null;
}

/**
 * Retries a job that `retryRefusal` has accepted, or revives a skipped one. It waits again if its conditions are open. A revived
 * job keeps its start time and its start deadline, because only its predecessor was retried.
 */
export function queueAgain(state: State, job: JobRecord, isByHand = true): void {
  const { fn, seq, extras: before } = job;
  const uniqueKey = before?.uniqueKey ?? '';
  const deadlineWall = isByHand || job.attempt !== 0 ? 0 : before!.startDeadlineWall;
  state.pages.touch(job.page);
  unlistEnded(state, job);
  state.ends.remove(job);
  job.dueUs = 0;
  const recallReactions = prepareRecall(state, job);
  if (job.ties !== null) retryMember(state, job, isByHand);
  noteEnding(state, seq, 'live');
  noteGuestEnding(state, seq, 'live');
  recallReactions();
  clearRunner(state, job);
  if (before !== null) {
    if (before.hasDefaultRetention || before.resultRetentionMs >= 0)
      job.setOwnRetention(before.resultRetentionMs);
    job.page.setExtras(job.row, extrasAfterRetry(state, before));
    if (uniqueKey !== '') state.uniqueKeys.add(mixText(uniqueKey, fn.id), seq);
  }
  if (deadlineWall !== 0) job.ensureExtras().startDeadlineWall = deadlineWall;
  if (isByHand && job.runAtWall !== 0) job.runAtWall = 0;
  if (job.hasSteps) fn.jobsWithSteps++;
  job.flags &= ~FLAG_CANCEL;
  job.attempt = 0;
  job.dataCount = 0;
  job.finishedWall = 0;
  addToTotal(state, fn, TOTAL.retried);
  enterState(state, job, QUEUED);
  countUse(state, job, 1);
  stopLingering(state, job);
  if (job.cohort !== null) state.cohorts.setLive(job.cohort, seq, true);
  if (job.key !== null) retryInKey(state, job, job.key);
  const isBlocked = job.ties !== null && (!isByHand || job.ties.isTemplate || job.cohort!.decision !== 'met');
  if (isBlocked) block(state, job);
  state.effects.job(seq, 'queued');
  if (!isBlocked) queue(state, job);
}

/** The start deadline is not kept, even if it has not passed yet. */
function extrasAfterRetry(state: State, before: Extras): Extras | null {
  const { uniqueKey, retry, payloadBlob, history, log, checkpoint, submissionDigest } = before;
  if (state.level < SINCE.jobRepairs) return Object.assign(newExtras(), { uniqueKey, retry, payloadBlob });
  const journal = before.journal && { ...before.journal, awaited: null };
  const kept = { uniqueKey, retry, payloadBlob, history, log, checkpoint, journal, submissionDigest };
  if (Object.values(kept).every((value) => value === null || value === '')) return null;
  return Object.assign(newExtras(), kept, {
    earlier: attemptsIn(history).length,
    cancelReason: journal?.isCancelled ? before.cancelReason : '',
  });
}

/** Acknowledges a failed job. Answer: `value` is 1 if it was unacknowledged. */
export const acknowledgeJob = declare({
  number: 58,
  fields: JOB,
  answers: 1,
  apply(state, { namespace, id }) {
    const job = findRecord(state, findJob(state, namespace, id));
    if (job?.state !== FAILED) refuse(state, job === null ? 'NOT_FOUND' : 'WRONG_STATE');
    else answer(state, { seq: job.seq, value: Number(acknowledgeFailure(state, job)) });
  },
});

/** Acknowledges failures that their callers have received. `revision` identifies the failure, because a job can fail again. */
export const failuresDelivered = declare({
  number: 59,
  fields: list(record({ seq: count, revision: count })),
  answers: 0,
  apply(state, failures) {
    for (const { seq, revision } of failures) {
      const job = findRecord(state, seq);
      if (job?.revision === revision) acknowledgeFailure(state, job);
    }
  },
});

/** Deletes the record of an ended job. Its id is remembered for the dedupe window. */
export const deleteJob = declare({
  number: 17,
  level: 1,
  fields: JOB,
  answers: 1,
  apply(state, { namespace, id }) {
    const seq = findJob(state, namespace, id);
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
  },
});

/** For each job in the command, changes the number of waiting clients at the node that sent the batch. Ignores ended jobs. */
export const waiters = declare({
  number: 29,
  level: 1,
  fields: list(record({ seq: count, change: f64 })),
  answers: 0,
  apply(state, changes) {
    for (const { seq, change } of changes) {
      if (!Number.isSafeInteger(change))
        throw new MalformedBytesError(
          `the change of a number of waiters must be a whole number, not ${change}`,
        );
      changeWaiters(state, seq, change);
    }
  },
});
