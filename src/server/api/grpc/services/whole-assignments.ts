/** Assignments for a worker that does not download. */
import { Assignment as AssignmentMessage } from '../../../../../proto/gen/gearmesh/v1/worker.js';
import type { Assignment, NodeApi } from '../../../../cluster/node/contract/interface.js';
import type { Outcome } from '../../../../cluster/state/types.js';
import { NO_BYTES } from '../../../../shared/base/bytes.js';
import { releaseAll } from '../../common/calls/job-steps.js';
import { publicError } from '../../common/errors.js';
import { CONTENT_BYTES_MAX, detached, readWhole, tooLargeForMessage } from '../../common/whole-content.js';

interface WholeAssignment {
  /** Size of the message with its payload. */
  readonly bytes: number;
  /** Resolves with null if the payload cannot be sent. The lease has then been given up. */
  load(signal: AbortSignal): Promise<AssignmentMessage | null>;
}

/** Call this in the turn of the assignment. `bytesMax`: the size that the worker accepts, if it is more than the usual one. */
export function wholeAssignment(
  api: NodeApi,
  assignment: Assignment,
  converted: AssignmentMessage,
  bytesMax = 0,
): WholeAssignment {
  const [message, usedBytes] = detached(AssignmentMessage, converted);
  const blob = assignment.job.payloadBlob;
  if (blob === null) return { bytes: usedBytes, load: async () => message };
  const fits = usedBytes + blob.size <= Math.max(bytesMax, CONTENT_BYTES_MAX);
  return {
    bytes: fits ? usedBytes + blob.size : 0,
    async load(signal) {
      try {
        if (!fits) throw tooLargeForMessage('the payload', blob);
        return { ...message, payload: await readWhole(api, blob, signal), payloadBlob: undefined };
      } catch (error) {
        await giveUp(api, assignment, error);
        return null;
      }
    },
  };
}

/** A lasting error fails the attempt, because a released job would return at once. Another worker may get the next attempt. */
async function giveUp(api: NodeApi, assignment: Assignment, thrown: unknown): Promise<void> {
  const { code, message } = publicError(thrown);
  if (code !== 'PAYLOAD_TOO_LARGE' && code !== 'NOT_FOUND') return releaseAll(api, [assignment]);
  const { token, job } = assignment;
  const error = { code, message, details: NO_BYTES };
  const outcome: Outcome = {
    kind: 'fail',
    seq: 0,
    token,
    error,
    retryable: true,
    retryAfterMs: 0,
    dataCount: 0,
  };
  // If that fails, the lease expires.
  await api.settle(job.namespace, job.id, outcome, {}).catch(() => {});
}
