import { JobView, Priority } from '../../../../../proto/gen/gearmesh/v1/common.js';
import type { UpdateJobRequest } from '../../../../../proto/gen/gearmesh/v1/job.js';
import type { JobReadOptions, PlacedJob } from '../../../../cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { fromJob } from '../../../../shared/model/jobs/convert.js';
import { jobJson } from '../../../../shared/model/json-shapes.js';
import { checkResult } from '../../common/calls/inputs.js';
import { updateJob } from '../../common/calls/update-job.js';
import { invalid } from '../../common/checks/validate.js';
import { toJob } from '../../common/convert/convert.js';
import { DURATION_MS_MAX } from '../../common/limits.js';
import { admitWait, type Call, contentTypeOf, type Handler, LATEST } from './call.js';
import { readInline, readMessage, sendContent } from './content.js';
import { waitForEnd } from './job-end.js';
import { PRIORITIES } from './job-fields.js';
import { changed, json, type Reply } from './responses.js';

/** Returns the job at its end, or after the option `wait` at the latest. `needsAllBytes`: more than the result is used. */
async function readJob(call: Call, read: Partial<JobReadOptions>, needsAllBytes = false): Promise<PlacedJob> {
  const { exchange, api, namespace, target } = call;
  const waitMs = admitWait(call, 0);
  const ended = waitMs === 0 ? null : await waitForEnd(call, target, waitMs, 'linearizable');
  if (ended !== null && !needsAllBytes) return ended;
  return exchange.step((step) => api.getJob(namespace, target, { ...step, ...LATEST, ...read }));
}

export function readView({ options }: Call): JobView {
  return options.readChoice('view', { basic: JobView.BASIC, full: JobView.FULL }) ?? JobView.BASIC;
}

/** The job passes through the conversions of gRPC and SDK, so that its JSON is that of the command line. */
export function toJobJson({ api }: Call, job: PlacedJob, view: JobView): object {
  return jobJson(fromJob(toJob(job, view, api.clusterName)), view === JobView.FULL);
}

export async function getJob(call: Call): Promise<Reply> {
  const view = readView(call);
  const isFull = view === JobView.FULL;
  const job = await readJob(call, { withPlace: true, acceptsStates: !isFull }, isFull);
  return json(200, toJobJson(call, job, view));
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
  checkResult(job);
  return sendContent(call, { bytes: job.result, blob: job.resultBlob }, job.resultContentType, {});
}

export async function cancel(call: Call): Promise<Reply> {
  const { exchange, api, options, namespace, target } = call;
  const graceMs = options.readMs('grace', 0, DURATION_MS_MAX, api.settings().cancelGraceMs);
  const reason = await readMessage(call);
  const cancelled = exchange.step((step) =>
    api.change('cancelJob', { namespace, id: target, reason, graceMs }, step),
  );
  return changed(await cancelled);
}

/** Returns the handler of a change that needs only the id of its job. */
export function changeJob(action: 'retry' | 'delete' | 'acknowledge'): Handler {
  return async ({ exchange, api, namespace, target }) => {
    const change = exchange.step((step) => api.change(`${action}Job`, { namespace, id: target }, step));
    return changed(await change);
  };
}

export const UPDATE_OPTIONS = ['priority', 'delay', 'at', 'if-revision'];

function readUpdate({ options, namespace, target }: Call): UpdateJobRequest {
  return {
    namespace,
    jobId: target,
    priority: options.readChoice('priority', PRIORITIES) ?? Priority.UNSPECIFIED,
    runAt: options.readTime('at'),
    delay: options.readDuration('delay'),
    ifRevision: options.read('if-revision') ?? '',
  };
}

async function applyUpdate({ exchange, api, options }: Call, request: UpdateJobRequest): Promise<Reply> {
  options.throwIfInvalid();
  return changed(await exchange.step((step) => updateJob(api, options, request, step)));
}

export function update(call: Call): Promise<Reply> {
  return applyUpdate(call, readUpdate(call));
}

export async function setPayload(call: Call): Promise<Reply> {
  const request = readUpdate(call);
  const payload = await readInline(call, call.api.settings().payloadBytesMax, 'a changed payload');
  if (payload.length === 0) throw invalid('body', 'must be the new payload, and not empty');
  return applyUpdate(call, {
    ...request,
    payload,
    contentType: contentTypeOf(call),
  });
}
