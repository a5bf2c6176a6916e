import type { Scope } from '../../cluster/node/contract/access.js';
import { PERMISSIONS, type Permission } from '../../cluster/node/contract/permissions.js';
import { TOKEN_PREFIX } from '../../cluster/state/access/names.js';
import { type Actor, ADMIN, ANONYMOUS } from '../../cluster/state/access/types.js';
import type { FunctionSpec } from '../../cluster/state/types.js';
import { type Credential, NO_IDENTITY } from './identify.js';
import type { GateParts, Origin } from './parts.js';
import {
  errorOf,
  expired,
  firstRefusal,
  LEASE_LOST,
  NO_STATE,
  notPermitted,
  type Refusal,
} from './refusals.js';
import { Rights } from './rights.js';
import type { AccessMode, Identity } from './types.js';

/** Minimum time between two reports that one caller has used its API token. */
export const USE_INTERVAL_MS = 60_000;

/**
 * Decides what one caller may do at this moment. The methods `check…` return null for a permitted call and have no side effects.
 * In the mode `off` they permit everything except the management of access.
 */
export class Judge {
  readonly parts: GateParts;
  readonly origin: Origin;
  readonly #credential: Credential;
  /** `Policy.revision` for which the following fields are valid. */
  #revision = -1;
  /** The last identity that the credential proved. */
  #identity = NO_IDENTITY;
  #isApiToken = false;
  #problem: Refusal | null = null;
  #rights = Rights.none;
  #usedMs = Number.NEGATIVE_INFINITY;

  constructor(parts: GateParts, origin: Origin, credential: Credential) {
    this.parts = parts;
    this.origin = origin;
    this.#credential = credential;
  }

  get mode(): AccessMode {
    return this.parts.policy.mode;
  }

  /** Why the credential is not accepted; null if it is accepted or the caller has none. */
  get problem(): Refusal | null {
    this.#refresh();
    return this.#problem;
  }

  /** `anonymous` while the credential is not accepted. */
  get identity(): Identity {
    return this.problem === null ? this.#identity : NO_IDENTITY;
  }

  get isApiToken(): boolean {
    return this.problem === null && this.#isApiToken;
  }

  get actor(): Actor {
    const { principal, groups, credential } = this.identity;
    return { principal, groups, credential, address: this.origin.remote.address };
  }

  /** What the grants of the caller permit, in any mode. */
  get granted(): Rights {
    this.#refresh();
    return this.#rights;
  }

  /** The rights against which calls are checked. */
  get checked(): Rights {
    return this.mode === 'off' ? Rights.all : this.granted;
  }

  /** The rights that limit what the caller receives. A change of them always gives another object. */
  get effective(): Rights {
    return this.mode === 'enforce' ? this.granted : Rights.all;
  }

  /** Time until the credential expires; Infinity if it does not expire or is not accepted. */
  get remainingMs(): number {
    const { expiresWall } = this.identity;
    return expiresWall === 0 ? Number.POSITIVE_INFINITY : expiresWall - this.#wallMs();
  }

  /** Without `scope`, a permission that applies to functions is needed for at least one function. */
  check(permission: Permission, scope?: Scope): Refusal | null {
    if (permission === 'manageAccess') {
      if (this.granted.somewhere(permission)) return null;
      const { code, message } = this.#refusal(permission);
      return { code, message, isBinding: true };
    }
    if (scope === undefined || PERMISSIONS[permission].scope !== 'function') {
      return this.checked.somewhere(permission) ? null : this.#refusal(permission);
    }
    return this.checkFunction(this.checked, permission, scope.namespace, scope.fn);
  }

  /** `rights`: the value of `checked`, which a batch reads only once. */
  checkFunction(rights: Rights, permission: Permission, namespace: string, fn: string): Refusal | null {
    return rights.allows(permission, namespace, fn) ? null : this.#refusal(permission, { namespace, fn });
  }

  /** Checks the functions that a worker offers. */
  checkOffer(namespace: string, functions: readonly FunctionSpec[]): Refusal | null {
    const rights = this.checked;
    // A handler of failures gets jobs, as from a submission.
    const checkHandler = ({ policy }: FunctionSpec): Refusal | null =>
      policy?.onFailure === undefined
        ? null
        : this.checkFunction(rights, 'submit', namespace, policy.onFailure);
    if (rights.everywhere('work')) return firstRefusal(functions, checkHandler);
    return (
      firstRefusal(functions, ({ name }) => this.checkFunction(rights, 'work', namespace, name)) ??
      this.check('work') ??
      firstRefusal(functions, checkHandler)
    );
  }

