import { Priority } from '../../../../../proto/gen/gearmesh/v1/common.js';
import type { UpdateJobRequest } from '../../../../../proto/gen/gearmesh/v1/job.js';
import type { CallOptions, ChangeResult, NodeApi } from '../../../../cluster/node/contract/interface.js';
import type { Checker } from '../checks/validate.js';
import { checkPriority } from '../checks/validate-job.js';
import { payloadTooLarge } from '../checks/validate-payload.js';
import { parseRevision } from '../convert/revision.js';
import { DELAY_MS_MAX } from '../limits.js';

/** Checks and applies the update of a waiting job, for gRPC and plain HTTP. */
export function updateJob(
  api: NodeApi,
  checker: Checker,
  request: UpdateJobRequest,
  call: CallOptions,
): Promise<ChangeResult> {
  const { priority, runAt, delay, payload, contentType } = request;
  const ifRevision = request.ifRevision === '' ? 0 : parseRevision(request.ifRevision);
  if (ifRevision === null) checker.add('if_revision', 'is not a revision returned by a server');
  const update = {
    namespace: checker.namespace('namespace', request.namespace),
    id: checker.jobId('job_id', request.jobId),
    ifRevision: ifRevision ?? 0,
    priority: priority === Priority.UNSPECIFIED ? undefined : checkPriority(checker, priority),
    runAtWall: runAt && checker.timestamp('run_at', runAt),
    delayMs: delay && checker.duration('delay', delay, 0, DELAY_MS_MAX, 0),
  };
  if (runAt !== undefined && delay !== undefined) checker.add('delay', 'cannot be combined with run_at');
  if (contentType !== undefined && payload === undefined) checker.add('content_type', 'requires payload');
  if ((update.priority ?? runAt ?? delay ?? payload) === undefined)
    checker.add('priority', 'is required if the update has no time and no payload');
  checker.optionalName('content_type', contentType ?? '');
  checker.throwIfInvalid();
  const tooLarge = payloadTooLarge('payload', payload?.length ?? 0, api.settings());
  if (tooLarge !== null) throw tooLarge;
  return payload === undefined
    ? api.change('updateJob', update, call)
    : api.change('updatePayload', { ...update, payload: { value: payload, contentType } }, call);
}
