import type { JournalEntry, JournalViolation } from './journal.js';
import type { Firing, ScheduleEvent, ScheduleSettings, ZoneRules } from './schedule-events.js';
import { isTimeOf, localTime, timesOf } from './schedule-times.js';

/** A time that is later than this is missed, in milliseconds. */
export const LATE_MS_MAX = 10_000;
/** With more unfinished jobs, the policy `replace` skips a time. */
const REPLACED_MAX = 100;

/** The state of one schedule, derived from the journal. */
class ScheduleModel {
  settings: ScheduleSettings;
  /** Jobs that have not ended. */
  readonly live = new Set<string>();
  /** Jobs that were running when they were cancelled. */
  readonly cancelling = new Set<string>();
  /** For each job of the policy `replace`: the jobs that had not ended at its creation. */
  readonly #replaced = new Map<string, readonly string[]>();
  /** Number of rejected jobs since the last call of `settle`. */
  rejected = 0;
  /** No job may have this nominal time or an earlier one. */
  #doneWall: number;
  /** `settle` has checked the times up to this one, or cannot check them. */
  #settledWall: number;
  /** Nominal times of the regular jobs since the last call of `settle`. */
  #fired: number[] = [];
  /** True if the overlap policy can have skipped a time since the last call of `settle`. */
  #mayOverlap = false;
  /** Local time of the last regular job, by the time zone data of that moment. */
  #lastLocal = 0;

  constructor(settings: ScheduleSettings, wall: number) {
    this.settings = settings;
    this.#doneWall = wall;
    this.#settledWall = wall;
  }

  change(settings: ScheduleSettings, wall: number): void {
    if (this.settings.paused && !settings.paused)
      this.#doneWall = Math.max(this.#doneWall, wall - settings.delayMs);
    if (settings.zone !== this.settings.zone || !this.settings.hasFixedHours) this.#lastLocal = 0;
    this.settings = settings;
    this.waiveUntil(wall);
  }

  /** Times up to `wall` need no job, because they were affected by a change. */
  waiveUntil(wall: number): void {
    this.#settledWall = Math.max(this.#settledWall, wall);
  }

  /** Records a job. Returns the reason why it must not exist, or null. */
  fire(firing: Firing, zone: ZoneRules | undefined, wall: number): string | null {
    const reason = this.#whyWrong(firing, zone, wall);
    if (this.settings.overlap === 'replace') this.#replaced.set(firing.job, [...this.live]);
    this.live.add(firing.job);
    this.#mayOverlap = true;
    if (firing.isRegular) {
      this.#fired.push(firing.nominalWall);
      this.#doneWall = firing.nominalWall;
      this.#lastLocal = localTime(zone, firing.nominalWall);
    }
    return reason;
  }

  /** Returns a job that this job has replaced and that has not ended. */
  unfinishedBefore(job: string): string | undefined {
    return this.#replaced.get(job)?.find((one) => this.live.has(one));
  }

