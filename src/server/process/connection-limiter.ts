import { readFileSync } from 'node:fs';
import type { Server, Socket } from 'node:net';
import type { Log } from '../../shared/base/log.js';
import type { Clock } from '../../shared/base/time/clock.js';
import type { PortLimit, PortUse } from '../../shared/base/wire/port-limit.js';
import { tcpSocketOf } from '../../shared/tls/tls-listener.js';
import type { FileFacts, Refusal } from '../health/doctor/machine-checks.js';

/**
 * Smallest number of file descriptors that `reservedFiles` reserves for the node itself. The exception is a very low limit of
 * open files: the reserve never takes more than half of that limit.
 */
const RESERVE_MIN = 128;
/** Each listener is guaranteed 1/8 of the total limit of connections. The other listeners cannot use that share. */
const GUARANTEED_DIVISOR = 8;
const CLIENT_PORTS = 3;
/** Each port has one listening socket for every `FILES_PER_SOCKET` descriptors. They come from the reserve. */
const FILES_PER_SOCKET = 256;
const SOCKETS_MAX = 32;
/** A connection beyond the limit lasts for at least this many turns of the event loop, which is enough for a probe. */
const SPARE_TURNS = 4;
/** Shortest interval between two log lines about refused connections of a listener, milliseconds. */
const LOG_MS = 10_000;
/** The limits at which a listener refuses connections. */
const CAUSES = {
  files: {
    cause: 'too many open files (a part of the limit is reserved for the files of the node)',
    remedy:
      'raise the hard limit of open files (`ulimit -Hn`, `LimitNOFILE` of systemd) and restart the node, or close unused connections',
  },
  memory: {
    cause: 'the listener has reached its limit of connections, which follows from the memory limit',
    remedy: 'give this node more memory and restart it, or spread the clients over more nodes',
  },
  maximum: {
    cause: 'the listener has reached its limit of connections, which is fixed',
    remedy: 'spread the clients over more nodes',
  },
} as const;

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

interface Listener extends PortUse {
  readonly name: string;
  readonly server: Server;
  /** Limit of this listener alone. */
  readonly max: number;
  /** Connections within the limit. */
  open: number;
  /** Connections beyond the limit, oldest first. See `PortUse.hasProbes`. */
  readonly spare: Set<Socket>;
  refused: number;
  /** The newest refusal, with its monotonic time and the limit at that time. */
  newest?: { readonly atMs: number; readonly limit: number; readonly kind: keyof typeof CAUSES };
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
 * descriptor, a write would fail and end the node. At the limit, an idle connection yields to a new one.
 */
export class ConnectionLimiter {
  readonly #parts: ConnectionLimiterParts;
  readonly #max: number;
  readonly #guaranteed: number;
  readonly #sockets: number;
  readonly #listeners: Listener[] = [];

  constructor(parts: ConnectionLimiterParts) {
    this.#parts = parts;
    const files = parts.filesMax ?? Number.POSITIVE_INFINITY;
    this.#max = parts.filesMax === null ? files : files - reservedFiles(files);
    this.#guaranteed = Math.max(1, Math.floor(this.#max / GUARANTEED_DIVISOR));
    this.#sockets = Math.min(SOCKETS_MAX, Math.ceil(files / FILES_PER_SOCKET));
  }

  /** Number of connections refused since the start, by listener. */
  get refused(): readonly { readonly listener: string; readonly count: number }[] {
    return this.#listeners.map(({ name, refused }) => ({ listener: name, count: refused }));
  }

  /** The newest refusal of each listener that has refused a connection. */
  get refusals(): Refusal[] {
    const now = this.#parts.clock.monotonicMs();
    return this.#listeners.flatMap(({ name: listener, newest }) =>
      newest === undefined
        ? []
        : { listener, agoMs: now - newest.atMs, limit: newest.limit, ...CAUSES[newest.kind] },
    );
  }

