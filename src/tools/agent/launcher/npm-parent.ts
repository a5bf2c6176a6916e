const PARENT_CHECK_MS = 200;

/**
 * Calls `stop` when the parent process ends, if npm started this process (`npx gearmesh …`, `npm start`). The parent is then a
 * shell. A signal to npm kills that shell and does not reach this process, which would keep running in the background.
 */
export function stopWithNpm(stop: () => void): void {
  if (!process.env.npm_lifecycle_script?.includes('gearmesh')) return;
  const parent = process.ppid;
  const check = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(check);
    stop();
  }, PARENT_CHECK_MS);
  check.unref();
}
