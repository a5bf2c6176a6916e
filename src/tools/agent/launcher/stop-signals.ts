import { readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { ifPossible } from './tools.js';

const STOP_SIGNALS = ['SIGINT', 'SIGTERM'] as const;
/** Time after a stop signal in which a SIGTERM is the same request, milliseconds. */
const REPEATED_MS = 300;

/**
 * Calls the listener for each later request to stop, by SIGINT or SIGTERM. An earlier one has ended the process, or ends it now.
 * If a platform sends SIGTERM to every process, a parent such as tini passes its own signal on, and one request arrives twice.
 */
export function onStopSignal(listener: (signal: NodeJS.Signals) => void): void {
  exitIfSignalled();
  let isRecent = false;
  const expire = (): void => {
    isRecent = false;
  };
  const onSignal = (signal: NodeJS.Signals): void => {
    if (isRecent && signal === 'SIGTERM') return;
    isRecent = true;
    // After a blocked event loop, timers run before the signals that arrived meanwhile.
    setTimeout(() => setImmediate(expire), REPEATED_MS).unref();
    listener(signal);
  };
  for (const signal of STOP_SIGNALS) process.on(signal, onSignal);
}

/**
 * Ends process 1 if it has survived a stop signal. Without a listener, Node.js catches such a signal, removes its handler and
 * raises the signal again, which Linux ignores for process 1. The missing handler is the only trace.
 */
export function exitIfSignalled(): void {
  if (process.pid !== 1) return;
  const status = ifPossible(() => readFileSync('/proc/self/status', 'latin1')) ?? '';
  const caught = Number.parseInt(/^SigCgt:.*(\w{4})$/m.exec(status)?.[1] ?? '0', 16);
  const missing = STOP_SIGNALS.map((name) => constants.signals[name]).filter(
    (number) => (caught & (1 << (number - 1))) === 0,
  );
  // If both are missing, the system does not report handlers, or a preloaded module has removed them.
  if (missing.length === 1) process.exit(128 + missing[0]!);
}
