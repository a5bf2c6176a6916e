import type { Clock, Timer } from '../../base/time/clock.js';
import type { Core } from '../../state/interface.js';
import type { AssignedJob } from '../../state/types.js';

/** Longest time for which a job that is reserved ahead waits for its worker, milliseconds. */
const HOLD_MS = 32;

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
}

/**
 * The jobs of one session on their way from the state to the worker, in the order of their leases. A job that is reserved ahead
 * stays here until the worker has credit for it.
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
  }

  grant(total: number): void {
    this.#credit = Math.max(this.#credit, total);
  }

  /** Calls `pass` for each job that the worker can receive now. Leases that have ended meanwhile are left out. */
  take(pass: (job: AssignedJob, isAhead: boolean) => void): void {
    const { core, clock } = this.#parts;
    let taken = 0;
    for (const { seq, token, aheadUntilMs } of this.#jobs) {
      const isAhead = aheadUntilMs !== 0;
      if (isAhead && (this.#passed >= this.#credit || this.isReturning)) break;
      const job = core.assignedJob(seq);
      if (job?.token !== token) {
        this.#skipped++;
      } else if (isAhead && !core.mayStartAhead(seq)) {
        this.returnAhead();
        break;
      } else {
        this.#passed++;
        this.#lastToken = token;
        pass(job, isAhead);
      }
      taken++;
    }
    if (taken === this.#jobs.length) this.#jobs.length = 0;
    else {
      this.#jobs.splice(0, taken);
      this.#timer ??= clock.setTimer(HOLD_MS, this.#checkAge);
    }
  }

  /** True if the lease has begun in this queue, and the worker has not received it. */
  withholds(token: number): boolean {
    return token > this.#lastToken && token >= (this.#jobs[0]?.token ?? Number.POSITIVE_INFINITY);
  }

  /** Removes a job that is reserved ahead. The caller must release it. Returns false if there is no such job. */
  remove(token: number): boolean {
    const at = this.#jobs.findIndex((one) => one.token === token && one.aheadUntilMs !== 0);
    if (at < 0) return false;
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
    this.#jobs = [];
  }

  readonly #checkAge = (): void => {
    const { clock } = this.#parts;
    const [first] = this.#jobs;
    const leftMs = (first?.aheadUntilMs ?? 0) - clock.monotonicMs();
    this.#timer = leftMs > 0 ? clock.setTimer(leftMs, this.#checkAge) : null;
    if (first !== undefined && leftMs <= 0) this.returnAhead(true);
  };
}
