import type {
  CommandResult,
  JobSpec,
  JobView,
  ScheduleView,
  Settings,
} from '../../../../src/cluster/state/index.js';
import { SINCE } from '../../../../src/cluster/state/levels.js';
import type { ScheduleChange, ScheduleRequest } from '../../../../src/cluster/state/schedules/types.js';
import { NO_CALENDAR } from '../../../../src/shared/base/time/calendar.js';
import type { Timing } from '../../../../src/shared/base/time/cron-timing.js';
import type { Zone } from '../../../../src/shared/base/time/zone.js';
import { timingOf } from '../../../support/timings.js';
import { CoreFixture } from './fixture.js';
import type { ScheduleAction } from './test-builder.js';

export const SECOND = 1_000;
export const MINUTE = 60_000;
export const HOUR = 3_600_000;
export const DAY = 86_400_000;
/** Start of each test: a Monday, 00:00 UTC. */
export const MIDNIGHT = Date.UTC(2024, 0, 1);

/** A core with the level for timings. Its methods refer to the schedule `seq`, by default the one that was created last. */
export class TimingFixture extends CoreFixture {
  seq = 0;

  constructor(settings: Partial<Settings> = {}) {
    super(settings);
    this.wall = MIDNIGHT;
    for (let level = 2; level <= SINCE.scheduleTimings; level++) this.do((b) => b.level(level));
  }

  static with(expression: string, more: Partial<Timing> = {}, job: Partial<JobSpec> = {}): TimingFixture {
    const fixture = new TimingFixture();
    fixture.create(expression, more, job);
    return fixture;
  }

  get view(): ScheduleView {
    return this.core.schedule(this.seq)!;
  }

  create(expression: string, more: Partial<Timing> = {}, job: Partial<JobSpec> = {}): CommandResult {
    const spec = { job: this.spec(job), calendar: NO_CALENDAR, timing: timingOf(expression, more) };
    const result = this.do((b) => b.scheduleCreate('default', spec)).results.get(0)!;
    this.seq = result.seq;
    return result;
  }

  /** Proposes data for the zone `Test/Land`. */
  setZone(version: string, offsets: number[], more: Partial<Zone> = {}): void {
    this.do((b) =>
      b.zone({ name: 'test/land', version, untilWall: MIDNIGHT + 999 * DAY, changes: [], offsets, ...more }),
    );
  }

  request(): ScheduleRequest {
    return { namespace: 'default', id: this.view.id, requestId: this.id() };
  }

  act(action: ScheduleAction, request = this.request()): CommandResult {
    return this.do((b) => b.scheduleAct(request, action)).results.get(0)!;
  }

  update(change: Partial<ScheduleChange<JobSpec>>, request = this.request()): CommandResult {
    return this.do((b) =>
      b.scheduleUpdate(request, { timing: null, job: null, expectedVersion: 0, ...change }),
    ).results.get(0)!;
  }

  /** Advances the time in steps, so that no time is missed. */
  pass(steps: number, stepMs: number): void {
    for (let i = 0; i < steps; i++) this.advance(stepMs);
  }

  cancel(id: string): void {
    this.do((b) => b.cancel('default', id, '', 0));
  }

  jobs(): readonly JobView[] {
    const all = { function: '', states: [], uniqueKey: '', pageSize: 10_000, after: 0, budget: 1_000_000 };
    return this.core.listJobs({ namespace: 'default', ...all }).jobs;
  }

  /** The nominal times of all jobs since `MIDNIGHT`, in the order of their creation. */
  nominal(unitMs: number): number[] {
    return this.jobs().map((job) => (job.nominalWall! - MIDNIGHT) / unitMs);
  }
}