  #whyWrong({ nominalWall, isRegular }: Firing, zone: ZoneRules | undefined, wall: number): string | null {
    const { settings, live } = this;
    if (settings.overlap === 'skip' && live.size > 0) return `${[...live].join(', ')} had not ended`;
    const spared = settings.overlap === 'replace' ? [...live].filter((job) => !this.cancelling.has(job)) : [];
    if (spared.length > 0) return `it had not cancelled ${spared.join(', ')}`;
    if (!isRegular) return null;
    if (settings.paused) return 'it was paused or deleted';
    if (!isTimeOf(settings, zone, nominalWall)) return 'this is none of its times';
    if (nominalWall + settings.delayMs > wall) return 'this time had not come';
    if (nominalWall <= this.#doneWall) return `its times up to ${this.#doneWall} were over`;
    const mustBeNewest = settings.overlap !== 'allow';
    if (mustBeNewest && timesOf(settings, zone, nominalWall, wall - settings.delayMs).length > 0)
      return 'a newer time was due';
    // In a fold, local times may repeat. `isTimeOf` has checked that case.
    const isMonotonic = settings.hasFixedHours && zone !== undefined && zone.after >= zone.before;
    if (isMonotonic && localTime(zone, nominalWall) <= this.#lastLocal) return 'this local time was over';
    return null;
  }

  /**
   * Compares the jobs since the last call with the times that have become due. Returns the difference, or null. `isOneEntry`: one
   * entry has handled all these times. Otherwise it is not known which of them were missed when their turn came.
   */
  settle(zone: ZoneRules | undefined, wall: number, isOneEntry: boolean): string | null {
    const { settings, rejected } = this;
    const { delayMs, paused, catchUpMax, catchUpWindowMs, overlap } = settings;
    const now = wall - delayMs;
    const due = paused ? [] : timesOf(settings, zone, this.#settledWall, now);
    const fired = this.#fired;
    const maySkip =
      overlap === 'skip' ? this.#mayOverlap : overlap === 'replace' && this.live.size > REPLACED_MAX;
    this.waiveUntil(now);
    this.#fired = [];
    this.rejected = 0;
    this.#mayOverlap = this.live.size > 0;

    const missed = due.filter((time) => now - time > LATE_MS_MAX);
    const dropped = missed.filter(
      (time, i) => i < missed.length - catchUpMax || (catchUpWindowMs > 0 && now - time > catchUpWindowMs),
    );
    const surplus = isOneEntry ? dropped.filter((time) => fired.includes(time)) : [];
    if (surplus.length > 0) return `caught up on too many missed times: ${surplus.join(', ')}`;
    const needed = overlap === 'replace' ? due.slice(-1) : due;
    const lacking = needed.filter((time) => !dropped.includes(time) && !fired.includes(time));
    return lacking.length > rejected && !maySkip ? `created no job for ${lacking.join(', ')}` : null;
  }
}

/**
 * A schedule creates one job for each of its times, except as its policies for pauses, overlaps and missed times state. Time zone
 * data is replaced only by newer data.
 */
export function checkSchedules(entries: readonly JournalEntry<ScheduleEvent>[]): JournalViolation[] {
  const found: JournalViolation[] = [];
  const zones = new Map<string, ZoneRules>();
  /** For each zone: the largest offset in any version so far. */
  const offsetsMax = new Map<string, number>();
  const schedules = new Map<string, ScheduleModel>();
  for (const [i, { index, wall, events, hasWorkLeft }] of entries.entries()) {
    const report = (text: string): void => {
      found.push({ rule: 'schedule', text: `at index ${index} (wall time ${wall}), ${text}` });
    };
    for (const event of events) {
      if (event.type === 'zone') {
        const { name, version, after } = event;
        const known = zones.get(name) ?? event;
        if (version < known.version)
          report(`the data ${version} of ${name} replaced the newer ${known.version}`);
        zones.set(name, event);
        offsetsMax.set(name, Math.max(after, offsetsMax.get(name) ?? after));
        if (after === known.after) continue;
        // Local times that come again under the new data need no job.
        for (const one of schedules.values())
          if (one.settings.zone === name) one.waiveUntil(wall + offsetsMax.get(name)! - after);
        continue;
      }
      const model = schedules.get(event.schedule);
      if (event.type === 'schedule') {
        if (model === undefined) schedules.set(event.schedule, new ScheduleModel(event, wall));
        else model.change(event, wall);
      } else if (event.type === 'ended') {
        model!.live.delete(event.job);
      } else if (event.type === 'cancelling') {
        model!.cancelling.add(event.job);
      } else if (event.type === 'started') {
        const old = model!.unfinishedBefore(event.job);
        if (old !== undefined) report(`${event.job} started before the end of ${old}, which it replaces`);
      } else if (event.type === 'rejected') {
        model!.rejected += 1;
      } else if (event.type === 'fired') {
        const reason = model!.fire(event, zones.get(model!.settings.zone), wall);
        if (reason !== null)
          report(
            `schedule ${event.schedule} created ${event.job} for ${event.nominalWall} although ${reason}`,
          );
      }
    }
    if (hasWorkLeft) continue;
    for (const [id, model] of schedules) {
      const reason = model.settle(zones.get(model.settings.zone), wall, entries[i - 1]?.hasWorkLeft !== true);
      if (reason !== null)
        report(`schedule ${id} ${reason}; its settings: ${JSON.stringify(model.settings)}`);
    }
  }
  return found;
}
