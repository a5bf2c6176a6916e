import type { SubmitResult } from '../../../../cluster/node/contract/interface.js';
import { inDoubt } from '../../../../cluster/node/operations/in-doubt.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import type { JobSpec } from '../../../../cluster/state/types.js';
import { NO_BYTES } from '../../../../shared/base/bytes.js';
import { evictionHint } from '../../../../shared/common/eviction-text.js';
import { invalidResultText } from '../../../../shared/common/invalid-result.js';
import { errorJson } from '../../../../shared/model/json-shapes.js';
import { toJobError } from '../../common/convert/convert.js';
import { toRevision } from '../../common/convert/revision.js';
import { admitWait, type Call } from './call.js';
import { sendContent, withContent } from './content.js';
import { waitForEnd } from './job-end.js';
import { readSpec } from './job-fields.js';
import { throwWithOptionNames } from './options.js';
import { errorReply, type Headers, json, type Reply } from './responses.js';

const RUN_WAIT_MS_DEFAULT = 30_000;

function submitBody(call: Call, spec: JobSpec): Promise<SubmitResult> {
  const { exchange, api, namespace, options } = call;
  return withContent(call, async ({ bytes, blob }) => {
    // An id from before a long upload could be too old.
    const job = { ...spec, id: options.read('id') ?? api.newJobId(), payload: bytes, payloadBlob: blob };
    exchange.submittedId = job.id;
    const results = await exchange.step((step) =>
      api.submit(namespace, [job], { ...step, allOrNothing: false }),
    );
    const result = results[0]!;
    if (result.error !== null) throwWithOptionNames(result.error);
    exchange.submittedId = result.jobId;
    return result;
  });
}

/** `Location` is relative to the request, so that it is also right below the path of a proxy. */
function locationHeaders({ namespace, exchange }: Call, id: string): Headers {
  const [path = ''] = exchange.request.url!.split('?', 1);
  // A function name can contain slashes.
  const toRoot = '../'.repeat(path.slice('/v1/'.length).split('/').length - 1);
  const query = namespace === 'default' ? '' : `?namespace=${encodeURIComponent(namespace)}`;
  return { 'Gearmesh-Job': id, Location: `${toRoot}jobs/${id}${query}` };
}

export async function submit(call: Call): Promise<Reply> {
  const { jobId: id, state, disposition, revision } = await submitBody(call, readSpec(call, false));
  return json(201, { id, state, disposition, revision: toRevision(revision) }, locationHeaders(call, id));
}

export async function run(call: Call): Promise<Reply | null> {
  const spec = readSpec(call, true);
  const waitMs = admitWait(call, RUN_WAIT_MS_DEFAULT);
  const { jobId: id, disposition } = await submitBody(call, spec);
  const headers = { 'Gearmesh-Job': id };
  try {
    // This node has applied the submission, so a local read finds the job.
    const job = await waitForEnd(call, id, waitMs, 'eventual');
    const message = job && invalidResultText(id, job.resultContentType, job.result);
    if (job?.state === 'succeeded' && !message) {
      return await sendContent(
        call,
        { bytes: job.result, blob: job.resultBlob },
        job.resultContentType,
        headers,
      );
    }
    if (job !== null) {
      const error = message ? { code: 'INVALID_RESULT', message, details: NO_BYTES } : job.error;
      return json(422, { id, state: job.state, error: errorJson(toJobError(error, false), false) }, headers);
    }
  } catch (error) {
    if (!(error instanceof GearmeshError) || call.exchange.response.headersSent) throw error;
    if (error.code === 'NOT_FOUND' && disposition === 'coalesced' && spec.relations?.unique?.windowMs) {
      const message = `the submission joined job ${id}, which is no longer stored; no new job was created. To get its result, set keep to at least the window${evictionHint(error.message)}`;
      throw new GearmeshError('NOT_FOUND', { message });
    }
    // The job exists. An answer that invites a retry, or states that nothing was applied, would lead to a second job.
    if (!error.retryable) throw inDoubt(error);
  }
  return unfinished(call, id);
}

/** Clients take the body of each 2xx for the result. They and proxies repeat no 409 by themselves. */
function unfinished(call: Call, id: string): Reply {
  const { request } = call.exchange;
  const location = locationHeaders(call, id);
  const message = `job ${id} has not ended yet, and continues: wait for its result instead of submitting it again`;
  const reply = errorReply(
    request,
    new GearmeshError('OUTCOME_UNKNOWN', { message, outcome: 'UNKNOWN' }),
    id,
  );
  return { ...reply, headers: { ...reply.headers, ...location } };
}
