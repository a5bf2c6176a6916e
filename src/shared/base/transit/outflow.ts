import { onAbort } from '../abort-listeners.js';
import { FREE_BYTES, Holder } from './holder.js';

/** The least `ownBytesMax`, and the part of the share's free room that a holder may have if that is more. */
const OWN_BYTES = 512 << 10;
const OWN_PART = 1 / 16;
/** Number of checks after which an unused reservation ends. Its holder may wait for something that another waiter holds. */
const RESERVATION_CHECKS = 10;

/**
 * The messages of one call or connection on their way to the client. A message reserves its size before it is loaded or encoded.
 *
 *     take or reserve ──▶ add ──(the connection has taken the bytes)──▶ release
 */
export class Outflow extends Holder {
  readonly direction = 'sending';
  #reserved = 0;
  #unwritten = 0;
  /** The part of `#unwritten` that counts for the share `slow`. */
  #aside = 0;
  /** The senders that wait, in order, each with the size of its message. */
  #senders: Map<() => void, number> | null = null;
  #hasTurn = false;
  #reservedChecks = 0;
  #queue = '';

  get slowBytes(): number {
    return this.checks > 1 && !this.isClosed ? this.#unwritten - this.#aside : 0;
  }

  /** Unwritten bytes, and those of the events that wait for their turn. */
  get backlogBytes(): number {
    return this.#unwritten + this.keptBytes;
  }

  /** Unwritten bytes above which the holder waits for its own client, so that a slow one takes little from the others. */
  get ownBytesMax(): number {
    const { max, used } = this.transit.sending;
    return Math.max(OWN_BYTES, (max - used) * OWN_PART);
  }

  /** Reserves room for a message. Without room, returns false, and calls `retry` when a repetition of this call will succeed. */
  take(bytes: number, retry: () => void): boolean {
    const isFree = this.#reserved + this.#unwritten + bytes <= FREE_BYTES || this.isClosed;
    const queue = isFree ? this.#queue : this.queueFor(bytes);
    if (!isFree && !this.#hasTurn && !this.#hasRoom(queue)) {
      this.#senders = (this.#senders ?? new Map()).set(retry, bytes);
      this.#joinQueue();
      return false;
    }
    this.#hasTurn = false;
    this.#reserved += bytes;
    this.#reservedChecks = 0;
    this.#queue = queue;
    this.#count();
    return true;
  }

  /**
   * As `take`, for a holder with a single sender, whose earlier reservation this one replaces. Returns null if it has room at once. The
   * promise resolves with false if the signal aborts or the holder closes first.
   */
  reserve(bytes: number, signal?: AbortSignal): Promise<boolean> | null {
    if (bytes <= this.#reserved) return null;
    this.endReservation();
    let finish = (_hasRoom: boolean): void => {};
    const retry = (): void => finish(!this.isClosed && this.take(bytes, retry));
    if (this.take(bytes, retry)) return null;
    return new Promise((resolve) => {
      const forget = signal && onAbort(signal, () => finish(false));
      finish = (hasRoom) => {
        forget?.();
        this.forget(retry);
        resolve(hasRoom);
      };
      if (signal?.aborted) finish(false);
    });
  }

  /** Ends the wait of a sender. */
  forget(retry: () => void): void {
    if (this.#senders?.delete(retry) === true && this.#senders.size === 0) this.stopWaiting();
  }

  endReservation(): void {
    if (this.#reserved > 0) this.add(0);
  }

  /** Counts encoded bytes in place of the reservation, whether or not there is room. */
  add(bytes: number): void {
    this.#reserved = 0;
    this.#unwritten += bytes;
    if (this.#queue === '') this.#queue = this.queueFor(bytes);
    this.#count();
    this.#joinQueue();
  }

  release(bytes: number): void {
    this.#unwritten -= bytes;
    this.#aside = Math.max(0, this.#aside - bytes);
    this.checks = 0;
    this.#count();
    this.#joinQueue();
  }

  /**
   * Counts an event that waits for its turn. Events with the same `source` share their bytes. Returns false if the share `slow` is used
   * beyond the fraction `share`. After an infinite one, call `limitBacklogs`.
   */
  keep(source: object, bytes: number, share: number): boolean {
    if (this.isClosed || !this.transit.keep(source, bytes, share)) return false;
    this.keptBytes += bytes;
    this.#count();
    return true;
  }

  drop(source: object, bytes: number): void {
    this.transit.drop(source, bytes);
    this.keptBytes -= bytes;
    this.#count();
  }

  /** See `Transit.limitBacklogs`. */
  limitBacklogs(): void {
    this.hasNoGaps = true;
    this.transit.limitBacklogs();
  }

  override examine(passedMs: number): void {
    super.examine(passedMs);
    if (++this.#reservedChecks > RESERVATION_CHECKS) this.endReservation();
  }

  stepAside(): void {
    this.#aside += this.slowBytes;
    this.#count();
  }

  /** The senders that wait are called, and find `isClosed`. */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.stopWaiting();
    this.#count();
    const senders = this.#senders;
    this.#senders = null;
    for (const retry of senders?.keys() ?? []) retry();
  }

  get #isBehind(): boolean {
    return this.#unwritten > this.ownBytesMax && this.client.movedBytes() !== null;
  }

  #hasRoom(queue: string): boolean {
    // After large reservations, the next message waits for a later turn of the event loop, when they have become unwritten bytes.
    const isFirst = !this.#senders?.size && this.#reserved <= this.ownBytesMax / 2;
    return isFirst && !this.#isBehind && this.transit.sending.hasRoom(queue);
  }

  #joinQueue(): void {
    if (!this.#senders?.size || this.endWait !== null || this.#hasTurn || this.#isBehind) return;
    const [bytes] = this.#senders.values();
    this.waitIn(this.queueFor(bytes!), () => {
      // `release` joins the queue again.
      if (this.#isBehind) return;
      const [retry] = this.#senders!.keys();
      this.#senders!.delete(retry!);
      this.#hasTurn = true;
      retry!();
      this.#hasTurn = false;
      this.#joinQueue();
    });
  }

  #count(): void {
    this.count(this.#reserved + this.#unwritten - this.#aside, this.#aside, this.#queue);
  }
}
