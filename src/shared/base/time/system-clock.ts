import type { Clock, Timer } from './clock.js';

/** Maximum delay of `setTimeout` in milliseconds. A longer delay would be treated as 1 ms. */
const DELAY_MS_MAX = 2 ** 31 - 1;

/** Clock and timers of the machine. */
export const systemClock: Clock = {
  monotonicMs: () => performance.now(),
  wallMs: () => Date.now(),
  cpuMs() {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1_000;
  },
  setTimer(delayMs: number, fn: () => void): Timer {
    if (delayMs > DELAY_MS_MAX) return setLongTimer(delayMs, fn);
    const handle = setTimeout(fn, delayMs);
    return { cancel: () => clearTimeout(handle) };
  },
  defer: (fn: () => void) => {
    setImmediate(fn);
  },
  atEndOfTurn: (fn: () => void) => {
    // A callback that a microtask passes to `process.nextTick` runs after all other microtasks.
    queueMicrotask(() => process.nextTick(fn));
  },
};

/** Splits a long delay into several timers. */
function setLongTimer(delayMs: number, fn: () => void): Timer {
  const next = (): void => {
    timer = systemClock.setTimer(delayMs - DELAY_MS_MAX, fn);
  };
  let timer = systemClock.setTimer(DELAY_MS_MAX, next);
  return { cancel: () => timer.cancel() };
}
