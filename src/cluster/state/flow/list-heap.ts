import type { Lanes } from './lanes.js';

const CHILDREN = 4;

/**
 * Lists of `Lanes` that are not empty, sorted by the order of their first jobs. Every start changes this heap. Unlike `TimerHeap`,
 * it therefore updates an element in place, and keeps the sort keys of four siblings next to each other in memory. Node-local.
 */
export class ListHeap {
  readonly #lanes: Lanes;
  readonly #orders: number[] = [];
  readonly #lists: number[] = [];

  constructor(lanes: Lanes) {
    this.#lanes = lanes;
  }

  /** `JobRecord.order` of the oldest job; Infinity: none. */
  get order(): number {
    return this.#orders.length === 0 ? Number.POSITIVE_INFINITY : this.#orders[0]!;
  }

  /** Seq of the oldest job. The heap must not be empty. */
  get seq(): number {
    return this.#lanes.seq(this.#lanes.head(this.#lists[0]!));
  }

  add(list: number): void {
    this.#lanes.places[list] = this.#lists.length;
    this.#lists.push(list);
    this.#orders.push(Number.POSITIVE_INFINITY);
    this.update(list);
  }

  /** Call it after the first job of the list has changed. */
  update(list: number): void {
    const lanes = this.#lanes;
    this.#settle(lanes.places[list]!, list, lanes.order(lanes.head(list)));
  }

  remove(list: number): void {
    const last = this.#lists.pop()!;
    const order = this.#orders.pop()!;
    if (last !== list) this.#settle(this.#lanes.places[list]!, last, order);
  }

  /** Stores a list at the free position `from`, or as far above or below it as its order requires. */
  #settle(from: number, list: number, order: number): void {
    const orders = this.#orders;
    let place = from;
    while (place > 0) {
      const parent = ((place - 1) / CHILDREN) | 0;
      if (orders[parent]! < order) break;
      this.#put(place, this.#lists[parent]!, orders[parent]!);
      place = parent;
    }
    for (let first = place * CHILDREN + 1; first < orders.length; first = place * CHILDREN + 1) {
      const end = Math.min(first + CHILDREN, orders.length);
      let least = first;
      for (let child = first + 1; child < end; child++) if (orders[child]! < orders[least]!) least = child;
      if (order < orders[least]!) break;
      this.#put(place, this.#lists[least]!, orders[least]!);
      place = least;
    }
    this.#put(place, list, order);
  }

  #put(place: number, list: number, order: number): void {
    this.#lists[place] = list;
    this.#orders[place] = order;
    this.#lanes.places[list] = place;
  }
}
