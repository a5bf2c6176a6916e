import type { PriorityRank } from '../types.js';
import { TimerHeap } from './timer-heap.js';

const FIRST_PLACES = 4;

/**
 * The reserved or the returned jobs of a function, sorted by priority, then by `JobRecord.order`. Node-local, derived from the
 * records.
 */
export class RankedJobs {
  /** One heap for each priority. A heap is created on first use, because most functions never need one. */
  readonly #heaps: [TimerHeap | null, TimerHeap | null, TimerHeap | null] = [null, null, null];
  #size = 0;

  get size(): number {
    return this.#size;
  }

  count(priority: PriorityRank): number {
    return this.#heaps[priority]?.size ?? 0;
  }

  countBefore(priority: PriorityRank, order: number): number {
    return this.#heaps[priority]?.countBefore(order) ?? 0;
  }

  /** Seq of the first job of this priority, 0: none. */
  first(priority: PriorityRank): number {
    return this.#heaps[priority]?.key ?? 0;
  }

  /** `JobRecord.order` of the first job of this priority; Infinity: none. */
  order(priority: PriorityRank): number {
    return this.#heaps[priority]?.due ?? Number.POSITIVE_INFINITY;
  }

  /** Returns a handle to remove the job. */
  add(priority: PriorityRank, order: number, seq: number): number {
    let heap = this.#heaps[priority];
    if (heap === null) {
      heap = new TimerHeap(FIRST_PLACES);
      this.#heaps[priority] = heap;
    }
    this.#size++;
    return heap.add(order, seq);
  }

  remove(priority: PriorityRank, handle: number): void {
    this.#heaps[priority]!.remove(handle);
    this.#size--;
  }
}
