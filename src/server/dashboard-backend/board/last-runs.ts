import type { Core } from '../../../cluster/state/interface.js';
import type { ScheduleView } from '../../../cluster/state/types.js';
import type { ScheduleRow } from '../view-types.js';

/** Schedules examined per second. All 10,000 of the default limit are examined well within the dedupe window. */
const PER_SECOND = 100;

type LastJob = ScheduleRow['lastJob'];

/** Remembers how the last job of each schedule ended, because the state keeps a succeeded job only briefly. */
export class LastRuns {
  /** By the id of the job: the jobs that the previous pass over the schedules found, and those of the current pass. */
  #previous = new Map<string, LastJob>();
  #current = new Map<string, LastJob>();
  #after = 0;

  examineNext(core: Core, seconds: number): void {
    const budget = Math.ceil(PER_SECOND * seconds);
    const { schedules, next } = core.listSchedules({
      namespace: null,
      after: this.#after,
      pageSize: budget,
      budget,
    });
    for (const schedule of schedules) {
      const job = this.of(core, schedule);
      if (job === null || ['scheduled', 'queued', 'running'].includes(job.state)) continue;
      this.#current.set(job.id, { ...job, stored: false });
    }
    this.#after = next;
    if (next === 0) [this.#previous, this.#current] = [this.#current, new Map()];
  }

  of(core: Core, { lastJobId: id }: ScheduleView): LastJob {
    if (!id) return null;
    const known = core.inspector.stateOf(id);
    return known === null ? (this.#current.get(id) ?? this.#previous.get(id) ?? null) : { id, ...known };
  }
}
