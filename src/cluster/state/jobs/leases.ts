import { releaseSlots, startSlots, takeSlots } from '../flow/job-steps.js';
import { type FunctionState, TOTAL } from '../functions.js';
import { SINCE } from '../levels.js';
import { matchLater, rotate } from '../matching/availability.js';
import type { Session } from '../matching/class.js';
import type { State } from '../state.js';
import type { PriorityRank } from '../types.js';
import { clearTimer, setTimer } from './due.js';
import { FLAG_ACKED, FLAG_AHEAD, RUNNING } from './fields.js';
import { addToTotal, enterState, rank, unrank } from './lifecycle.js';
import { type JobRecord, recordOf } from './record.js';
import { defaultsOf, impliedDefaults, isAtMostOnce } from './retry-policy.js';

/*
 * Sessions get jobs under a lease (see lifecycle.ts for all states of a job). Usually the lease starts an attempt at once.
 * Some sessions reserve their jobs instead (Gearman workers that sleep or have just finished another job): the session holds the
 * lease, but has not started the job. Clients see a reserved job as queued, without an attempt or a run timeout. It is in none of
 * the queue's lists, but keeps its place: if the session returns it, the job is assigned before all jobs of its priority that
 * were queued after it.
 */

/**
 * Assigns a job that is in no list to a session, which must be able to take it. The job starts a new attempt. If the session
 * reserves its jobs and its worker is not idle, the job is reserved instead. A job that must never start twice is not reserved,
 * because a worker gets a reserved job before its start is in the log.
 */
export function assign(state: State, session: Session, job: JobRecord): void {
  // A shared limit counts no reservations.
  if (session.reserves && !job.fn.flow?.shared && !session.startsAtOnce && !isAtMostOnce(job)) {
    reserve(state, session, job);
    return;
  }
  enterState(state, job, RUNNING);
  const token = createLease(state, session, job);
  startAttempt(state, session, job);
  if (session.isPoll) job.leaseEndUs = state.elapsedUs + session.durationMs * 1000;
  if (session.isPoll || job.dueUs !== 0) setTimer(state, job);
  rotate(state, session);
  countStart(state, job.fn);
  state.effects.assigned(session.id, session.epoch, job.seq, token);
  state.effects.job(job.seq, 'started');
}

function countStart(state: State, fn: FunctionState): void {
  if (fn.startsUndone === 0) {
    addToTotal(state, fn, TOTAL.started);
    return;
  }
  state.pages.touch(fn.page);
  fn.startsUndone--;
}

/** Takes back the count of a start: see `FunctionState.startsUndone`. */
export function uncountStart(state: State, fn: FunctionState): void {
  if (state.level < SINCE.releaseUndoesStart) return;
  state.pages.touch(fn.page);
  fn.startsUndone++;
}

/**
 * True if a job started for a session that reserves, and did not reach its worker. Valid only at a release, a detach or an attach,
 * before which the node acknowledges all jobs that it has delivered.
 */
export function isUndelivered(state: State, session: Session, job: JobRecord): boolean {
  return (
    state.level >= SINCE.undeliveredJobReturns &&
    session.reserves &&
    job.state === RUNNING &&
    !job.isAcknowledged
  );
}

/** Creates the lease of the session on the job and returns its token. */
function createLease(state: State, session: Session, job: JobRecord): number {
  const token = ++state.lastToken;
  job.token = token;
  job.session = session.id;
  job.startedUs = state.elapsedUs;
  state.pages.touch(session.page);
  session.assigned++;
  const { cls } = session;
  const local = cls.indexOf(job.fn);
  if (cls.running !== null && local >= 0) cls.running[local] = cls.running[local]! + 1;
  if (session.isPoll) {
    job.flags |= FLAG_ACKED;
  } else {
    job.flags &= ~FLAG_ACKED;
    if (state.level < SINCE.nodeTimesDeliveries) state.acks.push(token, state.elapsedUs);
  }
  state.jobs.push(session.held, job);
  session.countHeld(job.fn.id, 1);
  state.tokens.add(token, job.seq);
  job.fn.space.running++;
  if (job.fn.flow !== null) takeSlots(state, job);
  return token;
}

/** Starts a new attempt of a job that the session holds. The caller must set the timer. */
function startAttempt(state: State, session: Session, job: JobRecord): void {
  job.startedWall = state.wall;
  job.startedUs = state.elapsedUs;
  job.attempt += 1;
  if (job.runner !== session.runner) {
    state.runners.release(job.runner);
    state.runners.hold(session.runner);
    job.runner = session.runner;
  }
  const { extras } = job;
  if (extras !== null) {
    extras.numerator = 0;
    extras.denominator = 0;
    extras.message = '';
    // Each lease counts its log and its checkpoints from 0.
    extras.log &&= { id: extras.log.id, end: 0 };
    extras.checkpoint &&= { id: extras.checkpoint.id, number: 0 };
    extras.journal &&= { ...extras.journal, awaited: null };
  }
  const timeoutMs = runTimeoutOf(state, session, job);
  job.dueUs = timeoutMs > 0 ? state.elapsedUs + timeoutMs * 1000 : 0;
  job.leaseEndUs = 0;
}

