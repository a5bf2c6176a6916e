/** The jobs for which a leased job has waited. */
import { Input } from '../../../../../proto/gen/gearmesh/v1/worker.js';
import { nextTurn } from '../../../../shared/base/time/clock.js';
import { fromJobError, fromState } from '../../../../shared/model/jobs/convert.js';
import { inputJson } from '../../../../shared/model/json-shapes.js';
import { checkResult, findInput, listInputs as listPage } from '../../common/calls/inputs.js';
import { DEFAULT_API_LIMITS, JOBS_PAGE_MAX } from '../../common/limits.js';
import type { Call } from './call.js';
import { sendContent } from './content.js';
import { leasedJob, readToken } from './leases.js';
import { json, type Reply } from './responses.js';

/** Each condition takes at least one read, and a job has up to 100. */
const READS_MAX = 200;

function toInputJson(input: Input): object {
  const { resultBlob, result, metadata } = input;
  const info = {
    ...input,
    step: metadata.step ?? input.function,
    state: fromState(input.state),
    error: fromJobError(input.error),
    contentType: input.resultContentType,
    size: resultBlob?.size ?? result.length,
  };
  return inputJson(info, resultBlob === undefined ? result : undefined);
}

/** Joins the pages of gRPC, so that few workers need more than one call. */
export async function listInputs(call: Call): Promise<Reply> {
  const { exchange, api, options } = call;
  let pageToken = options.read('page') ?? '';
  const leaseToken = readToken(call);
  await leasedJob(call, leaseToken, 'eventual');
  const inputs: object[] = [];
  let bytesLeft = DEFAULT_API_LIMITS.pageBytes;
  for (let reads = 1; ; reads++) {
    const request = { leaseToken, pageToken, step: options.read('step') };
    const page = await exchange.step((step) => listPage(api, options, request, bytesLeft, step));
    for (const input of page.inputs) {
      inputs.push(toInputJson(input));
      bytesLeft -= Input.encode(input).finish().length;
    }
    pageToken = page.nextPageToken;
    if (pageToken === '' || bytesLeft <= 0 || inputs.length >= JOBS_PAGE_MAX || reads === READS_MAX)
      return json(200, { inputs, next: pageToken || null });
    await nextTurn(exchange.clock);
  }
}

export async function getInput(call: Call): Promise<Reply | null> {
  const { exchange, api, options } = call;
  const jobId = options.jobId('job', options.read('job') ?? '');
  const token = readToken(call);
  await leasedJob(call, token, 'eventual');
  const input = await exchange.step((step) => findInput(api, token, jobId, step));
  checkResult(input);
  return sendContent(call, { bytes: input.result, blob: input.resultBlob }, input.resultContentType, {});
}
