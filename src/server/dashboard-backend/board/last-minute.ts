const SLOT_MS = 5_000;
const SLOTS = 12;

/** Sums of several counters over the last 55 to 60 seconds. */
export class LastMinute {
  readonly #columns: number;
  readonly #slots: number[];
  /** Number of the newest slot, counted from 1970. */
  #newest = 0;

  constructor(columns: number) {
    this.#columns = columns;
    this.#slots = new Array<number>(SLOTS * columns).fill(0);
  }

  /** Forgets what is more than a minute older than `wall`. Call it before `add`. */
  advance(wall: number): void {
    const slot = Math.floor(wall / SLOT_MS);
    for (let old = Math.max(this.#newest, slot - SLOTS) + 1; old <= slot; old++) {
      this.#slots.fill(0, this.#index(old), this.#index(old) + this.#columns);
    }
    this.#newest = slot;
  }

  add(column: number, amount: number): void {
    this.#slots[this.#index(this.#newest) + column]! += amount;
  }

  sum(column: number): number {
    let sum = 0;
    for (let at = column; at < this.#slots.length; at += this.#columns) sum += this.#slots[at]!;
    return sum;
  }

  /** The sum of the last 5 to 10 seconds. */
  recent(column: number): number {
    return (
      this.#slots[this.#index(this.#newest) + column]! +
      this.#slots[this.#index(this.#newest + SLOTS - 1) + column]!
    );
  }

  #index(slot: number): number {
    return (slot % SLOTS) * this.#columns;
  }
}
