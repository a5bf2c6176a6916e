import type { Timer } from '../../../shared/base/time/clock.js';
import type { Answer } from './answers.js';
import type { Deps } from './deps.js';
import type { GrabKind } from './held-job.js';
import { TAKE_OVER_MS } from './limits.js';
import type { Outgoing } from './out-queue.js';
import { PACKET_TYPE, response } from './packets.js';
import type { Reservation } from './reservations.js';

const NO_JOB = response(PACKET_TYPE.NO_JOB);

/** The worker that sends the requests. */
export interface Grabber {
  /** The keys are its functions. */
  readonly offered: ReadonlyMap<string, unknown>;
  /** Called whenever another request has become the first. */
  nextGrab(): void;
  takeOver(reservation: Reservation): void;
}

/** Unanswered GRAB_JOB requests of one worker, oldest first. Only the first one is being processed. */
export class GrabQueue {
  readonly #deps: Deps;
  readonly #worker: Grabber;
  #waiting: { readonly kind: GrabKind; readonly answer: Answer; readonly sinceMs: number }[] = [];
  #timer: Timer | null = null;
  /** Time until which NO_JOB is delayed, monotonic milliseconds. See `expectJob`. */
  #jobExpectedUntilMs = 0;

  constructor(deps: Deps, worker: Grabber) {
    this.#deps = deps;
    this.#worker = worker;
  }

  get count(): number {
    return this.#waiting.length;
  }

  /** Kind of the first request. */
  get kind(): GrabKind {
    return this.#waiting[0]!.kind;
  }

  add(kind: GrabKind, answer: Answer): void {
    this.#waiting.push({ kind, answer, sinceMs: this.#deps.clock.monotonicMs() });
    if (this.#waiting.length === 1) this.#worker.nextGrab();
  }

  /** Answers the first request with NO_JOB after `ms`, unless it is answered earlier. */
  answerWithin(ms: number): void {
    this.#after(ms, () => this.answer(NO_JOB));
  }

  #after(ms: number, act: () => void): void {
    this.#timer?.cancel();
    this.#timer = this.#deps.clock.setTimer(ms, act);
  }

  /** Delays NO_JOB for the next `wokenGrabMs`, because a job that is reserved for another, busy worker may be released soon. */
  expectJob(): void {
    const { clock, limits } = this.#deps;
    this.#jobExpectedUntilMs = clock.monotonicMs() + limits.wokenGrabMs;
  }

  /**
   * Called when the queues have no job for the first request. Takes over a job that another worker of this node has not asked for,
   * or waits for one that returns to its queue. Otherwise answers with NO_JOB, at once or after the delay that `expectJob` has started.
   */
  noJobYet(mayWait = true): void {
    const { clock, limits, reservations, wakeups } = this.#deps;
    const { offered } = this.#worker;
    const nowMs = clock.monotonicMs();
    const other = reservations.oldest(offered);
    const takeOverMs = TAKE_OVER_MS + wakeups.allowanceMs;
    const isReturning =
      nowMs - this.#waiting[0]!.sinceMs < limits.grabTimeoutMs && reservations.isReturning(offered);
    if (other !== null && nowMs - other.sinceMs >= takeOverMs) this.#worker.takeOver(other);
    else if (other !== null && mayWait) this.#after(takeOverMs + 1, () => this.noJobYet(false));
    else if (isReturning) this.#after(TAKE_OVER_MS, () => this.noJobYet());
    else if (this.#jobExpectedUntilMs > nowMs) this.answerWithin(this.#jobExpectedUntilMs - nowMs);
    else this.answer(NO_JOB);
  }

  answer(out: Outgoing = NO_JOB): void {
    this.#timer?.cancel();
    this.#timer = null;
    const { answer } = this.#waiting.shift()!;
    answer(out);
    if (this.#waiting.length > 0) this.#worker.nextGrab();
  }

  /** Discards all requests after the connection has ended. */
  drop(): void {
    this.#timer?.cancel();
    this.#waiting = [];
  }
}
