import { JobState as ProtoState } from '../../../../../proto/gen/gearmesh/v1/common.js';
import {
  Disposition,
  type JobSpec as ProtoSpec,
  type SubmitJobRequest,
  type SubmitJobsRequest,
  type SubmitJobsResponse,
  type SubmitResult,
} from '../../../../../proto/gen/gearmesh/v1/job.js';
import type { SubmitResult as NodeResult } from '../../../../cluster/node/contract/interface.js';
import type { GearmeshError } from '../../../../cluster/state/errors.js';
import type { JobSpec } from '../../../../cluster/state/types.js';
import { Checker } from '../../common/checks/validate.js';
import { checkJobSpec, specTooLarge } from '../../common/checks/validate-job.js';
import { DISPOSITIONS, STATES } from '../../common/convert/convert.js';
import { toRevision } from '../../common/convert/revision.js';
import { toTimestamp } from '../../common/convert/time.js';
import type { Deps } from '../../common/deps.js';
import { toItemStatus } from '../../common/errors.js';
import type { Call } from '../transport/call.js';

export async function submitJob(deps: Deps, request: SubmitJobRequest, call: Call): Promise<SubmitResult> {
  const { result } = await submitOne(deps, request, false, call);
  return { ...toResult(deps, result), serverTime: toTimestamp(deps.api.wallMs()) };
}

/** Submits the job of a request. Throws if the job is rejected. */
export async function submitOne(
  deps: Deps,
  request: SubmitJobRequest,
  foreground: boolean,
  call: Call,
): Promise<{ readonly namespace: string; readonly result: NodeResult }> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  if (request.job === undefined) {
    checker.add('job', 'is required');
    throw checker.takeError();
  }
  const settings = deps.api.settings();
  checker.within('job');
  const spec = checkJobSpec(checker, deps.api, settings, request.job, foreground);
  checker.throwIfInvalid();
  const tooLarge = specTooLarge('job', request.job, settings);
  if (tooLarge !== null) throw tooLarge;
  const [result] = await deps.api.submit(namespace, [spec!], { allOrNothing: false, signal: call.signal });
  if (result!.error !== null) throw result!.error;
  return { namespace, result: result! };
}

export async function submitJobs(
  deps: Deps,
  request: SubmitJobsRequest,
  call: Call,
): Promise<SubmitJobsResponse> {
  const results = await submitMany(deps, request, call.signal);
  return { results, serverTime: toTimestamp(deps.api.wallMs()) };
}

/**
 * Submits jobs of one namespace in one call. An invalid job gets an error as its result, and the others are submitted. With
 * `allOrNothing`, an invalid job rejects the whole call. `onFollowed` is called for each accepted job with a number in `follow`.
 */
export async function submitMany(
  deps: Deps,
  request: {
    readonly namespace: string;
    readonly jobs: readonly ProtoSpec[];
    readonly allOrNothing: boolean;
    readonly follow?: readonly number[];
  },
  signal: AbortSignal,
  onFollowed?: (number: number, namespace: string, result: NodeResult) => void,
): Promise<SubmitResult[]> {
  const { jobs, allOrNothing, follow = [] } = request;
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  if (jobs.length === 0) checker.add('jobs', 'is required');
  const maxJobs = deps.limits.jobsPerCallMax;
  if (jobs.length > maxJobs) checker.add('jobs', `has ${jobs.length} elements, the limit is ${maxJobs}`);
  if (follow.length > 0 && follow.length !== jobs.length)
    checker.add('follow', 'must be empty or have one number for each job');
  checker.throwIfInvalid();

  const { valid, rejected } = checkAll(deps, checker, jobs, allOrNothing, follow);
  const submitted =
    valid.length === 0 ? [] : await deps.api.submit(namespace, valid, { allOrNothing, signal });
  let next = 0;
  return jobs.map((_, i) => {
    const error = rejected?.get(i);
    if (error !== undefined) return rejectedResult(deps, error);
    const result = submitted[next++]!;
    if (i < follow.length && follow[i] !== 0 && result.error === null)
      onFollowed?.(follow[i]!, namespace, result);
    return toResult(deps, result);
  });
}

/**
 * Checks all jobs. In the result, `rejected` holds the error of each invalid job under its position, or is null if all jobs are
 * valid. With `allOrNothing`, the function throws if a job is invalid.
 */
export function checkAll(
  deps: Deps,
  checker: Checker,
  jobs: readonly ProtoSpec[],
  allOrNothing: boolean,
  follow: readonly number[],
): { valid: JobSpec[]; rejected: Map<number, GearmeshError> | null } {
  const settings = deps.api.settings();
  const valid: JobSpec[] = [];
  let rejected: Map<number, GearmeshError> | null = null;
  for (let i = 0; i < jobs.length; i++) {
    const job = jobs[i]!;
    const isFollowed = i < follow.length && follow[i] !== 0;
    // The errors of a followed job name its fields as those of RunJob do.
    if (isFollowed) checker.within('job');
    else checker.within('jobs', i);
    const spec = checkJobSpec(checker, deps.api, settings, job, isFollowed);
    let error: GearmeshError | null = null;
    if (job.payload.length > settings.payloadBytesMax || job.payloadBlob !== undefined) {
      error = specTooLarge(isFollowed ? 'job' : `jobs[${i}]`, job, settings);
    }
    if (allOrNothing) {
      if (error !== null) throw error;
      if (spec !== null) valid.push(spec);
      continue;
    }
    error = (spec === null ? checker.takeError() : null) ?? error;
    if (error === null) {
      valid.push(spec!);
    } else {
      rejected ??= new Map();
      rejected.set(i, error);
    }
  }
  checker.throwIfInvalid();
  return { valid, rejected };
}

function toResult(deps: Deps, result: NodeResult): SubmitResult {
  if (result.error !== null) return rejectedResult(deps, result.error);
  return {
    jobId: result.jobId,
    disposition: DISPOSITIONS[result.disposition],
    state: STATES[result.state],
    revision: toRevision(result.revision),
    serverTime: undefined,
    error: undefined,
  };
}

function rejectedResult(deps: Deps, error: GearmeshError): SubmitResult {
  return {
    jobId: '',
    disposition: Disposition.UNSPECIFIED,
    state: ProtoState.UNSPECIFIED,
    revision: '',
    serverTime: undefined,
    error: toItemStatus(deps, error),
  };
}
