import type { FieldsOf } from '../../state/commands/declare.js';
import { sharedLimitDelete, sharedLimitSet } from '../../state/commands/shared-limits.js';
import { GearmeshError } from '../../state/errors.js';
import type { Operation } from './operation.js';

type Named = FieldsOf<typeof sharedLimitDelete>;

const ROW = {
  permission: 'operate',
  repeatable: 'same effect',
  subject: ({ namespace }: Named) => ({ kind: 'group', namespace }) as const,
} as const;

function explained(
  general: GearmeshError,
  { name, reach }: Named,
  functions: readonly string[] = [],
): GearmeshError {
  const { code, outcome } = general;
  if (code !== 'NOT_FOUND') return general;
  const denial = 'the caller needs the role operator for all its functions';
  if (functions.length > 0)
    return new GearmeshError('PERMISSION_DENIED', { message: `shared limit ${name}: ${denial}`, outcome });
  return new GearmeshError(code, {
    message: `shared limit ${name} not found${reach ? `, or ${denial}` : ''}`,
    outcome,
  });
}

const setSharedLimit: Operation<FieldsOf<typeof sharedLimitSet>, unknown> = {
  ...ROW,
  action: 'limit.set',
  plan(request, { core }) {
    const { namespace, name, functions, change, pauseMs } = request;
    return {
      command: sharedLimitSet(request),
      needsMemory: functions.some((fn) => !core.hasFunction(namespace, fn)),
      target: {
        namespace,
        limit: name,
        running: change.runningMax,
        starts: change.startsMax,
        cost: change.costMax,
        per_ms: change.perMs,
        default_cost: change.defaultCost,
        pause_ms: pauseMs,
        functions: functions.join(',') || undefined,
      },
      explain(general, { refusal, value }) {
        if (refusal !== 'WRONG_STATE') return explained(general, request, functions);
        const other = core.queue(namespace, functions[value]!)?.flow?.shared?.name ?? '';
        const message = `the function ${functions[value]} already has the shared limit ${other}, and can have only one`;
        return new GearmeshError(refusal, { message, outcome: general.outcome });
      },
    };
  },
};

const deleteSharedLimit: Operation<Named, unknown> = {
  ...ROW,
  action: 'limit.delete',
  plan: (request) => ({
    command: sharedLimitDelete(request),
    target: { namespace: request.namespace, limit: request.name },
    explain: (general) => explained(general, request),
  }),
};

export const SHARED_LIMIT_OPERATIONS = { setSharedLimit, deleteSharedLimit };
