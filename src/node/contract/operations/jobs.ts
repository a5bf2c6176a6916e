import type { Command } from '../../../state/commands/declare.js';
import { cancel, deleteJob, retry } from '../../../state/commands/jobs.js';
import type { ById, Operation } from './operation.js';

type Rules = Pick<Operation<ById, unknown>, 'permission' | 'repeatable'>;

/** Changes of single jobs are not audited. */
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

export const JOB_OPERATIONS = {
  cancelJob: onJob({ permission: 'cancel', repeatable: 'same effect' }, cancel),
  retryJob: onJob({ permission: 'operate', repeatable: false }, retry),
  deleteJob: onJob({ permission: 'operate', repeatable: false }, deleteJob),
};
