import type { Clock, Timer } from '../../../../../src/shared/base/time/clock.js';
import { systemClock } from '../../../../../src/shared/base/time/system-clock.js';

/**
 * Clock whose time only advances when the test calls `advance` or `walk`. `defer` and `atEndOfTurn` use the real event loop.
 */
export class ManualClock implements Clock {
  #now = 0;
  #timers = new Set<{ at: number; fn: () => void }>();
  monotonicMs = () => this.#now;
  cpuMs = (): number => 0;
  wallMs = () => 1_700_000_000_000 + this.#now;
  defer = (fn: () => void) => {
    setImmediate(fn);
  };
  atEndOfTurn = systemClock.atEndOfTurn;
  setTimer(delayMs: number, fn: () => void): Timer {
    const timer = { at: this.#now + delayMs, fn };
    this.#timers.add(timer);
    return { cancel: () => this.#timers.delete(timer) };
  }
  advance(ms: number): void {
    const end = this.#now + ms;
    for (;;) {
      const next = [...this.#timers].filter(({ at }) => at <= end).sort((a, b) => a.at - b.at)[0];
      if (next === undefined) break;
      this.#timers.delete(next);
      this.#now = next.at;
      next.fn();
    }
    this.#now = end;
  }

  /** Advances the time in steps of `step`, with several turns of the event loop after each step. */
  async walk(ms: number, step: number): Promise<void> {
    for (let done = 0; done < ms; done += step) {
      this.advance(step);
      for (let turn = 0; turn < 5; turn++) await new Promise(setImmediate);
    }
  }
}
