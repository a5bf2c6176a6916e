/** The defaults of a function do not show which retries its jobs have: that depends on their submissions. Its newest jobs do. */

import type { Client, GearmeshError, JobInfo } from '../../../sdk/client/index.js';
import type { FunctionRetries } from '../../../shared/base/time/retry-sentences.js';
import type { SomeRetryValues } from '../../../shared/base/time/retry-values.js';
import { toPermille } from '../../../shared/base/time/retry-values.js';
import { counted } from '../output/plural.js';
import { retryText } from '../output/retry-text.js';

const JOBS_MAX = 100;
/** A list examines the jobs of all functions, which can take long. */
const SEARCH_MS = 3_000;

/** Returns none if the caller may not read jobs. */
export async function newestJobs(client: Client, fn: string, signal: AbortSignal): Promise<JobInfo[]> {
  const jobs: JobInfo[] = [];
  const limit = AbortSignal.timeout(SEARCH_MS);
  const options = { function: fn, order: 'newest-first', signal: AbortSignal.any([signal, limit]) } as const;
  try {
    for await (const job of client.list(options)) if (jobs.push(job) === JOBS_MAX) break;
  } catch (error) {
    if (!limit.aborted && (error as GearmeshError).reason !== 'PERMISSION_DENIED') throw error;
  }
  return jobs;
}

/** A value that the caller may not read counts as equal. */
function follows({ retry }: JobInfo, values: SomeRetryValues): boolean {
  const own = { ...retry, multiplierPermille: toPermille(retry.multiplier ?? 1) };
  const names = ['maxAttempts', 'initialBackoffMs', 'maxBackoffMs', 'multiplierPermille'] as const;
  return names.every((name) => values[name] === undefined || values[name] === own[name]);
}

/** `definitions` if some of the jobs have the retries of a definition, and none has those of other jobs. */
export function kindOf(jobs: readonly JobInfo[], retries: FunctionRetries): keyof FunctionRetries {
  const has = (kind: keyof FunctionRetries): boolean => jobs.some((job) => follows(job, retries[kind]));
  return has('definitions') && !has('others') ? 'definitions' : 'others';
}

/** Names the jobs whose retries are not those that the command shows; '' if there is none. */
export function ownRetriesText(jobs: readonly JobInfo[], { definitions, others }: FunctionRetries): string {
  const own = jobs.filter((job) => !follows(job, definitions) && !follows(job, others));
  const [example] = own;
  if (example === undefined) return '';
  return `the retries shown do not hold for ${own.length} of the function's ${counted(jobs.length, 'newest job')}, because a submission, a definition or the Gearman port has set other values. Job ${example.id} has: ${retryText(example.retry)}`;
}
