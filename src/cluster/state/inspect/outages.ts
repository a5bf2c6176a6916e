import type { FunctionState } from '../functions.js';
import { FLAG_MOVED, QUEUED, RUNNING, SUCCEEDED } from '../jobs/fields.js';
import type { JobError } from '../types.js';

/** Fewer jobs in backoff usually fail because of their own payloads. */
const JOBS_MIN = 3;

export interface Outage {
  readonly namespace: string;
  readonly function: string;
  /** Start of the failed attempt that began the outage, wall ms. */
  readonly sinceWall: number;
  /** The latest job that went into backoff, and its error. */
  readonly seq: number;
  readonly error: JobError | null;
}

/** The part of `JobRecord` that the outages read. */
interface Job {
  readonly seq: number;
  readonly fn: FunctionState;
  readonly state: number;
  readonly flags: number;
  readonly order: number;
  readonly startedWall: number;
  readonly isInBackoff: boolean;
  readonly extras: { readonly error: JobError | null } | null;
}

/** The jobs in backoff that have failed after the latest success of their function. */
interface Streak {
  /** Lowest `JobRecord.order` of such a job. */
  readonly firstOrder: number;
  jobs: number;
  /** Null until `jobs` has reached `JOBS_MIN`. It stays while the jobs leave their backoff for the next attempt. */
  outage: Outage | null;
}

/**
 * Finds the functions whose jobs keep failing. An outage ends with a success, or when fewer than `JOBS_MIN` jobs are in backoff, queued
 * or running. Node-local: apply never reads it. A restore derives it from the stored jobs, so it misses a success that was deleted.
 */
export class Outages {
  readonly #streaks = new Map<FunctionState, Streak>();

  /** Call it for each job that has become scheduled or has ended, in ascending `JobRecord.order`, after `inBackoff` was updated. */
  add(job: Job): void {
    const { fn } = job;
    if (job.isInBackoff) {
      const streak = this.#streaks.get(fn) ?? { firstOrder: job.order, jobs: 0, outage: null };
      this.#streaks.set(fn, streak);
      if (++streak.jobs < JOBS_MIN && streak.outage === null) return;
      const sinceWall = streak.outage?.sinceWall ?? job.startedWall;
      streak.outage = {
        namespace: fn.namespace,
        function: fn.name,
        sinceWall,
        seq: job.seq,
        error: job.extras?.error ?? null,
      };
      return;
    }
    const streak = this.#streaks.size === 0 ? undefined : this.#streaks.get(fn);
    if (streak === undefined) return;
    if (fn.inBackoff + fn.counts[QUEUED]! + fn.counts[RUNNING]! < JOBS_MIN) streak.outage = null;
    // The order of a moved job is not that of its end.
    const isSuccess = job.state === SUCCEEDED && (job.flags & FLAG_MOVED) === 0;
    if (isSuccess || (streak.jobs === 0 && streak.outage === null)) this.#streaks.delete(fn);
  }

  /** Call it for each job that leaves its backoff. */
  remove(job: Job): void {
    const streak = this.#streaks.get(job.fn);
    if (streak !== undefined && job.order >= streak.firstOrder) streak.jobs--;
  }

  of(fn: FunctionState | null): Outage | null {
    return (fn && this.#streaks.get(fn)?.outage) ?? null;
  }

  list(): Outage[] {
    return [...this.#streaks.values()].flatMap(({ outage }) => outage ?? []);
  }
}
