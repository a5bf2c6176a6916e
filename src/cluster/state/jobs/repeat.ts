import { RUNNING } from './fields.js';
import type { JobRecord } from './record.js';
import { hasBegun, isAtMostOnce } from './retry-policy.js';

/**
 * True for a job that a bulk retry skips, because a second start could do harm: it is at most once and may
 * have done its work, or a newer job of its unique key or ordered key has overtaken it.
 */
export function needsOwnRetry(job: JobRecord): boolean {
  if (hasBegun(job) && isAtMostOnce(job)) return true;
  // The newer jobs still wait behind a job in backoff, and behind one that stops its key.
  if (job.state <= RUNNING || job.stopsKey) return false;
  const { extras, key, fn, seq } = job;
  return (
    extras?.standing === 'overtaken' || (key !== null && fn.flow!.settings.ordered && key.hasOvertaken(seq))
  );
}
