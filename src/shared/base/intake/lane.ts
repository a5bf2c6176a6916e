import type { Socket } from 'node:net';
import type { Random } from '../../common/random.js';

/** The origin of a call. */
export interface Sender {
  /** Host and identity of the caller. */
  readonly client: string;
  readonly connection: object;
}

export function senderOn(socket: Socket, caller: { describe(): { readonly principal: string } }): Sender {
  return { client: `${socket.remoteAddress} ${caller.describe().principal}`, connection: socket };
}

/** Time for which one client is served, milliseconds. Counted in calls, a client with large batches would get most of the node. */
const QUANTUM_MS = 1;

/** The waiting calls of one connection. */
interface Line {
  readonly sender: Sender;
  readonly client: Client;
  oldest: Waiter | null;
  newest: Waiter | null;
  /** True once a caller has left this line. Its oldest calls are then about to expire too. */
  isNewestFirst: boolean;
}

interface Waiter {
  /** Null once the call has begun or left. */
  line: Line | null;
  readonly begin: () => void;
  readonly bytes: number;
  older: Waiter | null;
  newer: Waiter | null;
}

/**
 * Waiting calls. Each client gets an equal share of the time, and so does each connection of a client. They are drawn at random: in
 * the order of arrival, a long queue would reach each call just when its caller gives up.
 */
export class Lane {
  readonly #random: Random;
  readonly #clients = new Pool<string, Client>();
  /** The line of the latest call, and the monotonic time until which its client is served. */
  #served: Line | null = null;
  #untilMs = 0;
  size = 0;
  /** Memory of the calls. */
  bytes = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  bytesOf(client: string): number {
    return this.#clients.find(client)?.bytes ?? 0;
  }

  /** Returns a function that removes the call, and returns false if it was taken or removed before. */
  add(sender: Sender, begin: () => void, bytes = 0): () => boolean {
    const client = this.#clients.get(sender.client, () => new Client());
    const line = client.get(sender.connection, () => ({
      sender,
      client,
      oldest: null,
      newest: null,
      isNewestFirst: false,
    }));
    const waiter: Waiter = { line, begin, bytes, older: line.newest, newer: null };
    if (line.newest === null) line.oldest = waiter;
    else line.newest.newer = waiter;
    line.newest = waiter;
    this.size++;
    this.bytes += bytes;
    client.bytes += bytes;
    return () => {
      if (waiter.line === null) return false;
      line.isNewestFirst = true;
      this.#remove(waiter);
      return true;
    };
  }

  /** Removes the next call, and returns its `begin`. The lane must not be empty. */
  take(nowMs: number): () => void {
    let line = this.#served;
    if (line === null || line.client.size === 0 || nowMs >= this.#untilMs) {
      line = this.#clients.draw(this.#random).draw(this.#random);
      this.#untilMs = nowMs + QUANTUM_MS;
    } else if (line.oldest === null) line = line.client.draw(this.#random);
    this.#served = line;
    const waiter = (line.isNewestFirst ? line.newest : line.oldest)!;
    this.#remove(waiter);
    return waiter.begin;
  }

  #remove(waiter: Waiter): void {
    const { older, newer } = waiter;
    const line = waiter.line!;
    waiter.line = waiter.older = waiter.newer = null;
    this.size--;
    this.bytes -= waiter.bytes;
    line.client.bytes -= waiter.bytes;
    if (older === null) line.oldest = newer;
    else older.newer = newer;
    if (newer === null) line.newest = older;
    else newer.older = older;
    if (line.oldest !== null) return;
    line.client.delete(line.sender.connection);
    if (line.client.size === 0) this.#clients.delete(line.sender.client);
  }
}

/** A map from which a value can be drawn in constant time. */
class Pool<K, V> {
  readonly #entries: (readonly [K, V])[] = [];
  readonly #indexes = new Map<K, number>();

  get size(): number {
    return this.#entries.length;
  }

  find(key: K): V | undefined {
    return this.#entries[this.#indexes.get(key) ?? this.size]?.[1];
  }

  get(key: K, create: () => V): V {
    if (!this.#indexes.has(key)) this.#indexes.set(key, this.#entries.push([key, create()]) - 1);
    return this.#entries[this.#indexes.get(key)!]![1];
  }

  delete(key: K): void {
    const index = this.#indexes.get(key)!;
    const last = this.#entries.pop()!;
    this.#indexes.delete(key);
    if (index === this.#entries.length) return;
    this.#entries[index] = last;
    this.#indexes.set(last[0], index);
  }

  draw(random: Random): V {
    return this.#entries[random.below(this.#entries.length)]![1];
  }
}

/** The lines of one client, by connection. */
class Client extends Pool<object, Line> {
  bytes = 0;
}
