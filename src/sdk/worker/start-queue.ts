/** Time after which no further handler is called in the same turn of the event loop, milliseconds. */
const TURN_MS = 10;
/**
 * Pause before further handlers are called, as a share of the time for which the previous ones blocked the event loop. In the
 * pause the worker answers pings; otherwise its connection would be considered broken.
 */
const DELAY_SHARE = 0.05;
/** Upper limit of the pause that `DELAY_SHARE` determines, milliseconds. */
const DELAY_MS_MAX = 50;

/**
 * Calls the handlers of new jobs. A handler may block the event loop for any time, so it is called only after the acknowledgement
 * of its job has been written to the socket. Otherwise the cluster could take the job back as unacknowledged.
 */
export class StartQueue<T> {
  readonly #start: (item: T) => void;
  #waiting: T[] = [];
  #planned = false;
  /** Earliest time at which the next handler may be called, by `performance.now()`. */
  #notBefore = 0;

  constructor(start: (item: T) => void) {
    this.#start = start;
  }

  add(item: T): void {
    this.#waiting.push(item);
    this.#plan();
  }

  #plan(): void {
    if (this.#planned || this.#waiting.length === 0) return;
    this.#planned = true;
    const delayMs = this.#notBefore - performance.now();
    if (delayMs > 0) setTimeout(this.#afterWrites, delayMs);
    else this.#afterWrites();
  }

  /** Waits for two turns of the event loop. HTTP/2 writes once per turn, and a frame may have to wait for the previous one. */
  readonly #afterWrites = (): void => {
    setImmediate(() => setImmediate(this.#next));
  };

  readonly #next = async (): Promise<void> => {
    const began = performance.now();
    let now = began;
    let started = 0;
    while (started < this.#waiting.length && now - began < TURN_MS) {
      this.#start(this.#waiting[started++]!);
      // Lets the worker take the result of a handler that has returned, because the next one may reuse its buffer.
      await undefined;
      now = performance.now();
    }
    this.#waiting = this.#waiting.slice(started);
    const busyMs = now - began;
    if (busyMs >= TURN_MS) this.#notBefore = now + Math.min(busyMs * DELAY_SHARE, DELAY_MS_MAX);
    this.#planned = false;
    this.#plan();
  };
}
