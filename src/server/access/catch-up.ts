import type { AccessSource } from '../../cluster/node/contract/access.js';
import { type Clock, sleep } from '../../shared/base/time/clock.js';

/** Minimum average time between two rounds, and the number of rounds that may start without a delay. */
const INTERVAL_MS = 25;
const BURST = 40;
/** Time after which a round counts as failed. It is longer than an election. */
const TIMEOUT_MS = 2_000;

/** Brings the replica up to date before a call is rejected. All callers share the rounds, and one round runs at a time. */
export class CatchUp {
  readonly #source: AccessSource;
  readonly #clock: Clock;
  #last: Promise<boolean> = Promise.resolve(true);
  /** True until the round `#last` starts. A round that has started may miss entries that a new caller needs. */
  #canJoin = false;
  /** Monotonic ms before which the round `#last` may not start. */
  #dueMs = Number.NEGATIVE_INFINITY;

  constructor(source: AccessSource, clock: Clock) {
    this.#source = source;
    this.#clock = clock;
  }

  /** Resolves with true once the replica has all entries that were committed before the call, and with false if it gives up. */
  wait(signal?: AbortSignal): Promise<boolean> {
    if (signal?.aborted) return Promise.resolve(false);
    if (!this.#canJoin) {
      this.#canJoin = true;
      this.#last = this.#last.then(() => this.#round());
    }
    if (signal === undefined) return this.#last;
    return new Promise((resolve) => {
      const abort = (): void => resolve(false);
      signal.addEventListener('abort', abort, { once: true });
      void this.#last.then((isCurrent) => {
        signal.removeEventListener('abort', abort);
        resolve(isCurrent);
      });
    });
  }

  async #round(): Promise<boolean> {
    const now = this.#clock.monotonicMs();
    this.#dueMs = Math.max(this.#dueMs, now - BURST * INTERVAL_MS) + INTERVAL_MS;
    if (this.#dueMs > now) await sleep(this.#clock, this.#dueMs - now);
    this.#canJoin = false;
    const timeout = new AbortController();
    const timer = this.#clock.setTimer(TIMEOUT_MS, () => timeout.abort());
    try {
      await this.#source.catchUp(timeout.signal);
      return true;
    } catch {
      return false;
    } finally {
      timer.cancel();
    }
  }
}
