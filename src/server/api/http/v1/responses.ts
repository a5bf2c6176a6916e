import type { IncomingMessage, ServerResponse } from 'node:http';
import type { ChangeResult } from '../../../../cluster/node/contract/interface.js';
import type { ErrorCode } from '../../../../cluster/state/errors.js';
import { toRevision } from '../../common/convert/revision.js';
import { publicError } from '../../common/errors.js';
import { challenge } from '../request-access.js';

export type Headers = Readonly<Record<string, string>>;

export interface Reply {
  readonly status: number;
  readonly headers: Headers;
  readonly body: Uint8Array | string;
}

/** 503 means that the call was not applied, so proxies and `curl --retry` may repeat it. */
const STATUS: { readonly [code in ErrorCode]: number } = {
  INVALID_FIELD: 400,
  UNAUTHENTICATED: 401,
  PERMISSION_DENIED: 403,
  NOT_FOUND: 404,
  OUTCOME_UNKNOWN: 409,
  WRONG_STATE: 409,
  LEASE_LOST: 409,
  SESSION_UNKNOWN: 409,
  ID_REUSED: 409,
  ID_TOO_OLD: 409,
  ID_IN_FUTURE: 409,
  PAYLOAD_TOO_LARGE: 413,
  LIMIT_REACHED: 429,
  CANCELLED: 499,
  INTERNAL: 500,
  NO_LEADER: 503,
  SHUTTING_DOWN: 503,
};

/** Answers contain data of users and share their origin with the dashboard. No browser may run or embed them. */
const COMMON_HEADERS: Headers = {
  'Cache-Control': 'no-store',
  'Content-Security-Policy': "sandbox; default-src 'none'",
  'Cross-Origin-Resource-Policy': 'same-origin',
  'X-Content-Type-Options': 'nosniff',
};

const MEDIA_TYPE = /^[\w.+-]+\/[\w.+-]+(?: *;[ -~]*)?$/;
const FIELDS_MAX = 20;

export function writeHead(response: ServerResponse, status: number, headers: Headers, size: number): void {
  const length = status === 204 ? {} : { 'Content-Length': size };
  response.writeHead(status, { ...COMMON_HEADERS, ...headers, ...length });
}

export function noContent(headers: Headers = {}): Reply {
  return { status: 204, headers, body: '' };
}

export function json(status: number, value: object, headers: Headers = {}): Reply {
  const body = withoutControls(`${JSON.stringify(value)}\n`);
  return { status, headers: { 'Content-Type': 'application/json', ...headers }, body };
}

/** JSON allows the control characters from U+007F to U+009F unescaped, but terminals interpret them. */
function withoutControls(json: string): Buffer {
  const bytes = Buffer.from(json);
  // Their UTF-8 begins with one of these bytes, whose search is thirty times as fast as the pattern.
  if (!bytes.includes(0x7f) && !bytes.includes(0xc2)) return bytes;
  return Buffer.from(json.replace(/[\x7f-\x9f]/g, (one) => `\\u00${one.charCodeAt(0).toString(16)}`));
}

export function changed({ revision }: ChangeResult): Reply {
  return json(200, { revision: toRevision(revision) });
}

export function errorBody(thrown: unknown): object {
  const { code, message, outcome, violations, metadata } = publicError(thrown);
  const { cursor, missed } = metadata;
  const gap = cursor !== undefined && { cursor, missed: Number(missed) || null };
  return { reason: code, message, outcome, fields: violations.slice(0, FIELDS_MAX), ...gap };
}

/** `id`: the job or group that the call has or may have created. */
export function errorReply(request: IncomingMessage, thrown: unknown, id?: string): Reply {
  const { code, outcome, retryAfterMs } = publicError(thrown);
  const headers: Record<string, string> = {};
  if (code === 'UNAUTHENTICATED') headers['WWW-Authenticate'] = challenge(request);
  if (typeof retryAfterMs === 'number')
    headers['Retry-After'] = String(Math.max(1, Math.ceil(retryAfterMs / 1_000)));
  return json(STATUS[code], { ...errorBody(thrown), id: outcome === 'UNKNOWN' ? id : undefined }, headers);
}

/** Refuses a request that is not passed to the API, and closes its connection. */
export function sendError(response: ServerResponse, error: unknown): void {
  const { status, headers, body } = errorReply(response.req, error);
  writeHead(response, status, { ...headers, Connection: 'close' }, Buffer.byteLength(body));
  response.end(body);
}

/** Returns the headers for a payload or result. A browser that asks for a page, script or image gets no usable type. */
export function contentHeaders({ headers }: IncomingMessage, contentType: string): Headers {
  const keepsType = MEDIA_TYPE.test(contentType) && (headers['sec-fetch-dest'] ?? 'empty') === 'empty';
  return {
    'Content-Type': keepsType ? contentType : 'application/octet-stream',
    'Content-Disposition': 'attachment',
  };
}

/** Percent-encodes spaces, % and all characters outside ASCII. */
export function headerText(text: string): string {
  return text.replace(/[^!-$&-~]+/g, encodeURIComponent);
}
