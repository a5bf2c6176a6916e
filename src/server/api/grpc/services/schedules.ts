import type { JobView as ViewKind } from '../../../../../proto/gen/gearmesh/v1/common.js';
import {
  type CreateScheduleRequest,
  type CreateScheduleResponse,
  type DeleteScheduleRequest,
  type DeleteScheduleResponse,
  type GetScheduleRequest,
  type ListSchedulesRequest,
  type ListSchedulesResponse,
  type Calendar as ProtoCalendar,
  Schedule,
  type ScheduleServiceService,
} from '../../../../../proto/gen/gearmesh/v1/schedule.js';
import { inDoubt } from '../../../../cluster/node/operations/in-doubt.js';
import { GearmeshError } from '../../../../cluster/state/errors.js';
import { skipReason } from '../../../../cluster/state/limits.js';
import type { JobSpec, ScheduleView } from '../../../../cluster/state/types.js';
import { gearmanHandle } from '../../../../shared/base/gearman-handle.js';
import {
  type Calendar,
  type CalendarFields,
  formatCalendar,
  NO_CALENDAR,
  parseCalendar,
} from '../../../../shared/base/time/calendar.js';
import { applySchedules } from '../../common/calls/schedule-sets.js';
import {
  checkPageToken,
  fillPage,
  namespaceOrAll,
  nextPageToken,
  readOptions,
} from '../../common/checks/read-options.js';
import { checkTemplate, throwIfTooLarge } from '../../common/checks/schedule-template.js';
import { checkTiming, toTiming } from '../../common/checks/schedule-timing.js';
import { Checker } from '../../common/checks/validate.js';
import { DISPOSITIONS, toChosenRetry, toTemplate } from '../../common/convert/convert.js';
import { toRevision } from '../../common/convert/revision.js';
import { toDurationIfSet, toTimestamp, toTimestampIfSet } from '../../common/convert/time.js';
import type { Deps } from '../../common/deps.js';
import { SCHEDULES_PAGE_DEFAULT, SCHEDULES_PAGE_MAX } from '../../common/limits.js';
import type { Handlers } from '../transport/add-service.js';
import type { Call } from '../transport/call.js';
import { checkView } from './job-pages.js';
import {
  backfillSchedule,
  previewSchedule,
  setPaused,
  triggerSchedule,
  updateSchedule,
} from './schedule-actions.js';
import { changedFields } from './schedule-changes.js';

export const scheduleHandlers: Handlers<typeof ScheduleServiceService> = {
  createSchedule,
  applySchedules: ({ api }, request, call) => applySchedules(api, request, call),
  getSchedule,
  listSchedules,
  deleteSchedule,
  updateSchedule,
  pauseSchedule: (deps, request, call) => setPaused(deps, request, call, true),
  resumeSchedule: (deps, request, call) => setPaused(deps, request, call, false),
  triggerSchedule,
  backfillSchedule,
  previewSchedule,
};

const FIELD_NAMES: { readonly [field in keyof CalendarFields]: string } = {
  minute: 'minute',
  hour: 'hour',
  dayOfMonth: 'day_of_month',
  month: 'month',
  dayOfWeek: 'day_of_week',
};
const DAYS = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'];
const EVERY_MINUTE: ProtoCalendar = { minute: '', hour: '', dayOfMonth: '', month: '', dayOfWeek: '' };

async function createSchedule(
  deps: Deps,
  request: CreateScheduleRequest,
  call: Call,
): Promise<CreateScheduleResponse> {
  const { api } = deps;
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  if (request.scheduleId !== '') checker.jobId('schedule_id', request.scheduleId);
  const timing = checkTiming(checker, request.timing);
  if (timing !== null && request.calendar !== undefined && request.calendar.minute !== 'timing') {
    checker.add('calendar', 'cannot be combined with timing');
  }
  checker.within('calendar');
  const calendar = timing === null ? checkCalendar(checker, request.calendar ?? EVERY_MINUTE) : NO_CALENDAR;
  checker.within('');
  const job = checkTemplate(checker, deps, request.job);
  checker.throwIfInvalid();
  throwIfTooLarge(deps, job!);
  const id = request.scheduleId === '' ? job!.id : request.scheduleId;
  const spec = {
    job: { ...job!, id },
    calendar: calendar!,
    ...(timing === null ? {} : { timing }),
    ...(request.paused ? { paused: true } : {}),
  };
  const result = await api.change('createSchedule', { namespace, spec }, { signal: call.signal });
  if (result.disposition !== 'created') {
    const read = { consistency: 'eventual', minRevision: result.revision, signal: call.signal } as const;
    const existing = await api.getSchedule(namespace, result.id, read).catch(nullIfNotFound);
    // A repeated creation also succeeds after an update.
    const isComparable = existing !== null && (result.disposition === 'coalesced' || existing.version === 1);
    const fields = isComparable ? changedFields(spec, request.job!, existing) : [];
    if (fields.length > 0) throw differsError(spec.job, result.id, fields);
  }
  return {
    scheduleId: result.id,
    disposition: DISPOSITIONS[result.disposition],
    gearmanHandle: gearmanHandle(api.clusterName, result.seq),
    revision: toRevision(result.revision),
  };
}

