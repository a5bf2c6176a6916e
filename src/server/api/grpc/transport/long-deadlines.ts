import type { Http2Server, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';

export const TIMEOUT_HEADER = 'grpc-timeout';
/** Format of the header, from the section "Requests" of the specification "gRPC over HTTP2". */
const FORMAT = /^(\d{1,8})([HMSmun])$/;
const UNIT_MS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Returns the time until the deadline of a call in whole milliseconds: Infinity if it has none, null if the header has another format. */
export function timeoutMsOf(headers: IncomingHttpHeaders): number | null {
  const header = headers[TIMEOUT_HEADER];
  if (header === undefined) return Number.POSITIVE_INFINITY;
  const match = FORMAT.exec(String(header));
  return match && Math.trunc(Number(match[1]) * UNIT_MS[match[2]!]!);
}

/**
 * Ignores deadlines of more than 24.8 days, like grpc-js clients do. The server of grpc-js uses a 32-bit timer, for which such
 * deadlines would expire at once.
 */
export function allowLongDeadlines(server: Http2Server): void {
  server.prependListener('stream', (_stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    if (TIMEOUT_HEADER in headers && (timeoutMsOf(headers) ?? 0) > TIMER_MS_MAX)
      delete headers[TIMEOUT_HEADER];
  });
}
