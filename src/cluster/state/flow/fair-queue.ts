import { firstAtLeast } from '../../../shared/base/search.js';
import type { Key } from './keys.js';

/**
 * The keys of a function that may start a job of one priority. The key with the fewest leases per weight comes first. Keys with an
 * equal share form a ring, in the order in which they joined it. Node-local.
 */
export class FairQueue {
  size = 0;
  /** The shares that occur, ascending, and the first key of each ring. */
  readonly #shares: number[] = [];
  readonly #heads: Key[] = [];

  /** `size` must not be 0. */
  get first(): Key {
    return this.#heads[0]!;
  }

  /** The keys in the order of their turns. */
  *keys(): Generator<Key> {
    for (const head of this.#heads) {
      yield head;
      for (let key = head.next; key !== head; key = key.next) yield key;
    }
  }

  add(key: Key): void {
    const share = key.leases / key.weight;
    key.share = share;
    this.size++;
    const at = firstAtLeast(this.#shares, share);
    if (at === this.#shares.length) {
      this.#shares.push(share);
      this.#heads.push(key);
    } else if (this.#shares[at] !== share) {
      this.#shares.splice(at, 0, share);
      this.#heads.splice(at, 0, key);
    } else {
      const head = this.#heads[at]!;
      key.prev = head.prev;
      key.next = head;
      head.prev.next = key;
      head.prev = key;
    }
  }

  remove(key: Key): void {
    const { prev, next } = key;
    this.size--;
    const at = firstAtLeast(this.#shares, key.share);
    if (next !== key) {
      if (this.#heads[at] === key) this.#heads[at] = next;
      prev.next = next;
      next.prev = prev;
      key.prev = key;
      key.next = key;
    } else if (at === this.#shares.length - 1) {
      this.#shares.pop();
      this.#heads.pop();
    } else {
      this.#shares.splice(at, 1);
      this.#heads.splice(at, 1);
    }
  }
}
