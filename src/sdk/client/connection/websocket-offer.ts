/** Decides whether the streams of a connection may use WebSockets. */
import type { Socket } from 'node:net';
import { OFFER } from '../../../shared/common/stream-protocol.js';
import { TRANSPORTS } from '../../../shared/model/known-options.js';
import type { ClientOptions } from '../../../shared/model/types.js';
import { sessionOf } from './http2-session.js';

/** Channel options that apply to a WebSocket too, or have no meaning for it. */
const HONOURED = new Set([
  'grpc.keepalive_time_ms',
  'grpc.keepalive_timeout_ms',
  'grpc.ssl_target_name_override',
  'grpc-node.flow_control_window',
]);

function defaultTransport(): ClientOptions['transport'] {
  const name = process.env.GEARMESH_TRANSPORT?.trim().toLowerCase() || 'auto';
  const transport = TRANSPORTS.find((known) => known === name);
  if (transport === undefined) throw new TypeError(`GEARMESH_TRANSPORT: expected ${TRANSPORTS.join(' or ')}`);
  return transport;
}

/** Credentials of grpc-js can add headers. Bun and Deno have their own implementations of WebSockets or of their handshake. */
export function allowsWebSockets({
  transport = defaultTransport(),
  credentials,
  channelOptions,
}: Pick<ClientOptions, 'transport' | 'credentials' | 'channelOptions'>): boolean {
  return (
    transport !== 'grpc' &&
    credentials === undefined &&
    Object.keys(channelOptions ?? {}).every((name) => HONOURED.has(name)) &&
    !('bun' in process.versions || 'deno' in process.versions)
  );
}

/** True if the server of this HTTP/2 connection offers WebSockets. */
export function offersWebSockets(socket: Socket): boolean {
  return sessionOf(socket)?.remoteSettings?.maxHeaderListSize === OFFER;
}
