import type { Http2Server, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';

const HEADER = 'grpc-timeout';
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

/**
 * Ignores deadlines of more than 24.8 days, like grpc-js clients do. The server of grpc-js uses a 32-bit timer, for which such
 * deadlines would expire at once.
 */
export function allowLongDeadlines(server: Http2Server): void {
  server.prependListener('stream', (_stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    const [, amount, unit] = FORMAT.exec(String(headers[HEADER] ?? '')) ?? [];
    if (unit !== undefined && Number(amount) * UNIT_MS[unit]! > TIMER_MS_MAX) delete headers[HEADER];
  });
}
