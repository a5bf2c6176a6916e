import type { StateLimit } from '../commands/result.js';
import type { FunctionState } from '../functions.js';
import { functionsLimit } from '../reserves.js';
import type { State } from '../state.js';
import type { FunctionSpec, PriorityRank } from '../types.js';
import { type Session, SessionClass } from './class.js';

function namesOf(specs: readonly FunctionSpec[]): string[] {
  return specs.flatMap(({ name, policy }) =>
    policy?.onFailure === undefined ? name : [name, policy.onFailure],
  );
}

/** Returns the limit that a session with these functions would exceed; null: none. */
export function checkFunctions(
  state: State,
  namespace: string,
  specs: readonly FunctionSpec[],
): StateLimit | null {
  if (specs.length > state.settings.functionsPerSessionMax) return 'functionsPerSessionMax';
  const fresh = new Set(namesOf(specs).filter((name) => state.functions.find(namespace, name) === null));
  return functionsLimit(state, namespace, fresh.size);
}

/** As `joinClass`, for functions that have passed `checkFunctions`. Creates them and their handlers of failures, and needs a `touch` of the session. */
export function offerFunctions(state: State, session: Session, specs: readonly FunctionSpec[]): void {
  const { namespace } = session;
  for (const name of namesOf(specs))
    if (state.functions.find(namespace, name) === null) state.functions.create(namespace, name);
  joinClass(state, session, specs);
}

/** Adds the session to the class of these functions, which must exist. */
export function joinClass(state: State, session: Session, specs: readonly FunctionSpec[]): void {
  session.functions = specs;
  const byId = new Map<number, { readonly fn: FunctionState; readonly spec: FunctionSpec }>();
  for (const spec of specs) {
    const fn = state.functions.find(session.namespace, spec.name)!;
    byId.set(fn.id, { fn, spec });
  }
  const members = Array.from(byId.values()).sort((a, b) => a.fn.id - b.fn.id);
  const limited = members.some(({ spec }) => spec.concurrency > 0);
  const timed = members.some(({ spec }) => spec.runTimeoutMs > 0);
  let key = members.map(({ fn, spec }) => (timed ? `${fn.id}:${spec.runTimeoutMs}` : fn.id)).join();
  for (const { fn, spec } of members) if (spec.steps) key += `+${fn.id}`;
  for (const { fn, spec } of members) if (spec.atMostOnce) key += `!${fn.id}`;
  for (const { fn, spec } of members) if (spec.policy) key += `=${fn.id}${JSON.stringify(spec.policy)}`;
  if (limited) key += `/${session.id}/${session.epoch}`;
  key = `${session.namespace}\u0000${key}`;
  let cls = state.classes.get(key);
  if (cls === undefined) {
    cls = new SessionClass(
      key,
      members.map(({ fn }) => fn),
      limited ? Uint32Array.from(members, ({ spec }) => spec.concurrency) : null,
      timed ? Float64Array.from(members, ({ spec }) => spec.runTimeoutMs) : null,
      members.map(({ spec }) => spec),
    );
    state.classes.set(key, cls);
    for (let index = 0; index < members.length; index++) {
      const { fn } = members[index]!;
      fn.classes.push({ cls, index });
      const best = fn.best();
      if (best >= 0) cls.announceJob(index, best, fn.headOrder(best as PriorityRank, state.jobs));
    }
  }
  cls.references++;
  session.cls = cls;
  session.isDrained = state.drains.of(session) !== null;
  countInClass(session, 1);
  // The state does not know the slots of long polls and Gearman workers, which can take jobs in advance and run them one by one.
  session.heldByFunction = members.length > 1 && !session.isPoll && !session.reserves ? new Map() : null;
}

/** Counts a long poll or a drained session for the views of its class. */
export function countInClass({ cls, isPoll, isDrained }: Session, by: 1 | -1): void {
  if (isDrained) cls[isPoll ? 'drainedPolls' : 'drainedStreams'] += by;
  else if (isPoll) cls.polls += by;
}

export function leaveClass(state: State, session: Session): void {
  const { cls } = session;
  if (session.isQueued) cls.unlink(session);
  cls.credits -= session.countedCredit;
  cls.workers -= session.countedWorker;
  cls.succeeding -= session.countedSucceeding;
  cls.failing -= session.countedFailing;
  countInClass(session, -1);
  session.countedCredit = 0;
  session.countedWorker = 0;
  session.countedSucceeding = 0;
  session.countedFailing = 0;
  if (--cls.references > 0) return;
  state.classes.delete(cls.key);
  for (const { id } of cls.functions) {
    const fn = state.functions.byId(id);
    const at = fn.classes.findIndex((place) => place.cls === cls);
    fn.classes[at] = fn.classes[fn.classes.length - 1]!;
    fn.classes.pop();
  }
}

/** Starts the grace period or a rest, in place of an earlier one. */
export function setTimer(state: State, session: Session, ms: number): void {
  clearTimer(state, session);
  session.dueUs = state.elapsedUs + ms * 1000;
  session.timer = state.elapsedTimers.add(session.dueUs, -session.id);
}

export function clearTimer(state: State, session: Session): void {
  session.dueUs = 0;
  if (session.timer === 0) return;
  state.elapsedTimers.remove(session.timer);
  session.timer = 0;
}

/** Removes a closing or stopped session that holds no jobs any more. */
export function removeIfDone(state: State, session: Session): void {
  if (session.removed || session.held.size > 0 || !(session.closing || session.stopped)) return;
  clearTimer(state, session);
  leaveClass(state, session);
  state.runners.release(session.runner);
  state.sessions.remove(session);
  state.effects.sessionClosed(session.id, session.incarnation);
}
