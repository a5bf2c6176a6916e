import { randomFillSync } from 'node:crypto';

/** Crockford's base 32, in the order of the ULID specification. */
const ALPHABET = '0123456789ABCDEFGHJKMNPQRSTVWXYZ';
/** Two characters for each value of 10 bits. Table lookups are faster than arithmetic for each character. */
const PAIRS: readonly string[] = Array.from(
  { length: 1024 },
  (_, i) => ALPHABET.charAt(i >> 5) + ALPHABET.charAt(i & 31),
);
const BITS_40 = 2 ** 40;
const BITS_20 = 2 ** 20;

/** Encodes 40 bits as 8 characters. */
function encode40Bits(value: number): string {
  const high = Math.floor(value / BITS_20);
  const low = value % BITS_20;
  return PAIRS[high >> 10]! + PAIRS[high & 1023]! + PAIRS[low >> 10]! + PAIRS[low & 1023]!;
}

/**
 * Largest difference from the clock of the cluster that is not corrected, milliseconds. The cluster accepts ids whose
 * time is up to 60 s ahead of its own clock, or some minutes behind.
 */
const TOLERATED_SKEW_MS = 1_000;

/**
 * Generates job ids: ULIDs in ascending order, unless `observe` sets the time back. The time in an id is an estimate of the
 * cluster's time.
 *
 * The random part has 80 bits. The first id of a millisecond gets 79 random bits and a leading 0. Each further id in that
 * millisecond adds 1 to the random part. Ids of one generator are therefore unique. Ids of two generators can only be equal if
 * both draw nearly the same 79 bits in the same millisecond.
 */
export class JobIdGenerator {
  readonly #now: () => number;
  readonly #random = new Uint8Array(10);
  /** Time of the cluster minus the local time, milliseconds. */
  #skewMs = 0;
  /** Time in the latest id, milliseconds since 1970-01-01 UTC. */
  #lastMs = -1;
  /** The first 10 characters of the latest id, which encode its time. */
  #head = '';
  /** Upper and lower 40 bits of the random part of the latest id. */
  #high = 0;
  #low = 0;

  constructor(now: () => number = Date.now) {
    this.#now = now;
  }

  /** Estimated time of the cluster, milliseconds since 1970-01-01 UTC. */
  now(): number {
    return this.#now() + this.#skewMs;
  }

  /** Corrects the estimated time. `serverMs` is the current time of the cluster, milliseconds since 1970-01-01 UTC. */
  observe(serverMs: number): void {
    const skew = serverMs - this.#now();
    if (Math.abs(skew - this.#skewMs) <= TOLERATED_SKEW_MS) return;
    this.#skewMs = skew;
    this.#lastMs = -1; // otherwise ids would keep the old, later time after a correction backwards
  }

  /** Returns a new id of 26 characters. */
  next(): string {
    const ms = Math.max(0, Math.floor(this.now()));
    if (ms > this.#lastMs) {
      this.#draw(ms);
    } else if (++this.#low === BITS_40) {
      this.#low = 0;
      this.#high = (this.#high + 1) % BITS_40;
    }
    return this.#head + encode40Bits(this.#high) + encode40Bits(this.#low);
  }

  #draw(ms: number): void {
    const random = this.#random;
    randomFillSync(random);
    this.#lastMs = ms;
    this.#head = PAIRS[Math.floor(ms / BITS_40) & 1023]! + encode40Bits(ms % BITS_40);
    // The highest bit stays 0, which leaves room to increment.
    this.#high = read40Bits(random, 0) % (BITS_40 / 2);
    this.#low = read40Bits(random, 5);
  }
}

/** Reads 5 bytes as a number. */
function read40Bits(bytes: Uint8Array, at: number): number {
  let value = 0;
  for (let i = 0; i < 5; i++) value = value * 256 + bytes[at + i]!;
  return value;
}
