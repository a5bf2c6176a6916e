import type { AccessApi } from '../node/contract/access.js';
import type { CallOptions } from '../node/contract/interface.js';
import type { Guard } from './guard.js';

/** Returns the calls that manage access. They need an administrator in every mode. */
export function guardedAccess(guard: Guard): AccessApi {
  const { access } = guard.node;
  const change = <T>(call: CallOptions, act: (call: CallOptions) => Promise<T>): Promise<T> =>
    guard.audited(() => guard.judge.check('manageAccess'), call, act);
  return {
    createToken: (name, lifetimeMs, call) =>
      change(call, (audited) => access.createToken(name, lifetimeMs, audited)),
    rotateToken: (name, lifetimeMs, overlapMs, call) =>
      change(call, (audited) => access.rotateToken(name, lifetimeMs, overlapMs, audited)),
    revokeToken: (name, call) => change(call, (audited) => access.revokeToken(name, audited)),
    grant: (grant, call) => change(call, (audited) => access.grant(grant, audited)),
    ungrant: (grant, call) => change(call, (audited) => access.ungrant(grant, audited)),
    setEnforced: (enforced, call) => change(call, (audited) => access.setEnforced(enforced, audited)),
    listTokens: (read) => guard.read('manageAccess', read, () => access.listTokens(read)),
    listGrants: (principal, read) =>
      guard.read('manageAccess', read, () => access.listGrants(principal, read)),
    listAudit: (after, count, read) =>
      guard.read('manageAccess', read, () => access.listAudit(after, count, read)),
  };
}
