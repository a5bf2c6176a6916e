import type { Socket } from 'node:net';
import type { Clock } from '../base/time/clock.js';
import type { HandshakeBudget, HandshakeQueue } from './budget.js';

/**
 * Largest number of handshakes in progress with one remote host at one port. It limits the answers that can arrive at once. A
 * limit for the whole port would let a few stalled clients block all others.
 */
const STARTED_MAX = 32;
/** See `PendingConnections.enqueue`. Milliseconds. */
const STALE_MS = 2_000;

interface Waiter {
  readonly start: () => void;
  /** Closes the connection if it has waited too long. Returns true if it did. */
  readonly expire: () => boolean;
}

/** Pending connections of one remote host, oldest first. The newest one starts first, because the oldest is about to give up. */
class HostQueue implements HandshakeQueue {
  readonly host: string;
  readonly all = new Set<Socket>();
  readonly waiting = new Map<Socket, Waiter>();
  readonly started = new Set<Socket>();
  /** The keys of `waiting` in their order, between former ones. */
  #arrived: Socket[] = [];

  constructor(host: string) {
    this.host = host;
  }

  enqueue(socket: Socket, waiter: Waiter): void {
    this.waiting.set(socket, waiter);
    if (this.#arrived.push(socket) > 2 * this.waiting.size) this.#arrived = [...this.waiting.keys()];
  }

  startNext(): boolean {
    if (this.waiting.size === 0 || this.started.size >= STARTED_MAX) return false;
    let socket = this.#arrived.pop()!;
    while (!this.waiting.has(socket)) socket = this.#arrived.pop()!;
    const { start } = this.waiting.get(socket)!;
    this.waiting.delete(socket);
    this.started.add(socket);
    start();
    return true;
  }
}

/** Connections of one port before the end of their handshakes. Remote hosts take turns, so that none can crowd out the others. */
export class PendingConnections {
  readonly #budget: HandshakeBudget;
  readonly #clock: Clock;
  readonly #hosts = new Map<string, HostQueue>();
  readonly #queueOf = new Map<Socket, HostQueue>();

  constructor(budget: HandshakeBudget, clock: Clock) {
    this.#clock = clock;
    this.#budget = budget;
  }

  get waiting(): number {
    return [...this.#hosts.values()].reduce((sum, queue) => sum + queue.waiting.size, 0);
  }

  get started(): Socket[] {
    return [...this.#hosts.values()].flatMap((queue) => [...queue.started]);
  }

  has(socket: Socket): boolean {
    return this.#queueOf.has(socket);
  }

  add(socket: Socket): void {
    const host = socket.remoteAddress ?? '';
    const queue = this.#hosts.get(host) ?? new HostQueue(host);
    this.#hosts.set(host, queue);
    this.#queueOf.set(socket, queue);
    queue.all.add(socket);
  }

  /**
   * Calls `start` when the budget allows the handshake, unless the socket is removed before.
   *
   * A client with one call on each connection has a pool. When it repeats a call, it often finds an idle connection there, which costs
   * far less than a handshake. So a paced node calls `drop`, which must remove the socket, once that has waited for `STALE_MS`.
   * A dropped worker only dials again, so a mere lack of CPU time, which the handshakes of a large fleet cause, drops nothing.
   */
  enqueue(socket: Socket, start: () => void, drop: (() => void) | null): void {
    const queue = this.#queueOf.get(socket);
    if (queue === undefined) return;
    const staleMs = this.#clock.monotonicMs() + STALE_MS;
    queue.enqueue(socket, {
      start,
      expire: () => {
        if (drop === null || this.#clock.monotonicMs() < staleMs) return false;
        drop();
        return true;
      },
    });
    if (this.#budget.load.isPaced) for (const { expire } of queue.waiting.values()) if (!expire()) break;
    this.#budget.request(queue);
  }

  remove(socket: Socket): void {
    const queue = this.#queueOf.get(socket);
    if (queue === undefined) return;
    for (const each of [this.#queueOf, queue.all, queue.waiting, queue.started]) each.delete(socket);
    if (queue.all.size === 0) this.#hosts.delete(queue.host);
    if (queue.waiting.size > 0) this.#budget.request(queue);
    else this.#budget.withdraw(queue);
  }

  /**
   * Returns the connection to close if `max` are pending: the oldest one of the host with the most connections. Started handshakes
   * are spared if possible, because otherwise none would end during an overload.
   */
  surplus(max: number): Socket | undefined {
    if (this.#queueOf.size < max) return undefined;
    const { all, started } = [...this.#hosts.values()].reduce((a, b) => (b.all.size > a.all.size ? b : a));
    for (const socket of all) if (!started.has(socket)) return socket;
    return all.values().next().value;
  }
}
