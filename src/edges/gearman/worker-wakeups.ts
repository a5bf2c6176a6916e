import type { Clock } from '../../base/time/clock.js';
import { WAKE_GRACE_MS } from './limits.js';
import type { GearmanWorker } from './worker.js';

/** Highest average rate at which the workers of one function are woken, workers per millisecond. */
const WAKES_PER_MS = 20;

/** The parts of a connection that `WorkerWakeups` uses. */
export interface WakeableConnection {
  /** Time at which the last bytes were read, monotonic milliseconds. */
  readonly lastReadMs: number;
  /** Null if the connection has no worker or has ended. */
  readonly openWorker: GearmanWorker | null;
}

/**
 * Wakes all workers of a function if one of them does not grab its reserved job. A worker may fail to grab a job because it is
 * connected to several servers: while such a worker runs a job of one server, the other servers still consider it asleep and
 * available. Woken workers that send nothing within WAKE_GRACE_MS lose their credit, so the job goes to a free worker instead of
 * to the next busy one.
 */
export class WorkerWakeups {
  readonly #clock: Clock;
  readonly #connections: () => Iterable<WakeableConnection>;
  readonly #recentlyWoken = new Set<string>();

  constructor(clock: Clock, connections: () => Iterable<WakeableConnection>) {
    this.#clock = clock;
    this.#connections = connections;
  }

  wakeAll(fn: string): void {
    if (this.#recentlyWoken.has(fn)) return;
    const woken: WakeableConnection[] = [];
    for (const one of this.#connections()) if (one.openWorker?.isWaitingFor(fn) === true) woken.push(one);
    if (woken.length === 0) return;
    const wokenAtMs = this.#clock.monotonicMs();
    for (const one of woken) one.openWorker!.wake();
    this.#recentlyWoken.add(fn);
    this.#clock.setTimer(WAKE_GRACE_MS + woken.length / WAKES_PER_MS, () => this.#recentlyWoken.delete(fn));
    this.#clock.setTimer(WAKE_GRACE_MS, () => {
      for (const { lastReadMs, openWorker } of woken) {
        if (lastReadMs < wokenAtMs && openWorker?.isWaitingFor(fn) === true) openWorker.withdrawCredit();
      }
    });
  }
}
