import type { AuditedCall } from '../../../../src/cluster/state/access/audited-call.js';
import type { AccessChange } from '../../../../src/cluster/state/access/changes.js';
import type { KeyDigest } from '../../../../src/cluster/state/access/token-text.js';
import type { Actor, Grant, Role } from '../../../../src/cluster/state/access/types.js';
import type { Core } from '../../../../src/cluster/state/index.js';
import type { CoreFixture } from './fixture.js';

export function actorOf(principal: string, credential = '', groups: readonly string[] = []): Actor {
  return { principal, credential, groups, address: '127.0.0.1:4000' };
}

export function grantOf(principal: string, role: Role, namespace = '*', fn = '*'): Grant {
  return { principal, role, namespace, fn };
}

/** Returns a key whose id and digest are derived from `n`. */
export function keyOf(n: number): KeyDigest {
  return { id: n.toString(16).padStart(16, '0'), digest: new Uint8Array(32).fill(n) };
}

export function callOf(changes: Partial<AuditedCall> = {}): AuditedCall {
  return { actor: actorOf('admin'), action: 'test', target: '', standsAlone: false, ...changes };
}

/** Applies a change, and returns its refusal or else its value. */
export function changeAccess(
  fixture: CoreFixture,
  change: AccessChange,
  actor = actorOf('admin'),
): string | number {
  const { results } = fixture.do((b) => {
    if (change.kind !== 'token.used') b.actor(callOf({ actor, action: change.kind }));
    b.access(change);
  });
  const { refusal, value } = results.get(0)!;
  return refusal ?? value;
}

/** Applies the change that three random numbers select. Some actors are tokens, which may or may not be administrators. */
export function randomAccessChange(fixture: CoreFixture, a: number, b: number, c: number): void {
  const [name, key] = [`t${b % 2}`, keyOf(c % 20)];
  const grant = grantOf(`${c % 4 === 0 ? 'cert' : 'token'}:${name}`, c % 3 === 0 ? 'worker' : 'admin');
  const changes: AccessChange[] = [
    { kind: 'token.create', name, key, lifetimeMs: 0 },
    { kind: 'token.create', name, key, lifetimeMs: c },
    { kind: 'token.rotate', name, key, lifetimeMs: c % 2 === 0 ? null : b, overlapMs: (c % 3) * 100 },
    { kind: 'token.revoke', name },
    { kind: 'token.used', name, wall: fixture.wall },
    { kind: 'grant', grant },
    { kind: 'ungrant', grant },
    { kind: 'enforce', enforced: b % 2 === 0 },
  ];
  const token = actorOf('token:t0', fixture.core.access.tokens.get('t0')?.keys.at(-1)?.id);
  changeAccess(fixture, changes[a % changes.length]!, b % 5 === 0 ? token : undefined);
}

/** Everything that a node can read about access, including the derived indexes. */
export function accessContent({ access }: Core): unknown {
  return {
    enforced: access.enforced,
    tokens: access.tokens.all(),
    keys: Array.from({ length: 20 }, (_, n) => access.key(keyOf(n).id)),
    grants: access.grants.all().map(({ principal }) => access.grantsOf(principal)),
    audit: access.audit.list(0, Number.POSITIVE_INFINITY),
  };
}
