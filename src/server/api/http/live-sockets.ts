import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { type WebSocket, WebSocketServer } from 'ws';
import { ANONYMOUS } from '../../../cluster/state/access/types.js';
import { GearmeshError } from '../../../cluster/state/errors.js';
import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import type { PortTerminator } from '../../../shared/tls/types.js';
import type { Caller, Gate } from '../../access/types.js';
import type { Live } from '../../dashboard-backend/live.js';
import { CLOSE, LIMITS } from '../../dashboard-backend/protocol.js';
import type { Link, Session } from '../../dashboard-backend/session.js';
import type { BrowserChecks } from './browser.js';

/** Interval of pings. They keep proxies from closing the connection of a hidden page, and find browsers that are gone. */
const PING_MS = 25_000;
/** Time for a browser to confirm a close. */
const CLOSE_MS = 1_000;
/** Views never fill a connection this far. Only a browser that sends requests without reading the answers does. */
const UNSENT_BYTES_MAX = 2 * 1024 * 1024;

export interface LiveSocketParts {
  readonly live: Pick<Live, 'open' | 'close'>;
  readonly gate: Gate;
  readonly terminator: PortTerminator;
  readonly browser: BrowserChecks;
  readonly clock: Clock;
}

/** Returns the function that completes the handshake of a WebSocket and connects it to a session of the dashboard. */
export function liveSockets(parts: LiveSocketParts): (request: IncomingMessage, head: Buffer) => void {
  const server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    perMessageDeflate: false,
    maxPayload: LIMITS.messageBytes,
  });
  // `handleUpgrade` also removes the idle timeout from the socket.
  return (request, head) =>
    server.handleUpgrade(request, request.socket, head, (ws) => new LiveSocket(parts, request, ws));
}

class LiveSocket implements Link {
  readonly #parts: LiveSocketParts;
  readonly #request: IncomingMessage;
  readonly #socket: Socket;
  readonly #ws: WebSocket;
  readonly #session: Session;
  /** The next ping, or the end of the wait for a close. */
  #timer: Timer | null = null;
  #isAlive = true;
  /** Number of messages in the second that began at `#secondMs`, monotonic. */
  #messages = 0;
  #secondMs = Number.NEGATIVE_INFINITY;

  constructor(parts: LiveSocketParts, request: IncomingMessage, ws: WebSocket) {
    this.#parts = parts;
    this.#request = request;
    this.#socket = request.socket;
    this.#ws = ws;
    this.#schedulePing();
    this.#session = parts.live.open(this);
    ws.on('message', (data) => {
      this.#count();
      this.#session.receive(data.toString());
    });
    ws.on('ping', () => this.#count());
    ws.on('pong', () => this.#count());
    // After an invalid frame, `ws` has already sent the matching close code.
    ws.on('error', () => this.close(CLOSE.invalid));
    ws.on('close', () => {
      this.#timer?.cancel();
      this.#session.closed();
    });
  }

  get unsentBytes(): number {
    return this.#ws.bufferedAmount;
  }

  otherNodes(): readonly string[] {
    return this.#parts.browser.otherNodes(this.#request);
  }

  /** A bearer token from a proxy takes precedence. Other schemes belong to the proxy's own sign-in, and are ignored. */
  async identify(token: string): Promise<Caller> {
    const { gate, terminator, browser } = this.#parts;
    const { authorization = '' } = this.#request.headers;
    const header = /^bearer\b/i.test(authorization) ? authorization : token && `Bearer ${token}`;
    const authenticator = gate.connect('http', terminator.remoteOf(this.#socket));
    const caller = header === '' ? authenticator.caller() : await authenticator.caller(header);
    if (caller.describe().principal !== ANONYMOUS) return caller;
    // The grants of `anonymous` may arrive only while the replica catches up.
    await caller.admit('readQueues');
    const message = browser.anonymousProblem(this.#request, gate.mode);
    if (message !== null) throw new GearmeshError('UNAUTHENTICATED', { message });
    return caller;
  }

  send(messages: readonly string[]): void {
    this.#socket.cork();
    for (const message of messages) this.#ws.send(message);
    this.#socket.uncork();
  }

  close(code: number): void {
    this.#ws.close(code);
    this.#timer?.cancel();
    this.#timer = this.#parts.clock.setTimer(CLOSE_MS, () => this.#ws.terminate());
  }

  /** At the limit, the socket is not read for the rest of the second. That slows a download down without ending it. */
  #count(): void {
    const { clock } = this.#parts;
    const nowMs = clock.monotonicMs();
    this.#isAlive = true;
    if (nowMs - this.#secondMs >= 1_000) [this.#secondMs, this.#messages] = [nowMs, 0];
    if (this.unsentBytes > UNSENT_BYTES_MAX) this.#ws.terminate();
    if (++this.#messages === LIMITS.messagesPerSecond) {
      this.#ws.pause();
      clock.setTimer(this.#secondMs + 1_000 - nowMs, () => this.#ws.resume());
    } else if (this.#messages === 2 * LIMITS.messagesPerSecond) {
      const message = `a page can send at most ${LIMITS.messagesPerSecond} messages per second`;
      this.#session.refuse(new GearmeshError('LIMIT_REACHED', { message }), CLOSE.invalid);
    }
  }

  #schedulePing(): void {
    this.#timer = this.#parts.clock.setTimer(PING_MS, () => {
      if (this.#isAlive) this.#ws.ping();
      else this.#ws.terminate();
      this.#isAlive = false;
      this.#schedulePing();
    });
  }
}
