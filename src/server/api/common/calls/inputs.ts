import {
  Input,
  type ListInputsRequest,
  type ListInputsResponse,
} from '../../../../../proto/gen/gearmesh/v1/worker.js';
import type { CallOptions, NodeApi } from '../../../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import type { JobView } from '../../../../cluster/state/types.js';
import { invalidResultText } from '../../../../shared/common/invalid-result.js';
import { fillPage } from '../checks/read-options.js';
import type { Checker } from '../checks/validate.js';
import { STATES, toBlob, toJobError, toMetadata } from '../convert/convert.js';
import { parsePageToken, toPageToken } from '../convert/revision.js';
import { type Loader, withBlobAlone, withContent } from '../whole-content.js';

const CALLS_MAX = 1_000;

/** Reads a page of the inputs of a running job, for gRPC and plain HTTP. With `loader`, each result is in its message. */
export async function listInputs(
  api: NodeApi,
  checker: Checker,
  request: ListInputsRequest,
  bytesMax: number,
  call: CallOptions,
  loader?: Loader,
): Promise<ListInputsResponse> {
  const token = checker.token('lease_token', request.leaseToken);
  const needsLoad = (job: JobView): boolean => loader !== undefined && job.resultBlob !== null;
  if (request.calls !== undefined) {
    const { steps } = request.calls;
    if (steps.length > CALLS_MAX) checker.add('calls.steps', `has more than ${CALLS_MAX} elements`);
    checker.throwIfInvalid();
    return { inputs: await childrenOf(api, token, steps, bytesMax, call, needsLoad), nextPageToken: '' };
  }
  const query = ['inputs', token];
  const position = /^(?:(\d{1,3})\/(\d{1,16}))?$/.exec(parsePageToken(query, request.pageToken) ?? '?');
  if (position === null) checker.add('page_token', 'is not a next_page_token of this lease');
  checker.throwIfInvalid();
  const [condition, after] = [Number(position![1] ?? 0), Number(position![2] ?? 0)];
  const page = await api.listInputs({ token, condition, after, step: request.step }, call);
  const [jobs, more] = withBlobAlone(page.jobs, 0, needsLoad);
  const [inputs, last] = fillPage(jobs, more, bytesMax, Input, toInput);
  if (jobs.some(needsLoad))
    inputs[0] = await withContent(loader!, call.room, Input, inputs[0]!, { result: jobs[0]!.resultBlob });
  const next = last === 0 ? page.next : { condition, after: last };
  return {
    inputs,
    nextPageToken: toPageToken(query, next === null ? '' : `${next.condition}/${next.after}`),
  };
}

/** Ends before the first step whose children cannot be read in full. A call for that step alone reports the reason. */
async function childrenOf(
  api: NodeApi,
  token: number,
  steps: readonly string[],
  bytesMax: number,
  call: CallOptions,
  needsLoad: (job: JobView) => boolean,
): Promise<Input[]> {
  const all: Input[] = [];
  let bytes = 0;
  for (const step of steps) {
    const page = await api
      .listInputs({ token, condition: 0, after: 0, step }, call)
      .catch((error: unknown) => {
        if (error instanceof GearmeshError && error.code === 'NOT_FOUND') return null;
        throw error;
      });
    if (page?.next !== null || all.length + page.jobs.length > CALLS_MAX || page.jobs.some(needsLoad)) break;
    const inputs = page.jobs.map(toInput);
    for (const input of inputs) bytes += Input.encode(input).finish().length;
    if (bytes > bytesMax) break;
    all.push(...inputs);
  }
  return all;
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

/** Throws WRONG_STATE for a job that has succeeded without a result that its worker could send. */
export function checkResult({ id, resultContentType, result }: JobView): void {
  const message = invalidResultText(id, resultContentType, result);
  if (message !== undefined) throw new GearmeshError('WRONG_STATE', { message });
}
