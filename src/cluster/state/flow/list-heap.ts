import { TimerHeap } from '../tables/timer-heap.js';
import type { Lanes } from './lanes.js';

/** Lists of `Lanes` that are not empty, sorted by the order of their first jobs. Node-local. */
export class ListHeap {
  readonly #lanes: Lanes;
  readonly #heap = new TimerHeap(2);

  constructor(lanes: Lanes) {
    this.#lanes = lanes;
  }

  /** `JobRecord.order` of the oldest job; Infinity: none. */
  get order(): number {
    return this.#heap.due;
  }

  /** The list with the oldest job. The heap must not be empty. */
  get first(): number {
    return this.#heap.key;
  }

  /** Seq of the oldest job. The heap must not be empty. */
  get seq(): number {
    return this.#lanes.seq(this.#lanes.head(this.first));
  }

  add(list: number): void {
    this.#lanes.places[list] = this.#heap.add(this.#orderOf(list), list);
  }

  /** Call it after the first job of the list has changed. */
  update(list: number): void {
    this.#heap.move(this.#lanes.places[list]!, this.#orderOf(list));
  }

  remove(list: number): void {
    this.#heap.remove(this.#lanes.places[list]!);
  }

  #orderOf(list: number): number {
    return this.#lanes.order(this.#lanes.head(list));
  }
}
