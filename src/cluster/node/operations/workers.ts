import { setDrain } from '../../state/commands/drains.js';
import { GearmeshError } from '../../state/errors.js';
import { isNamed } from '../../state/workers/drains.js';
import type { Operation } from './operation.js';

type Request = {
  readonly namespace: string;
  /** Name or host of the workers. */
  readonly name: string;
};

/** A worker can offer any function later, and only a grant for all functions matches the name `*`. */
function onWorkers(action: string, drained: boolean): Operation<Request, unknown> {
  return {
    permission: 'operate',
    action,
    repeatable: 'same effect',
    subject: ({ namespace }) => ({ kind: 'function', namespace, fn: '*' }),
    plan({ namespace, name }, { core }) {
      const isPolling = [...core.inspector.pollers.all()].some((one) => isNamed(one, namespace, name));
      const messages: Partial<Record<string, string>> = {
        NOT_FOUND: `no worker, host or drain in the namespace ${namespace} is named ${name}: "gearmesh workers list" shows them`,
        WRONG_STATE: `${name} is drained under another name: resume the drain that "gearmesh workers list" shows for it`,
      };
      return {
        command: setDrain({ namespace, name, drained, isPolling }),
        target: { namespace, worker: name },
        explain(general) {
          const message = messages[general.code];
          return message === undefined ? general : new GearmeshError(general.code, { message });
        },
      };
    },
  };
}

export const WORKER_OPERATIONS = {
  drainWorker: onWorkers('worker.drain', true),
  resumeWorker: onWorkers('worker.resume', false),
};
