/**
 * The garbage collector frees buffers late, and about every 25 MB of them start a major collection. With large payloads, that takes
 * more than half of the CPU time of a client or worker. Buffers whose end is known are therefore freed at once.
 */
import type { Socket } from 'node:net';

/** Size from which freeing a buffer costs less than collecting it. */
export const FREED_BYTES_MIN = 8 << 10;
/** Bytes of a buffer that may precede a view which owns it, such as the head of a message. Bytes after it may begin the next message. */
const HEAD_BYTES_MAX = 32;

const exposed = new WeakSet<ArrayBufferLike>();

/**
 * Returns a copy whose buffer can be freed or transferred. Below `pooledBelow` bytes, it may be a part of the pool of `Buffer` instead,
 * which is faster. Throws if the bytes have been transferred; `Buffer.from` would return an empty copy.
 */
export function ownCopy(bytes: Uint8Array, pooledBelow = 0): Uint8Array {
  const { length } = bytes;
  const copy = length < pooledBelow ? Buffer.allocUnsafe(length) : Buffer.allocUnsafeSlow(length);
  copy.set(bytes);
  return copy;
}

/** Bytes whose buffer has been transferred look empty. Node.js 20 has no `ArrayBuffer.detached` to distinguish them. */
export function isTransferred(bytes: Uint8Array): boolean {
  try {
    if (bytes.length === 0) ownCopy(bytes);
    return false;
  } catch {
    return true;
  }
}

/** Prevents `freeBytes`, because a user's code can hold the bytes. */
export function exposeBytes(bytes: Uint8Array): void {
  if (bytes.length >= FREED_BYTES_MIN) exposed.add(bytes.buffer);
}

/** Frees bytes that nothing reads or writes any more; they are then empty. Has no effect on a part of a buffer, and on Node.js 20. */
export function freeBytes(bytes: Uint8Array): void {
  if (bytes.length < FREED_BYTES_MIN) return;
  const buffer: ArrayBufferLike & { transfer?(length: number): unknown } = bytes.buffer;
  const isOwner = bytes.byteOffset <= HEAD_BYTES_MAX && bytes.byteOffset + bytes.length === buffer.byteLength;
  if (isOwner && !exposed.has(buffer)) buffer.transfer?.(0);
}

/**
 * Frees the reads of a socket after `ws` has joined them into messages. A read that contains a whole message stays, because that
 * message is a view of it. `ws` must emit its events while it handles a read, which is its default.
 */
export function freeJoinedReads(ws: NodeJS.EventEmitter, socket: Socket): void {
  /** The read that `ws` handles, and those before it that belong to its incomplete message. Null if a view of it was emitted. */
  let newest: Buffer | null = null;
  const earlier: Buffer[] = [];
  socket.prependListener('data', (read: Buffer) => {
    if (newest !== null) earlier.push(newest);
    newest = read.length >= FREED_BYTES_MIN ? read : null;
  });
  const emitted = (bytes: Buffer): void => {
    if (newest !== null && bytes.buffer === newest.buffer) newest = null;
  };
  ws.on('ping', emitted).on('pong', emitted);
  ws.on('message', (bytes: Buffer) => {
    emitted(bytes);
    while (earlier.length > 0) freeBytes(earlier.pop()!);
  });
}
