import type { Log } from '../../base/log.js';
import type { Clock } from '../../base/time/clock.js';
import type { Core } from '../../state/interface.js';

/** Shortest time between two events for the same cause and kind of jobs. A busy cluster evicts jobs all the time. */
const INTERVAL_MS = 60_000;

/** Logs that the cluster has deleted ended jobs before the end of their retention. */
export class EvictionLog {
  readonly #core: Pick<Core, 'evictions'>;
  readonly #clock: Clock;
  readonly #log: Log;
  /** Earlier evictions are not logged. After a start, the node applies them a second time. */
  readonly #startWall: number;
  /** Indexed like `Core.evictions`: the jobs that need no further event, and the monotonic ms from which the next event is allowed. */
  readonly #logged: { jobs: number; nextMs: number }[];

  constructor(core: Pick<Core, 'evictions'>, clock: Clock, log: Log) {
    this.#core = core;
    this.#clock = clock;
    this.#log = log;
    this.#startWall = clock.wallMs();
    this.#logged = core.evictions.map(({ jobs }) => ({ jobs, nextMs: Number.NEGATIVE_INFINITY }));
  }

  /** Called a few times per second. */
  check(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [at, { cause, isFailed, jobs, lastWall, lastKeptMs }] of this.#core.evictions.entries()) {
      const logged = this.#logged[at]!;
      if (jobs <= logged.jobs || nowMs < logged.nextMs) continue;
      const fields = { cause, jobs: jobs - logged.jobs, keptMs: lastKeptMs };
      logged.jobs = jobs;
      if (lastWall < this.#startWall) continue;
      logged.nextMs = nowMs + INTERVAL_MS;
      if (isFailed) this.#log.warn('jobs.failed_evicted', fields);
      else this.#log.info('jobs.evicted', fields);
    }
  }
}
