import type { Log } from '../../../shared/base/log.js';
import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import { doubledMs } from '../../../shared/common/doubling.js';
import { lacksDescriptors, lacksSpace } from '../../storage/index.js';
import type { NodeObserver } from '../contract/options.js';

/** Delay before the next snapshot after the first failure. It doubles with each further failure, up to `DELAY_MAX_MS`. */
const FIRST_DELAY_MS = 1_000;
const DELAY_MAX_MS = 60_000;

export interface FullDiskParts {
  readonly clock: Clock;
  readonly log: Log;
  readonly observer: Pick<NodeObserver, 'snapshotFailed'>;
  /** Free space on the disk in bytes. */
  readonly freeBytes: () => Promise<number>;
  /** Called after the delay, when a snapshot may be tried again. */
  readonly retry: () => void;
}

/**
 * Delays snapshots after one was abandoned because the disk is full or no file descriptor is free. The delay doubles with each
 * failure. The log can still be written, because its files are allocated in advance.
 */
export class FullDisk {
  readonly #parts: FullDiskParts;
  #delayMs = FIRST_DELAY_MS;
  #timer: Timer | null = null;
  /** Set if the last snapshot was abandoned because the disk was full. `from`: the node that sent it. */
  failure: { readonly from?: string } | null = null;

  constructor(parts: FullDiskParts) {
    this.#parts = parts;
  }

  /** True while no snapshot may start. */
  get isWaiting(): boolean {
    return this.#timer !== null;
  }

  /**
   * Starts the delay if `error` has one of these causes, and logs it with `fields`. Returns false for any other error.
   */
  handle(error: unknown, fields: { readonly index: number; readonly from?: string }): boolean {
    const isFull = lacksSpace(error);
    if (!isFull && !lacksDescriptors(error)) return false;
    this.failure = isFull ? fields : null;
    const reason = (error as Error).message;
    const { clock, log, observer, freeBytes, retry } = this.#parts;
    const againMs = this.#delayMs;
    this.#delayMs = doubledMs(againMs, 1, DELAY_MAX_MS);
    this.#timer?.cancel();
    this.#timer = clock.setTimer(againMs, () => {
      this.#timer = null;
      retry();
    });
    observer.snapshotFailed();
    const logFull = (free: number | null): void =>
      log.error('snapshot.disk_full', { ...fields, free, againMs, reason });
    if (isFull) freeBytes().then(logFull, () => logFull(null));
    else log.error('snapshot.no_descriptors', { ...fields, againMs, reason });
    return true;
  }

  /** Resets the delay after a complete snapshot. */
  reset(): void {
    this.failure = null;
    this.#delayMs = FIRST_DELAY_MS;
  }

  stop(): void {
    this.#timer?.cancel();
  }
}
