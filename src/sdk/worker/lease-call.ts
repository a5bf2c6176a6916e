import { doubledMs } from '../../shared/common/doubling.js';
import { GearmeshError } from '../../shared/model/errors.js';
import { delay } from '../client/connection/backoff.js';
import { type RetrySafety, unary } from '../client/connection/calls.js';
import type { Cursor } from '../client/connection/endpoints.js';
import { isRetryable } from '../client/connection/status.js';
import type { Method } from '../client/connection/stream.js';

/** Time after which a call that has no answer is repeated at the next node, milliseconds. It doubles with each timeout. */
const CALL_MS = 5_000;
/**
 * Longest time without progress in a call or transfer of an attempt, milliseconds. It is long because the failure would repeat the job.
 * Pings and reports of fitness detect a lost node much earlier.
 */
export const STALL_MS = 300_000;
/** Pause before that repetition, milliseconds. */
const PAUSE_MS = 100;

/** Lease of a running attempt. */
export interface Lease {
  readonly cursor: Cursor;
  readonly leaseToken: number;
  /** Aborted when the attempt has ended. */
  readonly ended: AbortSignal;
}

/**
 * Sends a call of an attempt, and tries other nodes for as long as its lease lasts. Rejects with a GearmeshError whose message
 * begins with `failure`.
 */
export async function callWithLease<Q, R>(
  { cursor, ended: signal }: Lease,
  method: Method<Q, R>,
  request: Q,
  retrySafety: RetrySafety,
  failure: string,
): Promise<R> {
  let outcome: GearmeshError['outcome'] = 'NOT_APPLIED';
  let timeoutMs = CALL_MS;
  while (!signal.aborted) {
    const { endpoint } = cursor;
    try {
      return await unary({ cursor, timeoutMs }, method, request, { signal }, retrySafety);
    } catch (thrown) {
      const error = thrown as GearmeshError;
      if (error.outcome === 'UNKNOWN') outcome = 'UNKNOWN';
      if (signal.aborted || error.reason === 'LEASE_LOST') break;
      if (!isRetryable(error) && error.code !== 'DEADLINE_EXCEEDED') {
        const options = { outcome, metadata: error.metadata, violations: error.violations };
        throw new GearmeshError(error.code, error.reason, `${failure}: ${error.message}`, options);
      }
      if (error.code === 'DEADLINE_EXCEEDED') timeoutMs = doubledMs(timeoutMs, 1, STALL_MS);
      cursor.failed(endpoint);
      await delay(PAUSE_MS, signal);
    }
  }
  const message = `${failure}: the lease of this attempt has ended`;
  throw new GearmeshError('FAILED_PRECONDITION', 'LEASE_LOST', message, { outcome });
}
