import {
  type AccessGrant,
  AccessMode,
  AccessServiceService,
  ApiToken,
  type CreateTokenResponse,
  Role as WireRole,
} from '../../../../proto/gen/gearmesh/v1/access.js';
import type {
  AuditRecord,
  CallerInfo,
  CreateTokenOptions,
  Grant,
  GrantInfo,
  IssuedToken,
  ListAuditOptions,
  ListGrantsOptions,
  Role,
  RotateTokenOptions,
  SetUp,
  TokenInfo,
  Withdrawal,
} from '../../../shared/model/access-types.js';
import { fromTimestamp, toDuration } from '../../../shared/model/jobs/convert.js';
import { CALL_OPTIONS, checkOptions, type Known, READ_OPTIONS } from '../../../shared/model/known-options.js';
import type { CallOptions, Change, ReadOptions } from '../../../shared/model/types.js';
import { type Calls, unary } from '../connection/calls.js';
import { allItems, toRead } from '../connection/reads.js';

const PAGE_SIZE = 1_000;
const GRANT: Known<Grant> = { principal: true, role: true, namespace: 'condition', function: 'condition' };

const ROLES: readonly (readonly [Role, WireRole])[] = [
  ['viewer', WireRole.VIEWER],
  ['submitter', WireRole.SUBMITTER],
  ['worker', WireRole.WORKER],
  ['operator', WireRole.OPERATOR],
  ['admin', WireRole.ADMIN],
  ['monitor', WireRole.MONITOR],
];

const MODES: Readonly<Partial<Record<AccessMode, CallerInfo['mode']>>> = {
  [AccessMode.OFF]: 'off',
  [AccessMode.COUNT]: 'count',
  [AccessMode.ENFORCE]: 'enforce',
};

/**
 * API tokens, grants and the audit log. Available as `client.access`. Except for `whoAmI`, the calls need the role `admin`.
 *
 * @example
 * const { secret } = await admin.access.createToken('billing');
 * await admin.access.grant({ principal: 'token:billing', role: 'submitter', function: 'invoice.*' });
 */
export class Access {
  readonly #calls: Calls;
  readonly #namespace: string;

  constructor(calls: Calls, namespace: string) {
    this.#calls = calls;
    this.#namespace = namespace;
  }

