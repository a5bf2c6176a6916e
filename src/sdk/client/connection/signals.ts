import { setMaxListeners } from 'node:events';

/** Adds a listener for one abort. Many calls may share a signal, which Node.js 20 would report as a leak. */
export function whenAborted(signal: AbortSignal | undefined, listener: () => void): void {
  if (!signal) return;
  try {
    setMaxListeners(0, signal);
  } catch {
    // A signal of another implementation, such as jsdom, has no limit.
  }
  signal.addEventListener('abort', listener, { once: true });
}
