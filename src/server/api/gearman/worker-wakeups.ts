import type { Clock } from '../../../shared/base/time/clock.js';
import { WAKE_GRACE_MS } from './limits.js';

/** Workers that a node wakes for each missed reservation. */
const WAKES_PER_MISS = 2;
/** Number of answers to NOOP from which the quickest one counts as the round trip of the workers. */
const ANSWERS = 16;
/** A later answer comes from a busy worker, not from a distant one, milliseconds. */
const ANSWER_MS_MAX = 150;

/** The parts of a worker that `WorkerWakeups` uses. */
export interface WakeableWorker {
  /** Time at which its last bytes were read, monotonic milliseconds. */
  readonly lastReadMs: number;
  isWaitingFor(fn: string): boolean;
  wake(): void;
  withdrawCredit(): void;
}

/**
 * Finds a free worker for a reserved job that its worker does not grab. A worker may fail to grab a job because it is connected to
 * several servers: while such a worker runs a job of one server, the other servers still consider it asleep and available.
 *
 * The node wakes the workers that would get the job next. Those that send nothing in time lose their credit, so the job goes to a
 * free worker instead of to the next busy one. Until a worker responds, each round wakes twice as many.
 */
export class WorkerWakeups {
  /** In the order of their latest credits, in which the cluster gives them jobs. */
  readonly #workers = new Set<WakeableWorker>();
  readonly #clock: Clock;
  /** For each function with a running round, the number of workers for its next round. */
  readonly #due = new Map<string, number>();
  /** The quickest of the last full series of answers, and of the present one, milliseconds. */
  #roundTripMs = 0;
  #quickestMs = ANSWER_MS_MAX;
  #answers = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Time to add to each wait for a woken worker, milliseconds. Without it, distant workers would miss every reservation. */
  get allowanceMs(): number {
    return Math.floor(2 * Math.min(this.#roundTripMs, this.#quickestMs));
  }

  credited(worker: WakeableWorker): void {
    this.forget(worker);
    this.#workers.add(worker);
  }

  forget(worker: WakeableWorker): void {
    this.#workers.delete(worker);
  }

  /** Reports the time from a NOOP to the next GRAB_JOB. */
  answered(ms: number): void {
    this.#quickestMs = Math.min(this.#quickestMs, ms);
    if (++this.#answers % ANSWERS !== 0) return;
    this.#roundTripMs = this.#quickestMs;
    this.#quickestMs = ANSWER_MS_MAX;
  }

  /** Called when a worker of any node has missed its reservation of a job of this function. */
  missed(fn: string): void {
    const due = this.#due.get(fn);
    if (due === undefined) this.#wake(fn, WAKES_PER_MISS + 1);
    else this.#due.set(fn, due + WAKES_PER_MISS);
  }

  #wake(fn: string, count: number): void {
    const woken: WakeableWorker[] = [];
    for (const worker of this.#workers) {
      if (woken.length === count) break;
      if (worker.isWaitingFor(fn)) woken.push(worker);
    }
    this.#due.delete(fn);
    if (woken.length === 0) return;
    this.#due.set(fn, 0);
    const wokenAtMs = this.#clock.monotonicMs();
    for (const worker of woken) worker.wake();
    this.#clock.setTimer(WAKE_GRACE_MS + this.allowanceMs, () => {
      const silent = woken.filter(({ lastReadMs }) => lastReadMs < wokenAtMs);
      for (const worker of silent) if (worker.isWaitingFor(fn)) worker.withdrawCredit();
      this.#wake(fn, this.#due.get(fn)! + (silent.length === woken.length ? 2 * woken.length : 0));
    });
  }
}
