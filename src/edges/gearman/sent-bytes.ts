import type { Socket } from 'node:net';

interface StreamHandle {
  readonly bytesWritten: number;
  readonly writeQueueSize: number;
  /** The TCP handle below a TLS handle. */
  readonly _parent?: StreamHandle;
}

/**
 * Returns the number of bytes that a socket has passed to the kernel, or 0 if it is closed. The public counters of a socket do
 * not show the progress within one write, which may have many megabytes. Neither do the counters of a TLS handle. This function
 * therefore reads the counters of the internal TCP handle.
 */
export function sentBytes(socket: Socket): number {
  const { _handle: outer } = socket as { _handle?: StreamHandle | null };
  const handle = outer?._parent ?? outer;
  return handle ? handle.bytesWritten - handle.writeQueueSize : 0;
}
