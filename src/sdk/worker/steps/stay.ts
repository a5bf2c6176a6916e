/**
 * A suspension costs a replay of the whole journal. An attempt with many steps therefore *stays* for about the time of that replay, and asks
 * whether a child or a sleep has ended. A wait thus costs at most twice as much as without this, and a quick one costs the same in any journal.
 */
import { EntryKind } from '../../../../proto/gen/gearmesh/v1/common.js';
import { timestampMs } from '../../../shared/model/jobs/convert.js';
import type { Step } from './step.js';

/** Number of steps below which a replay costs less than the questions. */
const STEPS_MIN = 20;
/** Estimated time of a suspension and a replay, milliseconds. */
const REPLAY_MS = 5;
const REPLAY_MS_PER_STEP = 0.05;
/** Age of an attempt, in such times, from which it no longer stays. Its timers and locks thus end soon. */
const REPLAYS = 20;

export class Stay {
  readonly #begunMs = performance.now();
  /** Time by `performance.now()` at which the handler began to wait. Null while it continues. */
  #sinceMs: number | null = null;

  continued(): void {
    this.#sinceMs = null;
  }

  /** Milliseconds until the next question; they double. Null: the job must be suspended. */
  askMs(steps: number, waiting: readonly Step[]): number | null {
    if (steps < STEPS_MIN) return null;
    const nowMs = performance.now();
    this.#sinceMs ??= nowMs;
    const waitedMs = nowMs - this.#sinceMs;
    const limitMs = REPLAY_MS + steps * REPLAY_MS_PER_STEP;
    if (this.#sinceMs - this.#begunMs > REPLAYS * limitMs) return null;
    const leftMs = limitMs - waitedMs;
    const mayEnd = ({ kind, entry }: Step): boolean =>
      kind === EntryKind.CALL ||
      (entry?.dueAt !== undefined && timestampMs(entry.dueAt) - Date.now() < leftMs);
    return leftMs > 0 && waiting.some(mayEnd) ? Math.min(waitedMs, leftMs) : null;
  }
}
