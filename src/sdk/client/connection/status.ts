import { status as grpcStatus, type Metadata } from '@grpc/grpc-js';
import { BadRequest, ErrorInfo, RetryInfo } from '../../../../proto/gen/google/rpc/error_details.js';
import { Status } from '../../../../proto/gen/google/rpc/status.js';
import {
  type FieldViolation,
  GearmeshError,
  type Outcome,
  type Reason,
  type StatusCode,
} from '../../../shared/model/errors.js';

const DOMAIN = 'gearmesh';
export const TRAILER = 'grpc-status-details-bin';

/** End of a call as reported by grpc-js. A `ServiceError` has these fields too. */
export interface CallStatus {
  readonly code: number;
  readonly details: string;
  readonly metadata: Metadata;
}

/** Status codes that mean a lost connection if they arrive without error details from the server. */
const CONNECTION_LOST_CODES = new Set<number>([
  grpcStatus.UNAVAILABLE,
  grpcStatus.INTERNAL,
  grpcStatus.CANCELLED,
  grpcStatus.UNKNOWN,
]);

/**
 * Messages of grpc-js for a call that the server did not process because it was closing the connection. The second one occurs
 * if the request was still being written.
 */
const REFUSED = /^Stream refused by server$|^Write error: .*\bNGHTTP2_REFUSED_STREAM$/;
export const REFUSED_DETAILS = 'Stream refused by server';

/** Message of a node's gRPC library for a method that its release lacks. No handler has run. */
const NO_METHOD = 'The server does not implement the method';

/** Message of grpc-js for a request that exceeds the size limit of a proxy. A node never sends this status. */
const PROXY_LIMIT = 'Received HTTP status code 413';
/** Messages of grpc-js for a stream that a proxy ended after the response had begun. The second one occurs during a write. */
const PROXY_RESET = /^Received RST_STREAM with code 2\b|^Write error: .*\bNGHTTP2_INTERNAL_ERROR$/;
/** Message of grpc-js for a stream that was reset with ENHANCE_YOUR_CALM, possibly after the request was processed. */
const OVERLOAD_RESET = 'Bandwidth exhausted';

/** Reasons of temporary errors, which a retry at another node may avoid. */
const TEMPORARY_REASONS = new Set<Reason>([
  'NO_LEADER',
  'SHUTTING_DOWN',
  'OUTCOME_UNKNOWN',
  'CONNECTION_LOST',
]);

/** True if a retry may succeed. Whether a retry is safe depends on the call. */
export function isRetryable(error: GearmeshError): boolean {
  return TEMPORARY_REASONS.has(error.reason) || error.code === 'UNAVAILABLE';
}

/** True if the caller has no valid credential or lacks a permission. */
export function isAccessError(error: GearmeshError): boolean {
  return error.code === 'UNAUTHENTICATED' || error.code === 'PERMISSION_DENIED';
}

/**
 * Converts the final status of a failed call to an error. A proxy or a library can return any status after the node has applied
 * the call, so the outcome of a status without the node's `ErrorInfo` is unknown.
 */
export function errorOfCall(status: CallStatus): GearmeshError {
  const own = errorOfTrailer(status.metadata.get(TRAILER)[0]);
  if (own !== null && own.reason !== 'OTHER') return own;
  if (status.details.startsWith(PROXY_LIMIT)) {
    const message = `a proxy rejected the request as too large (HTTP status 413): remove its limit for request bodies, in nginx with "client_max_body_size 0"`;
    return new GearmeshError('RESOURCE_EXHAUSTED', 'PAYLOAD_TOO_LARGE', message, { outcome: 'UNKNOWN' });
  }
  const code = codeName(status.code);
  if (CONNECTION_LOST_CODES.has(status.code) || status.details.startsWith(OVERLOAD_RESET)) {
    const hint = PROXY_RESET.test(status.details)
      ? '; if a proxy is in between, it must not limit the size or duration of requests'
      : '';
    return new GearmeshError(
      'UNAVAILABLE',
      'CONNECTION_LOST',
      `the connection was lost: ${status.details}${hint}`,
      {
        outcome: REFUSED.test(status.details) ? 'NOT_APPLIED' : 'UNKNOWN',
      },
    );
  }
  const isMissing = code === 'UNIMPLEMENTED' && status.details.startsWith(NO_METHOD);
  return new GearmeshError(code, code === 'DEADLINE_EXCEEDED' ? 'TIMED_OUT' : 'OTHER', status.details, {
    ...own,
    outcome: isMissing ? 'NOT_APPLIED' : 'UNKNOWN',
  });
}

/** Returns the error for a stream that a node has ended before the end of a job that it follows. */
export function endedEarlyError(): GearmeshError {
  return new GearmeshError('UNAVAILABLE', 'CONNECTION_LOST', 'the stream ended before the job did', {
    outcome: 'UNKNOWN',
  });
}

/** Converts a `google.rpc.Status`, from the trailer of a call or from a single result. */
export function errorOfStatus(status: Status): GearmeshError {
  let reason: Reason = 'OTHER';
  let metadata: Record<string, string> = {};
  let violations: FieldViolation[] = [];
  let retryAfterMs: number | undefined;
  for (const any of status.details) {
    if (any.typeUrl.endsWith('/google.rpc.ErrorInfo')) {
      const info = ErrorInfo.decode(any.value);
      if (info.domain !== DOMAIN) continue;
      reason = info.reason;
      metadata = info.metadata;
    } else if (any.typeUrl.endsWith('/google.rpc.BadRequest')) {
      violations = BadRequest.decode(any.value).fieldViolations.map(({ field, description }) => ({
        field,
        description,
      }));
    } else if (any.typeUrl.endsWith('/google.rpc.RetryInfo')) {
      const delay = RetryInfo.decode(any.value).retryDelay;
      if (delay !== undefined) retryAfterMs = delay.seconds * 1_000 + delay.nanos / 1e6;
    }
  }
  const code = codeName(status.code);
  const outcome: Outcome = reason === 'OTHER' || metadata.outcome === 'UNKNOWN' ? 'UNKNOWN' : 'NOT_APPLIED';
  return new GearmeshError(code, reason, status.message, { outcome, metadata, violations, retryAfterMs });
}

function errorOfTrailer(trailer: unknown): GearmeshError | null {
  try {
    return trailer instanceof Uint8Array ? errorOfStatus(Status.decode(trailer)) : null;
  } catch {
    return null; // not a status of Gearmesh: the caller uses the status of the call
  }
}

function codeName(code: number): StatusCode {
  return (grpcStatus[code] as StatusCode | undefined) ?? 'UNKNOWN';
}
