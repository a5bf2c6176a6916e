/** The rules of shared limits: members, costs, pauses and turns. */
import { NO_BYTES } from '../../../shared/base/bytes.js';
import { numberIn } from '../encoding/bodies.js';
import type { FunctionState } from '../functions.js';
import { PAYLOAD } from '../jobs/fields.js';
import type { JobRecord } from '../jobs/record.js';
import type { State } from '../state.js';
import { HOLD } from './gate.js';
import { dropUnusedFlow, ensureFlow, markOpened, setDue } from './review.js';
import { SHARED_TIMERS, type SharedLimit } from './shared-table.js';
import { COST_KEY, COST_MAX, KEY_PAUSE_MS_MAX, type LimitUse } from './types.js';

const COST_NAME = Buffer.from(COST_KEY);
const COST_DIGITS = String(COST_MAX).length;

/** Estimated cost of the job with this body. */
export function costIn({ settings }: SharedLimit, body: Uint8Array): number {
  return numberIn(body, COST_NAME, COST_DIGITS) ?? settings.defaultCost;
}

export function costOf(state: State, limit: SharedLimit, job: JobRecord): number {
  const handle = job.body(PAYLOAD);
  return costIn(limit, handle === 0 ? NO_BYTES : state.payloads.get(handle));
}

/** Decides whether the gate is open, and sets its timer. */
export function reviewShared(state: State, limit: SharedLimit): void {
  const { settings, costs, budget } = limit;
  const wasClosed = limit.hold !== HOLD.open;
  state.limits.rows.touch(limit);
  limit.expireStarts(settings, state.elapsedUs);
  costs.expireStarts(budget, state.elapsedUs);
  if (limit.pausedUntilUs <= state.elapsedUs) limit.pausedUntilUs = 0;
  const usedMax = settings.costMax - Math.max(1, limit.neededCost);
  let dueUs = limit.pausedUntilUs;
  if (dueUs !== 0) {
    limit.hold = HOLD.sharedPaused;
  } else if (limit.isFull(settings)) {
    limit.hold = HOLD.sharedRunning;
  } else if (limit.isAtRate(settings)) {
    limit.hold = HOLD.sharedRate;
    dueUs = limit.rateFallsUs(settings, settings.startsMax);
  } else if (settings.costMax !== 0 && costs.rateUsed > usedMax) {
    limit.hold = HOLD.sharedCost;
    dueUs = costs.rateFallsUs(budget, usedMax + 1);
  } else {
    limit.hold = HOLD.open;
    limit.neededCost = 0;
    // Time passes only with entries. Without this timer, the views of an idle cluster would show old starts.
    const oldestUs = (costs.starts ?? limit.starts)?.[0];
    if (oldestUs !== undefined)
      dueUs = limit.dueUs > state.elapsedUs && !wasClosed ? limit.dueUs : oldestUs + settings.perMs * 1000;
    if (wasClosed) for (const id of limit.members) markOpened(state, state.functions.byId(id));
  }
  setDue(state, limit, SHARED_TIMERS + limit.id, dueUs);
}

/** Returns false, and closes the gate, if the window has no room for the cost of a job. A job above a lowered limit needs all of it. */
export function admits(state: State, limit: SharedLimit, job: JobRecord): boolean {
  const { costMax } = limit.settings;
  if (costMax === 0) return true;
  const cost = Math.min(costOf(state, limit, job), costMax);
  if (cost <= limit.costs.room(limit.budget, state.elapsedUs)) return true;
  state.limits.rows.touch(limit);
  limit.neededCost = cost;
  reviewShared(state, limit);
  return false;
}

/** Counts the start of a job, and ends the turn of its function. The caller must review the limit. */
export function charge(state: State, limit: SharedLimit, job: JobRecord): void {
  const { members, settings } = limit;
  state.limits.rows.touch(limit);
  for (let at = members.indexOf(job.fn.id); at < members.length; at++)
    members[at] = members[at + 1] ?? job.fn.id;
  limit.countStart(settings, state.elapsedUs);
  if (settings.costMax === 0) return;
  limit.lastCost = costOf(state, limit, job);
  limit.costs.countStart(limit.budget, state.elapsedUs, limit.lastCost);
}

/** Applies what a worker reports with the outcome of a running job. The end of the lease reviews the limit. */
export function reportUse(
  state: State,
  limit: SharedLimit,
  job: JobRecord,
  { cost, pauseMs }: LimitUse,
): void {
  state.limits.rows.touch(limit);
  const pauseEndUs = state.elapsedUs + Math.min(pauseMs, KEY_PAUSE_MS_MAX) * 1000;
  limit.pausedUntilUs = Math.max(limit.pausedUntilUs, pauseEndUs);
  if (cost === undefined || limit.settings.costMax === 0) return;
  const excess = cost - costOf(state, limit, job);
  if (excess > 0) limit.costs.countStart(limit.budget, state.elapsedUs, excess);
  else if (job.token > limit.changedAtToken) limit.costs.uncount(limit.budget, job.startedUs, -excess);
}

/** Of the members with a job that may start, the eligible one with the highest priority, and then the oldest turn. */
export function nextMember(
  state: State,
  limit: SharedLimit,
  isEligible: (fn: FunctionState) => boolean,
): FunctionState | null {
  let next: FunctionState | null = null;
  for (const id of limit.members) {
    const fn = state.functions.byId(id);
    const best = fn.best();
    if (best !== -1 && (next === null || best < next.best()) && isEligible(fn)) next = fn;
  }
  return next;
}

/** The function brings its leases, but no past starts. The caller must review the limit. */
export function joinShared(state: State, limit: SharedLimit, fn: FunctionState): void {
  const flow = ensureFlow(state, fn);
  state.limits.rows.touch(limit);
  flow.shared = limit;
  limit.members.push(fn.id);
  limit.leases += flow.gate.leases;
  limit.changedAtToken = state.lastToken;
}

/** The limit is deleted with its last member. */
export function leaveShared(state: State, fn: FunctionState): void {
  const flow = fn.flow!;
  const limit = flow.shared!;
  state.limits.rows.touch(limit);
  flow.shared = null;
  limit.members.splice(limit.members.indexOf(fn.id), 1);
  limit.leases -= flow.gate.leases;
  if (limit.members.length > 0) {
    reviewShared(state, limit);
  } else {
    setDue(state, limit, 0, 0);
    state.limits.rows.remove(limit);
  }
  markOpened(state, fn);
  dropUnusedFlow(state, fn);
}
