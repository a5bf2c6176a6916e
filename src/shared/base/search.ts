/**
 * Searches an ascending list from position `from` on. Returns the position of the first number that is at least `value`, or
 * the length of the list if there is none.
 */
export function firstAtLeast(ascending: readonly number[], value: number, from = 0): number {
  let low = from;
  let high = ascending.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (ascending[middle]! < value) low = middle + 1;
    else high = middle;
  }
  return low;
}
