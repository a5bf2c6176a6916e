import { JobOrder, JobServiceService, ListJobsRequest } from '../../../proto/gen/gearmesh/v1/job.js';
import { converted, fromJob, timestampMs } from '../../shared/model/jobs/convert.js';
import { checkOptions } from '../../shared/model/known-options.js';
import type { JobInfo } from '../../shared/model/types.js';
import { toFilter } from './administration/job-filter.js';
import { LIST_OPTIONS, type ListOptions } from './client-options.js';
import { type Calls, unary } from './connection/calls.js';
import { pages, toRead, toView } from './connection/reads.js';

/** See `Client.list`. */
export async function* listJobs(
  calls: Calls,
  namespace: string,
  options: ListOptions,
): AsyncGenerator<JobInfo, void, undefined> {
  checkOptions(options, LIST_OPTIONS);
  const request = ListJobsRequest.create({
    filter: converted(() => toFilter(options)),
    namespace,
    pageSize: options.pageSize ?? 0,
    view: toView(options),
    ...toRead(options),
    order: options.order === 'newest-first' ? JobOrder.NEWEST_FIRST : JobOrder.UNSPECIFIED,
  });
  const read = (pageToken: string) =>
    unary(calls, JobServiceService.listJobs, { ...request, pageToken }, options, 'read');
  for await (const page of pages(read)) {
    for (const job of page.jobs) yield fromJob(job);
    if (page.evictedUntil !== undefined) options.onEvicted?.(new Date(timestampMs(page.evictedUntil)));
  }
}
