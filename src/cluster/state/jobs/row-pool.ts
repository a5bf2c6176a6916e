/** Read-only view of numbers. */
export interface Numbers {
  readonly [at: number]: number;
}

/**
 * Provides arrays of zeros for the rows of pages, and reuses released ones. Allocation is the most expensive part of creating a
 * page, and garbage-collected arrays fragment the memory.
 */
export class RowPool {
  readonly #fields: number;
  readonly #kept = new Map<number, Float64Array[]>();
  readonly #max: number;

  /** Keeps up to `max` released arrays for each of the sizes in `rows`. */
  constructor(fields: number, rows: readonly number[], max: number) {
    this.#fields = fields;
    this.#max = max;
    for (const count of rows) this.#kept.set(count, []);
  }

  /** True if an array with this number of rows can be reused. */
  has(rows: number): boolean {
    return (this.#kept.get(rows)?.length ?? 0) > 0;
  }

  take(rows: number): Float64Array {
    const used = this.#kept.get(rows)?.pop();
    return used === undefined ? new Float64Array(rows * this.#fields) : used.fill(0);
  }

  /** Releases an array, which must not be used afterwards. */
  release(array: Float64Array): void {
    const kept = this.#kept.get(array.length / this.#fields);
    if (kept !== undefined && kept.length < this.#max) kept.push(array);
  }
}
