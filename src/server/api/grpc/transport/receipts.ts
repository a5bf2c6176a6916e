import type { ServerHttp2Session } from 'node:http2';
import type { Clock } from '../../../../shared/base/time/clock.js';

/** Shortest interval between two receipts, milliseconds. */
export const RECEIPT_MS = 200;
/** Amount of data from which a receipt is sent, bytes. Heartbeats are smaller, and a full TCP segment is larger. */
export const RECEIPT_BYTES = 500;
/** The window of a connection grows to the amount of data that arrives in this time, milliseconds. */
const WINDOW_MS = 2_000;
/** Half of what HTTP/2 allows. */
const WINDOW_BYTES_MAX = 1 << 30;

/**
 * Returns a listener for the data of the streams of a connection. It sends signs of life while data arrives, because the pings of the
 * client wait behind that data. Each one extends the window of the connection: WINDOW_UPDATE needs neither an answer nor room in a
 * window. The window follows the speed of the line, so that many uploads do not fill the socket of a slow client.
 */
export function receipts(session: ServerHttp2Session, clock: Clock): (data: Buffer) => void {
  let sentMs = clock.monotonicMs();
  let bytes = 0;
  return ({ length }) => {
    bytes += length;
    const passedMs = clock.monotonicMs() - sentMs;
    if (bytes < RECEIPT_BYTES || passedMs < RECEIPT_MS || session.destroyed) return;
    const wanted = Math.max(
      session.state.effectiveLocalWindowSize! + 1,
      Math.ceil((bytes * WINDOW_MS) / passedMs),
    );
    session.setLocalWindowSize(Math.min(WINDOW_BYTES_MAX, wanted));
    sentMs += passedMs;
    bytes = 0;
  };
}
