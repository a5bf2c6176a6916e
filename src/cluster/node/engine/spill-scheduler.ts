import type { Clock } from '../../../shared/base/time/clock.js';
import type { Core } from '../../state/interface.js';

export interface SpillSchedulerParts {
  readonly core: Core;
  readonly clock: Clock;
  /** Called if spilled jobs cannot be read from disk. */
  readonly fatal: (error: Error) => void;
}

/**
 * Moves jobs from memory to disk when they exceed `jobs-memory-bytes`, a small part per turn of the event loop. That happens
 * after the effects of the applied entries were sent.
 */
export class SpillScheduler {
  readonly #parts: SpillSchedulerParts;
  #isScheduled = false;
  #isDue = false;

  constructor(parts: SpillSchedulerParts) {
    this.#parts = parts;
  }

  /** Called after entries were applied: schedules work if jobs exceed `jobs-memory-bytes`. */
  check(): void {
    if (this.#parts.core.needsSpilling) this.schedule();
  }

  /** Schedules the next step. Called also when a job is read back from disk, which takes memory again. `isDue`: see `Core.spillPages`. */
  schedule(isDue = false): void {
    this.#isDue ||= isDue;
    if (this.#isScheduled) return;
    const { core, clock, fatal } = this.#parts;
    this.#isScheduled = true;
    clock.defer(() => {
      this.#isScheduled = false;
      const wasDue = this.#isDue;
      this.#isDue = false;
      try {
        if (core.spillPages(wasDue)) this.schedule();
      } catch (error) {
        fatal(error as Error);
      }
    });
  }
}
