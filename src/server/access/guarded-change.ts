import type { Scope } from '../../cluster/node/contract/access.js';
import type { CallOptions } from '../../cluster/node/contract/interface.js';
import type { Permission } from '../../cluster/node/contract/permissions.js';
import type { ById } from '../../cluster/node/operations/operation.js';
import {
  OPERATIONS,
  type OperationName,
  type RequestOf,
  type ResultOf,
} from '../../cluster/node/operations/table.js';
import { GearmeshError } from '../../cluster/state/errors.js';
import type { Guard } from './guard.js';
import { checkNamespace, reachOf } from './guarded-groups.js';
import { scopeOf } from './guarded-jobs.js';
import { applySchedules } from './guarded-sets.js';
import { type Check, jobNotFound, notFound } from './refusals.js';

/** Runs an operation if the caller has the permission of its row for the subject of the request. */
export function change<Name extends OperationName>(
  guard: Guard,
  name: Name,
  request: RequestOf<Name>,
  call: CallOptions,
): Promise<ResultOf<Name>> {
  const { judge, node } = guard;
  const { permission, subject: subjectOf, handler } = OPERATIONS[name];
  const subject = subjectOf(request);
  const runIf = (check: Check): Promise<ResultOf<Name>> =>
    guard.audited(check, call, (audited) => node.change(name, request, audited));
  /** As `runIf`. The state checks the functions of the subject, which can change until the command is applied. */
  const runWithin = (namespace: string, check: Check): Promise<ResultOf<Name>> =>
    guard.audited(check, call, (audited) =>
      node.change(name, { ...request, reach: reachOf(guard, permission, namespace) }, audited),
    );
  switch (subject.kind) {
    case 'cluster':
      return runIf(() => judge.check(permission));
    case 'function':
      return runIf(() => judge.check(permission, subject));
    case 'queue': {
      const fn = handler?.(request);
      return runIf(
        () =>
          judge.checkObject(permission, subject, notFound('function', subject.fn)) ??
          (fn === undefined ? null : judge.check(permission, { namespace: subject.namespace, fn })),
      );
    }
    case 'job':
      // An unknown id is not passed on, because its job may exist when the change is applied.
      return runIf(() => {
        if (judge.checked.everywhere(permission)) return null;
        const scope = judge.parts.source.scopeOfJob(subject.namespace, subject.id);
        return judge.checkObject(permission, scope, jobNotFound(judge.parts.source, subject.id));
      });
    case 'group':
      return runWithin(subject.namespace, () => checkNamespace(guard, permission, subject.namespace));
    case 'lease':
      return guard.change(
        () => judge.checkLease(subject.token),
        call,
        () => node.change(name, request, call),
      );
    case 'set':
      return applySchedules(guard, request as RequestOf<'applySchedules'>, call) as Promise<never>;
    case 'schedule':
      return withSchedule(guard, permission, subject, call, (scope) =>
        runWithin(subject.namespace, () =>
          judge.checkObject(permission, scope, notFound('schedule', subject.id)),
        ),
      );
  }
}

/** Calls `act` with the function of the schedule, or with null if the schedule is unknown or its function does not matter. */
async function withSchedule<T>(
  guard: Guard,
  permission: Permission,
  { namespace, id }: ById,
  call: CallOptions,
  act: (scope: Scope | null) => Promise<T>,
): Promise<T> {
  const { judge, node } = guard;
  let scope: Scope | null = null;
  if (!judge.effective.somewhere(permission)) await guard.admit(permission, call);
  if (judge.checked.somewhere(permission) && !judge.checked.everywhere(permission)) {
    try {
      scope = scopeOf(
        await node.getSchedule(namespace, id, { ...call, consistency: 'linearizable', minRevision: 0 }),
      );
    } catch (error) {
      if (!(error instanceof GearmeshError && error.code === 'NOT_FOUND')) throw error;
    }
  }
  return act(scope);
}
