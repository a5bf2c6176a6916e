import type { Random } from './random.js';

/** Digits of Crockford's base 32 in the order of the ULID specification. */
const ALPHABET = '0123456789ABCDEFGHJKMNPQRSTVWXYZ';
const CODES = Buffer.from(ALPHABET, 'latin1');
const VALUES = new Uint8Array(128).fill(255);
for (let i = 0; i < 32; i++) {
  VALUES[ALPHABET.charCodeAt(i)] = i;
  VALUES[ALPHABET.toLowerCase().charCodeAt(i)] = i;
}
/** Crockford's aliases for digits that are easily misread. */
for (const [alias, digit] of [
  ['i', 1],
  ['l', 1],
  ['o', 0],
] as const) {
  VALUES[alias.charCodeAt(0)] = digit;
  VALUES[alias.toUpperCase().charCodeAt(0)] = digit;
}

const ULID_LENGTH = 26;
export const ULID_BYTES = 16;

/** True for 26 base-32 characters whose 48-bit time does not overflow (the first character is at most 7). */
export function isUlid(text: string): boolean {
  if (text.length !== ULID_LENGTH) return false;
  for (let i = 0; i < ULID_LENGTH; i++) {
    const code = text.charCodeAt(i);
    if (code > 127 || VALUES[code] === 255) return false;
  }
  return VALUES[text.charCodeAt(0)]! <= 7;
}

/** Writes the 128 bits of a valid ULID to `out` at position `at`, big-endian: 6 bytes of time, 10 random bytes. */
export function ulidToBytes(text: string, out: Uint8Array, at = 0): void {
  let bits = 0;
  let bitCount = -2; // 26 × 5 = 130 bits: the two highest are zero and are dropped
  let position = at;
  for (let i = 0; i < ULID_LENGTH; i++) {
    bits = ((bits << 5) | VALUES[text.charCodeAt(i)]!) & 0x1fff;
    bitCount += 5;
    if (bitCount >= 8) {
      bitCount -= 8;
      out[position++] = (bits >> bitCount) & 0xff;
    }
  }
}

/** Shared buffer for the characters of a ULID. Concatenating 26 characters instead would make V8 store a chain of pieces. */
const text = Buffer.alloc(ULID_LENGTH);

export function ulidFromBytes(bytes: Uint8Array, at = 0): string {
  let position = 0;
  let bits = 0;
  let bitCount = 2; // starts with two zero bits
  for (let i = 0; i < ULID_BYTES; i++) {
    bits = ((bits << 8) | bytes[at + i]!) & 0x1fff;
    bitCount += 8;
    while (bitCount >= 5) {
      bitCount -= 5;
      text[position++] = CODES[(bits >> bitCount) & 31]!;
    }
  }
  return text.toString('latin1');
}

const idBytes = Buffer.alloc(ULID_BYTES);

/** Returns the time in a valid ULID, in milliseconds since 1970-01-01 UTC. */
export function ulidTimeMs(ulid: string): number {
  ulidToBytes(ulid, idBytes);
  return idBytes.readUIntBE(0, 6);
}

/**
 * Generates ascending ULIDs. The first id of a millisecond gets 79 random bits and a leading 0, and each further id adds 1. Ids of
 * one source are therefore unique. Ids of two sources can only be equal if both draw nearly the same bits in the same millisecond.
 */
export class UlidSource {
  readonly #random: Random;
  /** Characters of the latest id. */
  readonly #last = Buffer.alloc(ULID_LENGTH);
  #lastMs = -1;

  constructor(random: Random) {
    this.#random = random;
  }

  /**
   * Returns a new ULID. `wallMs` is the current time in milliseconds since 1970-01-01 UTC. The ULID contains this time, unless
   * the time in the previous ULID is later: then that time is used again.
   */
  next(wallMs: number): string {
    const last = this.#last;
    if (wallMs > this.#lastMs) {
      this.#lastMs = wallMs;
      idBytes.writeUIntBE(wallMs, 0, 6);
      idBytes.set(this.#random.bytes(10), 6);
      idBytes[6]! &= 0x7f; // leaves room for the increments below
      last.write(ulidFromBytes(idBytes), 'latin1');
    } else {
      let at = ULID_LENGTH - 1;
      while (last[at] === CODES[31]) last[at--] = CODES[0]!;
      last[at] = CODES[VALUES[last[at]!]! + 1]!;
    }
    return last.toString('latin1');
  }
}
