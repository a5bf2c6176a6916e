import type { Server, Socket } from 'node:net';
import {
  createServer,
  type SecureContext,
  type SecureContextOptions,
  type TLSSocket,
  type Server as TlsServer,
} from 'node:tls';
import type { Log } from '../base/log.js';
import type { LogEvent } from '../base/log-events.js';
import type { Clock, Timer } from '../base/time/clock.js';
import type { HandshakeBudget } from './budget.js';
import type { TlsSide } from './certificates.js';
import { CLOSED_EARLY, explainHandshake } from './explain.js';
import { type Opening, readFirstBytes } from './first-bytes.js';
import { PendingConnections } from './pending.js';
import { addressOf } from './plain-port.js';
import type { PortCounts, PortName } from './types.js';

/** Time for the first message of a client, and again for the rest of its handshake, milliseconds. */
const TIMEOUT_MS = 5_000;
/** Idle time before TCP keepalive probes for a connection that may stay silent, milliseconds. */
const KEEP_ALIVE_MS = 60_000;
/** Shortest interval between log lines about the same problem, milliseconds. */
const LOG_MS = 10_000;
/** Answer to a node without TLS, so that it can log the reason for its rejection. */
const UPGRADE_REQUIRED = 'HTTP/1.1 426 Upgrade Required\r\nConnection: close\r\nContent-Length: 0\r\n\r\n';

interface PortRules {
  readonly alpn?: string[];
  /** Largest number of connections before the end of their handshakes. */
  readonly pendingMax: number;
  /** True if a connection carries one call at a time. */
  readonly hasPools?: true;
  /** What to do about a plain-text client. Null: the server gets the connection and answers itself. */
  readonly plainRemedy: string | null;
}

const RULES: Readonly<Record<PortName, PortRules>> = {
  grpc: {
    alpn: ['h2'],
    pendingMax: 1_024,
    plainRemedy: 'enable TLS in the client (--tls-ca, or the option "tls" of the SDK)',
  },
  http: { alpn: ['http/1.1'], pendingMax: 1_024, hasPools: true, plainRemedy: null },
  gearman: {
    pendingMax: 1_024,
    hasPools: true,
    plainRemedy: 'enable TLS in the client, or start this node with --gearman-plain',
  },
  // These connections use file descriptors that are reserved for the node itself.
  peer: { pendingMax: 64, plainRemedy: 'start the other node with --tls-cert, --tls-key and --tls-peer-ca' },
};

export interface TlsListenerParts {
  readonly port: PortName;
  readonly requiresTls: boolean;
  readonly side: TlsSide;
  readonly budget: HandshakeBudget;
  /** Default: `TIMEOUT_MS`. */
  readonly timeoutMs?: number | undefined;
  readonly clock: Clock;
  readonly log: Log;
}

/** A connection that was not passed on yet. */
interface Arrival {
  readonly socket: Socket;
  readonly server: Server;
  readonly address: string;
  readonly allowHalfOpen: boolean;
  readonly serve: (socket: Socket) => void;
  /** Stops reading, and puts the bytes that were read back into the socket. */
  readonly putBack: () => void;
  readonly onEnd: () => void;
  isSilent: boolean;
  timer: Timer | null;
}

/** Leads the connections of a port from their first byte to the end of their handshakes. */
export abstract class TlsListener {
  readonly requiresTls: boolean;
  readonly #parts: TlsListenerParts;
  /** Performs the handshakes. It does not listen. */
  readonly #tls: TlsServer;
  readonly #arrivals = new Map<Socket, Arrival>();
  readonly #pending: PendingConnections;
  readonly #counts = { plain: 0, handshakes: 0, failedHandshakes: 0 };
  /** By problem: monotonic time of the last log line, and connections since then. Problems contain no text from clients. */
  readonly #logged = new Map<string, { readonly atMs: number; unlogged: number }>();

