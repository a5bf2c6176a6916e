import { systemRandom } from '../../../shared/common/random.js';
import { UlidSource, ulidTimeMs } from '../../../shared/common/ulid.js';

/**
 * Largest difference from the clock of the cluster that is not corrected, milliseconds. The cluster accepts ids whose
 * time is up to 60 s ahead of its own clock, or some minutes behind.
 */
const TOLERATED_SKEW_MS = 1_000;
/** Range of ages in which `renewed` keeps an id, milliseconds. It leaves time for retries within the default dedupe window. */
const AGE_MS_MIN = -30_000;
const AGE_MS_MAX = 120_000;

/**
 * Generates job ids: ULIDs in ascending order, unless `observe` sets the time back. The time in an id is an estimate of the
 * cluster's time.
 */
export class JobIdGenerator {
  readonly #now: () => number;
  #ulids = new UlidSource(systemRandom);
  /** Time of the cluster minus the local time, milliseconds. */
  #skewMs = 0;

  constructor(now: () => number = Date.now) {
    this.#now = now;
  }

  /** Estimated time of the cluster, milliseconds since 1970-01-01 UTC. */
  now(): number {
    return this.#now() + this.#skewMs;
  }

  /**
   * Corrects the estimated time. `serverMs` is the current time of the cluster, milliseconds since 1970-01-01 UTC.
   * Returns true if the estimate has changed.
   */
  observe(serverMs: number): boolean {
    const skew = serverMs - this.#now();
    if (Math.abs(skew - this.#skewMs) <= TOLERATED_SKEW_MS) return false;
    this.#skewMs = skew;
    // The old source would keep its later time after a correction backwards.
    this.#ulids = new UlidSource(systemRandom);
    return true;
  }

  /** Returns the id, or a new one if the cluster might reject its time. */
  renewed(id: string): string {
    const ageMs = this.now() - ulidTimeMs(id);
    return ageMs >= AGE_MS_MIN && ageMs <= AGE_MS_MAX ? id : this.next();
  }

  /** Returns a new id of 26 characters. */
  next(): string {
    return this.#ulids.next(Math.max(0, Math.floor(this.now())));
  }
}
