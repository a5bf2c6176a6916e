import { count, fixedBytes, list, type ReadOf, text } from '../encoding/format.js';
import { bit, flags, record } from '../encoding/record-format.js';
import { FUNCTION_SPECS } from '../encoding/shared-formats.js';
import { acknowledge, holderOf, recountRunning, start } from '../jobs/leases.js';
import { recordOf } from '../jobs/record.js';
import { SINCE } from '../levels.js';
import { matchLater, updateAvailability } from '../matching/availability.js';
import type { Session } from '../matching/class.js';
import { checkFunctions, clearTimer, leaveClass, offerFunctions } from '../matching/classes.js';
import { exceeds } from '../reserves.js';
import type { State } from '../state.js';
import { addSweep, SWEEP } from '../sweeps/sweep.js';
import type { FunctionSpec } from '../types.js';
import { close, closeDisconnected, detach, releaseUnclaimed } from '../workers/sessions-end.js';
import { declare } from './declare.js';
import { answer, refuse, refuseLimit } from './result.js';

const SECRET_DIGEST = fixedBytes(16);

const OPEN = record(
  { namespace: text, name: text, secretDigest: SECRET_DIGEST },
  flags({ resumable: bit, reserves: bit }),
  { credit: count, functions: FUNCTION_SPECS },
);

const ATTACH = record({ session: count, secretDigest: SECRET_DIGEST, held: list(count) });

/** A session in one of its epochs. */
export const EPOCH = record({ session: count, epoch: count });

/**
 * Opens a session. A session that is not resumable ends when it is detached. One that reserves leaves its jobs queued until
 * `start` or an outcome. Answer: `value` is the session id, `epoch` the epoch.
 */
export const sessionOpen = declare({
  number: 7,
  level: 1,
  fields: OPEN,
  answers: 1,
  apply: (state, request) => open(state, request, ''),
});

/** As `sessionOpen`, for a worker that has reported its host. */
export const sessionOpenAt = declare({
  number: 117,
  level: SINCE.workerDrains,
  fields: record({ host: text }, OPEN),
  answers: 1,
  apply: (state, request) => open(state, request, request.host),
});

function open(state: State, request: ReadOf<typeof OPEN>, host: string): void {
  const { namespace, name, secretDigest, resumable, reserves, credit: total, functions } = request;
  if (refusesSession(state, namespace, functions)) return;
  const id = ++state.lastSession;
  const session = state.sessions.create({ id, namespace, name, host, secretDigest, resumable, reserves });
  offerFunctions(state, session, functions);
  attachToOrigin(state, session);
  grant(state, session, total);
  answer(state, { value: id, epoch: session.epoch });
  matchLater(state, session);
}

/**
 * Attaches a worker that reconnects to the same node or to another one, and starts a new epoch: commands of older epochs are
 * ignored. The worker lists the leases that it still has. The session loses all other leases. If one log entry cannot end that
 * many leases, a sweep ends the rest. Credit starts at 0. Answer: as for `sessionOpen`.
 */
export const sessionAttach = declare({
  number: 8,
  level: 1,
  fields: ATTACH,
  answers: 1,
  apply: (state, request) => attach(state, request, Number.POSITIVE_INFINITY),
});

/**
 * As `sessionAttach`, but refused with WRONG_STATE if the session is beyond `epoch`, which the node knew when it got the request. A late
 * command must not take the session from the node to which the worker has moved since.
 */
export const sessionAttachFrom = declare({
  number: 72,
  fields: record({ epoch: count }, ATTACH),
  answers: 1,
  apply: (state, request) => attach(state, request, request.epoch),
});

function attach(state: State, request: ReadOf<typeof ATTACH>, epochMax: number): void {
  const { session: id, secretDigest: secret, held: claimed } = request;
  const session = state.sessions.get(id);
  if (session === null || session.closing || session.isPoll || !session.secretDigest.equals(secret)) {
    refuse(state, 'SESSION_UNKNOWN');
    return;
  }
  if (session.epoch > epochMax) {
    refuse(state, 'WRONG_STATE');
    return;
  }
  state.pages.touch(session.page);
  if (session.incarnation !== 0) {
    state.effects.sessionDetached(session.id, session.epoch, session.incarnation);
  }
  clearTimer(state, session);
  session.epoch++;
  session.granted = 0;
  session.assigned = 0;
  updateAvailability(state, session);
  attachToOrigin(state, session);
  const value = { value: session.id, epoch: session.epoch };
  for (const token of claimed) {
    const seq = state.tokens.get(token);
    if (seq === 0 || holderOf(state, seq) !== session.id) continue;
    const job = recordOf(state, seq);
    if (job.isAhead) start(state, job);
    else acknowledge(state, job);
  }
  claimed.sort((a, b) => a - b);
  addSweep(state, SWEEP.unclaimed, session.id, session.epoch, 0, [state.lastToken, ...claimed]);
  if (releaseUnclaimed(state, state.sweeps.at(-1)!)) state.sweeps.pop();
  answer(state, value);
}

