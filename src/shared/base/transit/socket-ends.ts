import type { Socket } from 'node:net';
import { sentBytes } from '../../common/sent-bytes.js';
import type { ClientEnd } from './holder.js';

/** The stream on a connection to which the answers are written. */
type Answers = Pick<Socket, 'writableLength'>;

/** The client of an `Outflow`. */
export function readerAt(socket: Socket, out: Answers = socket): ClientEnd {
  return {
    address: () => `${socket.remoteAddress}:${socket.remotePort}`,
    movedBytes: () => (out.writableLength > 0 ? sentBytes(socket) : null),
    cut: () => socket.destroy(),
  };
}

/** Likewise for an `Inflow`. While the node does not read the connection, only unread answers count against the client. */
export function senderAt(
  socket: Socket,
  isRead = (): boolean => !socket.isPaused(),
  out: Answers = socket,
): ClientEnd {
  return {
    ...readerAt(socket),
    movedBytes: () => (isRead() || out.writableLength > 0 ? socket.bytesRead + sentBytes(socket) : null),
  };
}
