import { JobView } from '../../../../proto/gen/gearmesh/v1/common.js';
import { fromJob } from '../../../client/convert.js';
import { jobJson } from '../../../client/json-shapes.js';
import type { JobReadOptions, PlacedJob } from '../../../node/contract/interface.js';
import { GearmeshError } from '../../../state/errors.js';
import { toJob } from '../../grpc/convert.js';
import { rethrowForJob } from '../../grpc/job-steps.js';
import { DURATION_MS_MAX } from '../../grpc/limits.js';
import { toRevision } from '../../grpc/revision.js';
import { admitWait, type Call } from './call.js';
import { readMessage, sendContent } from './content.js';
import { waitForEnd } from './job-end.js';
import { json, type Reply } from './responses.js';

/** Returns the job at its end, or after the option `wait` at the latest. */
async function readJob(call: Call, read: Partial<JobReadOptions>): Promise<PlacedJob> {
  const { exchange, api, namespace, target } = call;
  const waitMs = admitWait(call, 0);
  const ended = waitMs === 0 ? null : await waitForEnd(call, target, waitMs, 'linearizable');
  return (
    ended ??
    exchange.step((step) =>
      api.getJob(namespace, target, { ...step, consistency: 'linearizable', minRevision: 0, ...read }),
    )
  );
}

/** The job passes through the conversions of gRPC and SDK, so that its JSON is that of the command line. */
export async function getJob(call: Call): Promise<Reply> {
  const job = toJob(await readJob(call, { withPlace: true }), JobView.BASIC, call.api.clusterName);
  return json(200, jobJson(fromJob(job), false));
}

export async function getPayload(call: Call): Promise<Reply | null> {
  const job = await readJob(call, { payloadOnly: true });
  return sendContent(call, { bytes: job.payload, blob: job.payloadBlob }, job.contentType, {});
}

export async function getResult(call: Call): Promise<Reply | null> {
  const job = await readJob(call, {});
  if (job.state !== 'succeeded') {
    throw new GearmeshError('WRONG_STATE', {
      message: `job ${job.id} has no result: its state is ${job.state}`,
    });
  }
  return sendContent(call, { bytes: job.result, blob: job.resultBlob }, job.resultContentType, {});
}

export async function cancel(call: Call): Promise<Reply> {
  const { exchange, api, options, namespace, target } = call;
  const graceMs = options.readMs('grace', 0, DURATION_MS_MAX, api.settings().cancelGraceMs);
  const reason = await readMessage(call);
  const { revision } = await exchange
    .step((step) => api.change('cancelJob', { namespace, id: target, reason, graceMs }, step))
    .catch(rethrowForJob('cancel', target));
  return json(200, { revision: toRevision(revision) });
}

export async function retry({ exchange, api, namespace, target }: Call): Promise<Reply> {
  const { revision } = await exchange
    .step((step) => api.change('retryJob', { namespace, id: target }, step))
    .catch(rethrowForJob('retry', target));
  return json(200, { revision: toRevision(revision) });
}
