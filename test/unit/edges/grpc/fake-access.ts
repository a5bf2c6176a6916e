import type { AccessApi, IssuedToken, Withdrawal } from '../../../../src/node/contract/access.js';
import type { AuditRecord, Grant, TokenView } from '../../../../src/state/access/types.js';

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

const WITHDRAWAL: Withdrawal = { schedules: [{ namespace: 'shop', fn: 'mail', id: 'S' }], revision: 3 };
const issued = (name: string): IssuedToken => ({ secret: 'secret', token: tokenView(name), revision: 2 });

/** Access calls of a fake node. It records the changes, and returns the lists that the test has set. */
export class FakeAccess implements AccessApi {
  readonly calls: unknown[][] = [];
  tokens: TokenView[] = [];
  grants: Grant[] = [];
  records: AuditRecord[] = [];

  createToken = (name: string, lifetimeMs: number) =>
    this.#answer(issued(name), 'createToken', name, lifetimeMs);
  rotateToken = (name: string, lifetimeMs: number | null, overlapMs: number) =>
    this.#answer(issued(name), 'rotateToken', name, lifetimeMs, overlapMs);
  revokeToken = (name: string) => this.#answer(WITHDRAWAL, 'revokeToken', name);
  grant = (grant: Grant) => this.#answer({ value: 1, revision: 4 }, 'grant', grant);
  ungrant = (grant: Grant) => this.#answer(WITHDRAWAL, 'ungrant', grant);
  setEnforced = (enforced: boolean) => this.#answer({ value: 0, revision: 5 }, 'setEnforced', enforced);
  listTokens = async () => this.tokens;
  listGrants = async (principal: string) =>
    this.grants.filter((grant) => principal === '' || grant.principal === principal);
  listAudit = async (after: number, count: number) =>
    this.records.filter(({ number }) => number > after).slice(0, count);

  async #answer<A>(answer: A, ...call: unknown[]): Promise<A> {
    this.calls.push(call);
    return answer;
  }
}
