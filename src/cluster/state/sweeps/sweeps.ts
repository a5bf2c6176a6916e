import { reviewKeys } from '../flow/upkeep.js';
import { releaseKept, settle } from '../groups/settle.js';
import { deleteEnded } from '../jobs/ended.js';
import { JOBS_PER_PAGE } from '../jobs/fields.js';
import { recordIn } from '../jobs/record.js';
import { removeWaiters } from '../jobs/waiters.js';
import { matchLater, updateAvailability } from '../matching/availability.js';
import type { Session } from '../matching/class.js';
import { matchAll, matchFunction, matchSession } from '../matching/match.js';
import type { State } from '../state.js';
import { detach, releaseJobs, releaseUnclaimed } from '../workers/sessions-end.js';
import { purge } from './purge.js';
import { SWEEP, type Sweep } from './sweep.js';

/** Continues the sweeps, the oldest first, until the current entry has used up its steps (`State.stepsLeft`). */
export function runSweeps(state: State): void {
  settle(state);
  const { sweeps } = state;
  // Sweeps that are added meanwhile wait for the next call.
  const count = sweeps.length;
  let done = 0;
  while (done < count && state.stepsLeft > 0 && runSweep(state, sweeps[done]!)) {
    matchAll(state);
    done++;
  }
  matchAll(state);
  if (done > 0) sweeps.splice(0, done);
}

/** Runs a sweep. Returns false if it is not finished. */
function runSweep(state: State, sweep: Sweep): boolean {
  switch (sweep.kind) {
    case SWEEP.detach:
      return visitSessions(state, sweep, (session) => {
        detach(state, session);
        return !session.closing || session.removed || releaseJobs(state, session, true);
      });
    case SWEEP.stall: {
      const stalled = state.nodes.live(sweep.subject)?.stalled ?? false;
      return visitSessions(state, sweep, (session) => {
        state.pages.touch(session.page);
        session.stalled = stalled;
        updateAvailability(state, session);
        if (!stalled) matchLater(state, session);
        return true;
      });
    }
    case SWEEP.release: {
      const session = state.sessions.get(sweep.subject);
      return session === null || releaseJobs(state, session, sweep.detail === 1);
    }
    case SWEEP.unclaimed:
      return releaseUnclaimed(state, sweep);
    case SWEEP.purge:
      return purge(state, sweep);
    case SWEEP.matchSession: {
      if (state.assignmentsLeft <= 0) return false;
      const session = state.sessions.get(sweep.subject);
      if (session !== null) matchSession(state, session);
      state.stepsLeft--;
      return true;
    }
    case SWEEP.matchFunction:
      if (state.assignmentsLeft <= 0) return false;
      state.stepsLeft--;
      // The function may have been dropped meanwhile.
      if (state.functions.get(sweep.subject) !== null) {
        matchFunction(state, state.functions.byId(sweep.subject));
      }
      return true;
    case SWEEP.waiters:
      return visitWaiters(state, sweep);
    case SWEEP.drop:
      return finishDrop(state, sweep);
    case SWEEP.reviewKeys:
      return reviewKeys(state, sweep);
    case SWEEP.releaseKept:
      return releaseKept(state, sweep);
  }
}

/**
 * Calls `act` for each session of the incarnation `sweep.subject`, in the order of the session ids, starting after the id
 * `sweep.cursor`. `act` returns true when the session is done. Returns true when all sessions are done.
 */
function visitSessions(state: State, sweep: Sweep, act: (session: Session) => boolean): boolean {
  let done = true;
  state.sessions.visit(sweep.cursor, (session) => {
    done = state.stepsLeft-- > 0 && (session.incarnation !== sweep.subject || act(session));
    if (done) sweep.cursor = session.id;
    return done;
  });
  return done;
}

/**
 * Removes the waiting clients of the incarnation `sweep.subject` from all jobs, ascending by seq. Each page costs a step, and so
 * does each job with such clients. Returns true when all jobs are done.
 */
function visitWaiters(state: State, sweep: Sweep): boolean {
  const { jobs } = state;
  const { subject } = sweep;
  const from = Math.floor((sweep.cursor + 1) / JOBS_PER_PAGE);
  for (let page = jobs.peekFrom(from); page !== null; page = jobs.peekFrom(page.number + 1)) {
    const behind = page.first + JOBS_PER_PAGE;
    if (page.mayHaveWaiters) jobs.ensureLoaded(page);
    for (let seq = Math.max(sweep.cursor + 1, page.first); page.extras !== null && seq < behind; seq++) {
      const job = recordIn(state, page, seq);
      if (job === null || job.extras?.waiters.some((one) => one.incarnation === subject) !== true) continue;
      removeWaiters(state, job, subject);
      sweep.cursor = seq;
      if (--state.stepsLeft <= 0) return false;
    }
    sweep.cursor = behind - 1;
    if (--state.stepsLeft <= 0) return false;
  }
  return true;
}

/** Removes the ended jobs and the keys of a dropped function as far as the steps allow. Returns true when the function is removed. */
function finishDrop(state: State, sweep: Sweep): boolean {
  const fn = state.functions.byId(sweep.subject);
  // A deletion can move a kept job to another list.
  const first = (): number => [...(fn.kept ?? []), ...fn.ended].find((list) => list.head !== 0)?.head ?? 0;
  for (let seq = first(); seq !== 0; seq = first()) {
    if (state.stepsLeft-- <= 0) return false;
    deleteEnded(state, seq);
  }
  if (!reviewKeys(state, sweep)) return false;
  state.functions.free(fn);
  return true;
}
