/** Hashes for tables and for the comparison of replicas. Not cryptographic: they detect defects, not attacks. */

/** Spreads the bits of a u32 (finaliser of MurmurHash3). */
export function mix32(value: number): number {
  let h = value;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return (h ^ (h >>> 16)) >>> 0;
}

/** Hash of a whole number below 2^53. */
export function mixNumber(value: number): number {
  return mix32((value | 0) ^ Math.imul(Math.floor(value / 4294967296), 0x9e3779b1));
}

/** Number of top bits of an id's hash that come from its timestamp. Their value is floor(timestamp / 256 ms) modulo 128. */
const TIME_BITS = 7;

/**
 * Hash of a ULID, given as four little-endian u32. The top bits come from the timestamp, and tables select their shard by the top
 * bits. So ids that were created at about the same time land in the same few shards. Most look-ups are for recent ids, so these
 * shards stay in the CPU cache even if the table is large.
 */
export function mixId(a: number, b: number, c: number, d: number): number {
  let h = Math.imul(a, 0x9e3779b1) ^ Math.imul(b, 0x85ebca77);
  h = Math.imul(h ^ (h >>> 15), 0xc2b2ae3d) ^ Math.imul(c, 0x27d4eb2f);
  h = Math.imul(h ^ (h >>> 13), 0x165667b1) ^ d;
  return ((b << (32 - TIME_BITS)) | (mix32(h) >>> TIME_BITS)) >>> 0;
}

/** Number of consecutive seqs whose entries are next to each other in a table. */
const NEIGHBOURS = 16;

/** Hash of a job's seq. Consecutive seqs get consecutive hashes, so that their table entries share a CPU cache line. */
export function mixSeq(seq: number): number {
  return ((mixNumber(Math.floor(seq / NEIGHBOURS)) & -NEIGHBOURS) | (seq % NEIGHBOURS)) >>> 0;
}

/** Hash of a text, continuing from `seed`. */
export function mixText(text: string, seed: number): number {
  let h = seed ^ text.length;
  for (let i = 0; i < text.length; i++) {
    h = Math.imul(h ^ text.charCodeAt(i), 0x01000193);
    h ^= h >>> 15;
  }
  return mix32(h);
}

/** An incremental 64-bit hash in two independent u32 lanes. */
export class Hash64 {
  #a = 0x2545f491;
  #b = 0x6c078965;

  get high(): number {
    return mix32(this.#a);
  }

  get low(): number {
    return mix32(this.#b ^ 0x5bd1e995);
  }

  reset(): this {
    this.#a = 0x2545f491;
    this.#b = 0x6c078965;
    return this;
  }

  u32(value: number): void {
    let a = Math.imul(this.#a ^ value, 0x9e3779b1);
    a ^= a >>> 15;
    this.#a = a;
    let b = Math.imul(this.#b ^ (value >>> 7) ^ (value << 25), 0x85ebca6b);
    b ^= b >>> 13;
    this.#b = b;
  }

  /** Hashes the whole part of a number below 2^53. */
  whole(value: number): void {
    this.u32(value | 0);
    this.u32((value / 2 ** 32) | 0);
  }

  /** Hashes the words from index `from` to `to` - 1. */
  words(values: Uint32Array, from: number, to: number): void {
    let a = this.#a;
    let b = this.#b;
    for (let i = from; i < to; i++) {
      const value = values[i]!;
      a = Math.imul(a ^ value, 0x9e3779b1);
      a ^= a >>> 15;
      b = Math.imul(b ^ (value >>> 7) ^ (value << 25), 0x85ebca6b);
      b ^= b >>> 13;
    }
    this.#a = a;
    this.#b = b;
  }

  bytes(values: Uint8Array): void {
    const whole = values.length & ~3;
    for (let i = 0; i < whole; i += 4) {
      this.u32(values[i]! | (values[i + 1]! << 8) | (values[i + 2]! << 16) | (values[i + 3]! << 24));
    }
    for (let i = whole; i < values.length; i++) this.u32(values[i]! + 256);
    this.u32(values.length);
  }

  hex(): string {
    return hex64(this.high, this.low);
  }
}

export function hex64(high: number, low: number): string {
  return high.toString(16).padStart(8, '0') + low.toString(16).padStart(8, '0');
}

/** The bytes of a ULID as four little-endian words. */
export interface JobId {
  a: number;
  b: number;
  c: number;
  d: number;
}
