import { timerMs } from '../client/connection/timers.js';

/** Waits for one condition at a time. */
export class Waiter {
  #check: (() => void) | null = null;

  /** Resolves when the condition holds at a call of `check`, or after `ms` milliseconds. */
  until(condition: () => boolean, ms: number): Promise<void> {
    if (condition() || ms <= 0) return Promise.resolve();
    return new Promise((resolve) => {
      const done = (): void => {
        clearTimeout(timer);
        this.#check = null;
        resolve();
      };
      const timer = setTimeout(done, timerMs(ms));
      this.#check = () => {
        if (condition()) done();
      };
    });
  }

  /** Call this after each change of the state on which the condition depends. */
  check(): void {
    this.#check?.();
  }
}
