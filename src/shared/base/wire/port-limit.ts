import type { Server, Socket } from 'node:net';
import type { Clock } from '../time/clock.js';

/** How the server of a port uses its connections. */
export interface PortUse {
  /** Closes one idle connection for a new one. Returns false if there is none. */
  readonly closeIdle?: () => boolean;
  /** Returns the number of connections without a running call. */
  readonly countIdle?: () => number;
  /** True if the port's own limit follows from the memory limit, and is lower than the maximum of a port. */
  readonly isLimitedByMemory?: boolean;
  /** True if the port answers probes. It then accepts a few connections beyond its limit. */
  readonly hasProbes?: boolean;
}

/** The share of one port in the connections of a node. */
export interface PortLimit {
  /** Number of connections that the port may have while the other ports have none. */
  readonly ceiling: number;
  /** Number of listening sockets that the port may open. */
  readonly sockets: number;
  /** True if the connection is beyond the limit, and is therefore only for probes and scrapes. Its end makes no room. */
  isSpare(socket: Socket): boolean;
  /** Gives a spare connection a place within the limit. Returns false, and counts a refusal, if there is none. */
  tryPromote(socket: Socket): boolean;
}

/** Adds a server to the common limit and count of the connections of all ports. Must be called before the server listens. */
export type LimitConnections = (server: Server, use?: PortUse) => PortLimit;

/** A client that has made a call more recently is probably sending its next one, which would be lost. Milliseconds. */
const IDLE_MS_MIN = 1_000;

/** Connections without a running call, in the order in which their last calls ended. */
export class IdleConnections<Connection> {
  readonly #clock: Clock;
  readonly #sinceMs = new Map<Connection, number>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get size(): number {
    return this.#sinceMs.size;
  }

  add(connection: Connection): void {
    this.#sinceMs.set(connection, this.#clock.monotonicMs());
  }

  delete(connection: Connection): void {
    this.#sinceMs.delete(connection);
  }

  /** See `PortUse.closeIdle`. */
  closeOldest(close: (connection: Connection) => void): boolean {
    const [oldest] = this.#sinceMs;
    if (oldest === undefined || this.#clock.monotonicMs() - oldest[1] < IDLE_MS_MIN) return false;
    this.delete(oldest[0]);
    close(oldest[0]);
    return true;
  }
}
