import { ULID_BYTES, ulidFromBytes } from '../../../shared/common/ulid.js';

const idBytes = Buffer.alloc(ULID_BYTES);

/** Creates a ULID from its four little-endian words. */
export function ulidOf(word: (at: number) => number): string {
  for (let i = 0; i < 4; i++) idBytes.writeUInt32LE(word(i), i * 4);
  return ulidFromBytes(idBytes);
}