  /**
   * Creates an API token without grants. Rejects with ID_REUSED if the name is taken. Not retried when the outcome is unknown: if
   * the token then exists, rotate it to get a secret.
   */
  async createToken(name: string, options: CreateTokenOptions = {}): Promise<IssuedToken> {
    checkOptions(options, { ...CALL_OPTIONS, lifetimeMs: true });
    const request = { name, lifetime: toDuration(options.lifetimeMs) };
    return fromIssued(await unary(this.#calls, AccessServiceService.createToken, request, options, 'once'));
  }

  /** Gives a token a new secret. The token keeps its grants. Rejects with NOT_FOUND. Not retried when the outcome is unknown. */
  async rotateToken(name: string, options: RotateTokenOptions = {}): Promise<IssuedToken> {
    checkOptions(options, { ...CALL_OPTIONS, lifetimeMs: true, overlapMs: true });
    const request = {
      name,
      lifetime: toDuration(options.lifetimeMs),
      overlap: toDuration(options.overlapMs),
    };
    return fromIssued(await unary(this.#calls, AccessServiceService.rotateToken, request, options, 'once'));
  }

  /** Deletes a token and its grants, and ends its open streams. Rejects with NOT_FOUND. */
  async revokeToken(name: string, options: CallOptions = {}): Promise<Withdrawal> {
    checkOptions(options, CALL_OPTIONS);
    return unary(this.#calls, AccessServiceService.revokeToken, { name }, options, 'consuming');
  }

  /** Returns all tokens, ascending by name. */
  async listTokens(options: ReadOptions = {}): Promise<TokenInfo[]> {
    checkOptions(options, READ_OPTIONS);
    const request = { ...toRead(options), pageSize: PAGE_SIZE };
    return allItems(
      (pageToken) =>
        unary(this.#calls, AccessServiceService.listTokens, { ...request, pageToken }, options, 'read'),
      ({ tokens }) => tokens.map(fromToken),
    );
  }

  /** Adds a grant. `added` is false if it existed. Rejects with NOT_FOUND if the principal is an unknown token. */
  async grant(grant: Grant, options: CallOptions = {}): Promise<Change & { readonly added: boolean }> {
    checkOptions(grant, GRANT, 'grant');
    checkOptions(options, CALL_OPTIONS);
    const request = { grant: this.#toGrant(grant) };
    return unary(this.#calls, AccessServiceService.grant, request, options, 'repeatable');
  }

  /** Removes the grant with exactly these patterns, and ends the streams that depend on it. Rejects with NOT_FOUND. */
  async ungrant(grant: Grant | GrantInfo, options: CallOptions = {}): Promise<Withdrawal> {
    checkOptions(grant, GRANT, 'grant');
    checkOptions(options, CALL_OPTIONS);
    const request = { grant: this.#toGrant(grant) };
    return unary(this.#calls, AccessServiceService.ungrant, request, options, 'consuming');
  }

  /** Returns the grants of all namespaces, ascending by principal, role, namespace and function. */
  async listGrants(options: ListGrantsOptions = {}): Promise<GrantInfo[]> {
    checkOptions(options, { ...READ_OPTIONS, principal: 'condition' });
    const request = { ...toRead(options), pageSize: PAGE_SIZE, principal: options.principal ?? '' };
    return allItems(
      (pageToken) =>
        unary(this.#calls, AccessServiceService.listGrants, { ...request, pageToken }, options, 'read'),
      ({ grants }) => grants.map(fromGrant),
    );
  }

  /** Sets whether nodes that run with `--insecure` reject unauthorised calls too. */
  async setEnforced(enforced: boolean, options: CallOptions = {}): Promise<Change> {
    checkOptions(options, CALL_OPTIONS);
    return unary(this.#calls, AccessServiceService.setEnforced, { enforced }, options, 'repeatable');
  }

  /** Returns the identity and the grants of this client. Needs no role. */
  async whoAmI(options: CallOptions = {}): Promise<CallerInfo> {
    checkOptions(options, CALL_OPTIONS);
    const caller = await unary(this.#calls, AccessServiceService.whoAmI, {}, options, 'read');
    return {
      ...caller,
      expiresAt: fromTimestamp(caller.expiresAt),
      grants: caller.grants.map(fromGrant),
      mode: MODES[caller.mode] ?? 'unknown',
    };
  }

  /** Iterates over the stored audit records, oldest first. Pages are fetched on demand; `timeoutMs` applies to each page. */
  async *listAudit(options: ListAuditOptions = {}): AsyncGenerator<AuditRecord, void, undefined> {
    checkOptions(options, { ...READ_OPTIONS, after: true, pageSize: true });
    let { after = 0 } = options;
    for (;;) {
      const request = { ...toRead(options), pageSize: options.pageSize ?? PAGE_SIZE, after };
      const { records } = await unary(this.#calls, AccessServiceService.listAudit, request, options, 'read');
      if (records.length === 0) return;
      for (const { previousHash, recordHash, ...record } of records) {
        after = record.number;
        const recordedAt = fromTimestamp(record.recordedAt) ?? new Date(0);
        yield { ...record, recordedAt, previous: previousHash, hash: recordHash };
      }
    }
  }

  /** Returns the records that `gearmesh apply` keeps, ascending by name. */
  async listSetUps(options: ReadOptions = {}): Promise<SetUp[]> {
    checkOptions(options, READ_OPTIONS);
    return allItems(
      (pageToken) =>
        unary(
          this.#calls,
          AccessServiceService.listSetUps,
          { ...toRead(options), pageToken },
          options,
          'read',
        ),
      ({ setUps }) => setUps,
    );
  }

  /** Replaces the record of a set, and returns its new version. Fails with WRONG_STATE if it no longer has `version`. No items remove it. */
  async recordSetUp(setUp: SetUp, options: CallOptions = {}): Promise<number> {
    checkOptions(options, CALL_OPTIONS);
    const request = { setUp: { ...setUp, items: [...setUp.items] } };
    return (await unary(this.#calls, AccessServiceService.recordSetUp, request, options, 'consuming'))
      .version;
  }

  #toGrant(grant: Grant | GrantInfo): AccessGrant {
    return {
      principal: grant.principal,
      role: ROLES.find(([name]) => name === grant.role)?.[1] ?? WireRole.UNSPECIFIED,
      namespace: grant.namespace ?? (grant.role === 'admin' ? '*' : this.#namespace),
      function: grant.function ?? '*',
    };
  }
}

function fromGrant(grant: AccessGrant): GrantInfo {
  return { ...grant, role: ROLES.find(([, wire]) => wire === grant.role)?.[0] ?? 'unknown' };
}

function fromToken(token: ApiToken): TokenInfo {
  return {
    name: token.name,
    id: token.id,
    createdAt: fromTimestamp(token.createdAt),
    expiresAt: fromTimestamp(token.expiresAt),
    lastUsedAt: fromTimestamp(token.lastUsedAt),
    previousExpiresAt: fromTimestamp(token.previousExpiresAt),
  };
}

function fromIssued({ secret, token = ApiToken.create(), revision }: CreateTokenResponse): IssuedToken {
  return { secret, token: fromToken(token), revision };
}
