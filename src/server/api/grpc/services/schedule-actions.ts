/** The calls that change or preview an existing schedule. */
import type {
  BackfillScheduleRequest,
  BackfillScheduleResponse,
  PauseScheduleRequest,
  PauseScheduleResponse,
  PreviewScheduleRequest,
  PreviewScheduleResponse,
  TriggerScheduleRequest,
  TriggerScheduleResponse,
  UpdateScheduleRequest,
  UpdateScheduleResponse,
} from '../../../../../proto/gen/gearmesh/v1/schedule.js';
import type { Timestamp } from '../../../../../proto/gen/google/protobuf/timestamp.js';
import type { ScheduleRequest } from '../../../../cluster/node/contract/schedules.js';
import { SPAN_MS_MAX, timingOfCalendar } from '../../../../shared/base/time/cron-timing.js';
import { checkTemplate, throwIfTooLarge } from '../../common/checks/schedule-template.js';
import { checkTiming } from '../../common/checks/schedule-timing.js';
import { Checker } from '../../common/checks/validate.js';
import { DISPOSITIONS } from '../../common/convert/convert.js';
import { toRevision } from '../../common/convert/revision.js';
import { toTimestamp } from '../../common/convert/time.js';
import type { Deps } from '../../common/deps.js';
import type { Call } from '../transport/call.js';

const PREVIEW_DEFAULT = 10;
const PREVIEW_MAX = 1_000;

/** Checks the fields that all changes have. Then throws the violations of the whole request. */
function checkRequest(
  { api }: Deps,
  request: PauseScheduleRequest,
  checker = new Checker(),
): ScheduleRequest {
  const namespace = checker.namespace('namespace', request.namespace);
  const id = checker.jobId('schedule_id', request.scheduleId);
  const requestId = checker.jobId('request_id', request.requestId || api.newJobId());
  checker.throwIfInvalid();
  return { namespace, id, requestId };
}

/** The offsets of time zones reach only a limited time into the past. */
function checkRecent(checker: Checker, { api }: Deps, field: string, value: Timestamp | undefined): number {
  const wall = checker.timestamp(field, value);
  if (wall !== 0 && wall < api.wallMs() - SPAN_MS_MAX) checker.add(field, 'is more than 3650 days ago');
  return wall;
}

export async function updateSchedule(
  deps: Deps,
  request: UpdateScheduleRequest,
  { signal }: Call,
): Promise<UpdateScheduleResponse> {
  const checker = new Checker();
  const timing = checkTiming(checker, request.timing);
  const job = request.job === undefined ? null : checkTemplate(checker, deps, request.job);
  if (timing === null && request.job === undefined) checker.add('timing', 'is required, unless job is set');
  const expectedVersion = checker.count(
    'expected_version',
    request.expectedVersion,
    0,
    Number.MAX_SAFE_INTEGER,
  );
  const target = checkRequest(deps, request, checker);
  if (job !== null) throwIfTooLarge(deps, job);
  const { revision } = await deps.api.change(
    'updateSchedule',
    { ...target, timing, job, expectedVersion },
    { signal },
  );
  return { revision: toRevision(revision) };
}

export async function setPaused(
  deps: Deps,
  request: PauseScheduleRequest,
  { signal }: Call,
  paused: boolean,
): Promise<PauseScheduleResponse> {
  const target = checkRequest(deps, request);
  const { revision } = await deps.api.change(paused ? 'pauseSchedule' : 'resumeSchedule', target, { signal });
  return { revision: toRevision(revision) };
}

export async function triggerSchedule(
  deps: Deps,
  request: TriggerScheduleRequest,
  { signal }: Call,
): Promise<TriggerScheduleResponse> {
  const target = checkRequest(deps, request);
  const { jobId, disposition, revision } = await deps.api.change('triggerSchedule', target, { signal });
  return { jobId, disposition: DISPOSITIONS[disposition], revision: toRevision(revision) };
}

export async function backfillSchedule(
  deps: Deps,
  request: BackfillScheduleRequest,
  { signal }: Call,
): Promise<BackfillScheduleResponse> {
  const checker = new Checker();
  const startWall = checkRecent(checker, deps, 'start_at', request.startAt);
  const endWall = checker.timestamp('end_at', request.endAt);
  if (request.startAt === undefined) checker.add('start_at', 'is required');
  if (startWall > deps.api.wallMs()) checker.add('start_at', 'must be in the past');
  if (endWall !== 0 && endWall < startWall) checker.add('end_at', 'is before start_at');
  const target = checkRequest(deps, request, checker);
  const { value, revision } = await deps.api.change(
    'backfillSchedule',
    { ...target, startWall, endWall },
    { signal },
  );
  return { count: value, revision: toRevision(revision) };
}

export async function previewSchedule(
  deps: Deps,
  request: PreviewScheduleRequest,
  { signal }: Call,
): Promise<PreviewScheduleResponse> {
  const { api } = deps;
  const checker = new Checker();
  const namespace = checker.namespace('namespace', request.namespace);
  const afterWall = checkRecent(checker, deps, 'after', request.after) || api.wallMs();
  const count = checker.count('count', request.count, 0, PREVIEW_MAX) || PREVIEW_DEFAULT;
  let timing = checkTiming(checker, request.timing);
  let anchorWall = afterWall;
  if (request.scheduleId !== '') checker.jobId('schedule_id', request.scheduleId);
  if ((timing === null) === (request.scheduleId === ''))
    checker.add('timing', 'exactly one of timing and schedule_id is required');
  checker.throwIfInvalid();
  if (timing === null) {
    const schedule = await api.getSchedule(namespace, request.scheduleId, {
      consistency: 'linearizable',
      minRevision: 0,
      signal,
    });
    timing = schedule.timing ?? timingOfCalendar(schedule.calendar);
    anchorWall = schedule.anchorWall;
  }
  const { times, zoneDataVersion } = await api.previewSchedule(
    { timing, isStored: request.scheduleId !== '', anchorWall, afterWall, count },
    { signal },
  );
  return {
    times: times.map(({ wall, offsetMs }) => ({
      nominalAt: toTimestamp(wall),
      localTime: localTime(wall, offsetMs),
    })),
    zoneDataVersion,
  };
}

function localTime(wall: number, offsetMs: number): string {
  const offset = (offsetMs < 0 ? '-' : '+') + new Date(Math.abs(offsetMs)).toISOString().slice(11, 16);
  return new Date(wall + offsetMs).toISOString().replace(/(\.000)?Z$/, offset);
}
