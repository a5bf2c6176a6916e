/**
 * Calls `cleanUp` if this process exits or its terminal closes. SIGHUP still ends the process, because it could print nothing more.
 * Returns a function that removes the listeners.
 */
export function onSuddenEnd(cleanUp: () => void): () => void {
  const remove = (): void => void process.off('exit', cleanUp).off('SIGHUP', hangUp);
  const hangUp = (): void => {
    try {
      cleanUp();
    } finally {
      remove();
      process.kill(process.pid, 'SIGHUP');
    }
  };
  process.on('exit', cleanUp).on('SIGHUP', hangUp);
  return remove;
}
