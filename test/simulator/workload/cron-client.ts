import { isDeepStrictEqual } from 'node:util';
import type { CallOptions, NodeApi } from '../../../src/cluster/node/index.js';
import type { ScheduleRequest } from '../../../src/cluster/state/schedules/types.js';
import type { JobSpec, ScheduleView } from '../../../src/cluster/state/types.js';
import { NO_CALENDAR } from '../../../src/shared/base/time/calendar.js';
import type { Timing } from '../../../src/shared/base/time/cron-timing.js';
import type { JobRequest } from '../../checker/journal/schedule-events.js';
import type { ScheduleScribe } from '../journal/schedule-scribe.js';
import type { SeededRandom } from '../random.js';
import { EPOCH_WALL_MS } from '../world.js';
import { ignoreReply, type WorkloadContext } from './context.js';
import { drawKey } from './keys.js';
import { NAMESPACE, SpecSource } from './specs.js';
import { drawTiming } from './timings.js';

const SCHEDULES = 5;
/** Longest time between two actions, in milliseconds. */
const ACTION_MS = 2_500;
const BACKFILL_MS = 9_000;
/** Distance between the periods of two backfills, in milliseconds. */
const BACKFILL_STEP_MS = 67_000;
/** Number of reads that wait for the end of a backfill. */
const BACKFILL_READS = 4;

/** A schedule as the acknowledged requests have left it. */
interface OwnSchedule {
  readonly id: string;
  timing: Timing;
  paused: boolean;
  version: number;
}

/**
 * Creates, updates, pauses, triggers, backfills and deletes schedules with timings. It repeats each request with the same id until
 * it has a reply. Late copies of a request must therefore have no effect.
 */
export class CronClient {
  readonly requests: JobRequest[] = [];
  /** True once all schedules are deleted. */
  isDone = false;
  readonly #context: WorkloadContext;
  readonly #scribe: ScheduleScribe;
  readonly #random: SeededRandom;
  readonly #specs: SpecSource;
  #schedules: OwnSchedule[] = [];

  constructor(context: WorkloadContext, scribe: ScheduleScribe) {
    this.#context = context;
    this.#scribe = scribe;
    scribe.onReplaced = (job) =>
      context.record({
        type: 'cancel',
        by: 'scheduler',
        node: '',
        begin: context.world.now,
        end: null,
        fate: 'unknown',
        error: '',
        job,
      });
    this.#random = context.random.fork();
    this.#specs = new SpecSource(context, this.#random, 'cron');
  }

  async run(): Promise<void> {
    const context = this.#context;
    while (context.phase === 'active') {
      if (this.#schedules.length === SCHEDULES) await this.#act(this.#random.pick(this.#schedules));
      else if (!context.isOutage) await this.#create();
      await context.world.sleep(
        this.#random.between(1, this.#schedules.length === SCHEDULES ? ACTION_MS : 200),
      );
    }
    for (const schedule of this.#schedules) await this.#delete(schedule);
    this.isDone = true;
  }

  async #act(schedule: OwnSchedule): Promise<void> {
    const request = { namespace: NAMESPACE, id: schedule.id, requestId: this.#specs.id() };
    const action = this.#random.below(9);
    if (action === 0) return this.#delete(schedule);
    if (schedule.timing.overlap === 'replace') await this.#triggerRepeatedly(request);
    if (action <= 2) await this.#trigger(request);
    else if (action <= 4) await this.#backfill(schedule, request);
    else if (action <= (schedule.paused ? 5 : 7)) await this.#update(schedule, request);
    else {
      const paused = !schedule.paused;
      await this.#call((node, call) =>
        node.change(paused ? 'pauseSchedule' : 'resumeSchedule', request, call),
      );
      schedule.paused = paused;
    }
    await this.#read(schedule);
  }

  async #create(): Promise<void> {
    const job = this.#template();
    const timing = this.#timing();
    const paused = this.#random.chance(100);
    this.#scribe.follow(job.id);
    const spec = { job, calendar: NO_CALENDAR, timing: { ...timing, endWall: 0 }, paused };
    await this.#call((node, call) => node.change('createSchedule', { namespace: NAMESPACE, spec }, call));
    this.#schedules.push({ id: job.id, timing: spec.timing, paused, version: 1 });
  }

