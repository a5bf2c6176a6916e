import { invariant } from '../../shared/base/invariant.js';

interface Write {
  readonly number: number;
  /** First entry that this write adds, replaces or removes; 0 if the write does not change the log. */
  readonly first: number;
  /** Last entry of the log on disk after this write; 0 if the write does not change the log. */
  readonly last: number;
}

/**
 * Tracks which part of the log is on disk. Writes are numbered in the order in which the driver (see `types.ts`) gets them,
 * and complete in that order. An entry is durable if it was written and no pending write replaces it. A truncation therefore
 * lowers the durable index at once. A completed write does not raise the index for entries that were replaced in the
 * meantime.
 */
export class Durability {
  readonly #pending: Write[] = [];
  #onDisk: number;
  #index: number;
  #lastStarted = 0;
  #lastCompleted = 0;

  /** `last` is the last entry of the log found at the start. All entries up to it are durable. */
  constructor(last: number) {
    this.#onDisk = last;
    this.#index = last;
  }

  /** Index of the last durable entry. */
  get index(): number {
    return this.#index;
  }

  /** Number of the newest write; 0 before the first one. */
  get lastStarted(): number {
    return this.#lastStarted;
  }

  /** Number of the last write on disk. All writes before it are on disk too. */
  get lastCompleted(): number {
    return this.#lastCompleted;
  }

  /** Records the start of a write and returns its number. See `Write` for `first` and `last`. */
  begin(first: number, last: number): number {
    this.#lastStarted++;
    this.#pending.push({ number: this.#lastStarted, first, last });
    this.#updateIndex();
    return this.#lastStarted;
  }

  persisted(number: number): void {
    invariant(number <= this.#lastStarted, 'a completed write was started before', {
      number,
      lastStarted: this.#lastStarted,
    });
    if (number <= this.#lastCompleted) return;
    this.#lastCompleted = number;
    let write = this.#pending[0];
    while (write !== undefined && write.number <= number) {
      if (write.last > 0) this.#onDisk = write.last;
      this.#pending.shift();
      write = this.#pending[0];
    }
    this.#updateIndex();
  }

  #updateIndex(): void {
    let index = this.#onDisk;
    for (const write of this.#pending) {
      if (write.first > 0 && write.first - 1 < index) index = write.first - 1;
    }
    this.#index = index;
  }
}

/** The log of this node ends before `index`, although the node has acknowledged that entry to `leader`. */
export class LostEntriesError extends Error {
  constructor(
    readonly leader: number,
    readonly index: number,
  ) {
    super(`this node has lost log entries up to index ${index}`);
  }
}
