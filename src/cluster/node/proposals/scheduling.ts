import type { Clock, Timer } from '../../../shared/base/time/clock.js';

/**
 * Batches the work of one turn of the event loop: `work` runs once after the I/O of the turn, however often `schedule` was
 * called. No timer delays the work, so an idle node answers at once, and a busy node makes larger batches.
 */
export class CoalescedTask {
  readonly #clock: Clock;
  readonly #work: () => void;
  #isScheduled = false;

  constructor(clock: Clock, work: () => void) {
    this.#clock = clock;
    this.#work = work;
  }

  schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.defer(() => {
      this.#isScheduled = false;
      this.#work();
    });
  }
}

/** Repeats functions until `stop`. An interval is the time between the end of one run and the start of the next. */
export class Intervals {
  readonly #clock: Clock;
  readonly #timers: Timer[] = [];
  #stopped = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  every(ms: number, work: () => void): void {
    const at = this.#timers.length;
    const schedule = (): void => {
      this.#timers[at] = this.#clock.setTimer(ms, () => {
        if (this.#stopped) return;
        work();
        schedule();
      });
    };
    schedule();
  }

  stop(): void {
    this.#stopped = true;
    for (const timer of this.#timers) timer.cancel();
  }
}
