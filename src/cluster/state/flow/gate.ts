import { converted, f64, list, u8 } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import type { Hash64 } from '../tables/hash.js';
import type { FlowLimit } from './types.js';

/** Values of `Gate.hold`: `open`, or the position of the reason in `HELD_REASONS`. Part of the snapshot format. */
export const HOLD = {
  open: -1,
  running: 0,
  rate: 1,
  keyRunning: 2,
  keyRate: 3,
  keyPaused: 4,
  keyOrder: 5,
  keyFailed: 6,
  sharedRunning: 7,
  sharedRate: 8,
  sharedCost: 9,
  sharedPaused: 10,
  quotaRunning: 11,
} as const;

/** Number of parts into which the window of a rate limit is divided. */
const PARTS = 16;

/** A number from -1 on. */
export const FROM_MINUS_ONE = converted(
  u8,
  (value: number) => value + 1,
  (stored) => stored - 1,
);

export const GATE = record({
  hold: FROM_MINUS_ONE,
  dueUs: f64,
  starts: converted(
    list(f64),
    (starts: number[] | null) => starts ?? [],
    (starts) => (starts.length === 0 ? null : starts),
  ),
});

/** Counts the leases and starts of a function, a key or a shared limit. Touch the page of its owner before changing a replicated field. */
export class Gate {
  // Derived from the records of the jobs.
  /** Number of live leases, including reservations. */
  leases = 0;
  /** Number of reservations. Each counts against a rate limit until it starts or is returned. */
  reserved = 0;
  /** Handle in `State.gateTimers`; 0: none. */
  timer = 0;

  // Replicated.
  /** Result of the last review. It is stored because a sweep reviews the keys over several entries after a change of limits. */
  hold: number = HOLD.open;
  /** Elapsed µs of the next review; 0: none. */
  dueUs = 0;
  /**
   * Starts that count for the rate limit, oldest first; null: none. Each part of the window has two numbers: the elapsed µs of its
   * latest start, and the number of its starts. They all count as long as the latest one, so no window can exceed the limit.
   */
  starts: number[] | null = null;

  /** Number of starts and reservations that count for the rate limit. */
  get rateUsed(): number {
    const { starts } = this;
    let used = this.reserved;
    for (let at = 1; starts !== null && at < starts.length; at += 2) used += starts[at]!;
    return used;
  }

  isFull({ runningMax }: FlowLimit): boolean {
    return runningMax !== 0 && this.leases >= runningMax;
  }

  isAtRate({ startsMax }: FlowLimit): boolean {
    return startsMax !== 0 && this.rateUsed >= startsMax;
  }

  /** As `rateUsed`, without the expired starts that an open gate may still store. */
  usedAt({ perMs }: FlowLimit, nowUs: number): number {
    const { starts } = this;
    let used = this.reserved;
    for (let at = 0; starts !== null && at < starts.length; at += 2) {
      if (starts[at]! + perMs * 1000 > nowUs) used += starts[at + 1]!;
    }
    return used;
  }

  /** Number of further leases that the limit admits; Infinity without a limit. */
  room(limit: FlowLimit, nowUs: number): number {
    const starts = (limit.startsMax || Infinity) - this.usedAt(limit, nowUs);
    return Math.max(0, Math.min((limit.runningMax || Infinity) - this.leases, starts));
  }

  countStart({ startsMax, perMs }: FlowLimit, nowUs: number, count = 1): void {
    if (startsMax === 0) return;
    const { starts } = this;
    if (starts === null) {
      this.starts = [nowUs, count];
      return;
    }
    const partUs = (perMs * 1000) / PARTS;
    const last = starts.length - 2;
    if (Math.floor(starts[last]! / partUs) === Math.floor(nowUs / partUs)) {
      starts[last] = nowUs;
      starts[last + 1] = starts[last + 1]! + count;
    } else {
      starts.push(nowUs, count);
    }
  }

  /** Takes back starts that were counted at this time, unless they have left the window. */
  uncount({ perMs }: FlowLimit, countedUs: number, count: number): void {
    const partUs = (perMs * 1000) / PARTS;
    const starts = this.starts ?? [];
    const at = starts.findIndex((us, i) => i % 2 === 0 && us >= countedUs);
    if (at >= 0 && Math.floor(starts[at]! / partUs) === Math.floor(countedUs / partUs))
      starts[at + 1] = Math.max(0, starts[at + 1]! - count);
  }

  /** Forgets the starts that have left the window. Without a rate limit `perMs` is 0, so none remains. */
  expireStarts({ perMs }: FlowLimit, nowUs: number): void {
    const { starts } = this;
    if (starts === null) return;
    let expired = 0;
    while (expired < starts.length && starts[expired]! + perMs * 1000 <= nowUs) expired += 2;
    if (expired === starts.length) this.starts = null;
    else if (expired > 0) starts.splice(0, expired);
  }

  /** Elapsed µs at which `rateUsed` falls below `count`; 0 if no start counts, or if reservations alone reach `count`. */
  rateFallsUs({ perMs }: FlowLimit, count: number): number {
    const { starts } = this;
    let used = this.rateUsed;
    for (let at = 0; starts !== null && at < starts.length; at += 2) {
      used -= starts[at + 1]!;
      if (used < count) return starts[at]! + perMs * 1000;
    }
    return 0;
  }

  hash(into: Hash64): void {
    into.u32(this.hold);
    into.whole(this.dueUs);
    if (this.starts !== null) for (const value of this.starts) into.whole(value);
  }
}
