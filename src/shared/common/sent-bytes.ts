import type { Socket } from 'node:net';

interface StreamHandle {
  readonly bytesWritten: number;
  readonly writeQueueSize: number;
  /** The TCP handle below a TLS handle. */
  readonly _parent?: StreamHandle;
}

/**
 * Returns the number of bytes that a socket has passed to the kernel, or 0 if it is closed or has no such counters. The public counters of a socket do
 * not show the progress within one write, which may have many megabytes. Neither do the counters of a TLS handle. This function
 * therefore reads the counters of the internal TCP handle.
 */
export function sentBytes(socket: Socket): number {
  const handle = tcpHandle(socket);
  return (handle && handle.bytesWritten - handle.writeQueueSize) || 0;
}

/** Returns the number of bytes of the current write for which the kernel has no room yet. */
export function unsentBytes(socket: Socket): number {
  return tcpHandle(socket)?.writeQueueSize ?? 0;
}

function tcpHandle(socket: Socket): StreamHandle | null | undefined {
  const { _handle: outer } = socket as { _handle?: StreamHandle | null };
  return outer?._parent ?? outer;
}
