import type { Socket } from 'node:net';
import { lengthOf } from './parts.js';

/** Size up to which a copy of a message costs less than a write of its parts. */
const JOINED_BYTES_MAX = 4_000;

/**
 * Writes one binary message (RFC 6455 section 5.2) to the socket of an open WebSocket. The parts must not change until `onWritten`.
 * `ws.send` takes only one buffer. Without compression, `ws` queues nothing that this write could overtake.
 *
 * A client must mask its messages, to protect proxies against scripts in browsers (section 10.3). None are involved here, so the mask
 * is zero and leaves the bytes as they are.
 */
export function writeMessage(
  socket: Socket,
  parts: readonly Uint8Array[],
  isMasked: boolean,
  onWritten?: () => void,
): void {
  const length = lengthOf(parts);
  const lengthBytes = length < 126 ? 0 : length <= 0xffff ? 2 : 8;
  let at = 2 + lengthBytes + (isMasked ? 4 : 0);
  const isJoined = length <= JOINED_BYTES_MAX;
  const head = Buffer.allocUnsafe(isJoined ? at + length : at);
  head[0] = 0x82;
  head[1] = (isMasked ? 0x80 : 0) | (lengthBytes === 0 ? length : lengthBytes === 2 ? 126 : 127);
  for (let i = 2; i < at; i++) head[i] = 0;
  if (lengthBytes === 2) head.writeUInt16BE(length, 2);
  if (lengthBytes === 8) head.writeUInt32BE(length, 6);
  if (isJoined) {
    for (const part of parts) {
      head.set(part, at);
      at += part.length;
    }
    socket.write(head, onWritten);
    return;
  }
  socket.cork();
  socket.write(head);
  for (let i = 0; i < parts.length; i++)
    socket.write(parts[i]!, i === parts.length - 1 ? onWritten : undefined);
  socket.uncork();
}
