import type { NodeApi } from '../../../cluster/node/contract/interface.js';
import { Counts } from '../../../shared/base/counts.js';
import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import type { Outflow } from '../../../shared/base/transit/outflow.js';
import { BEGUN_RESERVE_MS, type GearmanLimits, WAKE_GRACE_MS } from './limits.js';

export const NO_GRAB = 'the worker did not send GRAB_JOB in time';

interface ReservationParts {
  readonly api: Pick<NodeApi, 'wakeWorkers'>;
  readonly clock: Clock;
  readonly limits: GearmanLimits;
  readonly reservations: Reservations;
  readonly wakeups: { readonly allowanceMs: number };
}

interface ReservedJob {
  readonly function: string;
  readonly begun: boolean;
  readonly isRetry: boolean;
  readonly payload: Uint8Array;
}

/** The worker for which a job is reserved. Both methods end the reservation. */
export interface Reserver {
  /** True from a missed reservation of a begun job until a job arrives in time for its GRAB_JOB. */
  isLate: boolean;
  releaseReserved(reason: string): void;
  /** Moves the job to this session. Resolves after that. */
  passReserved(session: number): Promise<unknown>;
}

/** A job that waits for the GRAB_JOB of its worker. After `reserveMs`, other workers are woken, and the job is released. */
export class Reservation<Job extends ReservedJob = ReservedJob> {
  /** Monotonic milliseconds. */
  readonly sinceMs: number;
  /** Size of the payload, which counts as unsent. */
  readonly bytes: number;
  readonly #flow: Outflow;
  readonly #all: Reservations;
  #timer: Timer;

  constructor(
    { api, clock, limits, reservations, wakeups }: ReservationParts,
    readonly job: Job,
    readonly worker: Reserver,
    flow: Outflow,
  ) {
    this.bytes = job.payload.length;
    this.#flow = flow;
    flow.add(this.bytes);
    this.sinceMs = clock.monotonicMs();
    this.#all = reservations;
    // The worker that has failed a job is often the first to ask, and must not take it over.
    if (!job.begun && !job.isRetry) reservations.add(this);
    const waitsLong = job.begun && worker.isLate;
    this.#timer = clock.setTimer(
      waitsLong ? BEGUN_RESERVE_MS : limits.reserveMs + wakeups.allowanceMs,
      () => {
        worker.isLate ||= job.begun;
        api.wakeWorkers(job.function);
        this.#timer = clock.setTimer(WAKE_GRACE_MS + wakeups.allowanceMs, () =>
          worker.releaseReserved(NO_GRAB),
        );
      },
    );
  }

  end(): void {
    this.#timer.cancel();
    this.#all.delete(this);
    this.#flow.release(this.bytes);
  }
}

/** The reservations of all workers of this node, so that a worker without a job can take over the job of one that has not asked yet. */
export class Reservations {
  /** Each set is in the order of `sinceMs`, and not empty. */
  readonly #byFunction = new Map<string, Set<Reservation>>();
  /** For each function, the jobs that were taken from their workers and are not back in their queue yet. */
  readonly #returning = new Counts();

  /** Counts a job as returning until `applied` resolves. */
  returning(fn: string, applied: Promise<unknown>): void {
    this.#returning.add(fn, 1);
    void applied.then(() => this.#returning.add(fn, -1));
  }

  isReturning(functions: ReadonlyMap<string, unknown>): boolean {
    return this.#returning.names().some((fn) => functions.has(fn));
  }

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
