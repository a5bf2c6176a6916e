import { readFileSync } from 'node:fs';
import type { Server } from 'node:net';
import type { Log } from '../base/log.js';
import type { Clock } from '../base/time/clock.js';

/**
 * Smallest number of file descriptors that `reservedFiles` reserves for the node itself. The exception is a very low limit of
 * open files: the reserve never takes more than half of that limit.
 */
const RESERVE_MIN = 128;
/** Each listener is guaranteed 1/8 of the total limit of connections. The other listeners cannot use that share. */
const GUARANTEED_DIVISOR = 8;
/** Shortest interval between two log lines about refused connections of a listener, milliseconds. */
const LOG_MS = 10_000;
const REMEDY =
  'raise the limit of open files of this process (`ulimit -n`, `LimitNOFILE` of systemd), or close unused connections';

/**
 * Returns the soft limit of open files of this process (RLIMIT_NOFILE), which includes sockets. Node.js raises it to the hard
 * limit when it starts. Returns null if the limit cannot be read from /proc.
 */
export function openFilesMax(): number | null {
  try {
    const found = /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8'));
    return found === null ? null : Number(found[1]);
  } catch {
    return null;
  }
}

/** Returns the number of file descriptors reserved for log, snapshots, payloads and connections between nodes. */
export function reservedFiles(filesMax: number): number {
  return Math.max(Math.ceil(filesMax / 4), Math.min(RESERVE_MIN, Math.floor(filesMax / 2)));
}

interface Listener {
  readonly name: string;
  readonly server: Server;
  /** Limit of this listener alone. */
  readonly max: number;
  open: number;
  refused: number;
  /** Refused connections since the last log line, and the monotonic time of that line, milliseconds. */
  unlogged: number;
  loggedMs: number;
}

export interface ConnectionLimiterParts {
  /** See `openFilesMax`. Null: only the limit of each listener applies. */
  readonly filesMax: number | null;
  readonly clock: Clock;
  readonly log: Log;
}

/**
 * Limits the total number of client connections, so that the node always has file descriptors for its own files. Without a free
 * descriptor, a write would fail and end the node.
 */
export class ConnectionLimiter {
  readonly #parts: ConnectionLimiterParts;
  readonly #max: number;
  readonly #listeners: Listener[] = [];

  constructor(parts: ConnectionLimiterParts) {
    this.#parts = parts;
    const { filesMax } = parts;
    this.#max = filesMax === null ? Number.POSITIVE_INFINITY : filesMax - reservedFiles(filesMax);
  }

  /** Number of connections refused since the start, by listener. */
  get refused(): readonly { readonly listener: string; readonly count: number }[] {
    return this.#listeners.map(({ name, refused }) => ({ listener: name, count: refused }));
  }

  /** The limit of open files, and the number of open and of allowed connections of all listeners. */
  get usage(): { filesMax: number | null; connections: number; connectionsMax: number } {
    const connections = this.#listeners.reduce((sum, { open }) => sum + open, 0);
    return { filesMax: this.#parts.filesMax, connections, connectionsMax: this.#max };
  }

  /**
   * Adds a listener. Must be called before the server listens. The present `server.maxConnections` is the limit of this listener
   * alone. From then on, this class lowers `maxConnections` while the other listeners have many connections.
   */
  limit(name: string, server: Server): void {
    const max = server.maxConnections;
    const loggedMs = Number.NEGATIVE_INFINITY;
    const entry: Listener = { name, server, max, open: 0, refused: 0, unlogged: 0, loggedMs };
    this.#listeners.push(entry);
    server.on('connection', (socket) => {
      entry.open += 1;
      this.#share();
      socket.once('close', () => {
        entry.open -= 1;
        this.#share();
      });
    });
    server.on('drop', () => this.#refused(entry));
    this.#share();
  }

  #share(): void {
    const guaranteed = Math.max(1, Math.floor(this.#max / GUARANTEED_DIVISOR));
    const held = ({ open, max }: Listener): number => Math.max(open, Math.min(max, guaranteed));
    let free = this.#max;
    for (const entry of this.#listeners) free -= held(entry);
    for (const entry of this.#listeners) {
      entry.server.maxConnections = Math.min(entry.max, held(entry) + Math.max(0, free));
    }
  }

  #refused(entry: Listener): void {
    const { clock, log, filesMax } = this.#parts;
    entry.refused += 1;
    entry.unlogged += 1;
    const now = clock.monotonicMs();
    if (now - entry.loggedMs < LOG_MS) return;
    const { name: listener, unlogged: refused, open } = entry;
    const limit = entry.server.maxConnections;
    const why =
      limit === entry.max
        ? 'the listener has reached its limit of connections'
        : `too many open files (a part of the limit is reserved for the files of the node): ${REMEDY}`;
    log.warn('process.connections_refused', { listener, refused, open, limit, openFilesMax: filesMax }, why);
    entry.unlogged = 0;
    entry.loggedMs = now;
  }
}
