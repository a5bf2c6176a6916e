import type { Command, FieldsOf } from '../../state/commands/declare.js';
import { acknowledgeJob, cancel, deleteJob, retry } from '../../state/commands/jobs.js';
import { appendLog, saveCheckpoint } from '../../state/commands/reports.js';
import { HAS_STEPS, OTHER_REVISION, RESERVED_AHEAD, updateJob } from '../../state/commands/update-job.js';
import { GearmeshError } from '../../state/errors.js';
import type { CommandResult } from '../../state/types.js';
import type { ById, Operation, Plan } from './operation.js';

type Rules = Pick<Operation<ById, unknown>, 'permission' | 'repeatable'>;

/** Returns the reason for WRONG_STATE, as the words after "job ID". */
type WrongState = (answer: CommandResult) => string;

/** Returns a `Plan.explain` that names the job. */
function jobError(id: string, wrongState: WrongState) {
  return (general: GearmeshError, answer: CommandResult): GearmeshError => {
    if (answer.refusal !== 'WRONG_STATE') return general;
    return new GearmeshError('WRONG_STATE', { message: `job ${id} ${wrongState(answer)}` });
  };
}

/** Changes of single jobs are not audited, except that of a payload. */
function onJob<Request extends ById>(
  rules: Rules,
  commandOf: (request: Request) => Command,
  wrongState: WrongState,
): Operation<Request, unknown> {
  return {
    ...rules,
    subject: ({ namespace, id }) => ({ kind: 'job', namespace, id }),
    action: null,
    plan: (request) => ({ command: commandOf(request), explain: jobError(request.id, wrongState) }),
  };
}

function onLease<Request extends { readonly token: number }>(
  repeatable: Rules['repeatable'],
  commandOf: (request: Request) => Command,
): Operation<Request, unknown> {
  return {
    permission: 'work',
    repeatable,
    subject: ({ token }) => ({ kind: 'lease', token }),
    action: null,
    plan: (request) => ({ command: commandOf(request) }),
  };
}

export type JobUpdate = FieldsOf<typeof updateJob>;

const notUpdated: WrongState = ({ value }) =>
  value === OTHER_REVISION
    ? 'has changed since it was read: read it again'
    : value === HAS_STEPS
      ? 'cannot get a new payload, because it has recorded steps'
      : 'cannot be changed: it must be scheduled or queued, and no worker may have reserved it; to correct a failed job, pause its queue or key, retry the job, update it, and resume';

function planUpdate(update: JobUpdate): Plan<unknown> {
  const { namespace, id } = update;
  return {
    command: updateJob(update),
    target: { namespace, job: id },
    isPassing: ({ value }) => value === RESERVED_AHEAD,
    explain: jobError(id, notUpdated),
  };
}

const NOT_RETRIED: Readonly<Record<string, string>> = {
  after:
    'cannot run, because one of its conditions is not met: retry its failed predecessor, which revives it',
  undone: 'cannot be retried, because its undo has started: submit the work again, or start a new workflow',
  superseded: 'cannot run, because a newer job with its unique key has taken its place',
};

const notRetried: WrongState = ({ limit }) =>
  NOT_RETRIED[limit] ??
  'cannot be retried: its state must be failed, cancelled or expired, and its unique key, if any, must not be in use';

const OPERATE: Rules = { permission: 'operate', repeatable: false };
const UPDATE = {
  ...onJob({ permission: 'updateJobs', repeatable: 'same effect' }, updateJob, notUpdated),
  plan: planUpdate,
};

export const JOB_OPERATIONS = {
  cancelJob: onJob(
    { permission: 'cancel', repeatable: 'same effect' },
    cancel,
    () => 'cannot be cancelled: it has already ended',
  ),
  retryJob: onJob(OPERATE, retry, notRetried),
  deleteJob: onJob(
    OPERATE,
    deleteJob,
    () => 'cannot be deleted before it has ended: cancel it or wait for it',
  ),
  acknowledgeJob: onJob(OPERATE, acknowledgeJob, () => 'cannot be acknowledged: its state must be failed'),
  updateJob: {
    ...UPDATE,
    plan: (update: Omit<JobUpdate, 'payload'>) => planUpdate({ ...update, payload: undefined }),
  },
  // Whoever chooses a payload chooses what the worker does.
  updatePayload: { ...UPDATE, permission: 'submit', action: 'job.payload' } satisfies Operation<
    JobUpdate,
    unknown
  >,
  appendLog: onLease(false, appendLog),
  saveCheckpoint: onLease('same effect', saveCheckpoint),
};
