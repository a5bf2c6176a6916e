import { monitorEventLoopDelay } from 'node:perf_hooks';

/** Interval of the timer that measures the delay of the event loop. Its wake-ups are a large part of the work of an idle node. */
const RESOLUTION_MS = 50;
/** The standard metrics of `prom-client` include the interval of their own timer, which is 10 ms. */
const STANDARD_SECONDS = 0.01;

/** The delay of the event loop since the last `reset`, in seconds. */
export class LoopDelay {
  readonly #intervals = monitorEventLoopDelay({ resolution: RESOLUTION_MS });

  /** The values of the standard metrics, by name. They replace those of `prom-client`, whose timer would wake the node more often. */
  readonly standard: Readonly<Record<string, () => number>> = {
    nodejs_eventloop_lag_min_seconds: () => STANDARD_SECONDS + this.#delay(this.#intervals.min),
    nodejs_eventloop_lag_max_seconds: () => STANDARD_SECONDS + this.quantile(1),
    nodejs_eventloop_lag_mean_seconds: () => STANDARD_SECONDS + this.#delay(this.#intervals.mean),
    nodejs_eventloop_lag_stddev_seconds: () => (this.#intervals.stddev || 0) / 1e9,
    nodejs_eventloop_lag_p50_seconds: () => STANDARD_SECONDS + this.quantile(0.5),
    nodejs_eventloop_lag_p90_seconds: () => STANDARD_SECONDS + this.quantile(0.9),
    nodejs_eventloop_lag_p99_seconds: () => STANDARD_SECONDS + this.quantile(0.99),
  };

  constructor() {
    this.#intervals.enable();
  }

  quantile(quantile: number): number {
    return this.#delay(this.#intervals.percentile(quantile * 100));
  }

  reset(): void {
    this.#intervals.reset();
  }

  close(): void {
    this.#intervals.disable();
  }

  /** Converts the time between two wake-ups. */
  #delay(nanoseconds: number): number {
    return this.#intervals.count === 0 ? 0 : Math.max(0, nanoseconds / 1e9 - RESOLUTION_MS / 1_000);
  }
}
