import { counted } from '../../../shared/base/text/phrases.js';
import type { ReportedOutcome } from '../../state/encoding/batch-outcome.js';
import { GearmeshError } from '../../state/errors.js';
import type { Core } from '../../state/interface.js';
import { type Limit, limitReached, tooLarge } from '../../state/limits.js';
import type { CommandResult, Refusal } from '../../state/types.js';

/** Returns the error for a command that the state machine rejected. */
export function refusalError(refusal: Refusal, limit: string, limitValue: number): GearmeshError {
  if (refusal === 'LIMIT_REACHED' || refusal === 'RESULT_OVER_QUOTA')
    return limitReached(limit as Limit, limitValue);
  if (limit === 'turn') {
    const message = `the next job of the import has the position ${limitValue}`;
    return new GearmeshError('WRONG_STATE', { message, metadata: { next: String(limitValue) } });
  }
  if (limit === 'unique')
    return new GearmeshError('WRONG_STATE', { message: 'unique_key: an unfinished job has this key' });
  if (refusal === 'BLOB_UNCOUNTED') {
    return new GearmeshError('NOT_FOUND', {
      message: 'the payload or result is no longer stored on a majority of the nodes: send it again',
      metadata: { reason: refusal },
    });
  }
  // The job id is older than the dedupe window: an earlier submission with it may have been accepted.
  if (refusal === 'ID_TOO_OLD') return new GearmeshError(refusal, { outcome: 'UNKNOWN' });
  return new GearmeshError(refusal);
}

/**
 * Rewrites the error of a call on a queue so that its message names the function. Errors other than NOT_FOUND and WRONG_STATE
 * stay unchanged.
 */
export function queueError(error: GearmeshError, fn: string, answer?: CommandResult): GearmeshError {
  const { code, outcome } = error;
  if (code === 'NOT_FOUND') return new GearmeshError(code, { message: `function ${fn} not found`, outcome });
  if (code !== 'WRONG_STATE') return error;
  const message =
    answer?.limit === 'namespace'
      ? `all queues of the namespace are paused, so ${fn} stays paused: run "gearmesh queues resume --all", after pausing by name the queues that must not start`
      : answer?.limit === 'failures'
        ? `the function ${fn} has ${counted(answer.value, 'unacknowledged failed job')}: retry, acknowledge or delete its failed jobs first`
        : `the function ${fn} has workers or unfinished jobs: stop its workers and purge its jobs first, and let the parents of its jobs end`;
  return new GearmeshError(code, { message, outcome });
}

/** As `refusalError`, for an outcome or another call on a lease. LIMIT_REACHED always concerns the result of the outcome. */
export function leaseError(refusal: Refusal, outcome: ReportedOutcome, core: Core): GearmeshError {
  const { settings } = core;
  if (refusal === 'NOT_FOUND') return new GearmeshError('LEASE_LOST');
  if (refusal === 'RESULT_OVER_QUOTA') {
    const { namespace } = core.lease(outcome.token)!;
    return refusalError(refusal, `quota/bytes/${namespace}`, core.inspector.quotaOf(namespace).bytes);
  }
  if (refusal !== 'LIMIT_REACHED') return refusalError(refusal, '', 0);
  const blob = outcome.kind === 'complete' ? outcome.resultBlob : null;
  const limit = blob === null ? 'payloadBytesMax' : 'blobBytesMax';
  const most = settings[limit];
  if (blob !== null && blob.size <= most) {
    return limitReached('blobsTotalBytesMax', settings.blobsTotalBytesMax);
  }
  return tooLarge(limit, most, `the result is larger than the limit, ${most} bytes`, 'result');
}
