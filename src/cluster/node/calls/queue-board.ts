import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import { GearmeshError } from '../../state/errors.js';
import { QueueCounters } from '../../state/inspect/tally.js';
import type { Core } from '../../state/interface.js';
import type { QueueReading } from '../contract/interface.js';
import { Comparison, CountedQueues } from './queue-reading.js';

/** Minimum time between the starts of two readings. */
const INTERVAL_MS = 1_000;
/** Time for which changes are collected before they are read. */
const COLLECT_MS = 100;
/** Number of queues read in one turn of the event loop, which takes about a millisecond. */
const ROWS_PER_TURN = 2_000;

/** Number of queues that may be added between two readings before the new reading needs more memory. */
const SPARE_ROWS = 64;

interface Caller {
  /** Log index that must have been applied when the reading started. */
  readonly index: number;
  /** The reading must have a higher number than this. */
  readonly after: number;
  readonly resolve: (reading: QueueReading) => void;
  readonly reject: (error: unknown) => void;
}

export interface QueueBoardParts {
  readonly clock: Clock;
  /** Throws while there is no state to read. */
  readonly core: () => Core;
}

/**
 * The counters of all queues, read from this node's state. One pass over all queues is a *reading*. All callers share the
 * readings. At most one is made per second, and only while a caller waits.
 */
export class QueueBoard {
  readonly #parts: QueueBoardParts;
  readonly #callers = new Set<Caller>();
  /** The last complete reading. */
  #last = CountedQueues.none;
  /** Applied index when the last reading started. */
  #index = -1;
  /** Monotonic ms at which the last reading started. */
  #startedMs = Number.NEGATIVE_INFINITY;
  #isReading = false;
  /** True if `outdate` was called since the last reading started. */
  #isOutdated = false;
  #timer: Timer | null = null;
  /** Monotonic ms at which `#timer` starts the next reading. */
  #dueMs = 0;

  constructor(parts: QueueBoardParts) {
    this.#parts = parts;
  }

  /** Resolves with a reading that includes every entry applied so far. */
  async current(signal: AbortSignal | undefined): Promise<QueueReading> {
    return this.#wait(this.#parts.core().appliedIndex, -1, signal);
  }

  /** Resolves with the first reading that differs from the reading with this number. */
  async after(number: number, signal: AbortSignal | undefined): Promise<QueueReading> {
    return this.#wait(-1, number, signal);
  }

  /** Must be called after entries were applied. */
  changed(): void {
    if (this.#callers.size > 0) this.#schedule(COLLECT_MS);
  }

  /** Must be called when a counter has changed without an entry. */
  outdate(): void {
    this.#index = -1;
    this.#isOutdated = true;
    this.changed();
  }

  close(): void {
    this.#timer?.cancel();
    this.fail(new GearmeshError('SHUTTING_DOWN'));
  }

  #wait(index: number, after: number, signal: AbortSignal | undefined): Promise<QueueReading> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted) {
        reject(new GearmeshError('CANCELLED'));
        return;
      }
      const abort = (): void => {
        this.#callers.delete(caller);
        reject(new GearmeshError('CANCELLED'));
      };
      const settled = (): void => signal?.removeEventListener('abort', abort);
      const caller: Caller = {
        index,
        after,
        resolve: (reading) => {
          settled();
          resolve(reading);
        },
        reject: (error) => {
          settled();
          reject(error);
        },
      };
      signal?.addEventListener('abort', abort, { once: true });
      this.#callers.add(caller);
      this.#answer();
    });
  }

  /**
   * Passes the last reading to the callers for which it is new enough. If other callers remain and the state has changed,
   * schedules a new reading.
   */
  #answer(): void {
    let isOutdated = false;
    for (const caller of this.#callers) {
      if (caller.index <= this.#index && caller.after < this.#last.number) {
        this.#callers.delete(caller);
        caller.resolve(this.#last);
      } else if (caller.index > this.#index) {
        isOutdated = true;
      }
    }
    if (this.#callers.size === 0) return;
    try {
      if (isOutdated) this.#schedule(0);
      else if (this.#parts.core().appliedIndex !== this.#index) this.#schedule(COLLECT_MS);
    } catch (error) {
      this.fail(error);
    }
  }

  #schedule(delayMs: number): void {
    if (this.#isReading) return;
    const now = this.#parts.clock.monotonicMs();
    const dueMs = Math.max(now + delayMs, this.#startedMs + INTERVAL_MS);
    if (this.#timer !== null) {
      if (this.#dueMs <= dueMs) return;
      this.#timer.cancel();
    }
    this.#dueMs = dueMs;
    this.#timer = this.#parts.clock.setTimer(dueMs - now, () => {
      this.#timer = null;
      if (this.#callers.size > 0) this.#read();
    });
  }

  #read(): void {
    const { clock, core } = this.#parts;
    const tally = new QueueCounters(this.#last.size + SPARE_ROWS);
    const comparison = new Comparison(this.#last, tally);
    let index = -1;
    const readRows = (): void => {
      try {
        const state = core();
        if (index < 0) index = state.appliedIndex;
        const isMore = state.readQueueCounters(tally, ROWS_PER_TURN);
        comparison.compareNewRows();
        if (isMore) {
          clock.defer(readRows);
          return;
        }
      } catch (error) {
        this.#isReading = false;
        this.fail(error);
        return;
      }
      this.#isReading = false;
      this.#last = comparison.finish();
      this.#index = this.#isOutdated ? -1 : index;
      this.#answer();
    };
    this.#isReading = true;
    this.#isOutdated = false;
    this.#startedMs = clock.monotonicMs();
    readRows();
  }

  fail(error: unknown): void {
    const callers = [...this.#callers];
    this.#callers.clear();
    for (const caller of callers) caller.reject(error);
  }
}
