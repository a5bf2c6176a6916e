import type { SendQueue } from './send-queue.js';

/** Number of jobs that a worker has requested on its current stream. */
export class Credit {
  readonly #sendQueue: SendQueue;
  #total = 0;
  /** Running and requested jobs above a lowered concurrency. Credit cannot be withdrawn, so later credit is withheld. */
  #excess = 0;

  constructor(sendQueue: SendQueue) {
    this.#sendQueue = sendQueue;
  }

  get isExcessive(): boolean {
    return this.#excess > 0;
  }

  /** Begins a stream. `free` is the concurrency minus the number of running jobs, and may be negative. */
  restart(free: number): void {
    this.#total = this.#excess = 0;
    this.add(free);
  }

  /** Changes the number of jobs for which the worker has room. */
  add(jobs: number): void {
    const granted = jobs - this.#excess;
    this.#excess = Math.max(0, -granted);
    if (granted <= 0) return;
    this.#total += granted;
    this.#sendQueue.credit(this.#total);
  }
}
