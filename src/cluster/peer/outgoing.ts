import type { LookupFunction, Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { PeerTerminator } from '../../shared/tls/types.js';
import type { LostReason, PeerAddress } from './types.js';

/**
 * Opens a TLS connection to a peer. Calls `onAlive` when the handshake shows that the process of the peer responds, even if the
 * handshake fails.
 */
export function connectTls(
  terminator: PeerTerminator,
  address: PeerAddress,
  lookup: LookupFunction | undefined,
  onAlive: () => void,
): Socket {
  const socket = terminator.connect(address.host, address.port, lookup);
  socket.once('secureConnect', onAlive);
  socket.once('error', (error) => {
    if (isTlsFailure(socket, error)) onAlive();
  });
  return socket;
}

/** True if a certificate or the protocol caused the error, false if the network did. */
export function isTlsFailure(socket: Socket, error: Error): boolean {
  return Boolean((socket as TLSSocket).authorizationError) || isProtocolError(error);
}

/**
 * True if the answer to the first message of a handshake was not TLS. A node without TLS answers with the HTTP status 400. The
 * reason that OpenSSL reports for these bytes depends on its version.
 */
export function isPlainAnswer(error: Error): boolean {
  return isProtocolError(error) && /wrong version number|packet length too long/.test(error.message);
}

/** Node.js reports an error of OpenSSL as EPROTO if a write is pending. */
function isProtocolError(error: Error): boolean {
  return /^(EPROTO$|ERR_SSL_)/.test(codeOf(error));
}

export function reasonOf(error: Error): LostReason {
  const code = codeOf(error);
  if (code === 'ECONNREFUSED') return 'refused';
  return code === 'ETIMEDOUT' ? 'timeout' : 'closed';
}

export function codeOf(error: Error): string {
  return 'code' in error && typeof error.code === 'string' ? error.code : error.name;
}
