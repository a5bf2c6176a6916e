import { GearmeshError } from '../../../cluster/state/errors.js';

/** Limits the number of verifications that are in one step at the same time. Further ones wait in order of arrival. */
export class Slots {
  readonly #waitingMax: number;
  readonly #waiting: (() => void)[] = [];
  #free: number;

  constructor(runningMax: number, waitingMax: number) {
    this.#free = runningMax;
    this.#waitingMax = waitingMax;
  }

  /** Rejects with LIMIT_REACHED if the queue is full. */
  async run<T>(step: () => Promise<T>): Promise<T> {
    if (this.#free > 0) this.#free--;
    else if (this.#waiting.length < this.#waitingMax)
      await new Promise<void>((start) => this.#waiting.push(start));
    else {
      throw new GearmeshError('LIMIT_REACHED', {
        message: 'too many JWTs wait for their verification at this node',
        retryAfterMs: 500,
      });
    }
    try {
      return await step();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#free++;
      else next();
    }
  }
}
