import {
  type AccessGrant,
  type ApiToken,
  type CreateTokenResponse,
  AccessMode as ProtoMode,
  type AuditRecord as ProtoRecord,
  Role as ProtoRole,
  type UngrantResponse,
  type WhoAmIResponse,
} from '../../../../../proto/gen/gearmesh/v1/access.js';
import type { ResultOf } from '../../../../cluster/node/operations/table.js';
import type { AuditRecord, Grant, Role, TokenView } from '../../../../cluster/state/access/types.js';
import type { AccessMode, CallerView } from '../../../access/types.js';
import { toRevision } from './revision.js';
import { toTimestamp, toTimestampIfSet } from './time.js';

export const PROTO_ROLES: { readonly [role in Role]: ProtoRole } = {
  viewer: ProtoRole.VIEWER,
  submitter: ProtoRole.SUBMITTER,
  worker: ProtoRole.WORKER,
  operator: ProtoRole.OPERATOR,
  admin: ProtoRole.ADMIN,
  monitor: ProtoRole.MONITOR,
};

const MODES: { readonly [mode in AccessMode]: ProtoMode } = {
  off: ProtoMode.OFF,
  count: ProtoMode.COUNT,
  enforce: ProtoMode.ENFORCE,
};

export function toGrant({ principal, role, namespace, fn }: Grant): AccessGrant {
  return { principal, role: PROTO_ROLES[role], namespace, function: fn };
}

export function toToken(token: TokenView): ApiToken {
  return {
    name: token.name,
    id: token.id,
    createdAt: toTimestamp(token.createdWall),
    expiresAt: toTimestampIfSet(token.expiresWall),
    lastUsedAt: toTimestampIfSet(token.lastUsedWall),
    previousExpiresAt: toTimestampIfSet(token.previousExpiresWall),
  };
}

/** Returns the response of CreateToken or RotateToken. */
export function toIssued({ secret, token, revision }: ResultOf<'createToken'>): CreateTokenResponse {
  return { secret, token: toToken(token), revision: toRevision(revision) };
}

/** Returns the response of Ungrant or RevokeToken. */
export function toWithdrawal({ schedules, revision }: ResultOf<'ungrant'>): UngrantResponse {
  return {
    schedules: schedules.map(({ namespace, fn, id }) => ({ namespace, function: fn, scheduleId: id })),
    revision: toRevision(revision),
  };
}

export function toAuditRecord({ wall, previous, hash, ...same }: AuditRecord): ProtoRecord {
  return { ...same, recordedAt: toTimestamp(wall), previousHash: previous, recordHash: hash };
}

export function toCaller(caller: CallerView): WhoAmIResponse {
  return {
    principal: caller.principal,
    groups: [...caller.groups],
    credential: caller.credential,
    // The expiry of a JWT may have any fraction of a second.
    expiresAt: toTimestampIfSet(Math.floor(caller.expiresWall)),
    grants: caller.grants.map(toGrant),
    mode: MODES[caller.mode],
    enforced: caller.enforced,
  };
}
