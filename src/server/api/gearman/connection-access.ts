import type { Permission } from '../../../cluster/node/contract/permissions.js';
import type { GearmeshError } from '../../../cluster/state/errors.js';
import type { Caller } from '../../access/types.js';

/**
 * Permission that a request needs for at least one function. The `NodeApi` of the caller checks the function that the request
 * names. `open`: the request needs no grant and no credential.
 */
export type Rule = Permission | 'open';

/** Checks the rules for the requests of one connection, and watches the permissions that the connection has used. */
export class ConnectionAccess {
  readonly #caller: Caller;
  readonly #onWithdrawn: (error: GearmeshError) => void;
  /** For each used permission, the function that stops watching it. Null after `release`. */
  #holds: Map<Permission, () => void> | null = new Map();

  /** `onWithdrawn` is called when the caller loses a permission that the connection has used. */
  constructor(caller: Caller, onWithdrawn: (error: GearmeshError) => void) {
    this.#caller = caller;
    this.#onWithdrawn = onWithdrawn;
  }

  /** Returns null if the rule passes at once. Otherwise returns a promise, which rejects if the request is refused. */
  check(rule: Rule): Promise<void> | null {
    if (rule === 'open') return null;
    try {
      const pending = this.#caller.admit(rule);
      if (pending !== undefined) return pending.then(() => this.#hold(rule));
      this.#hold(rule);
      return null;
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Stops watching the permissions after the connection has ended. */
  release(): void {
    for (const cancel of this.#holds?.values() ?? []) cancel();
    this.#holds = null;
  }

  #hold(permission: Permission): void {
    const holds = this.#holds;
    if (holds === null || holds.has(permission)) return;
    holds.set(permission, this.#caller.hold(permission, this.#onWithdrawn));
  }
}
