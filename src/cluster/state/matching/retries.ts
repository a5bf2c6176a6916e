import { attemptsIn } from '../jobs/history.js';
import type { JobRecord } from '../jobs/record.js';
import { SINCE } from '../levels.js';
import type { State } from '../state.js';
import { hostInName, hostOf } from '../workers/drains.js';
import type { Session } from './class.js';

/* A retry prefers a worker that has not failed it. It never waits for one, so a job whose only worker has failed it cannot starve. */

/** Number of waiting sessions of each class that one retry examines. */
const EXAMINED_MAX = 256;

/** Names of the workers in the history of the job, the oldest attempt first; null: none counts. */
function failedWorkers(state: State, { extras }: JobRecord): string[] | null {
  if (extras === null || extras.history === '' || state.level < SINCE.retryElsewhere) return null;
  return attemptsIn(extras.history).map(({ worker }) => worker);
}

export function hasFailedAt(state: State, job: JobRecord, session: Session): boolean {
  return failedWorkers(state, job)?.includes(session.name) === true;
}

/**
 * The session that gets a job which `first` could take. Among the sessions with room, workers on other hosts come first, then other
 * workers, then the one whose failure is the oldest. Among equals, `first` stays, or else the session that has waited longest wins.
 */
export function preferredSession(state: State, job: JobRecord, first: Session): Session {
  const failed = failedWorkers(state, job);
  if (failed === null) return first;
  const hosts = failed.map(hostInName).filter((host) => host !== '');
  const rankOf = (session: Session): number => {
    const attempt = failed.lastIndexOf(session.name);
    if (attempt >= 0) return 2 + attempt;
    return hosts.includes(hostOf(session)) ? 1 : 0;
  };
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
