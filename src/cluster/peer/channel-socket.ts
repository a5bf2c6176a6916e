import type { Socket } from 'node:net';
import type { WebSocket } from 'ws';
import type { Clock } from '../../shared/base/time/clock.js';
import { freeJoinedReads } from '../../shared/common/free-bytes.js';
import { writeMessage } from '../../shared/common/websocket-message.js';
import { decodeFrame, MalformedFrameError, type WireFrame } from './codec.js';
import type { PeerLimits } from './limits.js';
import type { Channel } from './types.js';

/** Application-specific close codes (4000 to 4999, RFC 6455 section 7.4.2), and the standard code 1001. */
export const CLOSE = {
  /** Orderly end: the node stops, or the peer was removed from the list. */
  goingAway: 1001,
  malformed: 4002,
  /** The hello was rejected. The close text contains the reason. */
  refused: 4003,
  timeout: 4008,
} as const;

/** Close code and text with which a connection ended. Code 1006 means that it ended without a close frame. */
export interface ChannelEnd {
  readonly code: number;
  readonly text: string;
}

/** Time after a close frame until the socket is destroyed, in milliseconds. */
const CLOSE_GRACE_MS = 1_000;
/** Maximum size of a close text: a control frame carries 125 bytes (RFC 6455 section 5.5), two of which are the code. */
const CLOSE_TEXT_BYTES = 123;

/** Sends and receives frames over one WebSocket connection. Emits no event after `close` or `kill`. */
export class ChannelSocket {
  /** May be replaced at any time, even while a frame is being handled. */
  onFrame: (frame: WireFrame, length: number) => void = () => {};
  onEnd: (end: ChannelEnd) => void = () => {};
  readonly channel: Channel;
  readonly socket: Socket;
  readonly #ws: WebSocket;
  readonly #clock: Clock;
  readonly #limits: PeerLimits;
  readonly #isClient: boolean;
  #isEnded = false;
  #corked = false;

  constructor(ws: WebSocket, socket: Socket, channel: Channel, clock: Clock, limits: PeerLimits) {
    this.channel = channel;
    this.socket = socket;
    this.#ws = ws;
    this.#clock = clock;
    this.#limits = limits;
    // Only the WebSocket of a client has a URL.
    this.#isClient = Boolean(ws.url);
    socket.setNoDelay(true);
    ws.on('message', (data, isBinary) => this.#onMessage(data as Buffer, isBinary));
    freeJoinedReads(ws, socket);
    // After the connection is open, an error means that the peer violated the protocol. `ws` itself replies with a close
    // frame.
    ws.on('error', (error) => {
      if (this.#isEnded) return;
      this.#isEnded = true;
      this.#terminateSoon();
      this.onEnd({ code: CLOSE.malformed, text: error.message });
    });
    ws.on('close', (code, text) => this.#onClose({ code, text: text.toString() }));
    // If the peer is killed, its FIN arrives without a close frame. This listener reports that at once, without waiting until the
    // queued data is written. If a close frame did arrive, the state is no longer OPEN, and the 'close' event reports the code.
    socket.prependListener('end', () => {
      if (ws.readyState === ws.OPEN) this.#endAbruptly('the connection ended without a close frame');
    });
  }

  get isEncrypted(): boolean {
    return 'encrypted' in this.socket;
  }

  /** Bytes accepted by `send` and not yet passed to the operating system. */
  get queued(): number {
    return this.#ws.bufferedAmount;
  }

  /** Sends the parts of one frame. Frames are collected and written together after the current callback, or earlier by `flush`. */
  send(...parts: Uint8Array[]): void {
    if (this.#isEnded || this.#ws.readyState !== this.#ws.OPEN) return;
    if (!this.#corked) {
      this.#corked = true;
      this.socket.cork();
      process.nextTick(this.flush);
    }
    writeMessage(this.socket, parts, this.#isClient);
  }

  /** Writes the collected frames. */
  readonly flush = (): void => {
    if (!this.#corked) return;
    this.#corked = false;
    this.socket.uncork();
  };

  /** Sends a close frame with a code and a text, which is truncated to the maximum size, and then closes the connection. */
  close(code: number, text: string): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    if (this.#ws.readyState !== this.#ws.OPEN) {
      this.#ws.terminate();
      return;
    }
    this.#ws.close(code, truncateUtf8(text, CLOSE_TEXT_BYTES));
    this.#terminateSoon();
  }

  /** Destroys the connection without a close frame. */
  kill(): void {
    this.#isEnded = true;
    this.#ws.terminate();
  }

  #onMessage(data: Buffer, isBinary: boolean): void {
    if (this.#isEnded) return;
    let frame: WireFrame;
    try {
      if (!isBinary) throw new MalformedFrameError('text frame instead of a binary frame');
      frame = decodeFrame(data, this.#limits);
    } catch (error) {
      if (!(error instanceof MalformedFrameError)) throw error;
      this.close(CLOSE.malformed, error.message);
      this.onEnd({ code: CLOSE.malformed, text: error.message });
      return;
    }
    this.onFrame(frame, data.length);
  }

  #terminateSoon(): void {
    const timer = this.#clock.setTimer(CLOSE_GRACE_MS, () => this.#ws.terminate());
    this.#ws.once('close', () => timer.cancel());
  }

  #endAbruptly(text: string): void {
    if (this.#isEnded) return;
    this.kill();
    this.onEnd({ code: 1006, text });
  }

  #onClose(end: ChannelEnd): void {
    if (this.#isEnded) return;
    this.#isEnded = true;
    this.onEnd(end);
  }
}

/** Truncates a text to at most `bytes` bytes of UTF-8 without splitting a character. */
function truncateUtf8(text: string, bytes: number): string {
  const encoded = Buffer.from(text);
  if (encoded.length <= bytes) return text;
  let end = bytes;
  while (end > 0 && (encoded[end]! & 0xc0) === 0x80) end--;
  return encoded.toString('utf8', 0, end);
}
