import type { EventEmitter } from 'node:events';
import type { Http2Session } from 'node:http2';
import type { Socket } from 'node:net';
import type { ChannelOptions } from '@grpc/grpc-js';
import { sentBytes, unsentBytes } from '../../../shared/common/sent-bytes.js';
import { SEES_SOCKETS } from './handshakes.js';
import { keepPinging, sendReceipt, sessionOf } from './http2-session.js';
import { timerMs } from './timers.js';

/** Number of checks within the time limit. Time is counted in checks, so that a blocked event loop does not look like a silent node. */
const CHECKS = 16;
/** Time for the answer to a ping while other bytes arrive, milliseconds. */
const ANSWER_MS = 3_600_000;
/** Bytes between two checks from which a receipt is sent. Pings and reports of fitness are smaller, and a full TCP segment is larger. */
const RECEIPT_BYTES = 500;

interface Line {
  /** The counters of this socket include incomplete TLS records. */
  readonly tcp: Socket;
  /** Bytes that the kernel had taken at the last look, if it could take no more then. */
  fullAt: number | null;
  /** Bytes that the kernel has taken after it was full. */
  drained: number;
  /** Bytes that had arrived at the last check. */
  read: number;
  /** Undefined for a WebSocket, whose pings do not wait for their answers. */
  session?: Http2Session | undefined;
}

/**
 * Closes the sockets of a channel if calls wait and nothing arrives for the interval plus the timeout of the pings. grpc-js still sends
 * the pings. Its own timeout would end a slow connection, on which their answers wait behind data. The pings of the node wait
 * there too, so the node gets receipts while data arrives.
 */
export class Keepalive {
  /** Options with which the channel must be created. */
  readonly options: ChannelOptions;
  /** Interval of the pings. 0: none are sent. */
  readonly pingMs: number;
  /** Number of calls so far. */
  begunCalls = 0;
  /** True while the socket is not read, so that nothing can arrive. */
  isPaused = false;
  readonly #checkMs: number;
  readonly #sockets = new Map<Socket, Line>();
  #calls = 0;
  #checkedBytes = 0;
  /** Adds up over calls that end at their deadlines. */
  #silentChecks = 0;
  #timer: NodeJS.Timeout | null = null;

  constructor(options: ChannelOptions) {
    const { 'grpc.keepalive_time_ms': intervalMs = 0, 'grpc.keepalive_timeout_ms': timeoutMs = ANSWER_MS } =
      options;
    this.pingMs = intervalMs > 0 ? timerMs(intervalMs) : 0;
    this.#checkMs = intervalMs > 0 ? timerMs((intervalMs + timeoutMs) / CHECKS) : 0;
    // Only grpc-js checks a connection without calls, or one whose socket it hides.
    const isLeftToGrpc = options['grpc.keepalive_permit_without_calls'] === 1 || !SEES_SOCKETS;
    this.options = isLeftToGrpc
      ? options
      : { ...options, 'grpc.keepalive_timeout_ms': Math.max(timeoutMs, ANSWER_MS) };
  }

  /**
   * Number of bytes that show a living node: those that have arrived, and those for which a full socket has made room. Node.js does
   * not read an HTTP/2 socket while it is full.
   */
  get liveBytes(): number {
    let bytes = 0;
    for (const line of this.#sockets.values()) {
      const sent = sentBytes(line.tcp);
      line.drained += sent - (line.fullAt ?? sent);
      line.fullAt = unsentBytes(line.tcp) > 0 ? sent : null;
      bytes += line.tcp.bytesRead + line.drained;
    }
    return bytes;
  }

  addSocket(socket: Socket, tcp: Socket): void {
    const line: Line = { tcp, fullAt: null, drained: 0, read: 0 };
    this.#sockets.set(socket, line);
    socket.once('close', () => this.#sockets.delete(socket));
    // grpc-js creates the session in this turn of the event loop.
    setImmediate(() => {
      line.session = sessionOf(socket);
      if (line.session !== undefined) keepPinging(line.session);
    });
  }

  addCall(call: EventEmitter): void {
    this.#calls++;
    this.begunCalls++;
    call.on('status', this.#callEnded);
    if (this.#checkMs > 0) this.#timer ??= this.#startChecks();
  }

  readonly #callEnded = (): void => void this.#calls--;

  #sendReceipts(): void {
    for (const line of this.#sockets.values()) {
      if (line.session !== undefined && line.tcp.bytesRead - line.read >= RECEIPT_BYTES)
        sendReceipt(line.session);
      line.read = line.tcp.bytesRead;
    }
  }

  #startChecks(): NodeJS.Timeout {
    return setInterval(() => {
      this.#sendReceipts();
      const bytes = this.liveBytes;
      const isSilent = bytes === this.#checkedBytes && bytes > 0 && !this.isPaused;
      this.#silentChecks = isSilent ? this.#silentChecks + 1 : 0;
      this.#checkedBytes = bytes;
      if (this.#calls === 0) {
        clearInterval(this.#timer!);
        this.#timer = null;
      } else if (this.#silentChecks >= CHECKS) for (const socket of this.#sockets.keys()) socket.destroy();
    }, this.#checkMs).unref();
  }
}
