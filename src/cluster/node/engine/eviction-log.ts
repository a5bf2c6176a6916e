import type { Log } from '../../../shared/base/log.js';
import type { Clock } from '../../../shared/base/time/clock.js';
import type { Core } from '../../state/interface.js';
import type { Evictions } from '../../state/jobs/evictions.js';

/** Shortest time between two events for the same cause and kind of jobs. A busy cluster evicts jobs all the time. */
const INTERVAL_MS = 60_000;
const FUNCTIONS_NAMED_MAX = 5;

/** What this node has seen of one entry of `Core.evictions`. */
interface Seen {
  /** The jobs that need no further event. */
  logged: number;
  /** Monotonic ms from which the next event is allowed. */
  nextMs: number;
  /** The jobs at the latest deletion or check. */
  jobs: number;
  /** Evicted jobs by function since the latest event. */
  readonly losses: Map<NonNullable<ReturnType<Core['functionOf']>>, number>;
  /** The functions in the latest event. */
  named: readonly string[];
}

/** Logs that the cluster has deleted ended jobs before the end of their retention, and of which functions. */
export class EvictionLog {
  readonly #core: Pick<Core, 'evictions' | 'functionOf'>;
  readonly #clock: Clock;
  readonly #log: Log;
  /** Earlier evictions are not logged. After a start, the node applies them a second time. */
  readonly #startWall: number;
  /** Indexed like `Core.evictions`. */
  readonly #seen: Seen[];

  constructor(core: Pick<Core, 'evictions' | 'functionOf'>, clock: Clock, log: Log) {
    this.#core = core;
    this.#clock = clock;
    this.#log = log;
    this.#startWall = clock.wallMs();
    const nextMs = Number.NEGATIVE_INFINITY;
    this.#seen = core.evictions.map(({ jobs }) => ({
      logged: jobs,
      nextMs,
      jobs,
      losses: new Map(),
      named: [],
    }));
  }

  /** Called while entries are applied, just before a job is deleted. If that is an eviction, the state has already counted it. */
  deleting(seq: number): void {
    const { evictions } = this.#core;
    for (let at = 0; at < evictions.length; at++) {
      const { jobs } = evictions[at]!;
      const seen = this.#seen[at]!;
      // A larger step comes from a snapshot.
      const fn = jobs === seen.jobs + 1 ? this.#core.functionOf(seq) : null;
      seen.jobs = jobs;
      if (fn !== null) seen.losses.set(fn, (seen.losses.get(fn) ?? 0) + 1);
    }
  }

  /** Returns the evictions of the cluster, each with the functions that have recently lost the most jobs. */
  evictions(): (Evictions & { readonly functions: readonly string[] })[] {
    return this.#core.evictions.map((one, at) => {
      const { losses, named } = this.#seen[at]!;
      const functions = [...new Set([...largest(losses), ...named])].slice(0, FUNCTIONS_NAMED_MAX);
      return { ...one, functions };
    });
  }

  /** Called a few times per second. */
  check(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [at, { cause, isFailed, jobs, lastWall, lastKeptMs }] of this.#core.evictions.entries()) {
      const seen = this.#seen[at]!;
      seen.jobs = jobs;
      if (jobs <= seen.logged || nowMs < seen.nextMs) continue;
      seen.named = largest(seen.losses);
      seen.losses.clear();
      const fields = {
        cause,
        jobs: jobs - seen.logged,
        keptMs: lastKeptMs,
        functions: seen.named.join(', '),
      };
      seen.logged = jobs;
      if (lastWall < this.#startWall) continue;
      seen.nextMs = nowMs + INTERVAL_MS;
      if (isFailed) this.#log.warn('jobs.failed_evicted', fields);
      else this.#log.info('jobs.evicted', fields);
    }
  }
}

function largest(losses: Seen['losses']): string[] {
  return [...losses]
    .sort(([, a], [, b]) => b - a)
    .slice(0, FUNCTIONS_NAMED_MAX)
    .map(([{ namespace, name }]) => (namespace === 'default' ? name : `${name} in ${namespace}`));
}
