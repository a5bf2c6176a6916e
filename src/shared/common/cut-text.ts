/** Shortens reports that are above their limit. The limits are bytes of UTF-8, and no character is split. */

/** The first position from `at` on, in the direction `step`, at which a character begins. Any bytes are allowed. */
export function characterStart(bytes: Uint8Array, at: number, step: 1 | -1): number {
  let start = at;
  for (let moves = 0; moves < 3 && ((bytes[start] ?? 0) & 0xc0) === 0x80; moves++) start += step;
  return Math.max(0, start);
}

/**
 * Replaces the middle by a mark, because a stack trace can have its cause at either end. `missing`: number of bytes that were
 * already removed from the middle.
 */
export function cutBytes(bytes: Uint8Array, max: number, missing = 0): Uint8Array {
  if (bytes.length <= max) return bytes;
  const mark = (cut: number): Buffer => Buffer.from(` [${cut + missing} bytes cut] `);
  const half = Math.floor((max - mark(bytes.length).length) / 2);
  if (half <= 0) return bytes.subarray(0, characterStart(bytes, max, -1));
  const from = characterStart(bytes, half, -1);
  const to = characterStart(bytes, bytes.length - half, 1);
  return Buffer.concat([bytes.subarray(0, from), mark(to - from), bytes.subarray(to)]);
}

export function cutText(text: string, max: number): string {
  if (text.length * 3 <= max || Buffer.byteLength(text) <= max) return text;
  return Buffer.from(cutBytes(Buffer.from(text), max)).toString();
}
