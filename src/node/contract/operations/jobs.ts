import type { Command, FieldsOf } from '../../../state/commands/declare.js';
import { acknowledgeJob, cancel, deleteJob, retry } from '../../../state/commands/jobs.js';
import { appendLog, saveCheckpoint } from '../../../state/commands/reports.js';
import { OTHER_REVISION, RESERVED_AHEAD, updateJob } from '../../../state/commands/update-job.js';
import { GearmeshError } from '../../../state/errors.js';
import type { ById, Operation, Plan } from './operation.js';

type Rules = Pick<Operation<ById, unknown>, 'permission' | 'repeatable'>;

/** Changes of single jobs are not audited, except that of a payload. */
function onJob<Request extends ById>(
  rules: Rules,
  commandOf: (request: Request) => Command,
): Operation<Request, unknown> {
  return {
    ...rules,
    subject: ({ namespace, id }) => ({ kind: 'job', namespace, id }),
    action: null,
    plan: (request) => ({ command: commandOf(request) }),
  };
}

function onLease<Request extends { readonly token: number }>(
  repeatable: Rules['repeatable'],
  feature: string,
  commandOf: (request: Request) => Command,
): Operation<Request, unknown> {
  return {
    permission: 'work',
    repeatable,
    subject: ({ token }) => ({ kind: 'lease', token }),
    action: null,
    plan: (request) => ({ command: commandOf(request), feature }),
  };
}

export type JobUpdate = FieldsOf<typeof updateJob>;

function planUpdate(update: JobUpdate): Plan<unknown> {
  const { namespace, id } = update;
  return {
    command: updateJob(update),
    feature: 'an update of a job',
    target: { namespace, job: id },
    isPassing: ({ value }) => value === RESERVED_AHEAD,
    explain: (general, { value }) =>
      value === OTHER_REVISION
        ? new GearmeshError(general.code, {
            message: `job ${id} has changed since that revision: read it again`,
          })
        : general,
  };
}

const NOT_RETRIED: Readonly<Record<string, string>> = {
  after:
    'cannot run, because one of its conditions is not met: retry its failed predecessor, which revives it',
  superseded: 'cannot run, because a newer job with its unique key has taken its place',
};

function planRetry(request: ById): Plan<unknown> {
  return {
    command: retry(request),
    explain: (general, { limit }) =>
      limit in NOT_RETRIED
        ? new GearmeshError(general.code, { message: `job ${request.id} ${NOT_RETRIED[limit]}` })
        : general,
  };
}

const UPDATE = {
  ...onJob({ permission: 'updateJobs', repeatable: 'same effect' }, updateJob),
  plan: planUpdate,
};

export const JOB_OPERATIONS = {
  cancelJob: onJob({ permission: 'cancel', repeatable: 'same effect' }, cancel),
  retryJob: { ...onJob({ permission: 'operate', repeatable: false }, retry), plan: planRetry },
  deleteJob: onJob({ permission: 'operate', repeatable: false }, deleteJob),
  acknowledgeJob: onJob({ permission: 'operate', repeatable: false }, acknowledgeJob),
  updateJob: {
    ...UPDATE,
    plan: (update: Omit<JobUpdate, 'payload'>) => planUpdate({ ...update, payload: undefined }),
  },
  // Whoever chooses a payload chooses what the worker does.
  updatePayload: { ...UPDATE, permission: 'submit', action: 'job.payload' } satisfies Operation<
    JobUpdate,
    unknown
  >,
  appendLog: onLease(false, 'a log', appendLog),
  saveCheckpoint: onLease('same effect', 'a checkpoint', saveCheckpoint),
};
