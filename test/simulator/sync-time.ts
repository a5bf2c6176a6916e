/** Shortest and longest duration of a sync, in virtual milliseconds. */
export type SyncMs = readonly [number, number];

/**
 * Duration of a disk's syncs. Several faults may slow the disk down at the same time and end in any order. Each removes only its
 * own slowdown, so the disk has its normal speed again once the last fault has ended.
 */
export class SyncTime {
  readonly #normal: SyncMs;
  #slow: readonly { readonly ms: SyncMs }[] = [];

  constructor(normal: SyncMs) {
    this.#normal = normal;
  }

  /** The slowest range in effect. */
  get ms(): SyncMs {
    return this.#slow.reduce((slowest, { ms }) => (ms[1] > slowest[1] ? ms : slowest), this.#normal);
  }

  /** Makes syncs take a time in the range `ms` until the returned function is called, unless a slower range is in effect. */
  slow(ms: SyncMs): () => void {
    const entry = { ms };
    this.#slow = [...this.#slow, entry];
    return () => {
      this.#slow = this.#slow.filter((one) => one !== entry);
    };
  }
}