  /** Checks a call on an object. `scope` is null if the object is unknown. An unknown and an invisible object give `missing`. */
  checkObject(
    permission: Permission,
    scope: Scope | null,
    missing: Refusal,
    rights = this.checked,
  ): Refusal | null {
    if (rights.everywhere(permission)) return null;
    if (!rights.somewhere(permission)) {
      return this.#refusal(
        permission,
        scope !== null && rights.sees(scope.namespace, scope.fn) ? scope : undefined,
      );
    }
    if (scope === null) return this.parts.policy.isComplete ? missing : NO_STATE;
    const refusal = this.checkFunction(rights, permission, scope.namespace, scope.fn);
    if (refusal === null || refusal === NO_STATE || rights.sees(scope.namespace, scope.fn)) return refusal;
    return { ...refusal, shownAs: missing };
  }

  /** Checks a call on a lease. An outcome also names its job, by which the node recognises a repeated outcome. */
  checkLease(token: number, namespace = '', jobId = ''): Refusal | null {
    const rights = this.checked;
    if (rights.everywhere('work')) return null;
    const { source } = this.parts;
    let scope = source.scopeOfLease(token);
    // Lease tokens are never reused, so a call on an ended lease changes nothing. A higher token may yet be given to any worker.
    if (scope === null && token <= source.lastLeaseToken) {
      scope = jobId === '' ? null : source.scopeOfJob(namespace, jobId);
      if (scope === null) return this.check('work');
    }
    return this.checkObject('work', scope, LEASE_LOST, rights);
  }

  /** True if the present mode rejects a call with this refusal. */
  rejects(refusal: Refusal): boolean {
    return refusal.isBinding === true || this.mode === 'enforce';
  }

  /** Counts and logs a refusal. Returns the same as `rejects`. */
  record(refusal: Refusal): boolean {
    const isRejected = this.rejects(refusal);
    const { port, remote } = this.origin;
    this.parts.refusals.record(refusal, isRejected, this.#identity.principal, port, remote.address);
    return isRejected;
  }

  /** Records the result of a check, and throws if the call is rejected. */
  enforce(refusal: Refusal | null): void {
    if (refusal !== null && this.record(refusal)) throw errorOf(refusal);
  }

  /** As `enforce`, for a further check of the same call, which the mode `count` does not count again. */
  enforceAgain(refusal: Refusal | null): void {
    if (refusal !== null && this.rejects(refusal)) this.enforce(refusal);
  }

  /** True if the replica must catch up before a call with this refusal is rejected. */
  needsCatchUp(refusal: Refusal): boolean {
    if (!this.rejects(refusal)) return false;
    if ((refusal.shownAs ?? refusal).code !== 'UNAUTHENTICATED') return true;
    // A node that has just started may lack old grants of `anonymous`.
    return this.problem === null && this.parts.api.phase === 'catching-up';
  }

  /** True if the node may have been down while the permissions of this caller were withdrawn. */
  get mayMissRevocation(): boolean {
    return (
      this.mode === 'enforce' && this.parts.api.phase === 'catching-up' && this.identity.principal !== ADMIN
    );
  }

  /** Reports the use of an API token. */
  noteUse(): void {
    if (!this.#isApiToken || this.#problem !== null) return;
    const now = this.parts.clock.monotonicMs();
    if (now - this.#usedMs < USE_INTERVAL_MS) return;
    this.#usedMs = now;
    this.parts.source.tokenUsed(this.#identity.principal.slice(TOKEN_PREFIX.length));
  }

  #refusal(permission: Permission, scope?: Scope): Refusal {
    if (this.#problem !== null) return this.#problem;
    const { principal } = this.#identity;
    const canBeGranted = principal !== ANONYMOUS || PERMISSIONS[permission].roles.length > 0;
    if (canBeGranted && !this.parts.policy.isComplete) return NO_STATE;
    return notPermitted(principal, permission, scope, this.origin.remote.certificateProblem);
  }

  /** The expiry of an API token is a time of the log, which may be ahead of the clock of this node. */
  #wallMs(): number {
    return this.#isApiToken ? this.parts.api.wallMs() : this.parts.clock.wallMs();
  }

  #refresh(): void {
    const { revision } = this.parts.policy;
    if (revision !== this.#revision) {
      this.#revision = revision;
      this.#load();
    }
    const { principal, expiresWall } = this.#identity;
    if (expiresWall !== 0 && this.#problem === null && expiresWall <= this.#wallMs()) {
      this.#invalidate(expired(`the credential of ${principal}`, expiresWall));
    }
  }

  #load(): void {
    const verdict = typeof this.#credential === 'function' ? this.#credential() : this.#credential;
    if ('code' in verdict) {
      this.#invalidate(verdict);
      return;
    }
    this.#identity = verdict;
    this.#isApiToken = verdict.principal.startsWith(TOKEN_PREFIX);
    this.#problem = null;
    this.#rights = this.parts.policy.rightsOf(verdict);
  }

  #invalidate(problem: Refusal): void {
    this.#problem = problem;
    this.#rights = Rights.none;
  }
}
