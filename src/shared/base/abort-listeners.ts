import { setMaxListeners } from 'node:events';

const shared = new WeakMap<AbortSignal, Set<() => void>>();

/** Prepares a signal for many steps at a time: later calls of `onAbort` share one listener, and others cause no warning. */
export function shareListener(signal: AbortSignal): void {
  if (shared.has(signal)) return;
  setMaxListeners(0, signal);
  const listeners = new Set<() => void>();
  shared.set(signal, listeners);
  signal.addEventListener('abort', () => {
    for (const listener of listeners) listener();
  });
}

/** Calls `listener` when the signal aborts. Returns a function that removes it. */
export function onAbort(signal: AbortSignal, listener: () => void): () => void {
  const listeners = shared.get(signal)?.add(listener);
  if (listeners !== undefined) return () => listeners.delete(listener);
  signal.addEventListener('abort', listener);
  return () => signal.removeEventListener('abort', listener);
}
