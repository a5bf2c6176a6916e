/**
 * Passes the permitted items of a batch to `send`. `refusedResult` returns the result of an item that must not be sent, and null
 * for all others. Resolves with a result for each item, in the order of `items`.
 */
export async function sendUnlessRefused<T, R>(
  items: readonly T[],
  refusedResult: (item: T) => R | null,
  send: (permitted: T[]) => Promise<readonly R[]>,
): Promise<R[]> {
  const refused = items.map(refusedResult);
  const results = await send(items.filter((_, i) => refused[i] === null));
  let next = 0;
  return refused.map((result) => result ?? results[next++]!);
}
