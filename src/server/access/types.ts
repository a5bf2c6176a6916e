import type { Scope } from '../../cluster/node/contract/access.js';
import type { NodeApi } from '../../cluster/node/contract/interface.js';
import type { Permission } from '../../cluster/node/contract/permissions.js';
import type { Grant } from '../../cluster/state/access/types.js';
import type { GearmeshError } from '../../cluster/state/errors.js';
import type { Remote } from '../../shared/base/wire/remote.js';

/**
 * How a node treats calls that the rules do not permit. In every mode, only an administrator can manage access.
 * - `enforce`: it rejects them.
 * - `count`: it counts and executes them.
 * - `off`: it executes them.
 */
export type AccessMode = 'enforce' | 'count' | 'off';

/** What a verified credential proves. */
export interface Identity {
  readonly principal: string;
  /** Principals `group:NAME` of a JWT. */
  readonly groups: readonly string[];
  /** Identifies the credential without revealing it; '' for none. */
  readonly credential: string;
  /** End of the validity, wall ms. 0: none. */
  readonly expiresWall: number;
}

/** The tokens of `admin-token-file`. */
export interface AdminTokens {
  /** Returns the value for `Identity.credential`; null if the file does not contain the token. */
  find(token: string): string | null;
  /** Sets the listener that is called after the tokens have changed. */
  onChange(listener: () => void): void;
}

export interface JwtVerifier {
  /**
   * Returns the identity at once if the token was verified before. Throws or rejects with a `GearmeshError`: UNAUTHENTICATED for
   * an invalid token, a retryable one if the token cannot be verified now.
   */
  verify(token: string): Identity | Promise<Identity>;
}

/** Identifies the callers of a node and checks their calls. */
export interface Gate {
  readonly mode: AccessMode;
  /** Creates the authenticator of a connection. It needs no closing. */
  connect(port: 'grpc' | 'http' | 'gearman', remote: Remote): Authenticator;
  /** Calls since the start that were rejected, and calls that the mode `count` executed instead, by error code. */
  counts(): readonly { readonly code: string; readonly refused: number; readonly wouldRefuse: number }[];
  close(): void;
}

/** Identifies the callers on one connection. */
export interface Authenticator {
  /**
   * Returns the caller for the value of an `authorization` header, or for the connection itself if there is no header. The result
   * is the same object while the header stays the same. Throws or rejects with a `GearmeshError` if the credential is not
   * accepted. Without any credential, the caller is `anonymous`.
   */
  caller(authorization: string): Caller | Promise<Caller>;
  caller(authorization?: undefined): Caller;
  /** True after too many rejected credentials in a row. The edge then closes the connection. */
  readonly isExhausted: boolean;
}

/** One credential on one connection. */
export interface Caller {
  /** The node, with an access check in each call. Sessions, watches and long polls end when their permission is withdrawn. */
  readonly api: NodeApi;
  describe(): CallerView;
  /** True if `require` would not throw. Neither counts nor logs. */
  may(permission: Permission, scope?: Scope): boolean;
  /**
   * Throws UNAUTHENTICATED or PERMISSION_DENIED unless the caller has the permission. Without `scope`, a permission that applies
   * to functions is needed for at least one function.
   */
  require(permission: Permission, scope?: Scope): void;
  /** As `require`, but a replica that lacks the grant first catches up. Returns no promise if the permission exists. */
  admit(permission: Permission, scope?: Scope): void | Promise<void>;
  /**
   * Registers a stream or a connection. Calls `end` once, when `require(permission)` no longer passes. Sessions of the caller are
   * closed before that. Returns the function that cancels the registration.
   */
  hold(permission: Permission, end: (error: GearmeshError) => void): () => void;
}

export interface CallerView extends Identity {
  /** Grants of the principal and of its groups. */
  readonly grants: readonly Grant[];
  readonly mode: AccessMode;
  /** See `AccessTables.enforced`. */
  readonly enforced: boolean;
}
