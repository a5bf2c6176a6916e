const SIGNALS = ['SIGTERM', 'SIGINT'] as const;
/** Time in which a further signal counts as the same request, milliseconds. `npm run` repeats the signal of the terminal. */
const REPEATED_MS = 1_000;

/** Calls `stop` at the first signal, and `hurry` at a later one. Returns a function that removes the listeners. */
export function onStopSignals(stop: () => void, hurry: () => void): () => void {
  let firstAt: number | undefined;
  const listener = (): void => {
    if (firstAt === undefined) {
      firstAt = performance.now();
      stop();
    } else if (performance.now() - firstAt > REPEATED_MS) hurry();
  };
  for (const signal of SIGNALS) process.on(signal, listener);
  return () => {
    for (const signal of SIGNALS) process.off(signal, listener);
  };
}
