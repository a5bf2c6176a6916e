import { Budget } from '../budget.js';
import type { Clock } from '../time/clock.js';
import { DIRECTIONS, type Direction, type Holder, type Shares, SMALL_USERS } from './holder.js';
import { DEFAULT_TRANSIT_PLAN, type TransitPlan } from './plan.js';
import { TlsWrites } from './tls-writes.js';

/** Interval at which the holders are examined while a share is full, milliseconds. */
const CHECK_MS = 100;
/** Time without progress after which a client counts as stalled, milliseconds. */
export const STALL_MS = 3_000;
/** Events that a client must not miss may exceed the share `slow` up to this factor. */
const NEEDED_FACTOR = 1.5;

/** The state of the budget, for metrics and checks. */
export interface TransitReading {
  readonly shares: readonly {
    readonly name: string;
    readonly usedBytes: number;
    readonly maxBytes: number;
  }[];
  readonly queues: readonly {
    readonly name: Direction;
    readonly waiting: number;
    /** Time for which at least one holder has waited: in total, and since the last moment without a waiter. */
    readonly totalMs: number;
    readonly presentMs: number;
  }[];
  /** Number of clients that were disconnected to make room, and the time since the last one. */
  readonly cuts: number;
  readonly cutAgoMs: number;
}

/**
 * The budget of a node for all bytes on their way from and to clients. docs/internals/architecture.md explains its rules.
 *
 *     request ──(turn)──▶ receiving ──▶ log          state ──(turn)──▶ sending ──▶ socket
 *                             └──────(the client is slow)──▶ slow ◀──────┘
 *                                                             └──(full, and the client has stalled)──▶ disconnected
 */
export class Transit implements Shares {
  readonly plan: TransitPlan;
  readonly receiving: Budget;
  readonly sending: Budget;
  readonly slow: Budget;
  readonly windows: Budget;
  readonly waitingCalls: Budget;
  readonly tlsWrites: TlsWrites;
  cuts = 0;
  /** Memory that the node does not need at present. Events that wait may use it in addition to `slow`. */
  spareBytes = (): number => 0;
  #cutMs = -Infinity;
  readonly #times = { receiving: { totalMs: 0, presentMs: 0 }, sending: { totalMs: 0, presentMs: 0 } };
  readonly #tlsBuffers: Budget;
  readonly #clock: Clock;
  readonly #onCut: (holder: Holder) => void;
  /** The holders that have bytes in a share. */
  readonly #holders = new Set<Holder>();
  /** For each object that waiting events refer to: the number of these events. */
  readonly #kept = new Map<object, number>();
  #isGrantDue = false;
  #isCheckDue = false;
  /** True if an event has found no room since the last check. */
  #hasRefused = false;

