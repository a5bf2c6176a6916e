import { invariant } from '../../../shared/base/invariant.js';

/**
 * A slot has two words: the hash, and 1 + the offset of the value within its part (see `HashIndex`). The second word is 0 in a
 * free slot.
 */
const WORDS = 2;
/** Number of different values in a part. */
const PART = 2 ** 31;
/**
 * Initial number of slots in a shard. Shards with higher numbers start up to 50 % larger, so that they grow at different times.
 */
const FIRST_SLOTS = 16;
/** A shard grows by the factor `GROWTH` when this share of its slots is used. */
const FULL = 0.75;
const GROWTH = 1.5;
/** A shard is halved when less than this share of its slots is used. */
const SPARSE = 0.125;

/**
 * Finds numbers (1 to 2^53 - 1: seqs of jobs) by a 32-bit hash of their key. The keys are not stored: `matches` compares them.
 * The range of values is divided into parts of 2^31, so that a value can be stored as a 32-bit offset. Seqs ascend, so nearly all
 * of them are in the newest part. Older parts hold the jobs from before the seqs crossed a multiple of 2^31 or jumped in a
 * recovery.
 */
export class HashIndex {
  readonly #shardBits: number;
  /** The part with the greatest values so far. */
  #newest: Part;
  /** The other parts that are not empty. */
  #older: readonly Part[] = [];

  /** `shardBits`: 1 to 16. */
  constructor(shardBits: number) {
    this.#shardBits = shardBits;
    this.#newest = new Part(0, shardBits);
  }

  /** First value with this hash for which `matches` returns true; 0 if there is none. */
  find<K>(hash: number, key: K, matches: (key: K, value: number) => boolean): number {
    let value = this.#newest.find(hash, key, matches);
    for (let i = 0; value === 0 && i < this.#older.length; i++) {
      value = this.#older[i]!.find(hash, key, matches);
    }
    return value;
  }

  /** Returns the first word that a search for this hash reads, in order to load it into the processor's cache. */
  prefetch(hash: number): number {
    return this.#newest.prefetch(hash);
  }

  /** Adds a value that is not in the table yet. */
  add(hash: number, value: number): void {
    const newest = this.#newest;
    if (newest.holds(value)) newest.add(hash, value);
    else this.#other(value).add(hash, value);
  }

  /** Removes a pair of hash and value, which must exist. */
  remove(hash: number, value: number): void {
    const newest = this.#newest;
    if (newest.holds(value)) {
      newest.remove(hash, value);
      return;
    }
    const part = this.#older.find((older) => older.holds(value));
    invariant(part !== undefined, 'only existing values are removed from an index', { value });
    part.remove(hash, value);
    if (part.size === 0) this.#older = this.#older.filter((older) => older !== part);
  }

  /** Finds or creates the part for a value outside the newest part. A part with greater values becomes the newest. */
  #other(value: number): Part {
    const known = this.#older.find((older) => older.holds(value));
    if (known !== undefined) return known;
    const part = new Part(Math.floor(value / PART), this.#shardBits);
    const before = this.#newest;
    if (part.number < before.number) {
      this.#older = [...this.#older, part];
    } else {
      if (before.size > 0) this.#older = [...this.#older, before];
      this.#newest = part;
    }
    return part;
  }
}

/**
 * Hash table with open addressing in typed arrays; the words of a slot are adjacent. Sharded by the top bits of the hash. Each
 * shard grows on its own, so that only a small share of the table is copied at a time. The shards differ in size and therefore
 * grow at different times, which keeps the load factor of the whole table about constant.
 */
class Part {
  size = 0;
  readonly #base: number;
  readonly #shardBits: number;
  readonly #shards: Uint32Array[] = [];
  readonly #used: Uint32Array;

  constructor(
    readonly number: number,
    shardBits: number,
  ) {
    this.#base = number * PART - 1;
    this.#shardBits = shardBits;
    const count = 2 ** shardBits;
    this.#used = new Uint32Array(count);
    const none = new Uint32Array(0);
    for (let i = 0; i < count; i++) this.#shards.push(none);
  }

