const shared = new WeakMap<AbortSignal, Set<() => void>>();

/** Lets all later calls of `onAbort` share one listener of this signal. That pays off for a stream with many messages. */
export function shareListener(signal: AbortSignal): void {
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