  async #update(schedule: OwnSchedule, request: ScheduleRequest): Promise<void> {
    const random = this.#random;
    const timing = random.chance(800) ? this.#timing() : null;
    const job = timing === null || random.chance(300) ? this.#template() : null;
    const update = { timing, job, expectedVersion: random.pick([0, schedule.version]) };
    // A timing is refused if its end has passed in the meantime.
    const result = await this.#call(
      (node, call) => node.change('updateSchedule', { ...request, ...update }, call),
      ['INVALID_FIELD'],
    );
    if (result === null) return this.#delete(schedule);
    schedule.timing = timing ?? schedule.timing;
    schedule.version += 1;
  }

  async #trigger(request: ScheduleRequest): Promise<void> {
    const result = await this.#call(
      (node, call) => node.change('triggerSchedule', request, call),
      ['WRONG_STATE', 'LIMIT_REACHED'],
    );
    this.requests.push({ type: 'trigger', schedule: request.id, job: result?.jobId ?? null });
  }

  /** Jobs are short, so a regular time rarely finds one running. */
  async #triggerRepeatedly(request: ScheduleRequest): Promise<void> {
    for (let left = 4; left > 0; left--) {
      await this.#trigger({ ...request, requestId: this.#specs.id() });
      await this.#context.world.sleep(this.#random.between(0, this.#context.workMs));
    }
  }

  async #backfill(schedule: OwnSchedule, request: ScheduleRequest): Promise<void> {
    const startWall = EPOCH_WALL_MS - (this.requests.length + 1) * BACKFILL_STEP_MS;
    const endWall = startWall + BACKFILL_MS;
    const result = await this.#call(
      (node, call) => node.change('backfillSchedule', { ...request, startWall, endWall }, call),
      ['WRONG_STATE', 'LIMIT_REACHED', 'INVALID_FIELD'],
    );
    let count: number | null = null;
    for (let i = 0; i < BACKFILL_READS && result !== null && count === null; i++) {
      await this.#context.world.sleep(i * 200);
      if ((await this.#read(schedule))?.backfillPending === 0) count = result.value;
    }
    this.requests.push({ type: 'backfill', schedule: request.id, startWall, endWall, count });
  }

  async #delete(schedule: OwnSchedule): Promise<void> {
    await this.#call(
      (node, call) => node.change('deleteSchedule', { namespace: NAMESPACE, id: schedule.id }, call),
      ['NOT_FOUND'],
    );
    this.#schedules = this.#schedules.filter((one) => one !== schedule);
  }

  /** Reads a schedule and compares it with the acknowledged requests. Returns null if it is deleted or the run has ended. */
  async #read(schedule: OwnSchedule): Promise<ScheduleView | null> {
    if (!this.#schedules.includes(schedule)) return null;
    const view = await this.#call((node, call) =>
      node.getSchedule(NAMESPACE, schedule.id, { consistency: 'linearizable', minRevision: 0, ...call }),
    );
    if (view === null) return null;
    const { id, timing, paused, version } = view;
    // The cluster changes the parsed expression if its minute field begins with `*`. The journal checks the times that result from it.
    const seen = { id, timing: { ...timing, cron: schedule.timing.cron }, paused, version };
    if (!isDeepStrictEqual(seen, schedule) || view.jitterDelayMs > schedule.timing.jitterMs) {
      this.#context.violations.push(
        `a schedule was set to ${JSON.stringify(schedule)}, but is ${JSON.stringify(seen)} with a delay of ${view.jitterDelayMs} ms`,
      );
    }
    return view;
  }

  #timing(): Timing {
    return drawTiming(this.#random, this.#context.wall);
  }

  #template(): JobSpec {
    return { ...this.#specs.template(), key: drawKey(this.#random, this.#context.world.now) };
  }

  /** Repeats a call until it succeeds, sometimes once more. Returns null after one of the errors `final` or the end of the run. */
  async #call<T>(
    work: (node: NodeApi, call: CallOptions) => Promise<T>,
    final: readonly string[] = [],
  ): Promise<T | null> {
    const context = this.#context;
    while (context.phase !== 'ended') {
      const reply = await context.callAnyNode('scheduler', this.#random, work, ignoreReply);
      if (reply?.fate === 'done' && this.#random.chance(850)) return reply.value;
      if (reply !== null && final.includes(reply.error)) return null;
      await context.world.sleep(this.#random.between(5, 200));
    }
    return null;
  }
}
