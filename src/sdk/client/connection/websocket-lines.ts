import type { Socket } from 'node:net';
import type { WebSocket } from '#ws';
import type { Twin } from './handshakes.js';
import type { Keepalive } from './keepalive.js';

/** Number of WebSockets for the transfers beside one gRPC connection. Further transfers share that connection. */
const LINES_MAX = 8;
/** Time for which a WebSocket waits for another transfer, milliseconds. The node waits much longer. */
const SPARE_MS = 2_000;
/** Time for which transfers use gRPC after a failed handshake, milliseconds. The node may be of a release without them. */
const DECLINED_MS = 60_000;

/** An open WebSocket. */
export interface Line {
  readonly ws: WebSocket;
  readonly socket: Socket;
  readonly tcp: Socket;
  readonly keepalive: Keepalive;
}

/** The WebSockets of the transfers beside one gRPC connection. Their reuse saves handshakes, and the slow start of TCP. */
export class TransferLines {
  #count = 0;
  /** Time by `performance.now()` before which no WebSocket is opened. */
  #declinedUntil = 0;
  /** WebSockets without a call, oldest first. `key` stands for the method and the credential of their handshake. */
  #spare: { readonly key: string; readonly line: Line; readonly timer: NodeJS.Timeout }[] = [];
  #isClosed = false;

  /** True if a further WebSocket may be opened. */
  get hasRoom(): boolean {
    return this.#count < LINES_MAX && performance.now() >= this.#declinedUntil;
  }

  /** Counts a new connection until it closes. */
  add(twin: Twin | null): Twin | null {
    if (twin !== null) this.#count++;
    twin?.tcp.once('close', () => this.#count--);
    return twin;
  }

  declined(): void {
    this.#declinedUntil = performance.now() + DECLINED_MS;
  }

  take(key: string): Line | undefined {
    const at = this.#spare.findLastIndex(
      (one) => one.key === key && one.line.ws.readyState === one.line.ws.OPEN,
    );
    if (at < 0) return undefined;
    const { line, timer } = this.#spare.splice(at, 1)[0]!;
    clearTimeout(timer);
    line.socket.ref();
    return line;
  }

  keep(key: string, line: Line): void {
    const timer = setTimeout(() => this.#drop(line), SPARE_MS).unref();
    this.#spare.push({ key, line, timer });
    line.socket.unref();
    if (this.#isClosed) this.#drop(line);
  }

  /** Running transfers continue. */
  close(): void {
    this.#isClosed = true;
    for (const { line } of this.#spare) this.#drop(line);
  }

  #drop(line: Line): void {
    clearTimeout(this.#spare.find((one) => one.line === line)?.timer);
    this.#spare = this.#spare.filter((one) => one.line !== line);
    line.ws.terminate();
  }
}
