/** Words for conditions, and for the jobs that the cluster has cancelled by a rule. */
import type { AfterInfo, GroupInfo, JobState } from '../../../sdk/client/index.js';

const ENDS: ReadonlyMap<string | undefined, 'skipped' | 'not needed' | 'superseded'> = new Map([
  ['SKIPPED', 'skipped'],
  ['NOT_NEEDED', 'not needed'],
  ['SUPERSEDED', 'superseded'],
]);

/** Returns undefined for any other job, including one that a client has cancelled. */
export function endByRule(state: JobState | undefined, errorCode: string | undefined) {
  return state === 'cancelled' ? ENDS.get(errorCode) : undefined;
}

export function predecessorName({ jobId, groupId }: AfterInfo): string {
  return jobId === '' ? `group ${groupId}` : `job ${jobId}`;
}

export function conditionText(after: AfterInfo): string {
  return `${{ succeeded: 'success', ended: 'end', failed: 'failure', each: 'list', undo: 'failure' }[after.on]} of ${predecessorName(after)}`;
}

export function progressText({ counts, retrying }: GroupInfo): string {
  const { jobs, live, succeeded, failed, skipped, notNeeded, coalesced } = counts;
  const others = Object.entries({ failed, skipped, 'not needed': notNeeded, unfinished: live })
    .filter(([, count]) => count > 0)
    .map(([name, count]) => `, ${count} ${name}`);
  const joined = coalesced === 0 ? '' : `; ${coalesced} joined other jobs by their unique keys`;
  return `${succeeded} of ${jobs} succeeded${others.join('')}${retrying > 0 ? ` (${retrying} retrying)` : ''}${joined}`;
}
