import { readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { ifPossible } from './tools.js';

const STOP_SIGNALS = ['SIGINT', 'SIGTERM'] as const;

/** Calls the listener for each later SIGINT and SIGTERM. An earlier one has ended the process, or ends it now. */
export function onStopSignal(listener: (signal: NodeJS.Signals) => void): void {
  exitIfSignalled();
  for (const signal of STOP_SIGNALS) process.on(signal, listener);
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
