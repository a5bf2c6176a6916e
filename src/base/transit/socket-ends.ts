import type { Socket } from 'node:net';
import { sentBytes } from '../wire/sent-bytes.js';
import type { ClientEnd } from './holder.js';

/** The client of an `Outflow` that has a connection to itself. */
export function readerAt(socket: Socket): ClientEnd {
  return {
    address: () => `${socket.remoteAddress}:${socket.remotePort}`,
    movedBytes: () => (socket.writableLength > 0 ? sentBytes(socket) : null),
    cut: () => socket.destroy(),
  };
}

/** Likewise for an `Inflow`. While the node does not read the connection, only unread answers count against the client. */
export function senderAt(socket: Socket, isRead = (): boolean => !socket.isPaused()): ClientEnd {
  return {
    ...readerAt(socket),
    movedBytes: () => (isRead() || socket.writableLength > 0 ? socket.bytesRead + sentBytes(socket) : null),
  };
}
