/** Bytes that an entry adds to a message besides its data. */
const entryOverhead = 16;

/**
 * Maximum number of entries in a message. The library passes entries as arguments of a call, and JavaScript engines accept
 * at most about 100,000 arguments.
 */
export const entriesPerMessageMax = 10_000;

export function entryCost(dataLength: number): number {
  return dataLength + entryOverhead;
}

/** Estimated memory use of an entry in bytes: its data and a fixed overhead. */
export function heldCost(dataLength: number): number {
  return dataLength + 64;
}

/** Maximum number of entries for a size limit of `bytes`. The number is unlimited if `bytes` is the library's `noLimit`. */
export function countMax(bytes: number): number {
  return bytes >= Number.MAX_SAFE_INTEGER ? Number.POSITIVE_INFINITY : entriesPerMessageMax;
}
