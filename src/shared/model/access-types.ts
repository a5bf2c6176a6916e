import type { CallOptions, Change, ReadOptions } from './types.js';

/** A fixed set of permissions. docs/reference/permissions.md lists the calls of each role. */
export type Role = 'viewer' | 'submitter' | 'worker' | 'operator' | 'admin' | 'monitor';

/** A role of a principal for a set of functions. A pattern is a full name, or a prefix followed by `*`. */
export interface Grant {
  /** `token:NAME`, `cert:NAME`, `oidc:SUBJECT`, `group:NAME`, `gearman:NAME` or `anonymous`. */
  readonly principal: string;
  readonly role: Role;
  /** Pattern of namespaces. Default: the namespace of the client, and `*` for the role `admin`. */
  readonly namespace?: string;
  /** Pattern of functions. Default `*`. */
  readonly function?: string;
}

/** A grant as the cluster stores it. */
export interface GrantInfo extends Required<Omit<Grant, 'role'>> {
  /** `unknown`: a role of a newer version. */
  readonly role: Role | 'unknown';
}

/** An API token, without its secret. */
export interface TokenInfo {
  /** The principal of the token is `token:NAME`. */
  readonly name: string;
  /** The part ID of the current secret `gm_ID_SECRET`. Audit records contain it as `credential`. */
  readonly id: string;
  readonly createdAt: Date | undefined;
  /** Undefined if the secret does not expire. */
  readonly expiresAt: Date | undefined;
  /** Start of the hour in which the token was last used. Undefined before the first use. */
  readonly lastUsedAt: Date | undefined;
  /** End of the validity of the secret that the last rotation replaced. Undefined if there is no such secret. */
  readonly previousExpiresAt: Date | undefined;
}

export interface IssuedToken extends Change {
  /** Value for the option `token`. It cannot be read again. */
  readonly secret: string;
  readonly token: TokenInfo;
}

/** Result of a call that takes permissions away. */
export interface Withdrawal extends Change {
  /** Existing schedules that the principal created, according to the stored audit records. They stay active. */
  readonly schedules: readonly {
    readonly namespace: string;
    readonly function: string;
    readonly scheduleId: string;
  }[];
}

/** A caller, as one node identifies it. */
export interface CallerInfo {
  /** `admin` for an administrator token, `anonymous` without a credential. For other values, see `Grant.principal`. */
  readonly principal: string;
  /** Principals `group:NAME` of a JWT. */
  readonly groups: readonly string[];
  /** Identifies the credential without revealing it; '' for none. */
  readonly credential: string;
  /** Undefined if the credential does not expire. */
  readonly expiresAt: Date | undefined;
  /** Grants of the principal and of its groups. */
  readonly grants: readonly GrantInfo[];
  /** Treatment of calls that no grant permits. `enforce`: rejected. `count`: counted and executed. `off`: executed. */
  readonly mode: 'enforce' | 'count' | 'off' | 'unknown';
  /** True if nodes that run with `--insecure` reject such calls too. */
  readonly enforced: boolean;
}

/** One audited change. */
export interface AuditRecord {
  /** Consecutive number, from 1. */
  readonly number: number;
  readonly recordedAt: Date;
  readonly principal: string;
  /** Identifies the credential of the caller without revealing it; '' for none. */
  readonly credential: string;
  /** Remote address of the caller, `host:port`. */
  readonly address: string;
  /** For example `token.create`, `grant` or `queue.purge`. */
  readonly action: string;
  /** Object and arguments of the change, as pairs `key=value`. */
  readonly target: string;
  /** `OK`, the reason of an error, or `REQUESTED` if the record was written before the change was executed. */
  readonly outcome: string;
  /** `hash` of the previous record; '' in the first record. */
  readonly previous: string;
  /** SHA-256, in hexadecimal digits, of a compact JSON array of the fields above, with `recordedAt.getTime()` as the time. */
  readonly hash: string;
}

export interface CreateTokenOptions extends CallOptions {
  /** Time until the secret expires, milliseconds. Default 0: it does not expire. */
  readonly lifetimeMs?: number;
}

export interface RotateTokenOptions extends CallOptions {
  /** Time until the new secret expires, milliseconds. 0: it does not expire. Default: the lifetime of the old secret. */
  readonly lifetimeMs?: number;
  /** Longest time for which the old secret stays valid, milliseconds. Default 0. */
  readonly overlapMs?: number;
}

export interface ListGrantsOptions extends ReadOptions {
  /** Only grants of this principal. Default: all grants. */
  readonly principal?: string;
}

/** What `gearmesh apply` has made for one set. */
export interface SetUp {
  readonly name: string;
  /** Increases with each change. 0: the set has no record. */
  readonly version: number;
  readonly items: readonly string[];
}

export interface ListAuditOptions extends ReadOptions {
  /** Only records with a higher number. Default 0. */
  readonly after?: number;
  /** Records per request, 1 to 1,000. Default 1,000. */
  readonly pageSize?: number;
}
