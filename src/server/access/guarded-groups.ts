import type { CallOptions, ReadOptions } from '../../cluster/node/contract/interface.js';
import type { Permission } from '../../cluster/node/contract/permissions.js';
import { GearmeshError } from '../../cluster/state/errors.js';
import type {
  GroupPage,
  GroupQuery,
  GroupView,
  InputPage,
  InputQuery,
  JobSpec,
  Reach,
} from '../../cluster/state/types.js';
import { matches } from '../../shared/base/text/name-pattern.js';
import type { Guard } from './guard.js';
import type { Refusal } from './refusals.js';

/* A caller needs its permission for the functions of all members of a group. For a group without members, any function counts. */

export function reachOf({ judge }: Guard, permission: Permission, namespace: string): Reach {
  const rights = judge.effective;
  if (rights.everywhere(permission)) return null;
  const grants = rights.grantsWith(permission).filter((grant) => matches(grant.namespace, namespace));
  return grants.some(({ fn }) => fn === '*') ? null : [...new Set(grants.map(({ fn }) => fn))];
}

/** Passes if the caller has the permission for any function of the namespace. */
export function checkNamespace({ judge }: Guard, permission: Permission, namespace: string): Refusal | null {
  return judge.checked.inNamespace(permission, namespace)
    ? null
    : judge.check(permission, { namespace, fn: '*' });
}

/** Limits the groups and predecessors of the jobs to those that the caller may use. */
export function withReach(guard: Guard, namespace: string, specs: readonly JobSpec[]): readonly JobSpec[] {
  if (guard.judge.effective.everywhere('submit') || specs.every((spec) => spec.relations === undefined))
    return specs;
  const readable = reachOf(guard, 'readJobs', namespace);
  const writable = reachOf(guard, 'submit', namespace);
  return specs.map((spec) => {
    const { relations } = spec;
    if (relations === undefined) return spec;
    const { after, groupId } = relations;
    const reach = {
      readable: after.length === 0 ? null : readable,
      writable: groupId === '' ? null : writable,
    };
    return { ...spec, relations: { ...relations, ...reach } };
  });
}

function mayRead(guard: Guard, namespace: string, functions: readonly string[]): boolean {
  const rights = guard.judge.effective;
  return functions.length === 0
    ? reachOf(guard, 'readJobs', namespace)?.length !== 0
    : functions.every((fn) => rights.allows('readJobs', namespace, fn));
}

export function getGroup(guard: Guard, namespace: string, id: string, read: ReadOptions): Promise<GroupView> {
  return guard.read(
    'readJobs',
    read,
    () => guard.node.getGroup(namespace, id, read),
    (group) => {
      if (mayRead(guard, namespace, group.functions)) return group;
      throw new GearmeshError('NOT_FOUND', { message: `group ${id} not found` });
    },
  );
}

export function listGroups(guard: Guard, query: GroupQuery, read: ReadOptions): Promise<GroupPage> {
  const among = (namespace: string, functions: readonly string[]): boolean =>
    mayRead(guard, namespace, functions);
  return guard.read('readJobs', read, () => guard.node.listGroups({ ...query, among }, read));
}

/** The lease is the permission: the state limits the inputs to what the submitter of the job may read. */
export function listInputs(guard: Guard, query: InputQuery, call: CallOptions): Promise<InputPage> {
  const { judge, node } = guard;
  return guard.change(
    () => judge.checkLease(query.token),
    call,
    async () => {
      const page = await node.listInputs(query, call);
      // The node may have learned of the lease only during the read.
      judge.enforceAgain(judge.checkLease(query.token));
      const scope = judge.parts.source.scopeOfLease(query.token);
      if (scope === null) throw new GearmeshError('LEASE_LOST');
      for (const { resultBlob } of page.jobs)
        guard.offerBlob(resultBlob, 'work', { namespace: scope.namespace, function: scope.fn });
      return page;
    },
  );
}
