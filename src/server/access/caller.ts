import type { Scope } from '../../cluster/node/contract/access.js';
import type { NodeApi } from '../../cluster/node/contract/interface.js';
import type { Permission } from '../../cluster/node/contract/permissions.js';
import { ADMIN } from '../../cluster/state/access/types.js';
import type { GearmeshError } from '../../cluster/state/errors.js';
import { Guard } from './guard.js';
import { guardedApi } from './guarded-api.js';
import type { Judge } from './judge.js';
import type { Caller, CallerView } from './types.js';

export class GuardedCaller implements Caller {
  readonly api: NodeApi;
  readonly judge: Judge;
  readonly #guard: Guard;

  constructor(judge: Judge) {
    this.judge = judge;
    this.#guard = new Guard(judge);
    this.api = guardedApi(this.#guard);
  }

  describe(): CallerView {
    const { identity, granted, mode, parts } = this.judge;
    const grants = identity.principal === ADMIN ? [] : granted.grants;
    return { ...identity, grants, mode, enforced: parts.policy.enforced };
  }

  may(permission: Permission, scope?: Scope): boolean {
    const refusal = this.judge.check(permission, scope);
    return refusal === null || !this.judge.rejects(refusal);
  }

  require(permission: Permission, scope?: Scope): void {
    this.judge.enforce(this.judge.check(permission, scope));
  }

  admit(permission: Permission, scope?: Scope): undefined | Promise<void> {
    return this.#guard.admit(permission, {}, scope);
  }

  hold(permission: Permission, end: (error: GearmeshError) => void): () => void {
    return this.#guard.activities.hold(() => this.judge.check(permission), end);
  }
}
