import type { Clock, Timer } from '../../base/clock.js';
import type { Core } from '../../state/interface.js';
import type { AssignedJob } from '../../state/types.js';

/** Longest time for which a job that is reserved ahead waits for its worker, milliseconds. */
const HOLD_MS = 32;

/** A job that the state has assigned to a session. */
export interface Assigned {
  readonly seq: number;
  readonly token: number;
  /** For a job that is reserved ahead: monotonic ms at which it returns to its queue. Otherwise 0. */
  readonly aheadUntilMs: number;
}

export interface AssignmentQueueParts {
  readonly core: Core;
  readonly clock: Clock;
  /** Releases jobs that the worker has not received. `isLate`: the worker had no room for them in time. */
  readonly release: (tokens: readonly number[], isLate: boolean) => void;
}

/**
 * The jobs of one session on their way from the state to the worker, in the order of their leases. A job that is reserved ahead
 * stays here until the worker has credit for it.
 */
export class AssignmentQueue {
  readonly #parts: AssignmentQueueParts;
  #jobs: Assigned[] = [];
  /** Total credit of the worker. */
  #credit = 0;
  /** Number of jobs that the worker has received. */
  #passed = 0;
  /** Number of jobs that have used credit in the state, but did not reach the worker. */
  #skipped = 0;
  #timer: Timer | null = null;
  /** True once the session has asked for jobs ahead. */
  mayHaveAhead = false;

  constructor(parts: AssignmentQueueParts) {
    this.#parts = parts;
  }

  /** The total credit that the state must have. */
  get sessionCredit(): number {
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
    const { core } = this.#parts;
    for (let at = 0; at < this.#jobs.length; at++) {
      const { seq, token, aheadUntilMs } = this.#jobs[at]!;
      const isAhead = aheadUntilMs !== 0;
      if (isAhead && this.#passed >= this.#credit) {
        this.#jobs.splice(0, at);
        this.#timer ??= this.#parts.clock.setTimer(HOLD_MS, this.#checkAge);
        return;
      }
      const job = core.assignedJob(seq);
      if (job?.token !== token) {
        this.#skipped++;
      } else if (isAhead && !core.mayStartAhead(seq)) {
        this.#jobs.splice(0, at);
        this.releaseAhead();
        at = -1;
      } else {
        this.#passed++;
        pass(job, isAhead);
      }
    }
    this.#jobs.length = 0;
  }

  /** Releases the jobs that are reserved ahead, or only the one with this token. Returns false if there is none. */
  releaseAhead(token = 0, isLate = false): boolean {
    const isReleased = (one: Assigned): boolean =>
      one.aheadUntilMs !== 0 && (token === 0 || one.token === token);
    const tokens = this.#jobs.filter(isReleased).map((one) => one.token);
    if (tokens.length === 0) return false;
    this.#jobs = this.#jobs.filter((one) => !isReleased(one));
    this.#skipped += tokens.length;
    this.#parts.release(tokens, isLate);
    return true;
  }

  stop(): void {
    this.#timer?.cancel();
    this.#jobs = [];
  }

  readonly #checkAge = (): void => {
    const { clock } = this.#parts;
    const leftMs = (this.#jobs[0]?.aheadUntilMs ?? 0) - clock.monotonicMs();
    this.#timer = leftMs > 0 ? clock.setTimer(leftMs, this.#checkAge) : null;
    if (leftMs <= 0) this.releaseAhead(0, true);
  };
}
