import { attemptsIn } from '../jobs/history.js';
import type { JobRecord } from '../jobs/record.js';
import { retryOf } from '../jobs/retry-policy.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import { hostInName, hostOf } from '../workers/drains.js';
import type { Session } from './class.js';

/*
 * A retry prefers a worker that has not failed it. A broken worker fails at once, so it has room when no other has. The last attempt
 * therefore waits for a busy worker, but at most for the longest backoff, so that no job starves.
 */

/** Number of waiting sessions of each class that one retry examines. */
const EXAMINED_MAX = 256;
/** A last attempt looks for room again after this share of its wait so far, but at least after `RECHECK_MS_MIN`. */
const RECHECK_SHARE = 1 / 4;
const RECHECK_MS_MIN = 100;
/** The rank of the worker with the oldest failure. See `ranksOf`. */
const HAS_FAILED = 2;

/** Names of the workers in the history of the job, the oldest attempt first; null: none counts. */
function failedWorkers(state: State, { extras }: JobRecord): string[] | null {
  if (extras === null || extras.history === '' || state.level < SINCE.retryElsewhere) return null;
  return attemptsIn(extras.history).map(({ worker }) => worker);
}

export function hasFailedAt(state: State, job: JobRecord, session: Session): boolean {
  return failedWorkers(state, job)?.includes(session.name) === true;
}

/** Lower is better: workers on other hosts come first, then other workers, then the one whose failure is the oldest. */
function ranksOf(failed: readonly string[]): (session: Session) => number {
  const hosts = failed.map(hostInName).filter((host) => host !== '');
  return (session) => {
    const attempt = failed.lastIndexOf(session.name);
    if (attempt >= 0) return HAS_FAILED + attempt;
    return hosts.includes(hostOf(session)) ? 1 : 0;
  };
}

/**
 * The session that gets a job which `first` could take: the one with the best rank among those with room. Among equals, `first`
 * stays, or else the session that has waited longest wins.
 */
export function preferredSession(state: State, job: JobRecord, first: Session): Session {
  const failed = failedWorkers(state, job);
  if (failed === null) return first;
  const rankOf = ranksOf(failed);
  let best = first;
  let bestRank = rankOf(first);
  if (bestRank === 0) return first;
  for (const { cls, index } of job.fn.classes) {
    let session = cls.isAtLimit(index) ? null : cls.head;
    for (let left = EXAMINED_MAX; session !== null && left > 0; left--, session = session.next) {
      const rank = rankOf(session);
      // The order of the classes differs between replicas, so the stamp must decide.
      if (rank < bestRank || (rank === bestRank && best !== first && session.stamp < best.stamp)) {
        best = session;
        bestRank = rank;
      }
      if (rank === 0) break;
    }
  }
  return best;
}

/**
 * Milliseconds by which a backoff that has ended is extended to wait for a better worker; 0: the job joins its queue. `first` is the
 * session with room that has waited longest. A job in the queue never waits, because later ones would overtake it.
 */
export function waitForBetterMs(state: State, job: JobRecord, first: Session | null): number {
  const failed = failedWorkers(state, job);
  if (failed === null || !job.isInBackoff) return 0;
  const { maxAttempts, maxBackoffMs } = retryOf(state, job);
  if (job.attempt + 1 < maxAttempts) return 0;
  const waitedMs = state.wall - attemptsIn(job.extras!.history).at(-1)!.endedWall;
  const rankOf = ranksOf(failed);
  const rank =
    first === null
      ? expectedRank(state, job, failed)
      : Math.min(rankOf(preferredSession(state, job, first)), HAS_FAILED);
  if (
    waitedMs >= maxBackoffMs ||
    rank === 0 ||
    !hasSession(state, job, (other) => isBusy(other) && rankOf(other) < rank)
  )
    return 0;
  return Math.ceil(Math.min(Math.max(RECHECK_MS_MIN, waitedMs * RECHECK_SHARE), maxBackoffMs - waitedMs));
}

/**
 * The rank of the worker that would get the job while none has room. One that has got each of several attempts probably gets the next.
 * So does one that has had no success since a rest, because all its slots are free at the end of each rest.
 */
function expectedRank(state: State, job: JobRecord, failed: readonly string[]): number {
  if (
    job.fn.classes.some(({ cls }) => cls.failing > 0) &&
    hasSession(state, job, ({ isFailing, name }) => isFailing && failed.includes(name))
  )
    return HAS_FAILED;
  if (failed.length < 2) return 0;
  if (new Set(failed).size === 1) return HAS_FAILED;
  const hosts = new Set(failed.map(hostInName));
  return hosts.size === 1 && !hosts.has('') ? 1 : 0;
}

/** A worker without jobs and without credit is about to stop. */
const isBusy = ({ held }: Session): boolean => held.size > 0;

/** True if the function has several workers, and the test holds for one of them. */
function hasSession(state: State, { fn }: JobRecord, test: (session: Session) => boolean): boolean {
  // Classes have no lists of their sessions without room. The usual case of a single worker needs no search.
  if (fn.classes.reduce((sum, { cls }) => sum + cls.workers + cls.polls, 0) < 2) return false;
  for (const session of state.sessions.all()) {
    if (!session.isAttached || session.isDrained || !test(session)) continue;
    if (fn.classes.some(({ cls }) => cls === session.cls)) return true;
  }
  return false;
}
