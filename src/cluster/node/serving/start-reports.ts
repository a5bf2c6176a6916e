import type { Clock, Timer } from '../../../shared/base/time/clock.js';
import { startReserved } from '../../state/commands/leases.js';
import { CommandBuffer } from '../proposals/command-buffer.js';
import type { ProposalQueue } from '../proposals/proposal-queue.js';

/**
 * Interval at which job starts are proposed, milliseconds. A start is proposed 4 to 8 ms after it happened. Most jobs end before
 * that, and their outcome implies the start. If each start were proposed at once, the outcome of a short job would have to wait
 * until the log entry of its start is synced.
 */
const INTERVAL_MS = 4;

/** Writes to the log that workers of this node have started their reserved jobs. A start is identified by its lease token. */
export class StartReports {
  readonly #clock: Clock;
  readonly #reports: CommandBuffer;
  /** Starts in the current interval. They are proposed at the end of the next interval. */
  #recent = new Set<number>();
  /** Starts in the previous interval. They are proposed at the end of the current one. */
  #older = new Set<number>();
  #timer: Timer | null = null;

  constructor(clock: Clock, proposals: ProposalQueue) {
    this.#clock = clock;
    this.#reports = new CommandBuffer(proposals, (tokens) => startReserved({ tokens: [...tokens.keys()] }));
  }

  add(token: number): void {
    this.#recent.add(token);
    this.#timer ??= this.#clock.setTimer(INTERVAL_MS, this.#report);
  }

  /** Reports the pending starts among these tokens at once. */
  reportNow(tokens: Iterable<number>): void {
    for (const token of tokens) {
      if (this.#recent.delete(token) || this.#older.delete(token)) this.#reports.add(token, 1);
    }
  }

  /** Removes a start whose outcome has arrived. */
  remove(token: number): void {
    if (!this.#recent.delete(token) && !this.#older.delete(token)) this.#reports.remove(token);
  }

  /** Discards all starts that were not applied yet. */
  clear(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#recent.clear();
    this.#older.clear();
    this.#reports.clear();
  }

  readonly #report = (): void => {
    this.#timer = null;
    for (const token of this.#older) this.#reports.add(token, 1);
    this.#older.clear();
    [this.#older, this.#recent] = [this.#recent, this.#older];
    if (this.#older.size > 0) this.#timer = this.#clock.setTimer(INTERVAL_MS, this.#report);
  };
}
