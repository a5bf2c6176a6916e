/**
 * Checks MessagePack bytes without building any value, before they are unpacked. Five bytes can declare an array of four
 * billion elements, and an unpacker that trusts them allocates the memory at once. Accepted are nil, booleans, numbers,
 * strings, bytes, arrays, maps, and the extension that represents `undefined`.
 *
 * Returns null if `bytes` is exactly one value within the limits, otherwise a description of the error.
 */
export function checkMsgpack(bytes: Uint8Array, valuesMax: number, depthMax: number): string | null {
  const end = bytes.length;
  const open: number[] = [];
  let at = 0;
  let left = 1;
  let values = 0;
  for (;;) {
    while (left === 0) {
      const outer = open.pop();
      if (outer === undefined) return at === end ? null : `${end - at} extra bytes after the value`;
      left = outer;
    }
    left--;
    if (at >= end) return 'the data ends in the middle of a value';
    if (++values > valuesMax) return `more than ${valuesMax} values`;
    const head = bytes[at++]!;

    let inside = 0;
    if (head <= 0x7f || head >= 0xe0) continue;
    if (head <= 0x8f) inside = (head & 0x0f) * 2;
    else if (head <= 0x9f) inside = head & 0x0f;
    else if (head <= 0xbf) at += head & 0x1f;
    else {
      const lengthBytes = LENGTH_BYTES[head - 0xc0]!;
      if (lengthBytes > 0) {
        if (at + lengthBytes > end) return 'the data ends in the middle of a length';
        const length = readLength(bytes, at, lengthBytes);
        at += lengthBytes;
        if (head >= 0xde) inside = length * 2;
        else if (head >= 0xdc) inside = length;
        else at += length;
      } else if (head === 0xd4) {
        if (bytes[at] !== 0) return 'extension types are not allowed';
        at += 2;
      } else {
        const fixed = FIXED_BYTES[head - 0xc0]!;
        if (fixed < 0) return `unknown type byte 0x${head.toString(16)}`;
        at += fixed;
      }
    }
    if (at > end) return 'a value extends beyond the end of the frame';
    if (inside > 0) {
      if (inside > end - at) return 'an array or map declares more values than there are bytes';
      if (open.length >= depthMax) return `values are nested more than ${depthMax} levels deep`;
      open.push(left);
      left = inside;
    }
  }
}

function readLength(bytes: Uint8Array, at: number, count: number): number {
  let value = 0;
  for (let i = 0; i < count; i++) value = value * 256 + bytes[at + i]!;
  return value;
}

/** Size of the length field that follows a type byte from 0xc0 to 0xdf; 0 if there is none. Index: type byte - 0xc0. */
const LENGTH_BYTES = sizesByType(0, [
  [0xc4, 1], // bin 8
  [0xc5, 2], // bin 16
  [0xc6, 4], // bin 32
  [0xd9, 1], // str 8
  [0xda, 2], // str 16
  [0xdb, 4], // str 32
  [0xdc, 2], // array 16
  [0xdd, 4], // array 32
  [0xde, 2], // map 16
  [0xdf, 4], // map 32
]);

/** Size of the value after a type byte from 0xc0 to 0xdf without a length field; -1 if the type is not accepted. */
const FIXED_BYTES = sizesByType(-1, [
  [0xc0, 0], // nil
  [0xc2, 0], // false
  [0xc3, 0], // true
  [0xca, 4], // float 32
  [0xcb, 8], // float 64
  [0xcc, 1], // uint 8
  [0xcd, 2], // uint 16
  [0xce, 4], // uint 32
  [0xcf, 8], // uint 64
  [0xd0, 1], // int 8
  [0xd1, 2], // int 16
  [0xd2, 4], // int 32
  [0xd3, 8], // int 64
]);

function sizesByType(other: number, sizes: readonly (readonly [type: number, size: number])[]): number[] {
  const table = new Array<number>(32).fill(other);
  for (const [type, size] of sizes) table[type - 0xc0] = size;
  return table;
}
