import {
  ScheduleServiceService,
  type Schedule as WireSchedule,
} from '../../../../proto/gen/gearmesh/v1/schedule.js';
import type { GearmeshError } from '../../../shared/model/errors.js';
import {
  converted,
  fromDisposition,
  fromTimestamp,
  toCount,
  toTimestamp,
} from '../../../shared/model/jobs/convert.js';
import type { JobDefinition, PayloadAnd, WithInput } from '../../../shared/model/jobs/definition.js';
import { rejectRules } from '../../../shared/model/jobs/job-rules.js';
import { templateOf } from '../../../shared/model/jobs/prepare.js';
import {
  CALL_OPTIONS,
  checkOptions,
  type Known,
  READ_OPTIONS,
  rejectUnknown,
  TEMPLATE_OPTIONS,
  VIEWS,
} from '../../../shared/model/known-options.js';
import type { PayloadInput } from '../../../shared/model/payload.js';
import {
  CALENDAR,
  fromSchedule,
  isTiming,
  ownChanges,
  rejectTimingFields,
  toCalendar,
  toDeclared,
  toTiming,
  toUpdate,
} from '../../../shared/model/schedules/schedule-convert.js';
import type {
  AppliedSchedules,
  ApplySchedulesOptions,
  Calendar,
  DeclaredSchedule,
  PreviewOptions,
  ScheduleChanges,
  ScheduleInfo,
  ScheduleOptions,
  ScheduleResult,
  ScheduleRunOptions,
  ScheduleTime,
  Timing,
  TriggerResult,
} from '../../../shared/model/schedules/schedule-types.js';
import type { CallOptions, Change, ReadOptions } from '../../../shared/model/types.js';
import { type Calls, type RetrySafety, unary } from '../connection/calls.js';
import { pages, toRead, toView } from '../connection/reads.js';
import type { Method } from '../connection/stream.js';
import type { JobIdGenerator } from '../submission/ulid.js';

export interface GetScheduleOptions extends ReadOptions {
  /** `full` also returns the payload. Default `basic`. */
  readonly view?: 'basic' | 'full';
}

export interface ListSchedulesOptions extends GetScheduleOptions {
  /** True: schedules of all namespaces. Default: those of the client's namespace. */
  readonly allNamespaces?: boolean;
  /** Name of a set: only its schedules. Default: all schedules. */
  readonly set?: string;
  /** Schedules per request, 1 to 1,000. Default 100. */
  readonly pageSize?: number;
}

const GET_OPTIONS: Known<GetScheduleOptions> = { ...READ_OPTIONS, view: VIEWS };
const APPLY_OPTIONS: Known<ApplySchedulesOptions> = { ...CALL_OPTIONS, dryRun: true, allowEmpty: true };
const CREATE_OPTIONS: Known<ScheduleOptions> = { ...TEMPLATE_OPTIONS, ...CALL_OPTIONS, paused: true };
const RUN_OPTIONS: Known<ScheduleRunOptions> = { ...CALL_OPTIONS, requestId: true };

/** Number of tries of an update that conflicts with other updates. */
const UPDATE_TRIES_MAX = 10;

/**
 * Management of schedules, which submit recurring jobs. Available as `client.schedules`.
 */
export class Schedules {
  readonly #calls: Calls;
  readonly #ids: JobIdGenerator;
  readonly #namespace: string;

  constructor(calls: Calls, ids: JobIdGenerator, namespace: string) {
    this.#calls = calls;
    this.#ids = ids;
    this.#namespace = namespace;
  }

