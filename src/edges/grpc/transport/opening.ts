import type { Socket } from 'node:net';

const WEBSOCKET_START = Buffer.from('GET /gearmesh.v1.');

/** Reads the first bytes of a connection until its transport is known, puts them back, and calls `serve`. */
export function readOpening(socket: Socket, serve: (isWebSocket: boolean) => void): void {
  let bytes: Buffer = Buffer.alloc(0);
  const onData = (chunk: Buffer): void => {
    bytes = Buffer.concat([bytes, chunk]);
    const length = Math.min(bytes.length, WEBSOCKET_START.length);
    const isMatch = bytes.compare(WEBSOCKET_START, 0, length, 0, length) === 0;
    if (isMatch && length < WEBSOCKET_START.length) return;
    socket.off('data', onData).pause().unshift(bytes);
    bytes = Buffer.alloc(0);
    serve(isMatch);
    // An HTTP/2 session reads the buffered bytes in the next tick. A flowing socket would discard them before.
    process.nextTick(() => socket.resume());
  };
  // 'close' follows each error.
  socket.on('data', onData).on('error', () => {});
}
