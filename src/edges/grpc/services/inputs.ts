import {
  Input,
  type ListInputsRequest,
  type ListInputsResponse,
} from '../../../../proto/gen/gearmesh/v1/worker.js';
import type { CallOptions, NodeApi } from '../../../node/contract/interface.js';
import { GearmeshError } from '../../../state/errors.js';
import type { JobView } from '../../../state/types.js';
import { fillPage } from '../checks/read-options.js';
import type { Checker } from '../checks/validate.js';
import { STATES, toBlob, toJobError, toMetadata } from '../convert/convert.js';
import { parsePageToken, toPageToken } from '../convert/revision.js';

/** Reads a page of the inputs of a running job, for gRPC and plain HTTP. */
export async function listInputs(
  api: NodeApi,
  checker: Checker,
  request: ListInputsRequest,
  bytesMax: number,
  call: CallOptions,
): Promise<ListInputsResponse> {
  const token = checker.token('lease_token', request.leaseToken);
  const query = ['inputs', token];
  const position = /^(?:(\d{1,3})\/(\d{1,16}))?$/.exec(parsePageToken(query, request.pageToken) ?? '?');
  if (position === null) checker.add('page_token', 'is not a next_page_token of this lease');
  checker.throwIfInvalid();
  const [condition, after] = [Number(position![1] ?? 0), Number(position![2] ?? 0)];
  const page = await api.listInputs({ token, condition, after, step: request.step }, call);
  const [inputs, last] = fillPage(page.jobs, 0, bytesMax, Input, toInput);
  const next = last === 0 ? page.next : { condition, after: last };
  return {
    inputs,
    nextPageToken: toPageToken(query, next === null ? '' : `${next.condition}/${next.after}`),
  };
}

function toInput(job: JobView): Input {
  return {
    jobId: job.id,
    function: job.function,
    state: STATES[job.state],
    metadata: toMetadata(job.metadata),
    groupId: job.groupId ?? '',
    result: job.result,
    resultContentType: job.resultContentType,
    resultBlob: toBlob(job.resultBlob),
    error: toJobError(job.error, false),
  };
}

/** Reads an input that has a result. */
export async function findInput(
  api: NodeApi,
  token: number,
  jobId: string,
  call: CallOptions,
): Promise<JobView> {
  const [job] = (await api.listInputs({ token, jobId, condition: 0, after: 0 }, call)).jobs;
  if (job?.state === 'succeeded') return job;
  throw new GearmeshError('NOT_FOUND', { message: `job ${jobId} is not an input with a result` });
}
