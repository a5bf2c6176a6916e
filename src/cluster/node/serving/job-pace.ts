/** The jobs that are reserved ahead for a worker last for about this time, milliseconds. */
const AHEAD_MS = 16;
const AHEAD_JOBS_MAX = 128;
/** Assumed duration of a job until some have been measured. After five very short jobs, the first one is reserved ahead. */
const UNKNOWN_MS = 4 * AHEAD_MS;

/** Estimates how long a worker takes for a job, from its assignment to its outcome. One job at a time is measured. */
export class JobPace {
  #meanMs = UNKNOWN_MS;
  /** Lease of the job that is being measured; 0: none. */
  #token = 0;
  #sinceMs = 0;

  /** Number of jobs to reserve ahead. */
  get depth(): number {
    return Math.min(Math.floor(AHEAD_MS / this.#meanMs), AHEAD_JOBS_MAX);
  }

  began(token: number, nowMs: number): void {
    if (this.#token !== 0) {
      if (nowMs - this.#sinceMs < UNKNOWN_MS) return;
      this.reset();
    }
    this.#token = token;
    this.#sinceMs = nowMs;
  }

  ended(token: number, nowMs: number): void {
    if (token !== this.#token) return;
    this.#token = 0;
    this.#meanMs += (Math.min(nowMs - this.#sinceMs, UNKNOWN_MS) - this.#meanMs) / 4;
  }

  /** The worker has turned out slower than the estimate. */
  reset(): void {
    this.#meanMs = UNKNOWN_MS;
  }
}
