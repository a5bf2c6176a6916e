/** Functions that run when this process exits. They kill servers and load processes, and remove folders. */
const cleanUps = new Set<() => void>();
let isRegistered = false;

/** Exit code for each signal: 128 plus the number of the signal. */
const SIGNALS = { SIGHUP: 129, SIGINT: 130, SIGTERM: 143 } as const;

function register(): void {
  isRegistered = true;
  process.on('exit', () => {
    // In reverse order, so that servers end before their folders are removed.
    for (const cleanUp of [...cleanUps].reverse()) {
      try {
        cleanUp();
      } catch (error) {
        process.stderr.write(`${String(error)}\n`);
      }
    }
  });
  for (const [signal, code] of Object.entries(SIGNALS)) process.once(signal, () => process.exit(code));
}

/** Calls `cleanUp` when this process exits, also after SIGHUP, SIGINT and SIGTERM. Returns a function that unregisters it. */
export function cleanUpAtExit(cleanUp: () => void): () => void {
  if (!isRegistered) register();
  cleanUps.add(cleanUp);
  return () => cleanUps.delete(cleanUp);
}
