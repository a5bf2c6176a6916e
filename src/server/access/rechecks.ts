import type { Clock, Timer } from '../../shared/base/time/clock.js';

/** Number of callers and activities that are checked in one turn of the event loop. */
const STEPS_PER_TURN = 500;
/** Bounds of the delay before a pass that the time causes. The upper one limits the effect of a jump of the wall clock. */
const DELAY_MS_MIN = 200;
const DELAY_MS_MAX = 10_000;

/** A caller with open activities. */
export interface Rechecked {
  /** Time after which the caller needs a check even if access does not change, milliseconds. Infinity: never. */
  readonly dueInMs: number;
  /** Ends the activities that are no longer permitted. Yields after each activity. */
  recheck(): Iterable<void>;
}

/** Checks all callers with open activities again, after a change of access and when a credential expires. Uses one timer. */
export class Rechecks {
  readonly #clock: Clock;
  readonly #callers = new Set<Rechecked>();
  #isRunning = false;
  /** True if a new pass must begin. */
  #isRequested = false;
  #timer: Timer | null = null;
  /** Monotonic ms at which `#timer` fires. */
  #dueMs = Number.POSITIVE_INFINITY;
  #isClosed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(caller: Rechecked): void {
    this.#callers.add(caller);
    this.#schedule(caller.dueInMs);
  }

  delete(caller: Rechecked): void {
    this.#callers.delete(caller);
  }

  request(): void {
    this.#isRequested = true;
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#advance(this.#passes());
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #advance(steps: Iterator<void>): void {
    for (let i = 0; i < STEPS_PER_TURN; i++) if (this.#isClosed || steps.next().done === true) return;
    this.#clock.defer(() => this.#advance(steps));
  }

  *#passes(): Generator<void> {
    try {
      while (this.#isRequested) {
        this.#isRequested = false;
        for (const caller of [...this.#callers]) {
          yield* caller.recheck();
          if (this.#callers.has(caller)) this.#schedule(caller.dueInMs);
          yield;
        }
      }
    } finally {
      this.#isRunning = false;
    }
  }

  #schedule(dueInMs: number): void {
    if (dueInMs === Number.POSITIVE_INFINITY || this.#isClosed) return;
    const delayMs = Math.min(Math.max(dueInMs, DELAY_MS_MIN), DELAY_MS_MAX);
    const dueMs = this.#clock.monotonicMs() + delayMs;
    if (dueMs >= this.#dueMs) return;
    this.#dueMs = dueMs;
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(delayMs, () => {
      this.#dueMs = Number.POSITIVE_INFINITY;
      this.request();
    });
  }
}
