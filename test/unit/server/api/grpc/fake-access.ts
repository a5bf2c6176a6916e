import type { AccessApi } from '../../../../../src/cluster/node/contract/access.js';
import type { AuditRecord, Grant, TokenView } from '../../../../../src/cluster/state/access/types.js';

export function tokenView(name: string): TokenView {
  return {
    name,
    id: '0123456789abcdef',
    createdWall: 1_000,
    expiresWall: 2_000,
    lastUsedWall: 0,
    previousExpiresWall: 3_000,
  };
}

/** The lists of a fake node, which the test sets. */
export class FakeAccess implements AccessApi {
  tokens: TokenView[] = [];
  grants: Grant[] = [];
  records: AuditRecord[] = [];

  listTokens = async () => this.tokens;
  listGrants = async (principal: string) =>
    this.grants.filter((grant) => principal === '' || grant.principal === principal);
  listSetUps = async () => [];
  listAudit = async (after: number, count: number) =>
    this.records.filter(({ number }) => number > after).slice(0, count);
}
