import { invariant } from '../../../shared/base/invariant.js';

/**
 * Timers sorted by due time, then by key. A key is the seq of a job, or negative for a session (elapsed timers) or a schedule
 * (wall timers). `add` returns a handle, so that a timer can be removed before it fires. Node-local, derived from the records.
 *
 * The heap also sorts jobs and lists by their `order` (`RankedJobs`, `ListHeap`) and functions by their ended jobs (`RetainedJobs`); `due` is then the
 * sort key.
 */
export class TimerHeap {
  /** Indexed by handle. */
  #due: Float64Array;
  #key: Float64Array;
  #place: Uint32Array;
  /** Handles in heap order, followed by the free ones from `#size` on. Handle 0 is never used. */
  #heap: Uint32Array;
  #size = 0;
  #handles = 1;

  /** `capacity`: initial size, a power of two. */
  constructor(capacity = 64) {
    this.#due = new Float64Array(capacity);
    this.#key = new Float64Array(capacity);
    this.#place = new Uint32Array(capacity);
    this.#heap = new Uint32Array(capacity);
  }

  get size(): number {
    return this.#size;
  }

  /** Due time of the first timer; Infinity if empty. */
  get due(): number {
    return this.#size === 0 ? Number.POSITIVE_INFINITY : this.#due[this.#heap[0]!]!;
  }

  /** Key of the first timer; 0 if empty. */
  get key(): number {
    return this.#size === 0 ? 0 : this.#key[this.#heap[0]!]!;
  }

  /** Key of the first timer up to `dueMax` that passes the test; 0: none. Reads no timers that are due later, except their neighbours. */
  find(dueMax: number, test: (key: number) => boolean): number {
    return this.#key[this.#find(0, dueMax, test)]!;
  }

  /** As `find`, for the subtree at this place. Returns a handle. */
  #find(place: number, dueMax: number, test: (key: number) => boolean): number {
    if (place >= this.#size) return 0;
    const handle = this.#heap[place]!;
    if (this.#due[handle]! > dueMax) return 0;
    if (test(this.#key[handle]!)) return handle;
    const left = this.#find(2 * place + 1, dueMax, test);
    const right = this.#find(2 * place + 2, dueMax, test);
    return left === 0 || (right !== 0 && this.#before(right, left)) ? right : left;
  }

  add(due: number, key: number): number {
    let handle: number;
    if (this.#size < this.#handles - 1) {
      handle = this.#heap[this.#size]!;
    } else {
      handle = this.#handles++;
      if (handle >= this.#due.length) this.#grow();
    }
    this.#due[handle] = due;
    this.#key[handle] = key;
    this.#up(this.#size++, handle);
    return handle;
  }

  remove(handle: number): void {
    const place = this.#place[handle]!;
    invariant(
      handle > 0 && place < this.#size && this.#heap[place] === handle,
      'only existing timers are removed',
      {
        handle,
      },
    );
    const last = this.#heap[--this.#size]!;
    this.#heap[this.#size] = handle;
    if (last !== handle) this.#settle(place, last);
  }

  /** Gives an existing timer another due time. */
  move(handle: number, due: number): void {
    this.#due[handle] = due;
    this.#settle(this.#place[handle]!, handle);
  }

  /** The heap must not be empty. */
  removeFirst(): void {
    this.remove(this.#heap[0]!);
  }

  /** Number of timers that are due before this time. Examines all timers. */
  countBefore(due: number): number {
    let count = 0;
    for (let place = 0; place < this.#size; place++) if (this.#due[this.#heap[place]!]! < due) count++;
    return count;
  }

  #before(a: number, b: number): boolean {
    const left = this.#due[a]!;
    const right = this.#due[b]!;
    return left < right || (left === right && this.#key[a]! < this.#key[b]!);
  }

  #settle(place: number, handle: number): void {
    this.#up(place, handle);
    if (this.#place[handle] === place) this.#down(place, handle);
  }

  #up(from: number, handle: number): void {
    let place = from;
    while (place > 0) {
      const parent = (place - 1) >>> 1;
      const other = this.#heap[parent]!;
      if (!this.#before(handle, other)) break;
      this.#heap[place] = other;
      this.#place[other] = place;
      place = parent;
    }
    this.#heap[place] = handle;
    this.#place[handle] = place;
  }

  #down(from: number, handle: number): void {
    let place = from;
    for (;;) {
      let child = place * 2 + 1;
      if (child >= this.#size) break;
      if (child + 1 < this.#size && this.#before(this.#heap[child + 1]!, this.#heap[child]!)) child++;
      const other = this.#heap[child]!;
      if (!this.#before(other, handle)) break;
      this.#heap[place] = other;
      this.#place[other] = place;
      place = child;
    }
    this.#heap[place] = handle;
    this.#place[handle] = place;
  }

  #grow(): void {
    const size = this.#due.length * 2;
    const due = new Float64Array(size);
    const key = new Float64Array(size);
    const place = new Uint32Array(size);
    const heap = new Uint32Array(size);
    due.set(this.#due);
    key.set(this.#key);
    place.set(this.#place);
    heap.set(this.#heap);
    this.#due = due;
    this.#key = key;
    this.#place = place;
    this.#heap = heap;
  }
}
