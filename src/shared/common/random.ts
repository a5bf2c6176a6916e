import { randomBytes, randomFillSync, randomInt } from 'node:crypto';

/** Random source. It is passed as an argument, so that a simulation can be repeated with the same seed. */
export interface Random {
  /** Returns an integer from 0 to `below` - 1. `below` is at most 2^32. */
  below(below: number): number;
  bytes(length: number): Uint8Array;
}

/** 32-bit random numbers, generated in advance. Each submission needs one, and generating many at once is faster. */
const buffered = new Uint32Array(1_024);
let used = buffered.length;
/** The random part of a job id has this size. Secrets are longer, and leave no copy in `buffered`. */
const BUFFERED_BYTES_MAX = 10;

function u32(): number {
  if (used === buffered.length) {
    randomFillSync(buffered);
    used = 0;
  }
  return buffered[used++]!;
}

export const systemRandom: Random = {
  below: (below: number) => (below === 2 ** 32 ? u32() : randomInt(below)),
  bytes(length: number) {
    if (length > BUFFERED_BYTES_MAX) return randomBytes(length);
    const bytes = new Uint8Array(length);
    for (let at = 0; at < length; at++) bytes[at] = u32();
    return bytes;
  },
};
