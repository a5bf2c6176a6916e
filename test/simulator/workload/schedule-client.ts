import type { ScheduleSpec } from '../../../src/cluster/state/types.js';
import { type Calendar, parseCalendar } from '../../../src/shared/base/time/calendar.js';
import { ulidTimeMs } from '../../../src/shared/common/ulid.js';
import type { SeededRandom } from '../random.js';
import { EPOCH_WALL_MS } from '../world.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import { NAMESPACE, SpecSource, TIME_LENGTH } from './specs.js';

const MINUTE_MS = 60_000;
const SCHEDULES_MAX = 6;
/**
 * Tolerance in milliseconds: a minute that begins this close to the creation or deletion of a schedule may or may
 * not create a job.
 */
const TOLERANCE_MS = 5_000;
const READ = { consistency: 'linearizable', minRevision: 0 } as const;
const EVERY_MINUTE: Calendar = parseCalendar(
  { minute: '*', hour: '*', dayOfMonth: '*', month: '*', dayOfWeek: '*' },
  () => {},
)!;

interface CreatedSchedule {
  readonly id: string;
  /** Virtual time since which the schedule certainly exists; infinity before its creation is confirmed. */
  since: number;
  /** Virtual time at which the deletion of the schedule was first requested; infinity before that. */
  until: number;
}

/** Creates and deletes schedules, and deletes all of them at the end. */
export class ScheduleClient {
  readonly #context: WorkloadContext;
  readonly #random: SeededRandom;
  readonly #specs: SpecSource;
  /** The created schedules. The key is the id without its time prefix. A schedule and its jobs have the same key. */
  readonly #schedules = new Map<string, CreatedSchedule>();
  /** True once all schedules are deleted. */
  isDone = false;

  constructor(context: WorkloadContext) {
    this.#context = context;
    this.#random = context.random.fork();
    this.#specs = new SpecSource(context, this.#random, 'schedule');
  }

  async run(): Promise<void> {
    const { world } = this.#context;
    while (this.#context.phase === 'active') {
      const open = [...this.#schedules.values()].filter(({ until }) => until === Infinity);
      if (open.length < SCHEDULES_MAX) await this.#create();
      else await this.#delete(open[0]!);
      await world.sleep(this.#random.between(500, 6_000));
    }
    // After an outage, each remaining schedule creates the job of the last minute that it missed. Wait for these jobs.
    while (this.#context.phase !== 'ended' && !this.#context.cluster.allReady()) await world.sleep(100);
    await world.sleep(2 * TOLERANCE_MS);
    for (const schedule of this.#schedules.values())
      if (schedule.until === Infinity) await this.#delete(schedule);
    this.isDone = true;
  }

  /** Returns the schedule and the minute for which a job was created, as `id/minute`; '' if no schedule created it. */
  createdBy(job: string): string {
    const schedule = this.#schedules.get(job.slice(TIME_LENGTH));
    return schedule === undefined ? '' : `${schedule.id}/${minuteOf(job)}`;
  }

  /**
   * Checks one minute for each schedule: the last minute that began while the schedule existed. Returns a violation for each
   * schedule that did not fire in that minute. Skips schedules whose creation was not confirmed or whose deletion was not
   * requested. `jobs`: ids of all jobs that a client, a worker or a node knows.
   */
  findMissed(jobs: Iterable<string>): string[] {
    const fired = new Map<string, Set<number>>();
    for (const job of jobs) {
      const tail = job.slice(TIME_LENGTH);
      if (!this.#schedules.has(tail)) continue;
      const minutes = fired.get(tail) ?? new Set();
      fired.set(tail, minutes.add(minuteOf(job)));
    }
    const violations: string[] = [];
    for (const [tail, { id, since, until }] of this.#schedules) {
      if (since === Infinity || until === Infinity) continue;
      const last = Math.floor((EPOCH_WALL_MS + until - TOLERANCE_MS) / MINUTE_MS);
      if (last * MINUTE_MS < EPOCH_WALL_MS + since + TOLERANCE_MS) continue;
      if (!fired.get(tail)?.has(last))
        violations.push(`schedule ${id} did not create a job for minute ${last}`);
    }
    return violations;
  }

  async #create(): Promise<void> {
    const context = this.#context;
    const { world } = context;
    const job = this.#specs.template();
    const { id } = job;
    const schedule: CreatedSchedule = { id, since: Infinity, until: Infinity };
    this.#schedules.set(id.slice(TIME_LENGTH), schedule);
    const spec: ScheduleSpec = { job, calendar: EVERY_MINUTE };
    while (context.phase !== 'ended') {
      const target = context.pickNode(this.#random);
      if (target !== null) {
        const reply = await context.call(
          'scheduler',
          target,
          (node, call) => node.change('createSchedule', { namespace: NAMESPACE, spec }, call),
          ({ end, fate }) => {
            if (fate === 'done') schedule.since = end!;
          },
        );
        if (reply.fate === 'done') return;
      }
      await world.sleep(this.#random.between(5, 200));
    }
  }

  async #delete(schedule: CreatedSchedule): Promise<void> {
    const context = this.#context;
    schedule.until = context.world.now;
    while (context.phase !== 'ended') {
      const target = context.pickNode(this.#random);
      if (target !== null) {
        const work = context.call(
          'scheduler',
          target,
          (node, call) => node.change('deleteSchedule', { namespace: NAMESPACE, id: schedule.id }, call),
          ignoreReply,
        );
        const { fate, error } = await work;
        if (fate === 'done' || error === 'NOT_FOUND') break;
      }
      await context.world.sleep(this.#random.between(5, 200));
    }
    const target = context.pickNode(this.#random);
    if (target === null || context.phase === 'ended') return;
    await context.call(
      'scheduler',
      target,
      (node, call) => node.getSchedule(NAMESPACE, schedule.id, { ...READ, ...call }),
      ({ fate }) => {
        if (fate === 'done')
          context.violations.push(`${target.name} still returns schedule ${schedule.id} after its deletion`);
      },
    );
  }
}

/** Returns the minute for which a schedule created a job. The time in the job's id encodes it. */
function minuteOf(job: string): number {
  return Math.floor(ulidTimeMs(job) / MINUTE_MS);
}