/**
 * Detaches a session whose connection was lost. A session that is not resumable is closed. Ignored for an old epoch: the worker
 * has attached again.
 */
export const sessionDetach = declare({
  number: 9,
  level: 1,
  fields: EPOCH,
  answers: 0,
  apply(state, { session: id, epoch }) {
    const session = state.sessions.get(id);
    if (session === null || session.epoch !== epoch || session.isPoll) return;
    if (session.resumable) {
      detach(state, session);
    } else if (!session.closing) {
      state.effects.sessionDetached(session.id, epoch, session.incarnation);
      closeDisconnected(state, session);
    }
  },
});

/** Closes a session that its worker ended in an orderly way. The jobs it holds are released, so these attempts do not count. */
export const sessionClose = declare({
  number: 10,
  level: 1,
  fields: EPOCH,
  answers: 0,
  apply(state, { session: id, epoch }) {
    const session = state.sessions.get(id);
    if (session !== null && session.epoch === epoch && !session.isPoll) close(state, session);
  },
});

/** Replaces the functions of a session. Its running jobs are not affected. */
export const sessionFunctions = declare({
  number: 11,
  level: 1,
  fields: record(EPOCH, { functions: FUNCTION_SPECS }),
  answers: 1,
  apply(state, { session: id, epoch, functions }) {
    const session = state.sessions.get(id);
    if (session === null || session.epoch !== epoch || session.closing || session.isPoll) {
      refuse(state, 'SESSION_UNKNOWN');
      return;
    }
    const limit = checkFunctions(state, session.namespace, functions);
    if (limit !== null) {
      refuseLimit(state, limit);
      return;
    }
    state.pages.touch(session.page);
    leaveClass(state, session);
    offerFunctions(state, session, functions);
    recountRunning(state, session);
    updateAvailability(state, session);
    answer(state, { value: session.id, epoch });
    matchLater(state, session);
  },
});

/** Sets the credit of a session. The value is cumulative within the epoch, so a repeated or late command changes nothing. */
export const credit = declare({
  number: 4,
  level: 1,
  fields: record(EPOCH, { total: count }),
  answers: 0,
  apply(state, { session: id, epoch, total }) {
    const session = state.sessions.get(id);
    if (session === null || session.epoch !== epoch || session.isPoll) return;
    grant(state, session, total);
    matchLater(state, session);
  },
});

/** Refuses the command and returns true if a further session with these functions would exceed a limit. */
export function refusesSession(state: State, namespace: string, functions: readonly FunctionSpec[]): boolean {
  const isFull = exceeds(state, 'sessionsMax', namespace, state.sessions.size);
  const limit = isFull ? 'sessionsMax' : checkFunctions(state, namespace, functions);
  if (limit !== null) refuseLimit(state, limit);
  return limit !== null;
}

/**
 * Raises the cumulative credit of a session. Limits it so that the session never has more than `creditsPerSessionMax` free
 * credits.
 */
export function grant(state: State, session: Session, total: number): void {
  const most = session.assigned + state.settings.creditsPerSessionMax;
  const granted = Math.min(total, most);
  if (granted <= session.granted || session.incarnation === 0) return;
  state.pages.touch(session.page);
  session.granted = granted;
  updateAvailability(state, session);
}

/** Attaches the session to the node whose batch is being applied. The session's page must have been touched. */
export function attachToOrigin(state: State, session: Session): void {
  const node = state.origin;
  session.incarnation = node.incarnation;
  session.node = node.name;
  session.stalled = node.stalled;
  const runner = state.runners.intern(session.name, node.name, state.nextRunner);
  state.runners.release(session.runner);
  session.runner = runner;
  updateAvailability(state, session);
}
