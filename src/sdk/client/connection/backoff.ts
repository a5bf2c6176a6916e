import { doubledMs } from '../../../shared/common/doubling.js';
import { whenAborted } from './signals.js';
import { timerMs } from './timers.js';

const FIRST_MS = 10;

/**
 * Returns the delay before an attempt, milliseconds. It is 0 until every endpoint has failed once, so that a failover
 * is fast. Then the delay starts at 10 ms and doubles with each failure, so that an outage does not cause a flood of
 * attempts. It is shortened at random, by up to half.
 *
 * @param failures consecutive failed attempts
 * @param endpoints number of endpoints
 * @param maxMs upper limit of the delay
 */
export function backoffMs(failures: number, endpoints: number, maxMs = 1_000): number {
  if (failures < endpoints) return 0;
  const full = doubledMs(FIRST_MS, failures - endpoints, maxMs);
  return full * (0.5 + Math.random() * 0.5);
}

/** Resolves after `ms` milliseconds, or when the signal is aborted. Never rejects. */
export function delay(ms: number, signal?: AbortSignal): Promise<void> {
  if (ms <= 0 || signal?.aborted) return Promise.resolve();
  const end = performance.now() + ms;
  return new Promise((resolve) => {
    const done = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', done);
      resolve();
    };
    // Node.js measures the delay from the start of the event loop's turn, in whole milliseconds, so a timer may fire
    // early.
    const wake = (): void => {
      const left = end - performance.now();
      if (left > 0) timer = setTimeout(wake, timerMs(left));
      else done();
    };
    let timer = setTimeout(wake, timerMs(ms));
    whenAborted(signal, done);
  });
}

/** Settles like the promise, or resolves with null after `ms` milliseconds or when the signal is aborted. */
export async function settledWithin<T>(
  promise: Promise<T>,
  ms: number,
  signal?: AbortSignal,
): Promise<T | null> {
  const settled = new AbortController();
  const ends = signal === undefined ? settled.signal : AbortSignal.any([settled.signal, signal]);
  try {
    return await Promise.race([promise, delay(ms, ends).then(() => null)]);
  } finally {
    settled.abort();
  }
}
