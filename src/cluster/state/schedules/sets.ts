/** Sets: schedules that one command declares together, each under a name. */
import { bool, type Format, text } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';
import type { JobId } from '../tables/hash.js';

/** The place of a schedule in its set. */
export interface Membership {
  readonly set: string;
  readonly name: string;
  /** The declared pause. It takes effect only when it changes, so that an operator can pause and resume the schedule. */
  readonly paused: boolean;
}

export const MEMBERSHIP: Format<Membership> = record({ set: text, name: text, paused: bool });

/** The effect of `scheduleApply`, by the names of the schedules. */
export interface SetReport {
  readonly created: readonly string[];
  readonly changed: readonly string[];
  readonly removed: readonly string[];
  readonly unchanged: readonly string[];
  /** Names and ids of the declared schedules that exist. */
  readonly ids: readonly (readonly [name: string, id: string])[];
}

const REPORTS_MAX = 64;

/**
 * A caller that has lost its answer repeats its request, and needs the report of the first copy. Only answers depend on these
 * reports, so snapshots and the state hash leave them out.
 */
export class RecentReports {
  readonly #reports = new Map<string, SetReport>();

  add(requestId: JobId, report: SetReport): void {
    this.#reports.set(keyOf(requestId), { ...report, ids: [] });
    if (this.#reports.size > REPORTS_MAX) this.#reports.delete(this.#reports.keys().next().value!);
  }

  /** The result has no `ids`, which can have changed since. */
  get(requestId: JobId): SetReport | undefined {
    return this.#reports.get(keyOf(requestId));
  }
}

function keyOf({ a, b, c, d }: JobId): string {
  return `${a} ${b} ${c} ${d}`;
}
