import type { Clock } from '../../../shared/base/time/clock.js';
import type { Core } from '../../state/interface.js';
import type { KnownCluster } from '../known/known-cluster.js';

/**
 * A gap between two updates that is longer than this does not count as time with a leader: this process was suspended, and may
 * have lost the leader meanwhile.
 */
const STEP_MAX_MS = 1_000;

export interface LeaderContactParts {
  readonly clock: Clock;
  /** Elapsed time in the last applied entry, microseconds. */
  readonly core: Pick<Core, 'elapsedUs'>;
  readonly cluster: Pick<KnownCluster, 'reachesLeader'>;
}

/**
 * Measures the time for which this node has had a connection to a leader, or has had none. `update` must be called whenever that
 * may have changed.
 */
export class LeaderContact {
  readonly #parts: LeaderContactParts;
  /** Monotonic ms since which no leader has been reachable; null while one is. */
  #lostSinceMs: number | null = null;
  /** Monotonic ms of the last update. */
  #updatedMs: number;
  /** Elapsed time of the cluster at the last update. */
  #stampUs: number;
  /** Time with a reachable leader since the entry with the timestamp `#stampUs` was applied. */
  #ledMs = 0;

  constructor(parts: LeaderContactParts) {
    this.#parts = parts;
    this.#updatedMs = parts.clock.monotonicMs();
    this.#stampUs = parts.core.elapsedUs;
  }

  update(): void {
    const { clock, core } = this.#parts;
    const inReach = this.#parts.cluster.reachesLeader;
    const now = clock.monotonicMs();
    const step = now - this.#updatedMs;
    this.#updatedMs = now;
    if (core.elapsedUs !== this.#stampUs) {
      this.#stampUs = core.elapsedUs;
      this.#ledMs = 0;
    } else if (inReach && this.#lostSinceMs === null && step <= STEP_MAX_MS) {
      this.#ledMs += step;
    }
    if (inReach) this.#lostSinceMs = null;
    else this.#lostSinceMs ??= now;
  }

  /** Time since this node lost the leader, milliseconds; 0 while it reaches one. */
  get lostMs(): number {
    this.update();
    return this.#lostSinceMs === null ? 0 : this.#parts.clock.monotonicMs() - this.#lostSinceMs;
  }

  /** Lower bound of the time with a leader since the timestamp of the last applied entry, microseconds. */
  get ledUs(): number {
    this.update();
    return Math.floor(this.#ledMs * 1_000);
  }
}
