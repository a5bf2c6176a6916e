import { formatCalendar } from '../../base/calendar.js';
import { GearmeshError } from '../../state/errors.js';
import type { Core } from '../../state/interface.js';
import type { Disposition, ScheduleSpec } from '../../state/types.js';
import type { Withdrawal } from '../contract/access.js';
import { refusalError } from '../contract/answers.js';
import type { CallOptions, ScheduleResult } from '../contract/interface.js';
import type { ProposalQueue } from '../proposals/proposal-queue.js';
import { withActor } from './audit.js';
import { propose, specBytes } from './job-calls.js';

/** Indexed by the `value` of the command's answer. */
const DISPOSITIONS: readonly Disposition[] = ['created', 'same-id', 'coalesced'];

/** Action in the audit log. `schedulesCreatedBy` reads the id at the start of the target. */
const CREATE = 'schedule.create';

/** Resolves once the schedule is applied on this node, and therefore stored on a majority. */
export function createSchedule(
  proposals: ProposalQueue,
  core: Core,
  namespace: string,
  spec: ScheduleSpec,
  call: CallOptions,
): Promise<ScheduleResult> {
  const { minute, hour, dayOfMonth, month, dayOfWeek } = formatCalendar(spec.calendar);
  const calendar = [minute, hour, dayOfMonth, month, dayOfWeek].join(' ');
  const commands = withActor(core, call, {
    action: CREATE,
    target: { id: spec.job.id, namespace, function: spec.job.function, calendar },
    bytes: specBytes(namespace, spec.job) + 64,
    repeatable: true,
    encode: (builder) => builder.scheduleCreate(namespace, spec),
  });
  return new Promise((resolve, reject) => {
    let found: Omit<ScheduleResult, 'revision'> | null = null;
    let refused: GearmeshError | null = null;
    propose(
      proposals,
      {
        ...commands,
        command: (_, { refusal, limit, limitValue, value, seq }) => {
          if (refusal !== null) refused = refusalError(refusal, limit, limitValue);
          // The id is read now, because a later entry may delete the schedule. If the schedule no longer exists, the id from the
          // request is used instead.
          else found = { id: core.schedule(seq)?.id ?? spec.job.id, seq, disposition: DISPOSITIONS[value]! };
        },
        done: (revision) => {
          if (found !== null) resolve({ ...found, revision });
          else reject(refused ?? new GearmeshError('INTERNAL', { message: 'a command was not answered' }));
        },
        failed: reject,
      },
      call.signal,
    );
  });
}

/** The existing schedules that this principal created, according to the stored audit records. */
export function schedulesCreatedBy(core: Core, principal: string): Withdrawal['schedules'] {
  const ids = core.access.audit
    .list(0, Number.POSITIVE_INFINITY)
    .filter((record) => record.action === CREATE && record.outcome === 'OK' && record.principal === principal)
    .map(({ target }) => target.slice('id='.length, target.indexOf(' ')));
  return [...new Set(ids)].flatMap((id) => {
    const scope = core.scopeOfSchedule(id);
    return scope === null ? [] : [{ ...scope, id }];
  });
}
