import type { Socket } from 'node:net';
import type { Clock } from '../../../../shared/base/time/clock.js';

/** A connection that stays silent for this time gets the SETTINGS of HTTP/2, for which a probe may wait. Milliseconds. */
const SILENT_MS = 2_000;
const WEBSOCKET_START = Buffer.from('GET /gearmesh.v1.');

/** Reads the first bytes of a connection until its transport is known, puts them back, and calls `serve`. */
export function readOpening(socket: Socket, clock: Clock, serve: (isWebSocket: boolean) => void): void {
  let bytes: Buffer = Buffer.alloc(0);
  const onData = (chunk: Buffer): void => {
    bytes = Buffer.concat([bytes, chunk]);
    const length = Math.min(bytes.length, WEBSOCKET_START.length);
    const isMatch = bytes.compare(WEBSOCKET_START, 0, length, 0, length) === 0;
    timer.cancel();
    if (!isMatch || length === WEBSOCKET_START.length) decide(isMatch);
  };
  const decide = (isWebSocket: boolean): void => {
    socket.off('data', onData).pause().unshift(bytes);
    bytes = Buffer.alloc(0);
    serve(isWebSocket);
    // An HTTP/2 session reads the buffered bytes in the next tick. A flowing socket would discard them before.
    process.nextTick(() => socket.resume());
  };
  const timer = clock.setTimer(SILENT_MS, () => socket.destroyed || decide(false));
  socket.once('close', () => timer.cancel());
  // 'close' follows each error.
  socket.on('data', onData).on('error', () => {});
}
