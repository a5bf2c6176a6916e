import type { Clock, Timer } from '../base/time/clock.js';

/**
 * Share of the time for the measured parts of handshakes. OpenSSL processes the second message of a client without a callback
 * before it, so that part cannot be measured. It takes about as long as the measured parts at most.
 */
const SHARE = 0.25;
/** The share while the node has more calls than it can serve. It lets workers and operators connect. */
const PACED_SHARE = 0.06;
/** Time for handshakes that is available at once after an idle period, milliseconds. */
const BURST_MS = 20;
/** A longer measurement means that the process was suspended, milliseconds. */
const COST_MS_MAX = 100;

/** The verdict of the `Intake`. */
export interface IntakeLoad {
  readonly isPaced: boolean;
}

/** Connections that start their handshakes in order. */
export interface HandshakeQueue {
  /** Starts one handshake. Returns false if none can start now. */
  startNext(): boolean;
}

/**
 * Limits the share of the event loop that handshakes use. Each handshake is measured, and delays the following ones in
 * proportion. The limit therefore holds for every machine and kind of key. Waiting for a client costs nothing.
 */
export class HandshakeBudget {
  load: IntakeLoad = { isPaced: false };
  readonly #clock: Clock;
  /** Queues in the order of their next turns. */
  readonly #queues = new Set<HandshakeQueue>();
  /** Monotonic time from which the next handshake may start, milliseconds. */
  #readyMs = Number.NEGATIVE_INFINITY;
  #isRunning = false;
  #timer: Timer | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Gives the queue turns until it cannot start a handshake. */
  request(queue: HandshakeQueue): void {
    this.#queues.add(queue);
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#clock.defer(() => this.#run());
  }

  withdraw(queue: HandshakeQueue): void {
    this.#queues.delete(queue);
  }

  /** Counts the time since the monotonic time `beginMs` as work for a handshake. */
  charge(beginMs: number): void {
    const costMs = Math.min(this.#clock.monotonicMs() - beginMs, COST_MS_MAX);
    const share = this.load.isPaced ? PACED_SHARE : SHARE;
    this.#readyMs = Math.max(this.#readyMs, beginMs - BURST_MS / SHARE) + costMs / share;
  }

  close(): void {
    this.#queues.clear();
    this.#timer?.cancel();
  }

  #run(): void {
    const beginMs = this.#clock.monotonicMs();
    if (this.#queues.size > 0 && beginMs < this.#readyMs) {
      this.#timer = this.#clock.setTimer(Math.ceil(this.#readyMs - beginMs), () => this.#run());
      return;
    }
    for (const queue of this.#queues) {
      this.#queues.delete(queue);
      if (!queue.startNext()) continue;
      this.#queues.add(queue);
      // Node.js answers the first message of the client in a callback of `process.nextTick`.
      this.#clock.atEndOfTurn(() => {
        this.charge(beginMs);
        this.#run();
      });
      return;
    }
    this.#isRunning = false;
  }
}