/** Returns null for NOT_FOUND: the schedule was deleted in the meantime. Rethrows other errors. */
function nullIfNotFound(error: unknown): null {
  if (error instanceof GearmeshError && error.code === 'NOT_FOUND') return null;
  // The node may have repeated its own proposal, and so have created the schedule.
  throw inDoubt(error);
}

function differsError(job: JobSpec, scheduleId: string, fields: readonly string[]): GearmeshError {
  const [taken, other] =
    job.id === scheduleId ? ['exists', 'id'] : [`has the unique key "${job.uniqueKey}"`, 'unique key'];
  const conflict = `schedule ${scheduleId} of ${job.function} already ${taken}, but differs in ${fields.join(', ')}`;
  return new GearmeshError('ID_REUSED', {
    message: `${conflict}: delete it first, update it, or use another ${other}`,
    metadata: { scheduleId },
  });
}

function checkCalendar(checker: Checker, fields: ProtoCalendar): Calendar | null {
  return parseCalendar({ ...fields, dayOfWeek: dayNumber(fields.dayOfWeek) }, (field, why) => {
    const names = field === 'dayOfWeek' ? ', or mon, tue, wed, thu, fri, sat or sun (0 is Monday)' : '';
    checker.add(FIELD_NAMES[field], `${why}${names}`);
  });
}

/** Converts the name of a day to its number. Returns other texts unchanged. */
function dayNumber(text: string): string {
  const at = DAYS.indexOf(text.trim().toLowerCase());
  return at < 0 ? text : String(at);
}

async function getSchedule(deps: Deps, request: GetScheduleRequest, call: Call): Promise<Schedule> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const id = checker.jobId('schedule_id', request.scheduleId);
  const view = checkView(checker, request.view);
  const read = readOptions(checker, request, call);
  checker.throwIfInvalid();
  return toSchedule(await deps.api.getSchedule(namespace, id, read), view, deps.api.clusterName);
}

async function listSchedules(
  deps: Deps,
  request: ListSchedulesRequest,
  call: Call,
): Promise<ListSchedulesResponse> {
  const checker = new Checker();
  const namespace = namespaceOrAll(checker, request);
  const view = checkView(checker, request.view);
  const read = readOptions(checker, request, call);
  const pageSize =
    checker.count('page_size', request.pageSize, 0, SCHEDULES_PAGE_MAX) || SCHEDULES_PAGE_DEFAULT;
  const set = checker.optionalName('set', request.set) || undefined;
  const query = ['schedules', namespace, ...(set === undefined ? [] : [set])];
  const after = checkPageToken(checker, query, request.pageToken);
  checker.throwIfInvalid();

  const page = await deps.api.listSchedules(
    { namespace, set, pageSize, after, budget: deps.limits.listBudget },
    read,
  );
  const [schedules, next] = fillPage(page.schedules, page.next, deps.limits.pageBytes, Schedule, (schedule) =>
    toSchedule(schedule, view, deps.api.clusterName),
  );
  return { schedules, nextPageToken: nextPageToken(query, next) };
}

async function deleteSchedule(
  deps: Deps,
  request: DeleteScheduleRequest,
  call: Call,
): Promise<DeleteScheduleResponse> {
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const id = checker.jobId('schedule_id', request.scheduleId);
  checker.throwIfInvalid();
  const { revision } = await deps.api.change('deleteSchedule', { namespace, id }, { signal: call.signal });
  return { revision: toRevision(revision) };
}

function toSchedule(schedule: ScheduleView, view: ViewKind, cluster: string): Schedule {
  return {
    id: schedule.id,
    namespace: schedule.namespace,
    calendar: schedule.timing === null ? formatCalendar(schedule.calendar) : undefined,
    timing: schedule.timing === null ? undefined : toTiming(schedule.timing),
    job: toTemplate(schedule, view),
    chosenRetry: toChosenRetry(schedule.retry),
    payloadSize: schedule.payload.length,
    createdAt: toTimestamp(schedule.createdWall),
    nextAt: toTimestampIfSet(schedule.nextWall),
    lastAt: toTimestampIfSet(schedule.lastWall),
    fired: schedule.fired,
    coalesced: schedule.coalesced,
    skipped: schedule.skipped,
    skippedBy: skipReason(schedule.skippedBy),
    gearmanHandle: gearmanHandle(cluster, schedule.seq),
    revision: toRevision(schedule.revision),
    jitterDelay: toDurationIfSet(schedule.jitterDelayMs),
    paused: schedule.paused,
    missed: schedule.missed,
    overlapped: schedule.overlapped,
    lastJobId: schedule.lastJobId,
    backfillPending: schedule.backfillPending,
    version: schedule.version,
    set: schedule.set,
    name: schedule.name,
  };
}
