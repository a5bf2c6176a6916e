import type { Timing } from '../../../shared/base/time/cron-timing.js';
import { scheduleApply } from '../../state/commands/schedule-apply.js';
import { GearmeshError } from '../../state/errors.js';
import type { Core } from '../../state/interface.js';
import type { SetReport } from '../../state/schedules/sets.js';
import { PROBLEM } from '../../state/schedules/types.js';
import type { CommandResult, JobSpec, ScheduleView } from '../../state/types.js';
import type { Operation } from './operation.js';
import { scheduleError } from './schedule-errors.js';

/** Maximum number of schedules in a set, and their maximum size in the log, bytes. */
export const SET_SCHEDULES_MAX = 1_000;
const SET_BYTES_MAX = 512 * 1024;

export interface DeclaredSchedule {
  readonly name: string;
  readonly timing: Timing;
  readonly paused: boolean;
  /** Its id becomes that of a new schedule. */
  readonly job: JobSpec;
}

export interface SetRequest {
  readonly namespace: string;
  readonly set: string;
  readonly schedules: readonly DeclaredSchedule[];
  /** A ULID. A repeated request has no further effect. */
  readonly requestId: string;
  readonly dryRun: boolean;
  /** The functions, besides the declared ones, whose schedules may be changed and removed. Absent: all. */
  readonly permitted?: readonly string[];
}

/** The set has a schedule of a function that is neither declared nor in `SetRequest.permitted`. */
export class UncheckedFunctionError extends GearmeshError {
  constructor(set: string) {
    const message = `other callers keep changing the functions of the set ${JSON.stringify(set)}: apply it again`;
    super('WRONG_STATE', { message });
  }
}

export const APPLY_ACTION = 'schedule.apply';

export const applySchedules: Operation<SetRequest, SetReport> = {
  permission: 'submit',
  subject: ({ namespace, set }) => ({ kind: 'set', namespace, set }),
  action: APPLY_ACTION,
  repeatable: 'same answer',
  plan(request, { core }) {
    const { namespace, set, requestId, dryRun, permitted = null } = request;
    const schedules = request.schedules.map(({ job, ...rest }) => ({
      ...rest,
      fn: job.function,
      job: { namespace, spec: job },
    }));
    const fields = { namespace, set, requestId, dryRun, schedules };
    const { bytes } = scheduleApply({ ...fields, permitted: null });
    if (bytes > SET_BYTES_MAX) {
      const message = `the set has ${bytes} bytes, and the limit is ${SET_BYTES_MAX}: shorten the payloads, or divide the set`;
      throw new GearmeshError('PAYLOAD_TOO_LARGE', { message });
    }
    return {
      command: scheduleApply({ ...fields, permitted }),
      target: { namespace, set },
      needsDiskSpace: !dryRun && schedules.length > 0,
      timings: schedules.map(({ timing }) => timing),
      explainZone: (general, position) => inSchedule(general, position, schedules[position]!.name),
      result: ({ setReport }) => setReport!,
      explain: (general, answer) => explained(request, general, answer, core),
    };
  },
};

function explained(
  { set, schedules }: SetRequest,
  general: GearmeshError,
  answer: CommandResult,
  core: Core,
): GearmeshError {
  const { value, epoch: position, seq } = answer;
  if (value === PROBLEM.uncheckedFunction) return new UncheckedFunctionError(set);
  if (value === 0) return general;
  const { name } = schedules[position]!;
  if (value !== PROBLEM.uniqueKeyTaken)
    return inSchedule(scheduleError(name)(general, answer), position, name);
  const scheduleId = core.schedule(seq)?.id ?? '';
  return new GearmeshError('ID_REUSED', {
    message: `schedule ${JSON.stringify(name)}: its function and unique key belong to the schedule ${scheduleId} outside the set: delete that schedule, or use another unique key`,
    metadata: { scheduleId },
  });
}

/** Returns the error for one schedule of a request: the message has its name, and the violations have its position. */
export function inSchedule(error: GearmeshError, position: number, name: string): GearmeshError {
  return new GearmeshError(error.code, {
    message: `${name === '' ? `schedules[${position}]` : `schedule ${JSON.stringify(name)}`}: ${error.message}`,
    violations: error.violations.map((one) => ({ ...one, field: `schedules[${position}].${one.field}` })),
    metadata: error.metadata,
  });
}

/** The schedules of the set that the target of an audit record names. */
export function schedulesOfTarget(core: Core, target: string): readonly ScheduleView[] {
  const [namespace, set] = [...target.matchAll(/=("(?:[^"\\]|\\.)*"|\S+)/g)]
    .slice(0, 2)
    .map(([, value]) => (value!.startsWith('"') ? (JSON.parse(value!) as string) : value!));
  const all = Number.POSITIVE_INFINITY;
  return core.listSchedules({ namespace: namespace!, set, pageSize: all, after: 0, budget: all }).schedules;
}
