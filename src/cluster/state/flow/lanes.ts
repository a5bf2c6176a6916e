import type { PriorityRank } from '../types.js';

/** Entries are allocated in chunks, so that growth copies nothing. */
const CHUNK_BITS = 12;
const CHUNK = 1 << CHUNK_BITS;
/** An entry has 24 bytes: order and seq as numbers, then the links as words. */
const NUMBERS = 3;
const WORDS = 6;
const PREV = 4;
const NEXT = 5;
const PRIORITIES = 3;

/** Number of the list with the waiting jobs of one key and priority. */
export function listOf(keyId: number, priority: PriorityRank): number {
  return keyId * PRIORITIES + priority;
}

/**
 * The waiting jobs of all keys. The lane of a key has one circular list for each priority, sorted by `JobRecord.order`. The lists
 * consist of entries outside the job records, so that changing a list loads no page from disk. Entry 0 means none. Node-local.
 */
export class Lanes {
  /** For each list: its handle in the `ListHeap` that contains it. */
  places: Int32Array = new Int32Array(0);
  /** For each list: its first entry, then its size. */
  #lists: Int32Array = new Int32Array(0);
  readonly #numbers: Float64Array[] = [];
  readonly #words: Int32Array[] = [];
  /** First released entry. The others follow through NEXT. */
  #free = 0;
  #end = 1;
  #used = 0;

  /** Makes room for the lists of a key. */
  provide(keyId: number): void {
    const lists = listOf(keyId + 1, 0);
    if (lists <= this.places.length) return;
    this.places = enlarged(this.places, lists * 2);
    this.#lists = enlarged(this.#lists, lists * 4);
  }

  head(list: number): number {
    return this.#lists[list * 2]!;
  }

  size(list: number): number {
    return this.#lists[list * 2 + 1]!;
  }

  order(entry: number): number {
    return this.#numbers[entry >> CHUNK_BITS]![(entry & (CHUNK - 1)) * NUMBERS]!;
  }

  seq(entry: number): number {
    return this.#numbers[entry >> CHUNK_BITS]![(entry & (CHUNK - 1)) * NUMBERS + 1]!;
  }

  /** The entry behind this one. The first entry follows the last. */
  next(entry: number): number {
    return this.#link(entry, NEXT);
  }

  /** The orders of the jobs in a list, from its first job or from its last. */
  *orders(list: number, backwards: boolean): Generator<number> {
    let entry = this.head(list);
    for (let left = this.size(list); left > 0; left--) {
      if (backwards) entry = this.#link(entry, PREV);
      yield this.order(entry);
      if (!backwards) entry = this.#link(entry, NEXT);
    }
  }

  /** Inserts a job at the place of its order, and returns its entry. */
  add(list: number, order: number, seq: number): number {
    const entry = this.#allocate(order, seq);
    const head = this.head(list);
    this.#lists[list * 2 + 1] = this.size(list) + 1;
    if (head === 0) {
      this.#connect(entry, entry);
      this.#lists[list * 2] = entry;
      return entry;
    }
    let behind = head;
    if (order < this.order(this.#link(head, PREV))) {
      // The job was reserved and is returned. It was the first in its list, so the search passes only other returned jobs.
      while (this.order(behind) < order) behind = this.#link(behind, NEXT);
      if (behind === head) this.#lists[list * 2] = entry;
    }
    this.#connect(this.#link(behind, PREV), entry);
    this.#connect(entry, behind);
    return entry;
  }

  remove(list: number, entry: number): void {
    const next = this.#link(entry, NEXT);
    this.#connect(this.#link(entry, PREV), next);
    if (this.head(list) === entry) this.#lists[list * 2] = next === entry ? 0 : next;
    this.#lists[list * 2 + 1] = this.size(list) - 1;
    this.#setLink(entry, NEXT, this.#free);
    this.#free = entry;
    if (--this.#used > 0 || this.#end <= CHUNK) return;
    // No job waits: the memory of the backlog is released.
    this.#numbers.length = 1;
    this.#words.length = 1;
    this.#free = 0;
    this.#end = 1;
  }

  #allocate(order: number, seq: number): number {
    let entry = this.#free;
    if (entry !== 0) this.#free = this.#link(entry, NEXT);
    else entry = this.#end++;
    if (entry >> CHUNK_BITS === this.#numbers.length) {
      const chunk = new Float64Array(CHUNK * NUMBERS);
      this.#numbers.push(chunk);
      this.#words.push(new Int32Array(chunk.buffer));
    }
    const numbers = this.#numbers[entry >> CHUNK_BITS]!;
    const at = (entry & (CHUNK - 1)) * NUMBERS;
    numbers[at] = order;
    numbers[at + 1] = seq;
    this.#used++;
    return entry;
  }

  #connect(before: number, behind: number): void {
    this.#setLink(before, NEXT, behind);
    this.#setLink(behind, PREV, before);
  }

  #link(entry: number, word: number): number {
    return this.#words[entry >> CHUNK_BITS]![(entry & (CHUNK - 1)) * WORDS + word]!;
  }

  #setLink(entry: number, word: number, to: number): void {
    this.#words[entry >> CHUNK_BITS]![(entry & (CHUNK - 1)) * WORDS + word] = to;
  }
}

function enlarged(words: Int32Array, length: number): Int32Array {
  const larger = new Int32Array(length);
  larger.set(words);
  return larger;
}
