import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import type { Core } from '../../state/interface.js';
import type { AssignedJob } from '../../state/types.js';
import type { Undelivered } from './undelivered.js';

/** Longest time for which a job that is reserved ahead waits for its worker, milliseconds. */
const HOLD_MS = 32;
/** Time after which a session gets the credit for released jobs back. Any earlier, it would take them again before its worker has left. */
const CREDIT_MS = 10_000;

/** A job that the state has assigned to a session. */
interface Assigned {
  readonly seq: number;
  readonly token: number;
  /** For a job that is reserved ahead: monotonic ms at which it returns to its queue. Otherwise 0. */
  readonly aheadUntilMs: number;
}

export interface AssignmentQueueParts {
  readonly core: Core;
  readonly clock: Clock;
  /** Proposes `returnAhead`, and later calls `returned`. `isLate`: the worker had no room for the jobs in time. */
  readonly proposeReturn: (after: number, isLate: boolean) => void;
  readonly undelivered: Undelivered;
  /** Called when `isCreditOwed` has changed outside of `take`. */
  readonly creditOwed: () => void;
  /** See `SessionPort.reserve`. */
  readonly reserve: (bytes: number) => boolean;
}

/**
 * The jobs of one session on their way from the state to the worker, in the order of their leases. A job that is reserved ahead
 * stays here until the worker has credit for it. Any job stays until there is room for its bytes.
 */
export class AssignmentQueue {
  readonly #parts: AssignmentQueueParts;
  #jobs: Assigned[] = [];
  /** Total credit of the worker. */
  #credit: number;
  /** Number of jobs that the worker has received. */
  #passed = 0;
  /** Number of jobs that have used credit in the state, but did not reach the worker. */
  #skipped = 0;
  #skippedSent = 0;
  #timer: Timer | null = null;
  /** Token of the last job that the worker has received. */
  #lastToken = 0;
  /** True from a lack of room until no job waits for it any more. */
  #lacksRoom = false;
  /** True from `returnAhead` to `returned`. The worker gets no job that is reserved ahead in that time. */
  isReturning = false;
  /** True once the session has asked for jobs ahead. */
  mayHaveAhead = false;

  constructor(parts: AssignmentQueueParts, credit: number) {
    this.#credit = credit;
    this.#parts = parts;
  }

  /** True if jobs were skipped since the last `takeCredit`, so that the state has too little credit. */
  get isCreditOwed(): boolean {
    return this.#skipped > this.#skippedSent;
  }

  /** Returns the total credit for the state. The caller must propose it. */
  takeCredit(): number {
    this.#skippedSent = this.#skipped;
    return this.#credit + this.#skipped;
  }

  /** Called while the assignment is applied. */
  add(seq: number, token: number): void {
    const { core, clock } = this.#parts;
    const isAhead = this.mayHaveAhead && core.isAhead(seq);
    this.#jobs.push({ seq, token, aheadUntilMs: isAhead ? clock.monotonicMs() + HOLD_MS : 0 });
    if (this.#lacksRoom) this.#parts.undelivered.add(token);
  }

  grant(total: number): void {
    this.#credit = Math.max(this.#credit, total);
  }

  /**
   * Calls `pass` for each job that the worker can receive now. Leases that have ended meanwhile are left out. `postponedMs`: see
   * `Undelivered.delete`.
   */
  take(pass: (job: AssignedJob, isAhead: boolean, postponedMs: number | null) => void): void {
    const { core, clock, undelivered, reserve } = this.#parts;
    let taken = 0;
    for (const { seq, token, aheadUntilMs } of this.#jobs) {
      const isAhead = aheadUntilMs !== 0;
      if (isAhead && (this.#passed >= this.#credit || this.isReturning)) break;
      if (core.seqOfToken(token) !== seq) {
        undelivered.delete(token);
        this.#skipped++;
      } else if (isAhead && !core.mayStartAhead(seq)) {
        this.returnAhead();
        break;
      } else if (reserve(core.assignmentBytes(seq))) {
        this.#passed++;
        this.#lastToken = token;
        pass(core.assignedJob(seq)!, isAhead, undelivered.delete(token));
      } else {
        if (!this.#lacksRoom) for (const one of this.#jobs.slice(taken)) undelivered.add(one.token);
        this.#lacksRoom = true;
        break;
      }
      taken++;
    }
    if (taken === this.#jobs.length) {
      this.#jobs.length = 0;
      this.#lacksRoom = false;
    } else {
      this.#jobs.splice(0, taken);
      this.#timer ??= clock.setTimer(HOLD_MS, this.#checkAge);
    }
  }

  /** Removes the jobs that wait for room, and returns their tokens. The caller must release them. */
  takeWaiting(): number[] {
    if (!this.#lacksRoom) return [];
    const tokens = this.#jobs.flatMap(({ token, aheadUntilMs }) => (aheadUntilMs === 0 ? token : []));
    this.#jobs = this.#jobs.filter(({ aheadUntilMs }) => aheadUntilMs !== 0);
    for (const token of tokens) this.#parts.undelivered.delete(token);
    this.#parts.clock.setTimer(CREDIT_MS, () => {
      this.#skipped += tokens.length;
      this.#parts.creditOwed();
    });
    return tokens;
  }

  /** True if the lease has begun in this queue, and the worker has not received it. */
  withholds(token: number): boolean {
    return token > this.#lastToken && token >= (this.#jobs[0]?.token ?? Number.POSITIVE_INFINITY);
  }

  /** Removes a job that is reserved ahead or waits for room. The caller must release it. Returns false if there is no such job. */
  remove(token: number): boolean {
    const at = this.#jobs.findIndex(
      (one) => one.token === token && (one.aheadUntilMs !== 0 || this.#lacksRoom),
    );
    if (at < 0) return false;
    this.#parts.undelivered.delete(token);
    this.#jobs.splice(at, 1);
    this.#skipped++;
    return true;
  }

  /** Returns all jobs that are reserved ahead to their queues, including those that are still on their way through the log. */
  returnAhead(isLate = false): void {
    if (!this.mayHaveAhead || this.isReturning) return;
    this.isReturning = true;
    this.#parts.proposeReturn(this.#lastToken, isLate);
  }

  /** Called while `returnAhead` is applied, with its answer. The other jobs that were reserved ahead had lost their leases before. */
  returned(count: number): void {
    const kept = this.#jobs.filter((one) => one.aheadUntilMs === 0);
    this.#skipped += this.#jobs.length - kept.length - count;
    this.#jobs = kept;
    this.isReturning = false;
  }

  stop(): void {
    this.#timer?.cancel();
    for (const { token } of this.#jobs) this.#parts.undelivered.delete(token);
    this.#jobs = [];
  }

  readonly #checkAge = (): void => {
    const { clock } = this.#parts;
    const first = this.#jobs.find(({ aheadUntilMs }) => aheadUntilMs !== 0);
    const leftMs = (first?.aheadUntilMs ?? 0) - clock.monotonicMs();
    this.#timer = leftMs > 0 ? clock.setTimer(leftMs, this.#checkAge) : null;
    if (first !== undefined && leftMs <= 0) this.returnAhead(true);
  };
}
