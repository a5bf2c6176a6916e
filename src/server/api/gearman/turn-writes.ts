import type { Clock } from '../../../shared/base/time/clock.js';

/**
 * Flushes the packets of all connections at the end of a turn of the event loop, with one deferred callback for all
 * of them.
 */
export class TurnWrites {
  readonly #clock: Clock;
  #flushes: (() => void)[] = [];

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Calls `flush` once, at the end of the turn. */
  add(flush: () => void): void {
    if (this.#flushes.push(flush) === 1) this.#clock.defer(this.#flushAll);
  }

  readonly #flushAll = (): void => {
    const flushes = this.#flushes;
    this.#flushes = [];
    for (const flush of flushes) flush();
  };
}
