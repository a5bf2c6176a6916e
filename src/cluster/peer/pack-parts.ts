import type { Packr } from 'msgpackr';

/** Size from which a copy of bytes costs more than a further part of a write. */
export const VIEW_BYTES_MIN = 32 * 1024;

/** Types of MessagePack that a length of 32 bits follows. */
const BIN_32 = 0xc6;
const ARRAY_32 = 0xdd;

/** Returns parts that together are the MessagePack of `value`. Large byte fields in arrays are not copied: they become parts. */
export function packParts(packr: Packr, value: unknown): Uint8Array[] {
  if (!hasView(value)) return [packr.pack(value)];
  const parts: Uint8Array[] = [];
  const small: Uint8Array[] = [];
  const add = (item: unknown): void => {
    if (!hasView(item)) {
      small.push(packr.pack(item));
      return;
    }
    const head = Buffer.allocUnsafe(5);
    head[0] = Array.isArray(item) ? ARRAY_32 : BIN_32;
    head.writeUInt32BE(item.length, 1);
    small.push(head);
    if (Array.isArray(item)) item.forEach(add);
    else parts.push(Buffer.concat(small.splice(0)), item);
  };
  add(value);
  if (small.length > 0) parts.push(Buffer.concat(small));
  return parts;
}

function hasView(value: unknown): value is Uint8Array | unknown[] {
  return Array.isArray(value)
    ? value.some(hasView)
    : value instanceof Uint8Array && value.length >= VIEW_BYTES_MIN;
}