/** Run timeout of an attempt in this session, milliseconds; 0: none. */
export function runTimeoutOf(state: State, { cls }: Session, job: JobRecord): number {
  const ofWorker = cls.runTimeouts?.[cls.indexOf(job.fn)] ?? 0;
  const own = job.runTimeoutMs === impliedDefaults(state, job)?.runTimeoutMs ? 0 : job.runTimeoutMs;
  return ofWorker || own || (defaultsOf(job)?.runTimeoutMs ?? 0);
}

/** Ends the lease of a running or reserved job and returns its session. The job keeps its state and is in no list. */
export function unassign(state: State, job: JobRecord): Session {
  const { fn } = job;
  const session = state.sessions.get(job.session)!;
  clearTimer(state, job);
  fn.space.running--;
  if (fn.flow !== null) releaseSlots(state, job);
  if (job.isReserved) endReservation(job);
  state.jobs.unlink(session.held, job);
  session.countHeld(fn.id, -1);
  state.tokens.remove(job.token);
  job.token = 0;
  job.session = 0;
  job.dueUs = 0;
  job.leaseEndUs = 0;
  const { cls } = session;
  if (cls.running !== null) {
    const local = cls.indexOf(fn);
    // The session may no longer support the function.
    if (local >= 0 && cls.running[local]! > 0) {
      cls.running[local] = cls.running[local]! - 1;
      const best = fn.best();
      if (best >= 0) cls.announceJob(local, best, fn.headOrder(best as PriorityRank, state.jobs));
      matchLater(state, session);
    }
  }
  return session;
}

/** Id of the session that holds the job, 0 if none does. */
export function holderOf(state: State, seq: number): number {
  return recordOf(state, seq).session;
}

/** Recounts how many jobs of each function the session holds. Call it after the session has joined another class. */
export function recountRunning(state: State, session: Session): void {
  const { running } = session.cls;
  if (running === null && session.heldByFunction === null) return;
  running?.fill(0);
  for (let seq = session.held.head; seq !== 0; seq = state.jobs.next(session.held, seq)) {
    const { fn } = recordOf(state, seq);
    session.countHeld(fn.id, 1);
    const local = session.cls.indexOf(fn);
    if (running !== null && local >= 0) running[local] = running[local]! + 1;
  }
}

/** Reserves a queued job, which must be in no list, for the session. */
export function reserve(state: State, session: Session, job: JobRecord): void {
  const token = createLease(state, session, job);
  job.revision = state.index;
  rank(job.fn.reserved, job);
  // The start deadline still applies.
  if (job.extras !== null) setTimer(state, job);
  rotate(state, session);
  state.effects.assigned(session.id, session.epoch, job.seq, token);
}

function endReservation(job: JobRecord): void {
  unrank(job.fn.reserved, job);
  job.flags &= ~FLAG_AHEAD;
}

/** Starts a reserved job: the attempt runs under the existing lease. */
export function start(state: State, job: JobRecord): void {
  const { fn } = job;
  const session = state.sessions.get(job.session)!;
  state.pages.touch(job.page);
  clearTimer(state, job);
  endReservation(job);
  enterState(state, job, RUNNING);
  startAttempt(state, session, job);
  job.flags |= FLAG_ACKED;
  if (job.dueUs !== 0) setTimer(state, job);
  if (fn.flow !== null) startSlots(state, job);
  countStart(state, fn);
  state.effects.job(job.seq, 'started');
}

/** Acknowledges a lease, so that the acknowledgement timeout does not end it. */
export function acknowledge(state: State, job: JobRecord): void {
  if (job.isAcknowledged) return;
  state.pages.touch(job.page);
  job.flags |= FLAG_ACKED;
  if (job.state !== RUNNING || job.leaseEndUs === 0) return;
  job.leaseEndUs = 0;
  setTimer(state, job);
}

/** Starts the acknowledgement timeout for the jobs of a session that has lost its node. */
export function awaitAcknowledgements(state: State, session: Session): void {
  if (state.level < SINCE.nodeTimesDeliveries) return;
  for (let seq = session.held.head; seq !== 0; seq = state.jobs.next(session.held, seq)) {
    const job = recordOf(state, seq);
    if (job.isAcknowledged || job.state !== RUNNING) continue;
    state.pages.touch(job.page);
    job.leaseEndUs = state.elapsedUs + state.settings.ackTimeoutMs * 1000;
    setTimer(state, job);
  }
}
