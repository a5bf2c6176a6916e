/** `schedule.proto` describes the effects and errors of these operations. */
import { formatCalendar } from '../../../shared/base/time/calendar.js';
import { type Timing, timingText } from '../../../shared/base/time/cron-timing.js';
import type { Command, FieldsOf } from '../../state/commands/declare.js';
import { scheduleAct } from '../../state/commands/schedule-act.js';
import { scheduleDelete } from '../../state/commands/schedule-delete.js';
import { creationOf, scheduleSet, updateOf } from '../../state/commands/schedule-set.js';
import { scheduleWithin } from '../../state/commands/schedule-within.js';
import { jobId } from '../../state/inspect/by-id.js';
import type { Core } from '../../state/interface.js';
import { idText, requestedIdAt } from '../../state/schedules/ids.js';
import { DISPOSITIONS, type ScheduleRequest } from '../../state/schedules/types.js';
import type { Reach, ScheduleSpec } from '../../state/types.js';
import type { Withdrawal } from '../contract/access.js';
import type { ScheduleResult, ScheduleUpdate, TriggerResult } from '../contract/schedules.js';
import type { AuditTarget, ById, Operation, Plan, Row } from './operation.js';
import { scheduleError } from './schedule-errors.js';
import { APPLY_ACTION, applySchedules, schedulesOfTarget } from './schedule-sets.js';

/** Actions in the audit log. `schedulesCreatedBy` reads the id at the start of the target. */
const CREATE = 'schedule.create';
const UPDATE = 'schedule.update';

/** Both bounds are inclusive; `endWall` 0: now. */
type Period = { readonly startWall: number; readonly endWall: number };

/** `reach`: the functions whose schedules the caller may change. Absent: all. */
type Within<Request> = Request & { readonly reach?: Reach };

/** The audit record and the errors of an operation on a schedule name its id. */
function onSchedule<Request extends ById, Result>(
  row: Row<Request, Result>,
): Operation<Within<Request>, Result> {
  return {
    ...row,
    subject: ({ namespace, id }) => ({ kind: 'schedule', namespace, id }),
    plan(request, node) {
      const { namespace, id } = request;
      const plan = row.plan(request, node);
      return { ...plan, target: { id, namespace, ...plan.target }, explain: scheduleError(id) };
    },
  };
}

const createSchedule: Operation<{ readonly namespace: string; readonly spec: ScheduleSpec }, ScheduleResult> =
  {
    permission: 'submit',
    subject: ({ namespace, spec }) => ({ kind: 'function', namespace, fn: spec.job.function }),
    action: CREATE,
    repeatable: 'same answer',
    plan({ namespace, spec }) {
      const { job, timing = null } = spec;
      const times =
        timing === null
          ? { calendar: Object.values(formatCalendar(spec.calendar)).join(' ') }
          : describe(timing);
      return {
        command: creationOf(namespace, spec),
        target: { id: job.id, namespace, function: job.function, ...times },
        needsDiskSpace: true,
        timings: timing === null ? [] : [timing],
        // If the schedule no longer exists, the id from the request is used.
        result: ({ seq, value }, core) => ({
          id: core.schedule(seq)?.id ?? job.id,
          seq,
          disposition: DISPOSITIONS[value]!,
        }),
        explain: scheduleError(job.id),
      };
    },
  };

export const SCHEDULE_OPERATIONS = {
  createSchedule,
  applySchedules,
  updateSchedule: onSchedule({
    // An update determines the content of jobs, as a creation does.
    permission: 'submit',
    action: UPDATE,
    repeatable: 'same answer',
    plan: ({ timing, job, expectedVersion, ...request }: ScheduleRequest & ScheduleUpdate) => ({
      command: commandOf(request, {
        kind: 'update',
        request: updateOf(request, { timing, job, expectedVersion }),
      }),
      target: { ...(timing === null ? {} : describe(timing)), job: job === null ? 'kept' : 'replaced' },
      needsDiskSpace: job !== null,
      timings: timing === null ? [] : [timing],
    }),
  }),
  pauseSchedule: onSchedule({
    permission: 'runSchedules',
    action: 'schedule.pause',
    repeatable: 'same answer',
    plan: (request: ScheduleRequest) => act({ kind: 'pause', ...request }),
  }),
  resumeSchedule: onSchedule({
    permission: 'runSchedules',
    action: 'schedule.resume',
    repeatable: 'same answer',
    plan: (request: ScheduleRequest) => act({ kind: 'resume', ...request }),
  }),
  triggerSchedule: onSchedule({
    permission: 'runSchedules',
    action: 'schedule.trigger',
    repeatable: 'same answer',
    plan(request: ScheduleRequest, { core }): Plan<TriggerResult> {
      const { command } = act({ kind: 'trigger', ...request });
      // Apply copies the payload, so it counts towards the limit of pending proposals as in a submission.
      const copied = core.findSchedule(request.namespace, request.id)?.payload.length ?? 0;
      return {
        command: { ...command, bytes: command.bytes + copied },
        needsDiskSpace: true,
        result: ({ seq, value, epoch }, now) => ({
          jobId:
            (now.job(seq) ?? now.endedJob(seq))?.id ?? idText(requestedIdAt(jobId(request.requestId), value)),
          disposition: DISPOSITIONS[epoch]!,
        }),
      };
    },
  }),
  /** `value`: number of times in the period. */
  backfillSchedule: onSchedule({
    permission: 'runSchedules',
    action: 'schedule.backfill',
    repeatable: 'same answer',
    plan: (request: ScheduleRequest & Period) => ({
      ...act({ kind: 'backfill', ...request }),
      target: {
        start: new Date(request.startWall).toISOString(),
        end: request.endWall === 0 ? 'now' : new Date(request.endWall).toISOString(),
      },
      needsDiskSpace: true,
    }),
  }),
  deleteSchedule: onSchedule({
    permission: 'cancel',
    action: 'schedule.delete',
    repeatable: false,
    plan: (request: ById) => ({ command: commandOf(request, { kind: 'delete', request }) }),
  }),
};

function act(request: FieldsOf<typeof scheduleAct>): Plan<unknown> {
  return { command: commandOf(request, { kind: 'act', request }) };
}

function commandOf({ reach }: Within<ById>, change: FieldsOf<typeof scheduleWithin>['change']): Command {
  if (reach) return scheduleWithin({ reach, change });
  if (change.kind === 'act') return scheduleAct(change.request);
  return change.kind === 'update'
    ? scheduleSet({ ...change.request, kind: 'update' })
    : scheduleDelete(change.request);
}

function describe(timing: Timing): AuditTarget {
  return { cron: timingText(timing), zone: timing.timeZone };
}

/** The existing schedules that this principal created or updated, or whose set it changed, according to the stored audit records. */
export function schedulesCreatedBy(core: Core, principal: string): Withdrawal['schedules'] {
  const ids = core.access.audit
    .list(0, Number.POSITIVE_INFINITY)
    .filter(
      ({ action, outcome, principal: caller }) =>
        [CREATE, UPDATE, APPLY_ACTION].includes(action) && outcome === 'OK' && caller === principal,
    )
    .flatMap(({ action, target }) =>
      action === APPLY_ACTION
        ? schedulesOfTarget(core, target).map(({ id }) => id)
        : [target.slice('id='.length, target.indexOf(' '))],
    );
  return [...new Set(ids)].flatMap((id) => {
    const scope = core.scopeOfSchedule(id);
    return scope === null ? [] : [{ ...scope, id }];
  });
}
