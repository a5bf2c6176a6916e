import { doubledMs } from '../../../shared/common/doubling.js';
import { SINCE } from '../levels.js';
import { matchLater, updateAvailability } from '../matching/availability.js';
import { type Session, STREAK } from '../matching/class.js';
import { clearTimer, setTimer } from '../matching/classes.js';
import type { State } from '../state.js';

/*
 * A broken worker fails at once, so it would take most jobs and use up their attempts. A session that keeps failing therefore *rests*:
 * it gets no jobs for a while. Bad jobs and outages fail everywhere, and must not slow anyone down. A session therefore rests only while
 * each of its functions has another session that keeps succeeding.
 */

/** Each rest without a success in between doubles. The first is short, because one poison job can fail a whole batch. */
const REST_MS_MIN = 100;
const REST_MS_MAX = 30_000;

/** Notes a success or a failure that the worker has reported. A long poll ends with its jobs, so it has no streak. */
export function noteOutcome(state: State, session: Session, isSuccess: boolean): void {
  const { streak } = session;
  if ((isSuccess && streak === STREAK) || session.isPoll || state.level < SINCE.workerRests) return;
  const isRestDue = !isSuccess && streak <= 1 - STREAK;
  if (isRestDue && (session.isResting || !session.isAttached || !isReplaceable(state, session))) return;
  state.pages.touch(session.page);
  session.streak = isSuccess ? Math.max(streak, 0) + 1 : Math.min(streak, 0) - 1;
  if (isRestDue) setTimer(state, session, doubledMs(REST_MS_MIN, -session.streak - STREAK, REST_MS_MAX));
  if (isSuccess && session.isResting) endRest(state, session);
  else updateAvailability(state, session);
}

export function endRest(state: State, session: Session): void {
  state.pages.touch(session.page);
  clearTimer(state, session);
  updateAvailability(state, session);
  matchLater(state, session);
}

function isReplaceable(state: State, { cls }: Session): boolean {
  return cls.functions.every(({ id }) =>
    state.functions.byId(id).classes.some(({ cls, index }) => cls.succeeding > 0 && !cls.lacksSteps(index)),
  );
}