  constructor(parts: TlsListenerParts) {
    this.#parts = parts;
    this.requiresTls = parts.requiresTls;
    this.#pending = new PendingConnections(parts.budget, parts.clock);
    this.#tls = createServer({
      ...parts.side.options,
      ALPNProtocols: RULES[parts.port].alpn,
      requestCert: parts.side.trusted !== null,
      // `admit` decides. Node.js would close the connection without reporting the reason.
      rejectUnauthorized: false,
    });
    allowPartialTrustChain(this.#tls);
    this.#tls.on('secureConnection', (socket) => this.#secured(socket));
    this.#tls.on('tlsClientError', (error, socket) =>
      this.#fail(tcpSocketOf(socket), explainHandshake(error)),
    );
  }

  /** Examines a connection after its handshake. Returns null to pass it on; otherwise the reason to close it. */
  protected abstract admit(socket: TLSSocket, address: string): string | null;

  attach(server: Server): void {
    const listeners = server.rawListeners('connection');
    const serve = (socket: Socket): void => {
      for (const listener of listeners) listener.call(server, socket);
    };
    server.removeAllListeners('connection');
    server.on('connection', (socket) => this.#accept(server, socket, serve));
  }

  dropPending(): void {
    for (const socket of this.#arrivals.keys()) this.#release(socket)?.socket.destroy();
  }

  counts(): Omit<PortCounts, 'port'> {
    return { ...this.#counts, waiting: this.#pending.waiting };
  }

  /** Uses other certificates for future handshakes. A handshake in progress still trusts a removed CA, and is therefore ended. */
  protected replaceCertificates(options: SecureContextOptions, isCaRemoved: boolean): void {
    this.#tls.setSecureContext(options);
    allowPartialTrustChain(this.#tls);
    if (!isCaRemoved) return;
    for (const socket of this.#pending.started) this.#fail(socket, 'a CA was removed during the handshake');
  }

  #accept(server: Server, socket: Socket, serve: (socket: Socket) => void): void {
    const arrival: Arrival = {
      socket,
      server,
      serve,
      address: addressOf(socket),
      allowHalfOpen: socket.allowHalfOpen,
      putBack: readFirstBytes(socket, (opening) => this.#opened(arrival, opening)),
      onEnd: () => this.#abandon(arrival, CLOSED_EARLY),
      isSilent: true,
      timer: null,
    };
    this.#arrivals.set(socket, arrival);
    socket.on('error', ignore).on('end', arrival.onEnd).on('close', arrival.onEnd);
    // A plain Gearman client may connect long before its first request. Only the server's limit of connections applies to it.
    if (this.#parts.port === 'gearman' && !this.requiresTls) socket.setKeepAlive(true, KEEP_ALIVE_MS);
    else this.#limit(arrival);
  }

  /** Limits the duration and the number of pending connections. They get at most half of the connections of the server. */
  #limit(arrival: Arrival): void {
    const half = Math.ceil(arrival.server.maxConnections / 2) || Number.POSITIVE_INFINITY;
    const surplus = this.#pending.surplus(Math.min(RULES[this.#parts.port].pendingMax, half));
    if (surplus !== undefined) this.#fail(surplus, 'too many connections wait for a handshake');
    this.#pending.add(arrival.socket);
    this.#setDeadline(arrival);
  }

  #setDeadline(arrival: Arrival): void {
    const { clock, timeoutMs = TIMEOUT_MS } = this.#parts;
    arrival.timer = clock.setTimer(timeoutMs, () =>
      this.#abandon(arrival, `the other end did not complete the handshake within ${timeoutMs} ms`),
    );
  }

  #opened(arrival: Arrival, opening: Opening): void {
    const { socket } = arrival;
    if (!this.#arrivals.has(socket)) return;
    arrival.isSilent = false;
    if (opening === 'plain') this.#servePlain(arrival);
    else if (opening === 'oversized') this.#fail(socket, 'the first message is too long for a TLS handshake');
    else if (!this.#pending.has(socket)) this.#limit(arrival);
    // The budget can measure the answer only to a complete message.
    if (opening !== 'hello') return;
    arrival.timer?.cancel();
    const drop = (): void => this.#fail(socket, 'this node is overloaded');
    this.#pending.enqueue(socket, () => this.#start(arrival), RULES[this.#parts.port].hasPools ? drop : null);
  }

  #servePlain({ socket, putBack, serve }: Arrival): void {
    const { plainRemedy } = RULES[this.#parts.port];
    if (this.requiresTls && plainRemedy !== null) {
      if (this.#parts.port === 'peer') socket.write(UPGRADE_REQUIRED);
      this.#fail(socket, plainRemedy, 'tls.plain_refused');
      return;
    }
    this.#release(socket);
    this.#counts.plain += 1;
    socket.once('close', () => {
      this.#counts.plain -= 1;
    });
    putBack();
    serve(socket);
    // An HTTP/2 session reads the buffered bytes in the next tick. A flowing socket would discard them before.
    process.nextTick(() => socket.resume());
  }

  #start(arrival: Arrival): void {
    const { socket } = arrival;
    if (socket.destroyed) return; // 'close' follows
    this.#setDeadline(arrival);
    arrival.putBack();
    // The TLS socket inherits this option. If it were half-open, it would outlast a client that leaves during the handshake.
    socket.allowHalfOpen = false;
    this.#tls.emit('connection', socket);
  }

  #secured(socket: TLSSocket): void {
    const { clock, budget } = this.#parts;
    const beginMs = clock.monotonicMs();
    // Node.js does not close a socket after a TLS error, such as a damaged record.
    socket.on('error', () => socket.destroy());
    const arrival = this.#arrivals.get(tcpSocketOf(socket));
    if (arrival === undefined) {
      socket.destroy();
      return;
    }
    const problem = this.admit(socket, arrival.address);
    if (problem === null) {
      this.#release(arrival.socket);
      this.#counts.handshakes += 1;
      socket.allowHalfOpen = arrival.allowHalfOpen;
      arrival.serve(socket);
    } else {
      socket.destroy();
      this.#fail(arrival.socket, problem);
    }
    budget.charge(beginMs);
  }

  /** Forgets a connection. Returns undefined if it was already passed on or closed. */
  #release(socket: Socket): Arrival | undefined {
    const arrival = this.#arrivals.get(socket);
    if (arrival === undefined) return undefined;
    this.#arrivals.delete(socket);
    this.#pending.remove(socket);
    arrival.timer?.cancel();
    socket.off('end', arrival.onEnd).off('close', arrival.onEnd);
    return arrival;
  }

  /** Closes a connection. One without any byte is not a failure, because TCP health checks send nothing. */
  #abandon({ socket, isSilent }: Arrival, problem: string): void {
    if (isSilent) this.#release(socket)?.socket.destroy();
    else this.#fail(socket, problem);
  }

  #fail(socket: Socket, problem: string, event: LogEvent = 'tls.handshake_failed'): void {
    const arrival = this.#release(socket);
    if (arrival === undefined) return;
    socket.destroy();
    this.#counts.failedHandshakes += 1;
    const { clock, log, port } = this.#parts;
    const atMs = clock.monotonicMs();
    const last = this.#logged.get(problem) ?? { atMs: Number.NEGATIVE_INFINITY, unlogged: 0 };
    last.unlogged += 1;
    if (atMs - last.atMs < LOG_MS) return;
    this.#logged.set(problem, { atMs, unlogged: 0 });
    log.warn(event, { listener: port, remote: arrival.address, connections: last.unlogged }, problem);
  }
}

/** Handles the error of a socket, which 'close' follows. */
function ignore(): void {}

/** A TLS server of Node.js drops the option of this name when it creates its context, and has no public way to that context. */
function allowPartialTrustChain(server: TlsServer): void {
  const { _sharedCreds } = server as TlsServer & { readonly _sharedCreds?: SecureContext };
  _sharedCreds?.context.setAllowPartialTrustChain?.();
}

/** Node.js has no public way from a TLS socket to the socket that it wraps, and a failed socket has lost its address. */
export function tcpSocketOf(socket: Socket): Socket {
  return (socket as Socket & { readonly _parent: Socket | null })._parent ?? socket;
}
