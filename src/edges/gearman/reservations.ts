import type { Clock, Timer } from '../../base/time/clock.js';
import type { NodeApi } from '../../node/contract/interface.js';
import { SINCE } from '../../state/levels.js';
import { BEGUN_RESERVE_MS, type GearmanLimits, WAKE_GRACE_MS } from './limits.js';

interface ReservationParts {
  readonly api: Pick<NodeApi, 'wakeWorkers' | 'featureLevel'>;
  readonly clock: Clock;
  readonly limits: GearmanLimits;
  readonly reservations: Reservations;
}

interface ReservedJob {
  readonly function: string;
  readonly begun: boolean;
}

/** The worker for which a job is reserved. Both methods end the reservation. */
export interface Reserver {
  /** True from a missed reservation of a begun job until a job arrives in time for its GRAB_JOB. */
  isLate: boolean;
  releaseReserved(reason: string): void;
  /** Moves the job to this session. Resolves after that. */
  passReserved(session: number): Promise<unknown>;
}

/** A job that waits for the GRAB_JOB of its worker. After `reserveMs`, the other workers are woken, and the job is released. */
export class Reservation<Job extends ReservedJob = ReservedJob> {
  /** Monotonic milliseconds. */
  readonly sinceMs: number;
  readonly #all: Reservations;
  #timer: Timer;

  constructor(
    { api, clock, limits, reservations }: ReservationParts,
    readonly job: Job,
    readonly worker: Reserver,
  ) {
    this.sinceMs = clock.monotonicMs();
    this.#all = reservations;
    if (!job.begun) reservations.add(this);
    const waitsLong = job.begun && (worker.isLate || api.featureLevel() < SINCE.undeliveredJobReturns);
    this.#timer = clock.setTimer(waitsLong ? BEGUN_RESERVE_MS : limits.reserveMs, () => {
      worker.isLate ||= job.begun;
      api.wakeWorkers(job.function);
      this.#timer = clock.setTimer(WAKE_GRACE_MS, () =>
        worker.releaseReserved('the worker did not send GRAB_JOB in time'),
      );
    });
  }

  end(): void {
    this.#timer.cancel();
    this.#all.delete(this);
  }
}

/** The reservations of all workers of this node, so that a worker without a job can take over the job of one that has not asked yet. */
export class Reservations {
  /** Each set is in the order of `sinceMs`, and not empty. */
  readonly #byFunction = new Map<string, Set<Reservation>>();

  add(one: Reservation): void {
    const all = this.#byFunction.get(one.job.function);
    if (all === undefined) this.#byFunction.set(one.job.function, new Set([one]));
    else all.add(one);
  }

  delete(one: Reservation): void {
    const all = this.#byFunction.get(one.job.function);
    if (all?.delete(one) === true && all.size === 0) this.#byFunction.delete(one.job.function);
  }

  /** Returns the oldest reservation of a job of these functions. */
  oldest(functions: ReadonlyMap<string, unknown>): Reservation | null {
    let oldest: Reservation | null = null;
    for (const fn of functions.size < this.#byFunction.size ? functions.keys() : this.#byFunction.keys()) {
      const [first] = (functions.has(fn) && this.#byFunction.get(fn)) || [];
      if (first !== undefined && (oldest === null || first.sinceMs < oldest.sinceMs)) oldest = first;
    }
    return oldest;
  }
}
