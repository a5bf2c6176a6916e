import type { AssignedJob, Outcome } from '../../state/types.js';
import type { JobFunction } from '../contract/options.js';
import { hasEnded, type SessionsParts } from './session-parts.js';

/** It has no payload, which would stay in memory. */
interface SentJob extends JobFunction {
  /** Time of the submission, elapsed µs. */
  readonly createdUs: number;
  /** Monotonic ms; null while the job is only reserved. */
  startedMs: number | null;
}

/** The jobs that one worker has received. Reports their times to the metrics. */
export class SentJobs {
  readonly #parts: Pick<SessionsParts, 'core' | 'observer'>;
  /** The key is the lease token. */
  readonly #jobs = new Map<number, SentJob>();

  constructor(parts: Pick<SessionsParts, 'core' | 'observer'>) {
    this.#parts = parts;
  }

  get size(): number {
    return this.#jobs.size;
  }

  add({ token, namespace, function: fn, createdUs }: AssignedJob): void {
    this.#jobs.set(token, { namespace, function: fn, createdUs, startedMs: null });
  }

  delete(token: number): void {
    this.#jobs.delete(token);
  }

  started(token: number, nowMs: number): void {
    const job = this.#jobs.get(token);
    if (job === undefined) return;
    job.startedMs ??= nowMs;
    this.#parts.observer.started(this.#parts.core.waitedUs(token), job);
  }

  /** `outcome` is null if it was rejected. `arrivedMs` is the time at which the worker's message arrived. */
  settled(token: number, outcome: Outcome | null, arrivedMs: number): void {
    const job = this.#jobs.get(token);
    this.#jobs.delete(token);
    if (job === undefined || outcome === null) return;
    const { core, observer } = this.#parts;
    if (job.startedMs !== null && outcome.kind !== 'release')
      observer.ran(Math.max(0, arrivedMs - job.startedMs), job);
    if (hasEnded(core, outcome)) observer.ended(Math.max(0, core.elapsedUs - job.createdUs));
  }
}
