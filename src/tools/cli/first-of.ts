/** Reads no more than `count` elements, so that no further page is requested. */
export async function firstOf<T>(all: AsyncIterable<T>, count: number): Promise<T[]> {
  const first: T[] = [];
  for await (const one of all) if (first.push(one) === count) break;
  return first;
}
