import type { Permission } from '../../cluster/node/contract/permissions.js';
import { ADMIN } from '../../cluster/state/access/types.js';
import { Rights } from '../access/rights.js';
import type { AccessMode, CallerView } from '../access/types.js';
import type { FunctionFigures } from './board/function-figures.js';
import type { FunctionName } from './view-types.js';

interface OfGroup {
  readonly namespace: string;
  readonly functions: readonly string[];
}

/** Equal for callers that may see and do the same. */
export function audienceKey({ mode, principal, grants }: CallerView): string {
  const rules = grants.map(({ role, namespace, fn }) => [role, namespace, fn]);
  return JSON.stringify([mode, principal === ADMIN, rules]);
}

/** The permissions of all callers with the same `audienceKey`. They share their views. */
export class Audience {
  readonly key: string;
  readonly mode: AccessMode;
  readonly rights: Rights;
  /** In every mode, this needs a credential. */
  readonly managesAccess: boolean;
  readonly seesAll: boolean;
  readonly #isReadOnly: boolean;
  readonly #visible = new WeakMap<readonly FunctionFigures[], readonly FunctionFigures[]>();

  constructor(caller: CallerView, isReadOnly: boolean) {
    const granted = caller.principal === ADMIN ? Rights.all : new Rights(caller.grants, false);
    this.key = audienceKey(caller);
    this.mode = caller.mode;
    this.rights = caller.mode === 'enforce' ? granted : Rights.all;
    this.managesAccess = granted.somewhere('manageAccess');
    this.seesAll = this.rights.everywhere('readQueues');
    this.#isReadOnly = isReadOnly;
  }

  filter(permission: Permission): (namespace: string, fn: string) => boolean {
    return this.rights.everywhere(permission) ? () => true : this.rights.filter(permission);
  }

  /** The patterns of the functions for which the permission exists; undefined if it exists for all. */
  patterns(permission: Permission): FunctionName[] | undefined {
    if (this.rights.everywhere(permission)) return undefined;
    return this.rights.grantsWith(permission).map(({ namespace, fn }) => ({ namespace, function: fn }));
  }

  may(permission: Permission, name: FunctionName): boolean {
    return this.rights.allows(permission, name.namespace, name.function);
  }

  /** A group needs the permission for the functions of all members. Without members, any function of its namespace counts. */
  mayUseGroup(permission: Permission, { namespace, functions }: OfGroup): boolean {
    const { rights } = this;
    if (rights.everywhere(permission)) return true;
    return functions.length === 0
      ? rights.inNamespace(permission, namespace)
      : functions.every((fn) => rights.allows(permission, namespace, fn));
  }

  /** Returns the actions if they are permitted, and otherwise none. `subject` null: they concern the cluster. */
  offer<const Action extends string>(
    permission: Permission,
    subject: FunctionName | OfGroup | null,
    ...actions: Action[]
  ): Action[] {
    const isPermitted =
      subject === null
        ? this.rights.everywhere(permission)
        : 'function' in subject
          ? this.may(permission, subject)
          : this.mayUseGroup(permission, subject);
    return isPermitted && !this.#isReadOnly ? actions : [];
  }

  visible(all: readonly FunctionFigures[]): readonly FunctionFigures[] {
    if (this.seesAll) return all;
    const isVisible = this.filter('readQueues');
    const visible = this.#visible.get(all) ?? all.filter((fn) => isVisible(fn.namespace, fn.function));
    this.#visible.set(all, visible);
    return visible;
  }
}
