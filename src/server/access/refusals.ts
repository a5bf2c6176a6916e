import type { AccessSource, Scope } from '../../cluster/node/contract/access.js';
import { PERMISSIONS, type Permission } from '../../cluster/node/contract/permissions.js';
import { ANONYMOUS, type Role } from '../../cluster/state/access/types.js';
import { type CallOutcome, ERRORS, type ErrorCode, GearmeshError } from '../../cluster/state/errors.js';
import { sendUnlessRefused } from '../../shared/base/partial-batch.js';

const RETRY_AFTER_MS = 500;

/** Why the rules do not permit a call. It needs no stack trace, which would slow down each call in the mode `count`. */
export interface Refusal {
  readonly code: ErrorCode;
  readonly message: string;
  readonly metadata?: Readonly<Record<string, string>>;
  /** What the caller gets instead, because it may not know that the object exists. */
  readonly shownAs?: Refusal;
  /** True if the call is rejected in every mode. */
  readonly isBinding?: boolean;
}

/** Returns null if the rules permit a call now. Has no side effects. */
export type Check = () => Refusal | null;

export const NO_STATE: Refusal = {
  code: 'NO_LEADER',
  message: 'this node cannot check the caller yet, because it does not have the current tokens and grants',
};
export const LEASE_LOST: Refusal = { code: 'LEASE_LOST', message: ERRORS.LEASE_LOST.message };
export const SESSION_UNKNOWN: Refusal = { code: 'SESSION_UNKNOWN', message: ERRORS.SESSION_UNKNOWN.message };

/** The node's answer for a missing object. */
export function notFound(kind: 'schedule' | 'function', name: string): Refusal {
  return { code: 'NOT_FOUND', message: `${kind} ${name} not found` };
}

export function jobNotFound(source: Pick<AccessSource, 'missingJob'>, id: string): Refusal {
  return { code: 'NOT_FOUND', message: source.missingJob(id) };
}

export function unauthenticated(message: string): Refusal {
  return { code: 'UNAUTHENTICATED', message };
}

export function expired(credential: string, expiresWall: number): Refusal {
  return unauthenticated(`${credential} expired at ${new Date(expiresWall).toISOString()}`);
}

/** The refusal for a caller without a grant for this permission. */
export function notPermitted(
  principal: string,
  permission: Permission,
  scope: Scope | undefined,
  certificateProblem: string | undefined,
): Refusal {
  const rule = PERMISSIONS[permission];
  const where =
    scope === undefined
      ? ''
      : ` for the function ${JSON.stringify(scope.fn)} in the namespace ${JSON.stringify(scope.namespace)}`;
  if (principal === ANONYMOUS) {
    const cure =
      permission === 'manageAccess'
        ? 'send the token of an administrator, for example one from the admin-token-file of the node'
        : 'send a token or a client certificate';
    const problem =
      certificateProblem === undefined
        ? cure
        : `the client certificate is not accepted: ${certificateProblem}`;
    return unauthenticated(`a caller without a credential may not ${rule.action}${where}: ${problem}`);
  }
  const roles: readonly Role[] = rule.roles;
  const extent = rule.scope === 'cluster' ? ' for all namespaces and functions' : where;
  const needed = roles.length === 0 ? 'admin' : `${roles.join(' or ')}${extent}`;
  return {
    code: 'PERMISSION_DENIED',
    message: `${principal} may not ${rule.action}: it needs the role ${needed}`,
    metadata: scope === undefined ? undefined : { namespace: scope.namespace, function: scope.fn },
  };
}

/** Replaces a refusal that rests on a replica which could not catch up. */
export function unconfirmed(refusal: Refusal): Refusal {
  if (refusal.code === 'NO_LEADER') return refusal;
  const { message } = refusal.shownAs ?? refusal;
  return {
    code: 'NO_LEADER',
    message: `this node cannot reach the leader to check the call; its own state may be outdated and gives: ${message}`,
    isBinding: refusal.isBinding,
  };
}

export function errorOf(refusal: Refusal, outcome?: CallOutcome): GearmeshError {
  if (refusal instanceof GearmeshError && outcome === undefined) return refusal;
  const { code, message, metadata } = refusal.shownAs ?? refusal;
  return new GearmeshError(code, {
    message,
    metadata,
    outcome,
    retryAfterMs: code === 'NO_LEADER' ? RETRY_AFTER_MS : undefined,
  });
}

export function firstRefusal<T>(items: readonly T[], refusalOf: (item: T) => Refusal | null): Refusal | null {
  for (const item of items) {
    const refusal = refusalOf(item);
    if (refusal !== null) return refusal;
  }
  return null;
}

/** Passes the permitted items of a batch to `send`. Returns a result for each item, in the order of `items`. */
export function sendPermitted<T, R>(
  items: readonly T[],
  refusalOf: (item: T) => Refusal | null,
  send: (permitted: T[]) => Promise<readonly R[]>,
  refused: (item: T, error: GearmeshError) => R,
): Promise<R[]> {
  const refusedResult = (item: T): R | null => {
    const refusal = refusalOf(item);
    return refusal === null ? null : refused(item, errorOf(refusal));
  };
  return sendUnlessRefused(items, refusedResult, send);
}
