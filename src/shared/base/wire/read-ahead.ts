import type { Socket } from 'node:net';

/** A paused stream of Node.js still reads ahead, which adds up with thousands of them. There is no public API to change that later. */

interface ReadHandle {
  readonly reading: boolean;
  readStart(): void;
  readStop(): void;
}

/** Sets the amount from which a paused stream stops reading: bytes, or objects in object mode. Returns the former one. */
export function setReadAhead(stream: NodeJS.ReadableStream, amount: number): number {
  const state = Reflect.get(stream, '_readableState') as { highWaterMark: number };
  const former = state.highWaterMark;
  state.highWaterMark = amount;
  return former;
}

/** Keeps a socket from reading even once more. Returns a function that ends this. */
export function stopReads(socket: Socket): () => void {
  const handle = Reflect.get(socket, '_handle') as ReadHandle | null;
  if (handle?.reading !== true) return () => {};
  // `reading` stays true, because the socket would otherwise start again to fill its buffer.
  handle.readStop();
  return () => {
    if (!socket.destroyed && handle.reading) handle.readStart();
  };
}
