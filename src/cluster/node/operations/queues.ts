import type { Scope } from '../../state/access/types.js';
import type { FieldsOf } from '../../state/commands/declare.js';
import { keyFlow, queueFlow } from '../../state/commands/flow.js';
import { pause, pauseAll } from '../../state/commands/pauses.js';
import {
  declareDefaults,
  purge,
  queueCreate,
  queueDefaults,
  queueDrop,
  queueLimits,
} from '../../state/commands/queues.js';
import { overridden } from '../../state/defaults.js';
import type { LimitChange } from '../../state/flow/types.js';
import { SINCE } from '../../state/levels.js';
import { DEFAULT_NAMES, type QueueDefaults } from '../../state/types.js';
import { queueError } from './answers.js';
import type { AuditTarget, Operation, Row } from './operation.js';

/** The audit record and the errors of an operation on a queue name its function. */
function onQueue<Request extends Scope, Result = unknown>(
  row: Row<Request, Result>,
  kind: 'queue' | 'function' = 'queue',
): Operation<Request, Result> {
  return {
    ...row,
    subject: ({ namespace, fn }) => ({ kind, namespace, fn }),
    plan(request, node) {
      const { namespace, fn } = request;
      const plan = row.plan(request, node);
      const target = { namespace, function: fn, ...plan.target };
      const needsMemory = plan.needsMemory || !node.core.hasFunction(namespace, fn);
      return { ...plan, target, needsMemory, explain: (error, answer) => queueError(error, fn, answer) };
    },
  };
}

function defaultsTarget(defaults: QueueDefaults, clear: readonly string[]): AuditTarget {
  return Object.fromEntries(
    [...DEFAULT_NAMES, 'retryForMs' as const, 'atMostOnce' as const].map((name) => [
      name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`),
      defaults[name] ?? (clear.includes(name) ? 'cleared' : undefined),
    ]),
  );
}

/** Only a grant for all functions matches the name `*`. */
function onAllQueues(action: string, paused: boolean): Operation<{ readonly namespace: string }, unknown> {
  return {
    permission: 'operate',
    action,
    repeatable: 'same effect',
    subject: ({ namespace }) => ({ kind: 'function', namespace, fn: '*' }),
    plan: ({ namespace }) => ({
      command: pauseAll({ namespace, paused }),
      target: { namespace },
    }),
  };
}

export const QUEUE_OPERATIONS = {
  pauseAllQueues: onAllQueues('queue.pause-all', true),
  resumeAllQueues: onAllQueues('queue.resume-all', false),
  createQueue: onQueue(
    {
      permission: 'operate',
      action: 'queue.create',
      repeatable: 'same effect',
      plan: (queue: Scope) => ({ command: queueCreate(queue) }),
    },
    'function',
  ),
  pauseQueue: onQueue({
    permission: 'operate',
    action: 'queue.pause',
    repeatable: 'same effect',
    plan: (queue: Scope) => ({ command: pause({ ...queue, paused: true }) }),
  }),
  resumeQueue: onQueue({
    permission: 'operate',
    action: 'queue.resume',
    repeatable: 'same effect',
    plan: (queue: Scope) => ({ command: pause({ ...queue, paused: false }) }),
  }),
  purgeQueue: onQueue({
    permission: 'operate',
    action: 'queue.purge',
    repeatable: false,
    plan: (request: FieldsOf<typeof purge>) => ({
      command: purge(request),
      target: { states: [...new Set(request.states)].join(',') },
    }),
  }),
  dropQueue: onQueue({
    permission: 'operate',
    action: 'queue.drop',
    repeatable: false,
    plan: (queue: Scope) => ({ command: queueDrop(queue) }),
  }),
  setQueueLimits: onQueue({
    permission: 'operate',
    action: 'queue.limit',
    repeatable: 'same effect',
    plan(request: FieldsOf<typeof queueLimits>) {
      const [high, normal, low] = request.jobsMax;
      return { command: queueLimits(request), target: { high, normal, low } };
    },
  }),
  setQueueFlow: onQueue({
    permission: 'operate',
    action: 'queue.flow',
    repeatable: 'same effect',
    plan(request: FieldsOf<typeof queueFlow>) {
      const { all, perKey, ordered, stopAfterFailure } = request.change;
      const limits = { ...limitTarget('', all), ...limitTarget('key_', perKey) };
      return {
        command: queueFlow(request),
        target: { ...limits, ordered, stop_after_failure: stopAfterFailure },
      };
    },
  }),
  setQueueDefaults: onQueue({
    permission: 'operate',
    action: 'queue.defaults',
    repeatable: 'same effect',
    handler: ({ defaults }: FieldsOf<typeof queueDefaults>) => defaults.onFailure,
    plan(request: FieldsOf<typeof queueDefaults>, { core }) {
      const { defaults } = request;
      // Below its level, no function has a handler to remove.
      const clear = request.clear.filter(
        (name) => name !== 'onFailure' || core.level >= SINCE.failureHandlers,
      );
      const level = defaults.onFailure === undefined ? 0 : SINCE.failureHandlers;
      return {
        command: { ...queueDefaults({ ...request, clear }), level },
        target: defaultsTarget(defaults, clear),
      };
    },
  }),
  declareQueueDefaults: onQueue({
    permission: 'operate',
    action: 'queue.declare',
    repeatable: 'same effect',
    plan(request: FieldsOf<typeof declareDefaults>) {
      const { namespace, fn, defaults } = request;
      return {
        command: declareDefaults(request),
        target: defaults === null ? { removed: true } : defaultsTarget(defaults, []),
        result: (_, core) => ({
          overridden: defaults === null ? [] : overridden(defaults, core.queue(namespace, fn)!.defaults!),
        }),
      };
    },
  }),
  setKeyLimits: onQueue({
    permission: 'operate',
    action: 'queue.key',
    repeatable: 'same effect',
    plan(request: FieldsOf<typeof keyFlow>) {
      const { limit, weight, pauseMs } = request.change;
      const limits = limit === null ? { limit: 'reset' } : limitTarget('', limit);
      return {
        command: keyFlow(request),
        target: { key: true, ...limits, weight, pause_ms: pauseMs },
        needsMemory: Boolean(limit || weight || pauseMs),
      };
    },
  }),
};

function limitTarget(prefix: string, limit: LimitChange | undefined): AuditTarget {
  return {
    [`${prefix}running`]: limit?.runningMax,
    [`${prefix}starts`]: limit?.startsMax,
    [`${prefix}per_ms`]: limit?.perMs,
  };
}
