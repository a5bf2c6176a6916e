import type { Clock } from '../../../shared/base/time/clock.js';
import type { Core } from '../../state/interface.js';

/**
 * The elapsed time of the cluster at its leader. It stands still while the log or this process stalls, because no job reaches a
 * worker then, and no message of a worker reaches the state. At most `stallMs` of each stall count. Read it with each heartbeat.
 */
export class ElapsedClock {
  readonly #clock: Clock;
  readonly #core: Pick<Core, 'elapsedUs'>;
  readonly #stallUs: number;
  #nowUs = 0;
  /** Monotonic ms of the last reading. */
  #readMs = 0;
  /** Times of the entries that were proposed and may not be applied yet, ascending. */
  #pendingUs: number[] = [];

  constructor(clock: Clock, core: Pick<Core, 'elapsedUs'>, stallMs: number) {
    this.#clock = clock;
    this.#core = core;
    this.#stallUs = Math.ceil(stallMs * 1000);
  }

  /** @param ledUs time for which the cluster has had a leader since the last applied entry */
  start(ledUs: number): void {
    this.#nowUs = this.#core.elapsedUs + ledUs;
    this.#readMs = this.#clock.monotonicMs();
    this.#pendingUs = [];
  }

  read(): number {
    const nowMs = this.#clock.monotonicMs();
    const passedUs = Math.min((nowMs - this.#readMs) * 1000, this.#stallUs);
    this.#readMs = nowMs;
    this.#nowUs = Math.max(this.#nowUs, Math.min(this.#nowUs + passedUs, this.#limitUs()));
    return Math.floor(this.#nowUs);
  }

  get isStalled(): boolean {
    return this.read() >= this.#limitUs();
  }

  /** Call it when entries with the time of the last reading were proposed. */
  proposed(): void {
    this.#pendingUs.push(Math.floor(this.#nowUs));
    // Even during a stall, later entries need another time, by which their application is recognised.
    if (this.#nowUs >= this.#limitUs()) this.#nowUs++;
  }

  #limitUs(): number {
    const pending = this.#pendingUs;
    while (pending.length > 0 && pending[0]! <= this.#core.elapsedUs) pending.shift();
    return (pending[0] ?? Number.POSITIVE_INFINITY) + this.#stallUs;
  }
}
