import { writeSync } from 'node:fs';
import type { Socket } from 'node:net';
import { TLSSocket } from 'node:tls';

/**
 * HTTP/2 GOAWAY frame with the highest possible stream id. According to RFC 9113, section 6.8, a graceful shutdown begins with
 * it: the client opens no further streams on this connection, and streams that it has already opened are served. Node.js can only
 * send the final GOAWAY, which rejects streams that the client has opened but the server has not received yet. gRPC libraries
 * repeat such calls on another connection ("transparent retries"), unless their retries are turned off.
 */
const GOAWAY = Buffer.from([0, 0, 8, 7, 0, 0, 0, 0, 0, 0x7f, 0xff, 0xff, 0xff, 0, 0, 0, 0]);

/** The part of a socket that belongs to libuv. There is no public API for it. */
interface Handle {
  readonly fd: number;
  /** Bytes that wait for room in the send buffer of the kernel. They may begin in the middle of a frame. */
  readonly writeQueueSize: number;
}

/**
 * Sends the first GOAWAY on the socket of an HTTP/2 session. Does nothing if the socket uses TLS or its send buffer is full.
 *
 * `socket.write` must not be used. Node.js reports the end of an asynchronous write to the session, which aborts the process
 * unless the write was its own. Every write to a TLS socket is asynchronous, and so is a write to a full buffer.
 */
export function trySendShutdownNotice(socket: Socket): void {
  const handle = Reflect.get(socket, '_handle') as Handle | null;
  if (socket instanceof TLSSocket || handle?.writeQueueSize !== 0) return;
  try {
    // After a part of a frame, the client would misread all further frames.
    if (writeSync(handle.fd, GOAWAY) < GOAWAY.length) socket.destroy();
  } catch {
    // Nothing was written: the buffer is full, or the connection is broken.
  }
}
