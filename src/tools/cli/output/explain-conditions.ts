/** The part of `jobs explain` about the predecessors and the group of a job. */
import type { AfterInfo, Client, GroupInfo, JobInfo, ReadOptions } from '../../../sdk/client/index.js';
import { conditionText, endByRule, progressText } from './condition-text.js';
import type { Reason } from './explain.js';
import type { Formats } from './formats.js';

/** Length of the longest chain of skipped jobs that is followed to its cause. */
const CHAIN_MAX = 100;

interface Reader {
  readonly client: Client;
  readonly read: ReadOptions;
  readonly command: Formats['command'];
}

/** Returns the open conditions of a waiting job, or the unmet ones of a job that was skipped or not needed. */
export async function conditionReasons(job: JobInfo, reader: Reader): Promise<Reason[]> {
  const explain = (state: AfterInfo['state'], reasonOf: typeof whyOpen): Promise<Reason[]> =>
    Promise.all(
      job.after
        .filter((after) => after.state === state)
        .map(async (after) => reasonOf(job, after, await predecessorOf(after, reader), reader)),
    );
  if (job.state === 'scheduled') return explain('open', whyOpen);
  return endByRule(job.state, job.error?.code) === undefined ? [] : explain('unmet', whyUnmet);
}

/** Null: the predecessor was deleted, or the caller may not read it. */
type Predecessor = JobInfo | GroupInfo | null;

function predecessorOf({ jobId, groupId }: AfterInfo, { client, read }: Reader): Promise<Predecessor> {
  return (jobId === '' ? client.groups.get(groupId, read) : client.get(jobId, read)).catch((error) => {
    if (error.reason === 'NOT_FOUND' || error.reason === 'PERMISSION_DENIED') return null;
    throw error;
  });
}

function described(other: Predecessor): string {
  if (other === null) return '';
  if ('counts' in other) return ` (${other.abandoned ? 'abandoned' : other.state}; ${progressText(other)})`;
  return ` (${other.function}, ${endByRule(other.state, other.error?.code) ?? other.state})`;
}

async function whyOpen(
  job: JobInfo,
  after: AfterInfo,
  other: Predecessor,
  { command }: Reader,
): Promise<Reason> {
  const waits = `the job waits for the ${conditionText(after)}${described(other)}`;
  if (after.jobId === '') {
    const args = [after.groupId];
    const next =
      other?.state === 'open'
        ? `the group cannot end until it is closed: ${command({ name: 'groups close', args })}`
        : `for its members: ${command({ name: 'groups get', args })}`;
    return { code: 'AFTER_GROUP', text: `${waits}; ${next}` };
  }
  const next = `for its state: ${command({ name: 'jobs explain', args: [after.jobId] })}`;
  const isSameKey =
    job.uniqueKey !== '' &&
    other !== null &&
    'uniqueKey' in other &&
    other.function === job.function &&
    other.uniqueKey === job.uniqueKey;
  return isSameKey
    ? { code: 'AFTER_SAME_KEY', text: `${waits}, which has the same unique key; ${next}` }
    : { code: 'AFTER_JOB', text: `${waits}; ${next}` };
}

async function whyUnmet(job: JobInfo, after: AfterInfo, other: Predecessor, reader: Reader): Promise<Reason> {
  const repair = job.error?.code === 'SKIPPED' ? await repairOf(other, reader) : '';
  return {
    code: 'CONDITION_UNMET',
    text: `the job needed the ${conditionText(after)}${described(other)}${repair}`,
  };
}

/** Follows skipped predecessors to the failure that has caused the skip, and returns the advice to retry it; '' if there is none. */
async function repairOf(first: Predecessor, reader: Reader): Promise<string> {
  const { command } = reader;
  let cause = first;
  for (let steps = 0; cause !== null && steps < CHAIN_MAX; steps++) {
    if ('counts' in cause)
      return cause.state === 'succeeded'
        ? ''
        : `; for the cause: ${command({ name: 'groups get', args: [cause.id] })}`;
    if (endByRule(cause.state, cause.error?.code) === undefined) {
      if (!['failed', 'cancelled', 'expired'].includes(cause.state)) return '';
      const which = cause === first ? 'that job' : `job ${cause.id}${described(cause)}`;
      return `; a retry of ${which} lets this job wait again: ${command({ name: 'jobs retry', args: [cause.id] })}`;
    }
    const unmet: AfterInfo | undefined = cause.after.find(
      ({ on, state }) => on === 'succeeded' && state === 'unmet',
    );
    cause = unmet === undefined ? null : await predecessorOf(unmet, reader);
  }
  return '';
}
