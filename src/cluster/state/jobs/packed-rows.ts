import { JOBS_PER_PAGE, M_FIELDS } from './fields.js';

/*
 * Packed rows: one part of the rows of a page (see fields.ts), in the order of their jobs. Neighbouring jobs agree in most words,
 * so each half of a row is stored as a mask of the words that differ from the row before, followed by these words. Only
 * this process reads the format.
 */

const MASK_WORDS = 2;
const packed = new Int32Array(JOBS_PER_PAGE * (2 * M_FIELDS + MASK_WORDS));
const packedBytes = new Uint8Array(packed.buffer);
const previous = new Int32Array(2 * M_FIELDS);

/** Packs the `rows` of `numbers`, which have `fields` numbers each. The result is valid until the next call of either function. */
export function packRows(numbers: Float64Array, fields: number, rows: Int16Array): Uint8Array {
  const words = new Int32Array(numbers.buffer);
  previous.fill(0);
  let end = 0;
  for (let place = 0; place < JOBS_PER_PAGE; place++) {
    const start = rows[place]! * fields * 2;
    if (start < 0) continue;
    for (let half = 0; half < 2 * fields; half += fields) {
      const maskAt = end++;
      let mask = 0;
      for (let i = 0; i < fields; i++) {
        const word = words[start + half + i]!;
        if (word === previous[half + i]) continue;
        previous[half + i] = word;
        packed[end++] = word;
        mask |= 1 << i;
      }
      packed[maskAt] = mask;
    }
  }
  return packedBytes.subarray(0, end * 4);
}

/** Fills `numbers` from row 0 on. */
export function unpackRows(bytes: Uint8Array, numbers: Float64Array, fields: number): void {
  const words = new Int32Array(numbers.buffer);
  const width = 2 * fields;
  packedBytes.set(bytes);
  words.fill(0, 0, width);
  for (let at = 0, start = 0, end = bytes.length >> 2; at < end; start += width) {
    if (start > 0) words.copyWithin(start, start - width, start);
    for (let half = start; half < start + width; half += fields) {
      for (let mask = packed[at++]!; mask !== 0; mask &= mask - 1) {
        words[half + 31 - Math.clz32(mask & -mask)] = packed[at++]!;
      }
    }
  }
}
