/** The following times are in units of the time for which an operation may be pending. That unit is 100 ms by default. */
const SLOW_AT = 5;
const CALM_BELOW = SLOW_AT / 3;
const OVERDUE_MAX = 6;
/** Time after which overdue time counts 1/e as much. */
const MEMORY = 40;
/** Times without an overdue operation after which a resource is no longer slow, and after which it is calm. */
const NOT_SLOW_AFTER = 2;
const CALM_AFTER = 10;

/** A single operation that hangs makes its resource slow after this number of units. */
export const HANG_UNITS = SLOW_AT + 1;

/**
 * Sums up the recent time in which a resource was overdue, so that one hanging operation and a series of slow ones both make it slow.
 * Between slow and calm, a resource is neither: the gap prevents frequent changes.
 */
export class Lag {
  readonly #unitMs: number;
  readonly #tick: number;
  #overdue = 0;
  #sinceOverdue = 0;

  constructor(unitMs: number, tickMs: number) {
    this.#unitMs = unitMs;
    this.#tick = tickMs / unitMs;
  }

  /** Must be called in each tick. A single tick never makes the resource slow. */
  add(overdueMs: number): void {
    const added = Math.min(overdueMs / this.#unitMs, SLOW_AT / 2);
    this.#overdue = Math.min(this.#overdue * Math.exp(-this.#tick / MEMORY) + added, OVERDUE_MAX);
    this.#sinceOverdue = overdueMs > 0 ? 0 : this.#sinceOverdue + this.#tick;
  }

  get isSlow(): boolean {
    return this.#overdue >= SLOW_AT && this.#sinceOverdue < NOT_SLOW_AFTER;
  }

  get isCalm(): boolean {
    return this.#overdue < CALM_BELOW || this.hasRecovered;
  }

  /** True if no operation has been overdue for some time. */
  get hasRecovered(): boolean {
    return this.#sinceOverdue >= CALM_AFTER;
  }
}
