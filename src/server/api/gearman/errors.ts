import { type ErrorCode, GearmeshError } from '../../../cluster/state/errors.js';
import { PACKET_TYPE, response } from './packets.js';
import { latin1 } from './text.js';

/** Codes of ERROR packets. */
export type WireCode =
  | 'ARGUMENT_TOO_LARGE'
  | 'INVALID_ARGUMENT'
  | 'INVALID_COMMAND'
  | 'INVALID_MAGIC'
  | 'INVALID_PACKET'
  | 'JOB_NOT_FOUND'
  | 'QUEUE_ERROR'
  | 'UNKNOWN_OPTION'
  | 'NO_LEADER'
  | 'OUTCOME_UNKNOWN'
  | 'SERVER_SHUTTING_DOWN'
  | 'UNAUTHENTICATED'
  | 'PERMISSION_DENIED'
  | 'UNKNOWN_ERROR';

const CODES: { readonly [code in ErrorCode]: WireCode } = {
  INVALID_FIELD: 'INVALID_ARGUMENT',
  PAYLOAD_TOO_LARGE: 'ARGUMENT_TOO_LARGE',
  LIMIT_REACHED: 'QUEUE_ERROR',
  NOT_FOUND: 'JOB_NOT_FOUND',
  ID_REUSED: 'UNKNOWN_ERROR',
  ID_TOO_OLD: 'OUTCOME_UNKNOWN',
  ID_IN_FUTURE: 'UNKNOWN_ERROR',
  LEASE_LOST: 'JOB_NOT_FOUND',
  SESSION_UNKNOWN: 'JOB_NOT_FOUND',
  WRONG_STATE: 'JOB_NOT_FOUND',
  NO_LEADER: 'NO_LEADER',
  OUTCOME_UNKNOWN: 'OUTCOME_UNKNOWN',
  SHUTTING_DOWN: 'SERVER_SHUTTING_DOWN',
  CANCELLED: 'NO_LEADER',
  UNAUTHENTICATED: 'UNAUTHENTICATED',
  PERMISSION_DENIED: 'PERMISSION_DENIED',
  INTERNAL: 'UNKNOWN_ERROR',
};

/** An error as clients get it: a code for programs and a text for people. */
export interface WireError {
  readonly code: WireCode;
  readonly text: string;
}

export function wireError(error: unknown): WireError {
  if (!(error instanceof GearmeshError))
    return { code: 'UNKNOWN_ERROR', text: 'internal error: a defect in Gearmesh' };
  // The packet has no field for the outcome, and the codes that invite a retry promise that nothing was applied.
  const isInDoubt = error.retryable && error.outcome === 'UNKNOWN';
  return { code: isInDoubt ? 'OUTCOME_UNKNOWN' : CODES[error.code], text: error.message };
}

export function errorPacket({ code, text }: WireError): Buffer {
  return response(PACKET_TYPE.ERROR, [code, text]);
}

/** Builds an error of the text protocol, with one character for each byte. */
export function errorLine(code: string, text: string): string {
  return `ERR ${code} ${latin1(text.replace(/\s+/g, '+'))}\r\n`;
}

/** True if the access checks have caused the error. */
export function isAccessError({ code }: WireError): boolean {
  return code === 'UNAUTHENTICATED' || code === 'PERMISSION_DENIED';
}

/** Converts an error to OUTCOME_UNKNOWN, for a client whose unanswered requests may still be applied. */
export function withUnknownOutcome({ code, text }: WireError): WireError {
  return { code: 'OUTCOME_UNKNOWN', text: `unanswered requests may have been applied; ${code}: ${text}` };
}
