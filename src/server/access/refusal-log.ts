import type { Log } from '../../shared/base/log.js';
import type { Clock } from '../../shared/base/time/clock.js';
import type { Refusal } from './refusals.js';
import type { Gate } from './types.js';

/** Minimum time between two log lines for one principal. */
const INTERVAL_MS = 1_000;
/** Maximum number of principals that get a log line within `INTERVAL_MS`. */
const PRINCIPALS_MAX = 100;

/** Counts and logs the calls that the rules do not permit. */
export class RefusalLog {
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #counts = ['UNAUTHENTICATED', 'PERMISSION_DENIED'].map((code) => ({
    code,
    refused: 0,
    wouldRefuse: 0,
  }));
  /** Monotonic ms of the last line for each principal, oldest first. */
  readonly #logged = new Map<string, number>();

  constructor(clock: Clock, log: Log) {
    this.#clock = clock;
    this.#log = log;
  }

  counts(): ReturnType<Gate['counts']> {
    return this.#counts.map((count) => ({ ...count }));
  }

  /** Ignores refusals that concern neither a credential nor a permission. */
  record(
    { code, message }: Refusal,
    isRejected: boolean,
    principal: string,
    listener: string,
    address: string,
  ): void {
    const count = this.#counts.find((one) => one.code === code);
    if (count === undefined) return;
    if (isRejected) count.refused += 1;
    else count.wouldRefuse += 1;
    const now = this.#clock.monotonicMs();
    for (const [logged, at] of this.#logged) {
      if (now - at < INTERVAL_MS) break;
      this.#logged.delete(logged);
    }
    if (this.#logged.has(principal) || this.#logged.size >= PRINCIPALS_MAX) return;
    this.#logged.set(principal, now);
    const fields = { principal, reason: code, listener, address };
    if (isRejected) this.#log.warn('access.refused', fields, message);
    else this.#log.warn('access.would_refuse', fields, message);
  }
}
