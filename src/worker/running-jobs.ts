import type { Running } from './running.js';

/** The attempts that occupy the slots of a worker, by lease token. A handler whose lease was lost keeps its slot until it returns. */
export class RunningJobs extends Map<number, Running> {
  /** The latest attempt of each job, by job id. */
  readonly #latest = new Map<string, Running>();

  /** Returns the previous attempt of the same job, if it is still here. */
  add(running: Running): Running | undefined {
    const earlier = this.#latest.get(running.job.id);
    this.#latest.set(running.job.id, running);
    this.set(running.leaseToken, running);
    return earlier;
  }

  /** See `Running.setCutOff`. */
  setCutOff(isCutOff: boolean): void {
    for (const running of this.values()) running.setCutOff(isCutOff);
  }

  remove(running: Running): void {
    this.delete(running.leaseToken);
    if (this.#latest.get(running.job.id) === running) this.#latest.delete(running.job.id);
  }
}
