import { bool, count, f64, list, type ReadOf, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import { FUNCTION_SPECS } from '../encoding/shared-formats.js';
import { loseLease, loseUnacknowledged, returnUnstarted, revokeLease } from '../jobs/attempts.js';
import { setTimer } from '../jobs/due.js';
import { acknowledge, runTimeoutOf, start } from '../jobs/leases.js';
import { findRecord, recordOf } from '../jobs/record.js';
import { SINCE } from '../levels.js';
import { emptyAhead, fillAhead } from '../matching/ahead.js';
import { matchLater, stopPoll, updateAvailability } from '../matching/availability.js';
import type { Session } from '../matching/class.js';
import { offerFunctions, removeIfDone } from '../matching/classes.js';
import { assignOrFail } from '../matching/match.js';
import { preferredSession } from '../matching/retries.js';
import type { State } from '../state.js';
import { close } from '../workers/sessions-end.js';
import { declare } from './declare.js';
import { answer, refuse } from './result.js';
import { attachToOrigin, EPOCH, refusesSession } from './sessions.js';

const TOKENS = record({ tokens: list(count) });

/** Marks assignments as received by the worker. Ignored for an old epoch. */
export const acks = declare({
  number: 5,
  level: 1,
  fields: record(EPOCH, TOKENS),
  answers: 0,
  apply(state, { session, epoch, tokens }) {
    if (state.sessions.get(session)?.epoch !== epoch) return;
    for (const token of tokens) {
      const seq = state.tokens.get(token);
      if (seq === 0) continue;
      const job = recordOf(state, seq);
      if (job.session === session) acknowledge(state, job);
    }
  },
});

/** Ends the leases that a connected worker has not acknowledged in time. Ignored for an old epoch. */
export const returnUnacknowledged = declare({
  number: 85,
  fields: record(EPOCH, TOKENS),
  answers: 0,
  apply(state, { session, epoch, tokens }) {
    if (state.sessions.get(session)?.epoch !== epoch) return;
    for (const token of tokens) {
      const job = findRecord(state, state.tokens.get(token));
      if (job?.session === session && !job.isAcknowledged) loseUnacknowledged(state, job, 'unacknowledged');
    }
  },
});

/** Starts reserved jobs. Tokens of leases that have ended meanwhile are ignored. */
export const startReserved = declare({
  number: 30,
  level: 1,
  fields: TOKENS,
  answers: 0,
  apply(state, { tokens }) {
    for (const token of tokens) {
      const seq = state.tokens.get(token);
      if (seq === 0) continue;
      const job = recordOf(state, seq);
      if (job.isReserved) start(state, job);
    }
  },
});

/** Reserves waiting jobs for a session, up to `count` beyond its credit. Ignored for an old epoch. */
export const reserveAhead = declare({
  number: 67,
  fields: record(EPOCH, { count }),
  answers: 0,
  apply(state, { session: id, epoch, count }) {
    const session = state.sessions.get(id);
    if (session?.epoch === epoch) fillAhead(state, session, count);
  },
});

/**
 * Returns the jobs that are reserved ahead for a session, except those up to the token `after`, which its worker has received. One
 * command returns all of them, so that they keep their order. Answer: `value` is their number.
 */
export const returnAhead = declare({
  number: 69,
  fields: record(EPOCH, { after: count }),
  answers: 1,
  apply(state, { session: id, epoch, after }) {
    const session = state.sessions.get(id);
    const isAttached = session?.epoch === epoch && session.isAttached;
    answer(state, { value: isAttached ? emptyAhead(state, session, after) : 0 });
  },
});

/**
 * Moves a reserved job from the session that holds it to the session `to`, where it starts under a new lease. If that session cannot
 * take the job, or if limits decide who gets it, the job returns to its queue.
 */
export const passReserved = declare({
  number: 68,
  fields: record({ token: count, to: count }),
  answers: 0,
  apply(state, { token, to }) {
    const seq = state.tokens.get(token);
    const job = seq === 0 ? null : recordOf(state, seq);
    if (job === null || !job.isReserved) return;
    const { isAhead } = job;
    const holder = revokeLease(state, job, 'released');
    const session = state.sessions.get(to);
    const isFree =
      session !== null &&
      session.available > 0 &&
      !session.isPoll &&
      session.cls.limits === null &&
      preferredSession(state, job, session) === session;
    if (isFree && job.fn.flow === null && !job.fn.isClosed && session.cls.functions.includes(job.fn)) {
      session.startsAtOnce = true;
      assignOrFail(state, session, job);
      session.startsAtOnce = false;
    } else returnUnstarted(state, job, isAhead);
    removeIfDone(state, holder);
  },
});

/**
 * Stores the progress of a running attempt. If the job is only reserved, it is started first. The lease token identifies the
 * attempt, so session and epoch are ignored.
 */
export const progress = declare({
  number: 6,
  level: 1,
  fields: record(EPOCH, { token: count, numerator: f64, denominator: f64, message: text }),
  answers: 0,
  apply(state, { token, numerator, denominator, message }) {
    const seq = state.tokens.get(token);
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
  },
});

/**
 * Extends leases with a fixed duration: they end `durationMs` from now. Leases that last as long as their session are refused
 * with WRONG_STATE. Answer for each token: `value` is the new end of the lease, elapsed µs.
 */
export const leaseExtend = declare({
  number: 14,
  level: 1,
  fields: record({ durationMs: count }, TOKENS),
  answers: ({ tokens }) => tokens.length,
  apply(state, { durationMs, tokens }) {
    for (const token of tokens) {
      const seq = state.tokens.get(token);
      if (seq === 0) {
        refuse(state, 'LEASE_LOST');
        continue;
      }
      const job = recordOf(state, seq);
      if (job.leaseEndUs === 0 || !job.isAcknowledged) {
        refuse(state, 'WRONG_STATE');
        continue;
      }
      state.pages.touch(job.page);
      const due = state.elapsedUs + durationMs * 1000;
      job.leaseEndUs = due;
      setTimer(state, job);
      answer(state, { value: due, seq });
    }
  },
});

/**
 * For jobs that wait at a node for their delivery: their whole run timeout, and the lease of a long poll, remain `leadMs` from now.
 * `isDelivered`: their outcomes may wait instead, so the time limits only do not pass before then. Tokens of leases that have ended meanwhile are ignored.
 */
export const postponeLeases = declare({
  number: 106,
  fields: record({ leadMs: count, isDelivered: bool }, TOKENS),
  answers: 0,
  apply(state, { leadMs, isDelivered, tokens }) {
    const after = (ms: number): number => state.elapsedUs + (leadMs + (isDelivered ? 0 : ms)) * 1000;
    for (const token of tokens) {
      const job = findRecord(state, state.tokens.get(token));
      if (job === null || job.isReserved) continue;
      const session = state.sessions.get(job.session)!;
      state.pages.touch(job.page);
      if (job.dueUs !== 0) job.dueUs = Math.max(job.dueUs, after(runTimeoutOf(state, session, job)));
      if (session.isPoll) job.leaseEndUs = Math.max(job.leaseEndUs, after(session.durationMs));
      setTimer(state, job);
    }
  },
});

const POLL = record({
  namespace: text,
  name: text,
  requestId: text,
  max: count,
  durationMs: count,
  functions: FUNCTION_SPECS,
});

/**
 * Opens a long poll: a session that receives up to `max` jobs together, and no further jobs afterwards. A repetition of the
 * request, at any node, is answered with the same session. The leases last for `durationMs`. Answer: `value` is the session id.
 */
export const leaseRequest = declare({
  number: 12,
  level: 1,
  fields: POLL,
  answers: 1,
  apply: (state, poll) => openPoll(state, poll, 0),
});

/** Like `leaseRequest`, with a limit in bytes: see `Session.bytesMax`. */
export const leaseWithin = declare({
  number: 55,
  fields: record({ bytesMax: count }, POLL),
  answers: 1,
  apply: (state, poll) => openPoll(state, poll, poll.bytesMax),
});

/** Like `leaseWithin`, for a worker that has reported its host. */
export const leaseAt = declare({
  number: 118,
  level: SINCE.workerDrains,
  fields: record({ host: text, bytesMax: count }, POLL),
  answers: 1,
  apply: (state, poll) => openPoll(state, poll, poll.bytesMax, poll.host),
});

function openPoll(state: State, poll: ReadOf<typeof POLL>, bytesMax: number, host = ''): void {
  const { namespace, name, requestId, max, durationMs, functions } = poll;
  if (requestId === '' || max === 0 || durationMs === 0) {
    refuse(state, 'INVALID_FIELD');
    return;
  }
  let session = state.sessions.byRequest(namespace, requestId);
  if (session !== null) {
    state.pages.touch(session.page);
    if (state.level >= SINCE.unsentJobsReturn) session.epoch++;
    attachToOrigin(state, session);
    answer(state, { value: session.id, epoch: session.epoch });
    matchLater(state, session);
    return;
  }
  if (refusesSession(state, namespace, functions)) return;
  const id = ++state.lastSession;
  session = state.sessions.create({ id, namespace, name, host, requestId, durationMs });
  session.bytesMax = bytesMax;
  offerFunctions(state, session, functions);
  session.granted = Math.min(max, state.settings.creditsPerSessionMax);
  attachToOrigin(state, session);
  updateAvailability(state, session);
  answer(state, { value: id, epoch: session.epoch });
  matchLater(state, session);
}

/** Ends a long poll: it takes no more jobs. */
export const leaseStop = declare({
  number: 13,
  level: 1,
  fields: record({ session: count }),
  answers: 0,
  apply(state, { session: id }) {
    const session = state.sessions.get(id);
    if (session === null || !session.isPoll) return;
    stopPoll(state, session);
    removeIfDone(state, session);
  },
});

/** Ends a long poll whose answer was not sent, and releases its jobs. A sick node may not know the session, so it names the request. */
export const leaseWithdraw = declare({
  number: 71,
  fields: record({ namespace: text, requestId: text }),
  answers: 0,
  apply(state, { namespace, requestId }) {
    const session = state.sessions.byRequest(namespace, requestId);
    if (session === null) return;
    if (state.level >= SINCE.unsentJobsReturn) returnUnsent(state, session);
    else {
      stopPoll(state, session);
      close(state, session);
    }
  },
});

/** Like `leaseWithdraw`, for a poll that its caller can repeat. Ignored after a repetition, which may have received the jobs. */
export const leaseReturn = declare({
  number: 107,
  fields: record({ session: count }),
  answers: 0,
  apply(state, { session: id }) {
    const session = state.sessions.get(id);
    if (session?.isPoll && session.epoch === 1) returnUnsent(state, session);
  },
});

function returnUnsent(state: State, session: Session): void {
  stopPoll(state, session);
  while (session.held.size > 0) loseLease(state, session.held.head, 'released', null, true);
  removeIfDone(state, session);
}
