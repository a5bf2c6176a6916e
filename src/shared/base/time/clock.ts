/** Timer that has been set. Cancelling it after it has fired has no effect. */
export interface Timer {
  cancel(): void;
}

/**
 * Clock and timers. The server uses the machine's clock, the simulator a virtual one. In a server process only
 * implementations of this interface may read a clock or set a timer.
 */
export interface Clock {
  /** Returns milliseconds since an arbitrary moment, with a fraction. Never decreases. */
  monotonicMs(): number;
  /** Returns whole milliseconds since 1970-01-01 UTC. May jump forwards or backwards. */
  wallMs(): number;
  /** Returns the processor time that all threads of this process have used, in milliseconds. */
  cpuMs(): number;
  /** Calls `fn` once after `delayMs` milliseconds. */
  setTimer(delayMs: number, fn: () => void): Timer;
  /** Calls `fn` after the I/O events of this turn of the event loop, to combine the work of the whole turn. */
  defer(fn: () => void): void;
  /**
   * Calls `fn` after the current callback and all microtasks that it caused. Unlike `defer`, it does not wait for the other I/O
   * events of the turn, so it combines only the work of one event.
   */
  atEndOfTurn(fn: () => void): void;
}

/** Resolves in the next turn of the event loop. Long tasks await it so that other events can be handled in between. */
export function nextTurn(clock: Clock): Promise<void> {
  return new Promise((resolve) => clock.defer(resolve));
}

export function sleep(clock: Clock, ms: number): Promise<void> {
  return new Promise((resolve) => clock.setTimer(ms, resolve));
}