  holds(value: number): boolean {
    const low = value - this.#base;
    return low > 0 && low <= PART;
  }

  find<K>(hash: number, key: K, matches: (key: K, value: number) => boolean): number {
    const words = this.#shards[hash >>> (32 - this.#shardBits)]!;
    const { length } = words;
    if (length === 0) return 0;
    for (let at = this.#home(hash, length); ; at = at + WORDS === length ? 0 : at + WORDS) {
      const low = words[at + 1]!;
      if (low === 0) return 0;
      if (words[at] !== hash) continue;
      const value = this.#base + low;
      if (matches(key, value)) return value;
    }
  }

  prefetch(hash: number): number {
    const words = this.#shards[hash >>> (32 - this.#shardBits)]!;
    return words.length === 0 ? 0 : words[this.#home(hash, words.length)]!;
  }

  add(hash: number, value: number): void {
    const shard = hash >>> (32 - this.#shardBits);
    const used = this.#used[shard]!;
    const slots = this.#shards[shard]!.length / WORDS;
    if (used >= slots * FULL) {
      const first = FIRST_SLOTS + Math.floor((shard * FIRST_SLOTS) / 2 / this.#shards.length);
      this.#resize(shard, slots === 0 ? first : Math.floor(slots * GROWTH));
    }
    this.#put(this.#shards[shard]!, hash, value - this.#base);
    this.#used[shard] = used + 1;
    this.size++;
  }

  remove(hash: number, value: number): void {
    const shard = hash >>> (32 - this.#shardBits);
    const words = this.#shards[shard]!;
    const { length } = words;
    invariant(length > 0, 'only existing values are removed from an index', { value });
    const low = value - this.#base;
    let hole = this.#home(hash, length);
    while (words[hole] !== hash || words[hole + 1] !== low) {
      invariant(words[hole + 1] !== 0, 'only existing values are removed from an index', { value });
      hole = hole + WORDS === length ? 0 : hole + WORDS;
    }
    // Backward-shift deletion: a later entry moves into the hole if its home slot is at or before the hole.
    for (let next = hole; ; ) {
      next = next + WORDS === length ? 0 : next + WORDS;
      if (words[next + 1] === 0) break;
      const home = this.#home(words[next]!, length);
      if (distance(next, home, length) < distance(next, hole, length)) continue;
      words[hole] = words[next]!;
      words[hole + 1] = words[next + 1]!;
      hole = next;
    }
    words[hole + 1] = 0;
    const used = this.#used[shard]! - 1;
    this.#used[shard] = used;
    this.size--;
    const slots = length / WORDS;
    if (slots > FIRST_SLOTS * GROWTH && used < slots * SPARSE) {
      this.#resize(shard, Math.max(FIRST_SLOTS, Math.floor(slots / 2)));
    }
  }

  /** Word index of the slot at which probing starts: the 16 hash bits after the shard bits, scaled to the shard's size. */
  #home(hash: number, length: number): number {
    const bits = (hash << this.#shardBits) >>> 16;
    const slots = length >>> 1;
    // 32-bit integers if they suffice, because they are faster.
    return slots < 0x8000 ? ((bits * slots) >>> 16) * WORDS : Math.floor((bits * slots) / 0x10000) * WORDS;
  }

  #put(words: Uint32Array, hash: number, low: number): void {
    const { length } = words;
    let at = this.#home(hash, length);
    while (words[at + 1] !== 0) at = at + WORDS === length ? 0 : at + WORDS;
    words[at] = hash;
    words[at + 1] = low;
  }

  #resize(shard: number, slots: number): void {
    const before = this.#shards[shard]!;
    const words = new Uint32Array(slots * WORDS);
    for (let at = 0; at < before.length; at += WORDS) {
      const low = before[at + 1]!;
      if (low !== 0) this.#put(words, before[at]!, low);
    }
    this.#shards[shard] = words;
  }
}

/** Distance of a slot from another one, with wrap-around. */
function distance(at: number, from: number, length: number): number {
  return at >= from ? at - from : at - from + length;
}
