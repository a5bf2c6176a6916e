import { createServer, type Server, type Socket } from 'node:net';
import type { Clock, Timer } from '../../base/clock.js';
import type { Log } from '../../base/log.js';
import type { ApiLimits } from './limits.js';

/** Minimum interval between log messages about dropped connections, milliseconds. */
const LOG_INTERVAL_MS = 10_000;

export interface ListenerParts {
  readonly clock: Clock;
  readonly log: Log;
  readonly limits: ApiLimits;
  /** Adds this server to the common limit and count of the connections of all ports. */
  readonly limitConnections: ((server: Server) => void) | undefined;
  /** Serves a connection. Calls `onReady` once the client has completed the HTTP/2 handshake. */
  readonly serve: (socket: Socket, onReady: () => void) => void;
}

interface Handshake {
  readonly socket: Socket;
  readonly timer: Timer;
}

/**
 * Accepts connections to the gRPC port. The handshake of a connection ends when its client has confirmed the HTTP/2 SETTINGS.
 * The duration and the number of handshakes are limited, so that clients of other protocols occupy sockets only briefly. After
 * the handshake, a connection may stay idle for a long time (`connectionIdleMs`), because gRPC channels keep connections open for
 * future calls.
 */
export class Listener {
  readonly #parts: ListenerParts;
  readonly #server: Server;
  /** Connections that are still in the HTTP/2 handshake, oldest first. The key is the remote address. */
  readonly #handshakes = new Map<string, Handshake>();
  /** Number of connections that were dropped since the last log message. */
  #dropped = 0;
  #loggedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: ListenerParts) {
    this.#parts = parts;
    this.#server = createServer({ noDelay: true }, (socket) => this.#connected(socket));
    this.#server.maxConnections = parts.limits.connectionsMax;
    parts.limitConnections?.(this.#server);
  }

  /** Opens the port and resolves with its number. An IPv6 address in `host` must not be in brackets. */
  listen(host: string, port: number): Promise<number> {
    const server = this.#server;
    return new Promise((resolve, reject) => {
      server.once('error', reject);
      server.listen(port, host, () => {
        server.off('error', reject);
        server.on('error', (error) => this.#parts.log.error('grpc.listener_failed', { err: error }));
        const address = server.address();
        resolve(typeof address === 'object' && address !== null ? address.port : port);
      });
    });
  }

  /** Stops accepting connections. Open connections stay. */
  close(): void {
    this.#server.close();
  }

  #connected(socket: Socket): void {
    const { clock, limits, serve } = this.#parts;
    const remote = `${socket.remoteAddress}:${socket.remotePort}`;
    if (this.#handshakes.size >= limits.handshakesMax) {
      const oldest = this.#handshakes.keys().next().value;
      if (oldest !== undefined)
        this.#drop(oldest, `${limits.handshakesMax} connections have not completed the HTTP/2 handshake`);
    }
    const timer = clock.setTimer(limits.handshakeMs, () =>
      this.#drop(remote, `no HTTP/2 handshake within ${limits.handshakeMs} ms`),
    );
    this.#handshakes.set(remote, { socket, timer });
    socket.once('close', () => this.#endHandshake(remote));
    serve(socket, () => this.#endHandshake(remote));
  }

  #endHandshake(remote: string): void {
    const handshake = this.#handshakes.get(remote);
    if (handshake === undefined) return;
    this.#handshakes.delete(remote);
    handshake.timer.cancel();
  }

  #drop(remote: string, why: string): void {
    const handshake = this.#handshakes.get(remote);
    if (handshake === undefined) return;
    this.#endHandshake(remote);
    handshake.socket.destroy();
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
