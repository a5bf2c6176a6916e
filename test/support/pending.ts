/** True if the promise has not settled after the current turn of the event loop. */
export function isPending(promise: Promise<unknown>): Promise<boolean> {
  const nextTurn = new Promise<boolean>((resolve) => setImmediate(resolve, true));
  const settled = (): boolean => false;
  return Promise.race([promise.then(settled, settled), nextTurn]);
}
