import { Job, JobView as ViewKind } from '../../../proto/gen/gearmesh/v1/common.js';
import {
  type CancelJobRequest,
  type CancelJobResponse,
  type DeleteJobRequest,
  type DeleteJobResponse,
  type GetJobRequest,
  JobOrder,
  type JobServiceService,
  type ListJobsRequest,
  type ListJobsResponse,
  type RetryJobRequest,
  type RetryJobResponse,
} from '../../../proto/gen/gearmesh/v1/job.js';
import type { ChangeResult } from '../../node/contract/interface.js';
import type { JobState } from '../../state/types.js';
import type { Handlers } from './add-service.js';
import type { Call } from './call.js';
import { fromState, toJob } from './convert.js';
import type { Deps } from './deps.js';
import { runJob, watchJob } from './follow.js';
import { rethrowForJob } from './job-steps.js';
import {
  DURATION_MS_MAX,
  JOBS_PAGE_DEFAULT,
  JOBS_PAGE_MAX,
  TEXT_BYTES_MAX,
  UNIQUE_KEY_BYTES_MAX,
} from './limits.js';
import { checkPageToken, fillPage, nextPageToken, readOptions } from './read-options.js';
import { toRevision } from './revision.js';
import { submitJob, submitJobs } from './submit.js';
import { submitStream } from './submit-stream.js';
import { Checker } from './validate.js';

export const jobHandlers: Handlers<typeof JobServiceService> = {
  submitJob,
  submitJobs,
  submitStream,
  runJob,
  watchJob,
  getJob,
  listJobs,
  cancelJob,
  retryJob,
  deleteJob,
};

export function checkView(checker: Checker, view: ViewKind): ViewKind {
  if (ViewKind[view] === undefined) checker.add('view', 'is not a known view');
  return view;
}

async function getJob(deps: Deps, request: GetJobRequest, call: Call): Promise<Job> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const id = checker.jobId('job_id', request.jobId);
  const view = checkView(checker, request.view);
  const read = readOptions(checker, request, call);
  checker.throwIfInvalid();
  return toJob(
    await deps.api.getJob(namespace, id, { ...read, withPlace: true }),
    view,
    deps.api.clusterName,
  );
}

/** Checks and converts a filter by states, without duplicates. Adds a violation for each unknown state. */
export function checkStates(checker: Checker, states: readonly number[]): JobState[] {
  const out = new Set<JobState>();
  states.forEach((state, i) => {
    const jobState = fromState(state);
    if (jobState === undefined) checker.add(`states[${i}]`, 'is not a state of a job');
    else out.add(jobState);
  });
  return [...out];
}

async function listJobs(deps: Deps, request: ListJobsRequest, call: Call): Promise<ListJobsResponse> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const fn = checker.optionalName('function', request.function);
  const states = checkStates(checker, request.states);
  const uniqueKey = checker.text('unique_key', request.uniqueKey, UNIQUE_KEY_BYTES_MAX);
  const key = request.key ? checker.optionalName('key', request.key) : undefined;
  const scheduleId = request.scheduleId ? checker.jobId('schedule_id', request.scheduleId) : undefined;
  const pageSize = checker.count('page_size', request.pageSize, 0, JOBS_PAGE_MAX) || JOBS_PAGE_DEFAULT;
  const view = checkView(checker, request.view);
  const read = readOptions(checker, request, call);
  if (JobOrder[request.order] === undefined) checker.add('order', 'is not a known order');
  const newestFirst = request.order === JobOrder.NEWEST_FIRST;
  const query: unknown[] = [
    'jobs',
    namespace,
    fn,
    [...states].sort(),
    uniqueKey,
    ...(newestFirst ? ['newest'] : []),
  ];
  // Without these filters, a token stays valid at nodes of earlier releases.
  if (key !== undefined || scheduleId !== undefined) query.push([key ?? '', scheduleId ?? '']);
  const after = checkPageToken(checker, query, request.pageToken);
  checker.throwIfInvalid();

  const page = await deps.api.listJobs(
    {
      namespace,
      function: fn,
      states,
      uniqueKey,
      key,
      scheduleId,
      pageSize,
      after,
      budget: deps.limits.listBudget,
      newestFirst,
    },
    read,
  );
  const [jobs, next] = fillPage(page.jobs, page.next, deps.limits.pageBytes, Job, (job) =>
    toJob(job, view, deps.api.clusterName),
  );
  return { jobs, nextPageToken: nextPageToken(query, next) };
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
    await deps.api
      .change('cancelJob', { namespace, id, reason, graceMs }, { signal: call.signal })
      .catch(rethrowForJob('cancel', id)),
  );
}

async function retryJob(deps: Deps, request: RetryJobRequest, call: Call): Promise<RetryJobResponse> {
  const { namespace, id } = checkJobName(request);
  return toChangeResponse(
    await deps.api
      .change('retryJob', { namespace, id }, { signal: call.signal })
      .catch(rethrowForJob('retry', id)),
  );
}

async function deleteJob(deps: Deps, request: DeleteJobRequest, call: Call): Promise<DeleteJobResponse> {
  const { namespace, id } = checkJobName(request);
  return toChangeResponse(
    await deps.api
      .change('deleteJob', { namespace, id }, { signal: call.signal })
      .catch(rethrowForJob('delete', id)),
  );
}
