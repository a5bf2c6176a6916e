import type { Budget } from '../budget.js';

export const DIRECTIONS = ['receiving', 'sending'] as const;
export type Direction = (typeof DIRECTIONS)[number];

/** What a holder may always hold, bytes. Heartbeats, probes and most calls are smaller, so they neither wait nor count. */
export const FREE_BYTES = 16 << 10;
/** Messages up to this size have queues of their own, so that a batch of small jobs does not wait behind large ones. */
const SMALL_BYTES = 64 << 10;
export const SMALL_USERS = ['small messages of workers', 'small messages of clients'] as const;
/** On a shared connection, a message may take this time, and as long as it needs at 16 bytes per millisecond. */
const SHARED_MS = 30_000;
const SHARED_BYTES_PER_MS = 16;

/** The client at the other end of a holder. */
export interface ClientEnd {
  /** For the log. */
  address(): string;
  /** Bytes that its connection has carried so far. Null while the holder waits for the node instead of the client. */
  movedBytes(): number | null;
  /** True if the connection also carries other holders, whose bytes hide a stall of this one. */
  readonly isShared?: boolean;
  /** Ends the connection. If `isOnlyCall`, the connection works, and only the call of this holder must end. */
  cut(isOnlyCall: boolean): void;
}

/** Whose turn it is. Holders with the same name wait in one queue. */
export interface BudgetUser {
  readonly name: string;
  readonly isWorker: boolean;
}

/** What a holder uses of `Transit`. */
export interface Shares extends Readonly<Record<Direction | 'slow', Budget>> {
  changed(holder: Holder, holdsBytes: boolean): void;
  keep(source: object, bytes: number, share: number): boolean;
  drop(source: object, bytes: number): void;
  limitBacklogs(): void;
}

/** The bytes of one call or connection in one direction. */
export abstract class Holder {
  abstract readonly direction: Direction;
  user: BudgetUser;
  /** Time for which the client has made no progress. Each byte gives a millisecond back. */
  idleMs = 0;
  /** Size of the events that wait for this holder's turn. */
  keptBytes = 0;
  /** True once events have waited that the client must not miss. */
  hasNoGaps = false;
  isClosed = false;
  protected readonly transit: Shares;
  readonly client: ClientEnd;
  /** Ends the wait for a turn. Null if the holder does not wait. */
  protected endWait: (() => void) | null = null;
  /** Number of checks since the holder last made progress of its own, or held nothing. */
  protected checks = 0;
  /** What the shares count for this holder, and the queue in whose name they do. */
  #counted = 0;
  #aside = 0;
  #queue = '';
  #isListed = false;
  #movedBytes: number | null = null;
  #isHidden = false;

  constructor(transit: Shares, user: BudgetUser, client: ClientEnd) {
    this.transit = transit;
    this.user = user;
    this.client = client;
  }

  /** Bytes that `stepAside` would move to the share `slow`. */
  abstract readonly slowBytes: number;
  /** Leaves the share of its direction to others, if the holder has held its bytes for a whole interval between two checks. */
  abstract stepAside(): void;
  /** Returns all bytes. Later calls count nothing. */
  abstract close(): void;

  get heldBytes(): number {
    return this.#counted + this.#aside + this.keptBytes;
  }

  examine(passedMs: number): void {
    const before = this.#movedBytes;
    const now = this.client.movedBytes();
    this.#movedBytes = now;
    const patienceMs = SHARED_MS + (this.#counted + this.#aside) / SHARED_BYTES_PER_MS;
    this.checks++;
    this.#isHidden = this.client.isShared === true && this.checks * passedMs > patienceMs;
    if (before === null || now === null) this.idleMs = 0;
    else this.idleMs = Math.max(0, this.idleMs + passedMs - (this.#isHidden ? 0 : now - before));
  }

  cut(): void {
    this.client.cut(this.#isHidden);
    this.close();
  }

  protected queueFor(messageBytes: number): string {
    return messageBytes > SMALL_BYTES ? this.user.name : SMALL_USERS[this.user.isWorker ? 0 : 1];
  }

  /** `onTurn` must count its bytes at once. */
  protected waitIn(queue: string, onTurn: () => void): void {
    this.endWait = this.transit[this.direction].wait(queue, () => {
      this.endWait = null;
      onTurn();
    });
    this.transit.changed(this, this.#isListed);
  }

  protected stopWaiting(): void {
    this.endWait?.();
    this.endWait = null;
  }

  /** Sets what the holder has in the share of its direction, and in `slow`. */
  protected count(bytes: number, asideBytes: number, queue = this.#queue): void {
    const isCounted = !this.isClosed && bytes + asideBytes + this.keptBytes > FREE_BYTES;
    if (!isCounted && !this.#isListed) return;
    const { transit } = this;
    transit[this.direction].add(this.#queue, -this.#counted);
    transit.slow.add('', -this.#aside);
    [this.#counted, this.#aside, this.#queue] = isCounted ? [bytes, asideBytes, queue] : [0, 0, queue];
    transit[this.direction].add(queue, this.#counted);
    transit.slow.add('', this.#aside);
    this.#isListed = isCounted;
    if (!isCounted) [this.idleMs, this.checks, this.#movedBytes] = [0, 0, null];
    transit.changed(this, isCounted);
  }
}