  /**
   * Makes the schedules of a set exactly these: creates, changes and deletes schedules, all or none. Every instance of a program
   * can call it at its start. Schedules outside the set are not affected.
   *
   * @example
   * await client.schedules.apply('shop', [
   *   { name: 'nightly-report', function: 'report', cron: '30 2 * * *', timeZone: 'Europe/Berlin' },
   * ]);
   */
  apply<const Fns extends readonly (string | JobDefinition)[]>(
    set: string,
    schedules: { readonly [Index in keyof Fns]: DeclaredSchedule<Fns[Index]> & WithInput<Fns[Index]> },
    options?: ApplySchedulesOptions,
  ): Promise<AppliedSchedules>;
  async apply(
    set: string,
    schedules: readonly DeclaredSchedule<string | JobDefinition>[],
    options: ApplySchedulesOptions = {},
  ): Promise<AppliedSchedules> {
    const fields = converted(() => {
      if (typeof set !== 'string') throw new TypeError('set: expected the name of the set');
      rejectUnknown('options', options, APPLY_OPTIONS);
      const [dryRun, allowEmpty] = [Boolean(options.dryRun), options.allowEmpty === true];
      return {
        namespace: this.#namespace,
        set,
        schedules: toDeclared(schedules),
        dryRun,
        allowEmpty,
      };
    });
    const declared = await fields.schedules;
    return this.#withId('requestId', undefined, (requestId, retrySafety) => {
      const request = { ...fields, schedules: declared, requestId };
      return unary(this.#calls, ScheduleServiceService.applySchedules, request, options, retrySafety);
    });
  }

  /**
   * Creates a schedule. Resolves once it is on disk on a majority of the nodes.
   *
   * A program that declares its schedules at every start should use `apply`. If a schedule of the function has the same
   * `uniqueKey`, that schedule is returned. Rejects with ID_REUSED if that schedule differs, e.g. in its hour. To
   * change it, pass the id in `metadata.scheduleId` to `update`.
   *
   * @example
   * await client.schedules.create({ cron: '30 2 * * MON-FRI', timeZone: 'Europe/Berlin' }, 'report', {}, { uniqueKey: 'nightly' });
   */
  create<Input = PayloadInput | undefined>(
    times: Timing | Calendar,
    fn: string | JobDefinition<Input>,
    ...rest: PayloadAnd<Input, ScheduleOptions>
  ): Promise<ScheduleResult>;
  async create(
    times: Timing | Calendar,
    fn: string | JobDefinition,
    payload?: unknown,
    options: ScheduleOptions = {},
  ): Promise<ScheduleResult> {
    const { id, paused = false, ...rest } = options;
    converted(() => rejectRules(options));
    const timing = isTiming(times) ? converted(() => toTiming(times)) : undefined;
    if (timing !== undefined) converted(() => rejectTimingFields(options));
    checkOptions(options, CREATE_OPTIONS);
    if (!isTiming(times)) checkOptions(times, CALENDAR, 'calendar');
    const calendar = isTiming(times) ? undefined : toCalendar(times);
    const job = await templateOf(fn, payload, rest, 'schedule');
    const made = await this.#withId('scheduleId', id, (scheduleId, retrySafety) => {
      const request = { namespace: this.#namespace, scheduleId, calendar, timing, job, paused };
      return unary(this.#calls, ScheduleServiceService.createSchedule, request, options, retrySafety);
    });
    return { ...made, disposition: fromDisposition(made.disposition) as ScheduleResult['disposition'] };
  }

  /**
   * Changes the given properties of a schedule and keeps all others, also if another caller changes those at the same time. Jobs
   * that exist are not affected. `timeoutMs` applies to each of the calls that read and write the schedule.
   *
   * @example
   * await client.schedules.update(scheduleId, { timing: { cron: '0 3 * * MON-FRI' } });
   */
  async update(scheduleId: string, changes: ScheduleChanges, options: CallOptions = {}): Promise<Change> {
    checkOptions(options, CALL_OPTIONS);
    const own = converted(() => ownChanges(changes));
    const read = (): Promise<WireSchedule> => this.#read(scheduleId, { ...options, view: 'full' });
    let schedule = await read();
    for (let tries = 1; ; tries++) {
      const expectedVersion = schedule.version;
      const update = converted(() => toUpdate(schedule, own));
      try {
        return await this.#change(
          ScheduleServiceService.updateSchedule,
          { scheduleId, expectedVersion, ...update },
          options,
        );
      } catch (error) {
        if ((error as GearmeshError).reason !== 'WRONG_STATE' || tries === UPDATE_TRIES_MAX) throw error;
        schedule = await read();
        if (schedule.version === expectedVersion) throw error;
      }
    }
  }

  /** Stops the submissions of a schedule, and ends its backfills. Jobs that exist are not affected. */
  async pause(scheduleId: string, options: CallOptions = {}): Promise<Change> {
    checkOptions(options, CALL_OPTIONS);
    return this.#change(ScheduleServiceService.pauseSchedule, { scheduleId }, options);
  }

  /** Continues a paused schedule with its next time. Times during the pause get no job; `backfill` can create those. */
  async resume(scheduleId: string, options: CallOptions = {}): Promise<Change> {
    checkOptions(options, CALL_OPTIONS);
    return this.#change(ScheduleServiceService.resumeSchedule, { scheduleId }, options);
  }

  /**
   * Submits one job now, even if the schedule is paused. With `overlap: 'skip'`, rejects with WRONG_STATE while a job of the
   * schedule has not ended.
   */
  async trigger(scheduleId: string, options: ScheduleRunOptions = {}): Promise<TriggerResult> {
    checkOptions(options, RUN_OPTIONS);
    const made = await this.#change(ScheduleServiceService.triggerSchedule, { scheduleId }, options);
    return { ...made, disposition: fromDisposition(made.disposition) };
  }

  /**
   * Submits one job for each time of a past period, oldest first, even if the time already had a job. Both bounds are inclusive;
   * the default of `to` is now. Resolves with the number of times, at most 100,000. The jobs are created in the background.
   */
  async backfill(
    scheduleId: string,
    period: { readonly from: Date; readonly to?: Date },
    options: ScheduleRunOptions = {},
  ): Promise<Change & { readonly count: number }> {
    checkOptions(period, { from: true, to: true }, 'period');
    checkOptions(options, RUN_OPTIONS);
    const bounds = converted(() => ({
      startAt: toTimestamp('from', period.from),
      endAt: toTimestamp('to', period.to),
    }));
    return this.#change(ScheduleServiceService.backfillSchedule, { scheduleId, ...bounds }, options);
  }

  /** Returns the next times of a timing, or of the schedule with the given id. Changes nothing. */
  async preview(of: Timing | string, options: PreviewOptions = {}): Promise<ScheduleTime[]> {
    checkOptions(options, { ...CALL_OPTIONS, after: true, count: true });
    const request = converted(() => ({
      namespace: this.#namespace,
      scheduleId: typeof of === 'string' ? of : '',
      timing: typeof of === 'string' ? undefined : toTiming(of),
      after: toTimestamp('after', options.after),
      count: toCount('count', options.count) ?? 0,
    }));
    const { times } = await unary(
      this.#calls,
      ScheduleServiceService.previewSchedule,
      request,
      options,
      'read',
    );
    return times.map(({ nominalAt, localTime }) => ({ nominalAt: fromTimestamp(nominalAt)!, localTime }));
  }

  /** Iterates over schedules, oldest first. Pages are fetched on demand; `timeoutMs` applies to each page. */
  async *list(options: ListSchedulesOptions = {}): AsyncGenerator<ScheduleInfo, void, undefined> {
    checkOptions(options, {
      ...GET_OPTIONS,
      allNamespaces: true,
      set: 'condition',
      pageSize: true,
    });
    const request = {
      namespace: options.allNamespaces ? '' : this.#namespace,
      allNamespaces: options.allNamespaces ?? false,
      set: options.set ?? '',
      view: toView(options),
      ...toRead(options),
      pageSize: options.pageSize ?? 0,
    };
    const read = (pageToken: string) =>
      unary(this.#calls, ScheduleServiceService.listSchedules, { ...request, pageToken }, options, 'read');
    for await (const page of pages(read)) yield* page.schedules.map(fromSchedule);
  }

  /** Returns a schedule. Rejects with NOT_FOUND. */
  async get(scheduleId: string, options: GetScheduleOptions = {}): Promise<ScheduleInfo> {
    checkOptions(options, GET_OPTIONS);
    return fromSchedule(await this.#read(scheduleId, options));
  }

  /** Deletes a schedule. Jobs that it has submitted are not affected. Rejects with NOT_FOUND. */
  async delete(scheduleId: string, options: CallOptions = {}): Promise<Change> {
    checkOptions(options, CALL_OPTIONS);
    const request = { namespace: this.#namespace, scheduleId };
    return unary(this.#calls, ScheduleServiceService.deleteSchedule, request, options, 'consuming');
  }

  #read(scheduleId: string, options: GetScheduleOptions): Promise<WireSchedule> {
    const request = { namespace: this.#namespace, scheduleId, view: toView(options), ...toRead(options) };
    return unary(this.#calls, ScheduleServiceService.getSchedule, request, options, 'read');
  }

  #change<Q, R>(
    method: Method<Q, R>,
    fields: Omit<Q, 'namespace' | 'requestId'>,
    options: ScheduleRunOptions,
  ): Promise<R> {
    return this.#withId('requestId', options.requestId, (requestId, retrySafety) => {
      const request = { ...fields, namespace: this.#namespace, requestId } as Q;
      return unary(this.#calls, method, request, options, retrySafety);
    });
  }

  /** Sends a request with the given id or a new one. The id makes retries safe. */
  async #withId<R>(
    name: 'scheduleId' | 'requestId',
    given: string | undefined,
    send: (id: string, retrySafety: RetrySafety) => Promise<R>,
  ): Promise<R> {
    const id = given ?? this.#ids.next();
    try {
      return await send(id, 'repeatable');
    } catch (thrown) {
      const error = thrown as GearmeshError;
      const isWrongClock = error.reason === 'ID_IN_FUTURE' || error.reason === 'ID_TOO_OLD';
      if (given !== undefined || !isWrongClock) throw error.withId(name, id);
      // The local clock is wrong. The server does not know the rejected id, otherwise it would have repeated its earlier
      // answer. So the server can safely choose another id.
      return send('', 'once');
    }
  }
}