  constructor(clock: Clock, plan = DEFAULT_TRANSIT_PLAN, onCut: (holder: Holder) => void = () => {}) {
    this.#clock = clock;
    this.#onCut = onCut;
    this.plan = plan;
    this.receiving = new Budget(plan.receiving, SMALL_USERS);
    this.sending = new Budget(plan.sending, SMALL_USERS);
    this.slow = new Budget(plan.slow);
    this.windows = new Budget(plan.windows);
    this.waitingCalls = new Budget(plan.waitingCalls);
    this.#tlsBuffers = new Budget(plan.tlsBuffers);
    this.tlsWrites = new TlsWrites(this.#tlsBuffers);
  }

  read(): TransitReading {
    const { receiving, sending, slow, windows, waitingCalls } = this;
    const shares = Object.entries({
      receiving,
      sending,
      slow,
      windows,
      'waiting-calls': waitingCalls,
      'tls-buffers': this.#tlsBuffers,
    });
    return {
      shares: shares.map(([name, { used, max }]) => ({ name, usedBytes: used, maxBytes: max })),
      queues: DIRECTIONS.map((name) => ({ name, waiting: this[name].waiting, ...this.#times[name] })),
      cuts: this.cuts,
      cutAgoMs: this.#clock.monotonicMs() - this.#cutMs,
    };
  }

  /** Must follow each change of what a holder holds or waits for. */
  changed(holder: Holder, holdsBytes: boolean): void {
    if (holdsBytes) this.#holders.add(holder);
    else this.#holders.delete(holder);
    if (!this.#isGrantDue && this[holder.direction].waiting > 0) {
      // A turn reads the state, so it must not begin while an entry is applied.
      this.#isGrantDue = true;
      this.#clock.defer(this.#grant);
    }
    this.#checkSoon();
  }

  /** Counts the bytes of `source` once, however many events refer to it. Returns false if they would pass `share` of `slow`. */
  keep(source: object, bytes: number, share: number): boolean {
    const count = this.#kept.get(source) ?? 0;
    if (count === 0 && this.slow.used >= this.slow.max * share + this.spareBytes()) {
      this.#hasRefused = true;
      return false;
    }
    if (count === 0) this.slow.add('', bytes);
    this.#kept.set(source, count + 1);
    return true;
  }

  drop(source: object, bytes: number): void {
    const count = this.#kept.get(source)! - 1;
    if (count > 0) this.#kept.set(source, count);
    else if (this.#kept.delete(source)) this.slow.add('', -bytes);
  }

  /** Disconnects the clients that are furthest behind, if events that no client may miss have overfilled the share `slow`. */
  limitBacklogs(): void {
    const isOver = (): boolean => this.slow.used > this.slow.max * NEEDED_FACTOR + this.spareBytes();
    if (!isOver()) return;
    const rank = ({ idleMs, hasNoGaps, keptBytes }: Holder): number => {
      if (idleMs >= STALL_MS) return Number.MAX_VALUE;
      return hasNoGaps ? keptBytes : 0;
    };
    const behind = [...this.#holders].filter((holder) => rank(holder) > 0).sort((a, b) => rank(a) - rank(b));
    this.#cutWhile(isOver, behind);
  }

  readonly #grant = (): void => {
    this.#isGrantDue = false;
    // A queue of clients that stall in their turn moves slowly, and must not hold up all who come later.
    const hasStalled = this.#clock.monotonicMs() - this.#cutMs < 2 * STALL_MS;
    for (const direction of DIRECTIONS) this[direction].grant(hasStalled);
  };

  #isFull(share: Budget): boolean {
    return share.used >= share.max;
  }

  #checkSoon(): void {
    if (
      this.#isCheckDue ||
      !(this.#isFull(this.receiving) || this.#isFull(this.sending) || this.#isFull(this.slow))
    )
      return;
    this.#isCheckDue = true;
    this.#clock.setTimer(CHECK_MS, this.#check);
  }

  /** Time counts in checks instead of by the clock, so that no pause of this process counts against a client. */
  readonly #check = (): void => {
    const holders = [...this.#holders];
    for (const holder of holders) holder.examine(CHECK_MS);
    const stalled = holders.filter(({ idleMs }) => idleMs >= STALL_MS).sort((a, b) => a.idleMs - b.idleMs);
    for (const direction of DIRECTIONS) {
      const times = this.#times[direction];
      times.presentMs = this[direction].waiting === 0 ? 0 : times.presentMs + CHECK_MS;
      if (this[direction].waiting === 0) continue;
      times.totalMs += CHECK_MS;
      for (const holder of holders) if (holder.direction === direction) this.#moveIfSlow(holder, stalled);
    }
    if (this.#hasRefused) this.#cutWhile(() => this.#isFull(this.slow), stalled);
    this.#hasRefused = false;
    this.#isCheckDue = false;
    this.#checkSoon();
  };

  #moveIfSlow(holder: Holder, stalled: Holder[]): void {
    const lacksRoom = (): boolean =>
      holder.slowBytes > 0 && this.slow.used + holder.slowBytes > this.slow.max;
    this.#cutWhile(lacksRoom, stalled);
    if (!lacksRoom()) holder.stepAside();
  }

  /** Takes the holders from the end of the list. */
  #cutWhile(isNeeded: () => boolean, holders: Holder[]): void {
    while (holders.length > 0 && isNeeded()) {
      const holder = holders.pop()!;
      if (holder.isClosed) continue;
      this.cuts++;
      this.#cutMs = this.#clock.monotonicMs();
      this.#onCut(holder);
      holder.cut();
    }
  }
}
