import { createServer, type Server, type Socket } from 'node:net';
import type { Log } from '../../../../shared/base/log.js';
import type { Clock, Timer } from '../../../../shared/base/time/clock.js';
import { listen } from '../../../../shared/base/wire/listen.js';
import type { LimitConnections, PortLimit, PortUse } from '../../../../shared/base/wire/port-limit.js';
import type { PortTerminator } from '../../../../shared/tls/types.js';
import type { ApiLimits } from '../../common/limits.js';
import { readOpening } from './opening.js';

/** Minimum interval between log messages about dropped connections, milliseconds. */
const LOG_INTERVAL_MS = 10_000;

export interface ListenerParts {
  readonly terminator: PortTerminator;
  readonly clock: Clock;
  readonly log: Log;
  readonly limits: ApiLimits;
  readonly limitConnections: LimitConnections | undefined;
  readonly use?: PortUse;
  /** Serves a connection. Calls `onReady` once the client has completed its handshake. */
  readonly serve: (socket: Socket, isWebSocket: boolean, onReady: () => void) => void;
}

/**
 * Accepts connections to the gRPC port. The handshake of a connection ends when its client has confirmed the HTTP/2 SETTINGS,
 * or has been admitted to a WebSocket.
 *
 * The duration and the number of handshakes are limited, so that clients of other protocols occupy sockets only briefly. After
 * the handshake, a connection may stay idle for a long time (`connectionIdleMs`), because gRPC channels keep connections open for
 * future calls.
 */
export class Listener {
  readonly #parts: ListenerParts;
  readonly #server: Server;
  readonly #limit: PortLimit | undefined;
  /** Connections that are still in the handshake, oldest first, each with its timeout. */
  readonly #handshakes = new Map<Socket, Timer>();
  /** Those of them whose transport is not known yet. */
  readonly #silent = new Set<Socket>();
  /** Number of connections that were dropped since the last log message. */
  #dropped = 0;
  #loggedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: ListenerParts) {
    this.#parts = parts;
    this.#server = createServer({ noDelay: true }, (socket) => this.#connected(socket));
    this.#server.maxConnections = parts.limits.connectionsMax;
    // In this order, the limit also counts connections that are in the TLS handshake.
    parts.terminator.attach(this.#server);
    this.#limit = parts.limitConnections?.(this.#server, parts.use);
  }

  /** Opens the port and resolves with its number. An IPv6 address in `host` must not be in brackets. */
  async listen(host: string, port: number): Promise<number> {
    const bound = await listen(this.#server, host, port, this.#limit?.sockets);
    this.#server.on('error', (error) => this.#parts.log.error('grpc.listener_failed', { err: error }));
    return bound;
  }

  /** Stops accepting connections. Connections that are already served stay open. */
  close(): void {
    this.#server.close();
    this.#parts.terminator.dropPending();
    for (const socket of this.#silent) socket.destroy();
  }

  #connected(socket: Socket): void {
    const { clock, limits, serve } = this.#parts;
    if (this.#handshakes.size >= limits.handshakesMax) {
      const oldest = this.#handshakes.keys().next().value;
      if (oldest !== undefined)
        this.#drop(oldest, `${limits.handshakesMax} connections have not completed the HTTP/2 handshake`);
    }
    const timer = clock.setTimer(limits.handshakeMs, () =>
      this.#drop(socket, `no HTTP/2 handshake within ${limits.handshakeMs} ms`),
    );
    this.#handshakes.set(socket, timer);
    socket.once('close', () => this.#endHandshake(socket));
    this.#silent.add(socket);
    readOpening(socket, clock, (isWebSocket) => {
      this.#silent.delete(socket);
      serve(socket, isWebSocket, () => this.#endHandshake(socket));
    });
  }

  #endHandshake(socket: Socket): void {
    this.#handshakes.get(socket)?.cancel();
    this.#handshakes.delete(socket);
    this.#silent.delete(socket);
  }

  #drop(socket: Socket, why: string): void {
    this.#endHandshake(socket);
    socket.destroy();
    this.#logDrop(why);
  }

  #logDrop(why: string): void {
    this.#dropped++;
    const now = this.#parts.clock.monotonicMs();
    if (now - this.#loggedMs < LOG_INTERVAL_MS) return;
    this.#parts.log.warn('grpc.connections_dropped', { why, connections: this.#dropped });
    this.#loggedMs = now;
    this.#dropped = 0;
  }
}
