import type { JobPage as JobListing, JobQuery } from './interface.js';
import { JOBS_PER_PAGE } from './jobs/fields.js';
import { recordIn } from './jobs/record.js';
import type { State } from './state.js';
import { JOB_STATES, type JobView } from './types.js';
import { jobView, matches } from './views.js';

/**
 * Lists jobs from the newest to the oldest. The list starts below the seq `query.after`, or at the newest job if that is 0. A
 * page of jobs that is on disk is loaded only if it has a job in one of the requested states.
 */
export function newestJobs(state: State, query: JobQuery): JobListing {
  const { jobs: table } = state;
  const jobs: JobView[] = [];
  let mask = 0;
  for (const wanted of query.states) mask |= 1 << JOB_STATES.indexOf(wanted);
  let { budget } = query;
  let before = query.after === 0 ? Number.MAX_SAFE_INTEGER : query.after;
  // Starts at the last page whose first job precedes `before`.
  for (let at = table.indexFrom(Math.ceil(before / JOBS_PER_PAGE)) - 1; at >= 0; at--) {
    const page = table.peek(table.pageNumbers[at]!);
    if (page === null) continue;
    const canSkip = page.spilledTo !== null && mask !== 0 && (mask & page.statesOnDisk) === 0;
    if (canSkip) {
      before = page.first;
      budget -= page.count;
      if (budget <= 0) return { jobs, next: before };
      continue;
    }
    table.ensureLoaded(page);
    for (let seq = Math.min(before, page.first + JOBS_PER_PAGE) - 1; seq >= page.first; seq--) {
      before = seq;
      const job = recordIn(state, page, seq);
      if (job === null) continue;
      if (matches(query, mask, job)) jobs.push(jobView(state, seq)!);
      if (--budget <= 0 || jobs.length >= query.pageSize) return { jobs, next: before };
    }
  }
  return { jobs, next: 0 };
}
