/**
 * Searches an ascending list between two positions. Returns the position of the first number that is at least `value`, or
 * `to` if there is none.
 */
export function firstAtLeast(
  ascending: ArrayLike<number>,
  value: number,
  from = 0,
  to = ascending.length,
): number {
  let low = from;
  let high = to;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (ascending[middle]! < value) low = middle + 1;
    else high = middle;
  }
  return low;
}