  /** The limit of open files, and the number of open, idle and allowed connections of all listeners. */
  get usage(): FileFacts {
    const idle = this.#listeners.reduce((sum, { countIdle }) => sum + (countIdle?.() ?? 0), 0);
    const connections = this.#listeners.reduce((sum, { open }) => sum + open, 0);
    return { filesMax: this.#parts.filesMax, connections, idle, connectionsMax: this.#max };
  }

  /**
   * See `LimitConnections`. The present `server.maxConnections` is the limit of this listener alone, and its present `connection`
   * listeners get only admitted connections.
   */
  limit(name: string, server: Server, use: PortUse = {}): PortLimit {
    const max = server.maxConnections;
    const counts = { open: 0, refused: 0, unlogged: 0, loggedMs: Number.NEGATIVE_INFINITY };
    const entry: Listener = { ...use, ...counts, name, server, max, spare: new Set() };
    this.#listeners.push(entry);
    const listeners = server.rawListeners('connection');
    server.removeAllListeners('connection').on('connection', (socket) => {
      if (this.#admit(entry, socket)) for (const listener of listeners) listener.call(server, socket);
    });
    server.on('drop', () => this.#refused(entry));
    this.#share();
    return {
      ceiling: Math.min(max, this.#max * (1 - (CLIENT_PORTS - 1) / GUARANTEED_DIVISOR)),
      sockets: this.#sockets,
      isSpare: (served) => entry.spare.has(tcpSocketOf(served)),
      tryPromote: (served) => this.#tryPromote(entry, tcpSocketOf(served)),
    };
  }

  #admit(entry: Listener, socket: Socket): boolean {
    if (this.#tryCount(entry, socket)) return true;
    if (entry.hasProbes !== true) {
      this.#refused(entry);
      socket.destroy();
      return false;
    }
    const { spare } = entry;
    const [oldest] = spare;
    if (oldest !== undefined && spare.size >= this.#sockets * SPARE_TURNS) {
      this.#refused(entry);
      spare.delete(oldest.destroy());
    }
    spare.add(socket.once('close', () => spare.delete(socket)));
    return true;
  }

  #tryPromote(entry: Listener, socket: Socket): boolean {
    if (this.#tryCount(entry, socket)) return entry.spare.delete(socket);
    this.#refused(entry);
    return false;
  }

  /** Counts a connection, if the listener has room for it or an idle connection yields. */
  #tryCount(entry: Listener, socket: Socket): boolean {
    const mayYield = (other: Listener): boolean =>
      other === entry || (entry.open < entry.max && other.open > this.#guaranteed);
    const hasRoom = entry.open < this.#limitOf(entry);
    if (!hasRoom && !this.#listeners.some((other) => mayYield(other) && other.closeIdle?.())) return false;
    entry.open += 1;
    this.#share();
    socket.once('close', () => {
      entry.open -= 1;
      this.#share();
    });
    return true;
  }

  #limitOf(entry: Listener): number {
    const held = ({ open, max }: Listener): number => Math.max(open, Math.min(max, this.#guaranteed));
    const free = this.#listeners.reduce((rest, one) => rest - held(one), this.#max);
    return Math.min(entry.max, held(entry) + Math.max(0, free));
  }

  /** Node.js drops connections above `maxConnections` before `#admit`, so it leaves room for the spare and the yielding ones. */
  #share(): void {
    const margin = this.#sockets * (SPARE_TURNS + 1) + 1;
    for (const entry of this.#listeners) entry.server.maxConnections = this.#limitOf(entry) + margin;
  }

  #refused(entry: Listener): void {
    const { clock, log, filesMax } = this.#parts;
    entry.refused += 1;
    entry.unlogged += 1;
    const now = clock.monotonicMs();
    const limit = this.#limitOf(entry);
    const ownLimit = entry.isLimitedByMemory ? 'memory' : 'maximum';
    entry.newest = { atMs: now, limit, kind: limit === entry.max ? ownLimit : 'files' };
    if (now - entry.loggedMs < LOG_MS) return;
    const { name: listener, unlogged: refused, open } = entry;
    const { cause, remedy } = CAUSES[entry.newest.kind];
    const why = `${cause}: ${remedy}`;
    log.warn('process.connections_refused', { listener, refused, open, limit, openFilesMax: filesMax }, why);
    entry.unlogged = 0;
    entry.loggedMs = now;
  }
}
