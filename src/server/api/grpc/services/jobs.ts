import { type Job, JobView as ViewKind } from '../../../../../proto/gen/gearmesh/v1/common.js';
import {
  type CancelJobRequest,
  type CancelJobResponse,
  type GetJobRequest,
  JobOrder,
  type JobServiceService,
  type ListJobsRequest,
  type ListJobsResponse,
  type RetryJobRequest,
  type RetryJobResponse,
} from '../../../../../proto/gen/gearmesh/v1/job.js';
import type { ChangeResult } from '../../../../cluster/node/contract/interface.js';
import { changeJobs } from '../../common/calls/change-jobs.js';
import { listFailures } from '../../common/calls/failures.js';
import { sendMessage, sendOrStart, signalJob } from '../../common/calls/journal.js';
import { updateJob } from '../../common/calls/update-job.js';
import { checkFilter, isEmpty, ownConditions } from '../../common/checks/job-filter.js';
import { checkPageToken, nextPageToken, readOptions } from '../../common/checks/read-options.js';
import { checkTemplate } from '../../common/checks/schedule-template.js';
import { Checker } from '../../common/checks/validate.js';
import { toJob } from '../../common/convert/convert.js';
import { toRevision } from '../../common/convert/revision.js';
import { toTimestamp } from '../../common/convert/time.js';
import type { Deps } from '../../common/deps.js';
import { DURATION_MS_MAX, JOBS_PAGE_DEFAULT, JOBS_PAGE_MAX, TEXT_BYTES_MAX } from '../../common/limits.js';
import type { Handlers } from '../transport/add-service.js';
import type { Call } from '../transport/call.js';
import { listEnds, watchEnds } from './feed.js';
import { runJob, watchJob } from './follow.js';
import { importJobs } from './import.js';
import { checkView, fillJobs, withBlobs } from './job-pages.js';
import { submitJob, submitJobs } from './submit.js';
import { submitStream } from './submit-stream.js';

export const jobHandlers: Handlers<typeof JobServiceService> = {
  submitJob,
  submitJobs,
  importJobs,
  submitStream,
  runJob,
  watchJob,
  getJob,
  listJobs,
  listEnds,
  watchEnds,
  cancelJob,
  sendMessage: ({ api }, request, { signal }) => sendMessage(api, new Checker(), request, { signal }),
  sendOrStart({ api }, request, { signal }) {
    const checker = new Checker();
    const job = checkTemplate(checker, { api }, request.job, 'a message');
    return sendOrStart(api, checker, request, job, { signal });
  },
  signalJob: ({ api }, request, { signal }) => signalJob(api, new Checker(), request, { signal }),
  retryJob: changeById('retryJob'),
  deleteJob: changeById('deleteJob'),
  acknowledgeJob: changeById('acknowledgeJob'),
  updateJob: async ({ api }, request, { signal }) =>
    toChangeResponse(await updateJob(api, new Checker(), request, { signal })),
  listFailures,
  changeJobs: ({ api }, request, { signal }) => changeJobs(api, new Checker(), request, { signal }),
};

async function getJob(deps: Deps, request: GetJobRequest, call: Call): Promise<Job> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const id = checker.jobId('job_id', request.jobId);
  const view = checkView(checker, request.view);
  const read = readOptions(checker, request, call);
  checker.throwIfInvalid();
  const acceptsStates = view !== ViewKind.FULL;
  const job = await deps.api.getJob(namespace, id, { ...read, withPlace: true, acceptsStates });
  const message = toJob(job, view, deps.api.clusterName);
  return acceptsStates ? message : withBlobs(call, job, message);
}

async function listJobs(deps: Deps, request: ListJobsRequest, call: Call): Promise<ListJobsResponse> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const own = ownConditions(request);
  const filtered = request.filter !== undefined;
  if (filtered && !isEmpty(own)) checker.add('filter', 'cannot be combined with the other filters');
  const filter = checkFilter(checker, namespace, filtered ? 'filter' : '', request.filter ?? own);
  const pageSize = checker.count('page_size', request.pageSize, 0, JOBS_PAGE_MAX) || JOBS_PAGE_DEFAULT;
  const view = checkView(checker, request.view);
  const read = readOptions(checker, request, call);
  if (JobOrder[request.order] === undefined) checker.add('order', 'is not a known order');
  const newestFirst = request.order === JobOrder.NEWEST_FIRST;
  const { function: fn, states, uniqueKey, key, scheduleId } = filter;
  const query: unknown[] = ['jobs', namespace, fn, states, uniqueKey, ...(newestFirst ? ['newest'] : [])];
  if (key !== undefined || scheduleId !== undefined) query.push([key ?? '', scheduleId ?? '']);
  if (filtered) query.push(filter);
  const after = checkPageToken(checker, query, request.pageToken);
  checker.throwIfInvalid();

  const budget = deps.limits.listBudget;
  const page = await deps.api.listJobs(
    { ...filter, pageSize, after, budget, newestFirst },
    { ...read, acceptsStates: view !== ViewKind.FULL },
  );
  const [jobs, next] = await fillJobs(deps, call, page, view);
  const evictedUntil = next === 0 && page.evictedWall ? toTimestamp(page.evictedWall) : undefined;
  return { jobs, nextPageToken: nextPageToken(query, next), filtered, evictedUntil };
}

function toChangeResponse(result: ChangeResult): { revision: string } {
  return { revision: toRevision(result.revision) };
}

function checkJobName(
  request: { readonly namespace: string; readonly jobId: string },
  checker = new Checker(),
) {
  const namespace = checker.namespace('namespace', request.namespace);
  const id = checker.jobId('job_id', request.jobId);
  checker.throwIfInvalid();
  return { namespace, id };
}

async function cancelJob(deps: Deps, request: CancelJobRequest, call: Call): Promise<CancelJobResponse> {
  const checker = new Checker();
  const reason = checker.text('reason', request.reason, TEXT_BYTES_MAX);
  const defaultMs = deps.api.settings().cancelGraceMs;
  const graceMs = checker.duration('grace', request.grace, 0, DURATION_MS_MAX, defaultMs);
  const { namespace, id } = checkJobName(request, checker);
  return toChangeResponse(
    await deps.api.change('cancelJob', { namespace, id, reason, graceMs }, { signal: call.signal }),
  );
}

/** Returns the handler of a change that needs only the id of its job. */
function changeById(name: 'retryJob' | 'deleteJob' | 'acknowledgeJob') {
  return async ({ api }: Deps, request: RetryJobRequest, { signal }: Call): Promise<RetryJobResponse> =>
    toChangeResponse(await api.change(name, checkJobName(request), { signal }));
}
