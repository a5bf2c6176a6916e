/** Types and limits of access control. Tokens, grants and the audit log are part of the replicated state. */

/** The position of a role is its number in the log and in snapshots. */
export const ROLES = ['viewer', 'submitter', 'worker', 'operator', 'admin', 'monitor'] as const;
export type Role = (typeof ROLES)[number];

/** Principal of the tokens in `admin-token-file`. It has every permission and takes no grants. */
export const ADMIN = 'admin';
/** Principal of callers without a credential. Its grants apply to these callers only. */
export const ANONYMOUS = 'anonymous';

export const TOKENS_MAX = 10_000;
export const GRANTS_MAX = 10_000;
/** Resolution of `TokenView.lastUsedWall`, milliseconds. */
export const TOKEN_USE_RESOLUTION_MS = 3_600_000;

/** Gives a role to a principal. A pattern is a full name, or a prefix followed by `*`. */
export interface Grant {
  /** `token:NAME`, `cert:NAME`, `oidc:SUBJECT`, `group:NAME`, `gearman:NAME` or `anonymous`. */
  readonly principal: string;
  readonly role: Role;
  /** Pattern of namespaces. Always `*` for the role `admin`. */
  readonly namespace: string;
  /** Pattern of functions. Always `*` for the role `admin`. */
  readonly fn: string;
}

/** The function to which a job, a lease or a schedule belongs. */
export interface Scope {
  readonly namespace: string;
  readonly fn: string;
}

/** What the state stores about the text `gm_ID_SECRET` of an API token. A rotation gives the token a new key. */
export interface TokenKey {
  /** The part ID: 16 hexadecimal digits. Not secret. */
  readonly id: string;
  /** Name of the token. */
  readonly name: string;
  /** SHA-256 of the whole text. */
  readonly digest: Uint8Array;
  /** End of the validity, wall ms. 0: none. */
  readonly expiresWall: number;
}

/** An API token, without its digests. Times are wall ms; 0: none. */
export interface TokenView {
  readonly name: string;
  /** Id of the current key. */
  readonly id: string;
  readonly createdWall: number;
  readonly expiresWall: number;
  /** Start of the hour in which the token was last used. */
  readonly lastUsedWall: number;
  /** End of the validity of the key that the last rotation replaced. */
  readonly previousExpiresWall: number;
}

/** The caller of an audited change, as the node that received the call identified it. */
export interface Actor {
  readonly principal: string;
  /** Principals `group:NAME` of a JWT. */
  readonly groups: readonly string[];
  /** Identifies the credential without revealing it. For an API token: `TokenKey.id`. '' for none. */
  readonly credential: string;
  /** Remote address of the connection, `host:port`. */
  readonly address: string;
}

/** One audited change. */
export interface AuditRecord {
  /** Consecutive number, from 1. */
  readonly number: number;
  /** Time of the log entry, whole wall ms. */
  readonly wall: number;
  readonly principal: string;
  readonly credential: string;
  readonly address: string;
  /** For example `token.create`, `grant`, `queue.purge`, `schedule.create`. */
  readonly action: string;
  /** Object and arguments of the change, as pairs `key=value`. */
  readonly target: string;
  /** `OK`, the code of an error, or `REQUESTED` for a change that is executed outside the state machine. */
  readonly outcome: string;
  /** `hash` of the previous record; '' in the first record. */
  readonly previous: string;
  /** See `auditHash`. */
  readonly hash: string;
}

/** Tokens and grants of one replica, for access checks. */
export interface AccessTables {
  /** True if nodes check their callers even with `--insecure`. */
  readonly enforced: boolean;
  readonly hasTokens: boolean;
  /** Null if no token has a key with this id. The key may have expired. */
  key(id: string): TokenKey | null;
  grantsOf(principal: string): readonly Grant[];
}
