import type { LimitUse } from '../../../src/cluster/state/types.js';
import type { SeededRandom } from '../random.js';

/** The tenant with half of all jobs. */
const LARGE_KEY = 'large';
/** The only key that the operator pauses. Workers pause all others. */
export const PAUSED_KEY = 'managed';
/** Keys that get limits and weights of their own. */
export const MANAGED_KEYS = [LARGE_KEY, PAUSED_KEY];
/** Prefix of the short-lived keys. */
export const GUEST = 'guest-';
/** Time after which one short-lived key disappears and another appears, in milliseconds. */
const KEY_LIFE_MS = 2_000;
/** Number of names for short-lived keys. A name returns after the cluster has forgotten it. */
const KEY_NAMES = 12;
/** The outcome of one lease in this many pauses its key. */
const PAUSE_EVERY = 41;
const PAUSES_MS = [30, 400, 1_500];

/** Draws the key of a job that is submitted at the virtual time `now`; '': no key. */
export function drawKey(random: SeededRandom, now: number): string {
  if (random.chance(500)) return LARGE_KEY;
  if (random.chance(500)) return random.pick(['', PAUSED_KEY]);
  return `${GUEST}${(Math.floor(now / KEY_LIFE_MS) + random.below(3)) % KEY_NAMES}`;
}

/** Time for which each outcome of this lease pauses the key; 0: no pause. It follows from the token, so the journal knows it too. */
export function workerPauseMs(key: string, token: number): number {
  // A pause would keep the key of an erased job.
  if (key.startsWith('<<')) return 0;
  if (key === '' || key === PAUSED_KEY || token % PAUSE_EVERY !== 0) return 0;
  return PAUSES_MS[token % PAUSES_MS.length]!;
}

/** What the success of a lease reports to a shared limit. */
export function limitUseOf(token: number): LimitUse {
  return { cost: token % 3 === 0 ? undefined : token % 11, pauseMs: token % 37 === 0 ? 300 : 0 };
}
