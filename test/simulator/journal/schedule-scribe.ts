import type { Core } from '../../../src/cluster/state/interface.js';
import type { Effects, ScheduleView } from '../../../src/cluster/state/types.js';
import type { JournalEntry } from '../../checker/journal/journal.js';
import type { Firing, ScheduleEvent, ScheduleSettings } from '../../checker/journal/schedule-events.js';
import { NAMESPACE, TIME_LENGTH } from '../workload/specs.js';
import { meaningOf } from '../workload/timings.js';
import { zoneRules } from '../zones.js';
import type { Scribe } from './journal.js';

interface KnownSchedule {
  settings: ScheduleSettings | null;
  version: number;
  skipped: number;
}

/** Records the settings and the jobs of schedules with a timing, and the versions of the time zones. */
export class ScheduleScribe implements Scribe<ScheduleEvent> {
  readonly entries: JournalEntry<ScheduleEvent>[] = [];
  /** Called for each job that a newer job of its schedule may have cancelled. */
  onReplaced: (job: string) => void = () => {};
  readonly #schedules = new Map<string, KnownSchedule>();
  readonly #zoneVersions = new Map<string, string>();
  /** By the seq of the job. */
  readonly #firings = new Map<number, Firing>();
  /** The unfinished jobs, each with the jobs that it has replaced and that had not ended at its creation. */
  readonly #live = new Map<Firing, readonly Firing[]>();

  /** Call it before the schedule is created. */
  follow(id: string): void {
    this.#schedules.set(id, { settings: null, version: 0, skipped: 0 });
  }

  listen(core: Core, events: ScheduleEvent[]): Partial<Effects> {
    return {
      job: (seq, kind) => {
        if (kind === 'accepted') this.#accepted(core, seq, events);
        const firing = this.#firings.get(seq);
        if (firing !== undefined && kind === 'ended') this.#live.delete(firing);
        if (firing !== undefined && (kind === 'started' || kind === 'cancelling' || kind === 'ended'))
          events.push({ type: kind, schedule: firing.schedule, job: firing.job });
      },
    };
  }

  /** Reading once per entry is sufficient, because the client waits for each change before it requests the next. */
  finish(core: Core, events: ScheduleEvent[]): void {
    for (const { name, version } of core.scheduleSummary.zones()) {
      if (this.#zoneVersions.get(name) !== version) events.push(zoneRules(name, version));
      this.#zoneVersions.set(name, version);
    }
    for (const [schedule, known] of this.#schedules) {
      const view = core.findSchedule(NAMESPACE, schedule);
      if (view === null) {
        if (known.settings === null) continue;
        events.push({ ...known.settings, paused: true });
        known.settings = null;
        continue;
      }
      for (; known.skipped < view.skipped; known.skipped++) events.push({ type: 'rejected', schedule });
      if (view.version === known.version && view.paused === known.settings?.paused) continue;
      known.version = view.version;
      known.settings = settingsOf(view);
      events.push(known.settings);
    }
  }

  #accepted(core: Core, seq: number, events: ScheduleEvent[]): void {
    const { id: job, scheduleId: schedule = '', nominalWall = 0 } = core.assignedJob(seq)!;
    if (!this.#schedules.has(schedule)) return;
    // A command earlier in this entry may have changed the schedule.
    this.finish(core, events);
    const replaces = this.#schedules.get(schedule)!.settings?.overlap === 'replace';
    if (replaces)
      for (const event of events)
        if ((event.type === 'cancelling' || event.type === 'ended') && event.schedule === schedule)
          this.onReplaced(event.job);
    const isRegular = job.slice(TIME_LENGTH) === schedule.slice(TIME_LENGTH);
    const firing: Firing = { type: 'fired', schedule, job, nominalWall, isRegular };
    this.#firings.set(seq, firing);
    this.#live.set(firing, replaces ? [...this.#live.keys()].filter((one) => one.schedule === schedule) : []);
    events.push(firing);
  }

  /** Number of jobs that wait for the end of a job that they have replaced. */
  get waitingJobs(): number {
    return [...this.#live.values()].filter((replaced) => replaced.some((one) => this.#live.has(one))).length;
  }

  /** Returns the ids of the schedules by the ids of their jobs. */
  creators(): Map<string, string> {
    return new Map([...this.#firings.values()].map(({ job, schedule }) => [job, schedule]));
  }
}

function settingsOf({ id, timing, anchorWall, jitterDelayMs, paused }: ScheduleView): ScheduleSettings {
  const { expression, everyMs, timeZone, gap, fold, overlap, endWall, catchUpMax, catchUpWindowMs } = timing!;
  return {
    type: 'schedule',
    schedule: id,
    ...meaningOf(expression),
    everyMs,
    anchorWall,
    zone: timeZone,
    gap,
    fold,
    overlap,
    delayMs: jitterDelayMs,
    endWall,
    catchUpMax,
    catchUpWindowMs,
    paused,
  };
}
