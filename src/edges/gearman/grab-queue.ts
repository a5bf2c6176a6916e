import type { Timer } from '../../base/clock.js';
import type { Answer } from './answers.js';
import type { Deps } from './deps.js';
import type { GrabKind } from './held-job.js';
import type { Outgoing } from './out-queue.js';
import { PACKET_TYPE, response } from './packets.js';

const NO_JOB = response(PACKET_TYPE.NO_JOB);

/** Unanswered GRAB_JOB requests of one worker, oldest first. Only the first one is being processed. */
export class GrabQueue {
  readonly #deps: Deps;
  readonly #onNext: () => void;
  #waiting: { readonly kind: GrabKind; readonly answer: Answer }[] = [];
  #timer: Timer | null = null;
  /** Time until which NO_JOB is delayed, monotonic milliseconds. See `expectJob`. */
  #jobExpectedUntilMs = 0;

  /** `onNext` is called whenever another request has become the first. */
  constructor(deps: Deps, onNext: () => void) {
    this.#deps = deps;
    this.#onNext = onNext;
  }

  get count(): number {
    return this.#waiting.length;
  }

  /** Kind of the first request. */
  get kind(): GrabKind {
    return this.#waiting[0]!.kind;
  }

  add(kind: GrabKind, answer: Answer): void {
    this.#waiting.push({ kind, answer });
    if (this.#waiting.length === 1) this.#onNext();
  }

  /** Answers the first request with NO_JOB after `ms`, unless it is answered earlier. */
  answerWithin(ms: number): void {
    this.#timer?.cancel();
    this.#timer = this.#deps.clock.setTimer(ms, () => this.answer(NO_JOB));
  }

  /** Delays NO_JOB for the next `wokenGrabMs`, because a job that is reserved for another, busy worker may be released soon. */
  expectJob(): void {
    const { clock, limits } = this.#deps;
    this.#jobExpectedUntilMs = clock.monotonicMs() + limits.wokenGrabMs;
  }

  /**
   * Called when no job is available for the first request. Answers it with NO_JOB, at once or after the delay that `expectJob`
   * has started.
   */
  noJobYet(): void {
    const left = this.#jobExpectedUntilMs - this.#deps.clock.monotonicMs();
    if (left > 0) this.answerWithin(left);
    else this.answer(NO_JOB);
  }

  answer(out: Outgoing = NO_JOB): void {
    this.#timer?.cancel();
    this.#timer = null;
    const { answer } = this.#waiting.shift()!;
    answer(out);
    if (this.#waiting.length > 0) this.#onNext();
  }

  /** Discards all requests after the connection has ended. */
  drop(): void {
    this.#timer?.cancel();
    this.#waiting = [];
  }
}
