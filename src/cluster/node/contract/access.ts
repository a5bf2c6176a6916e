import type { SetUp } from '../../state/access/set-ups.js';
import type { AccessTables, AuditRecord, Grant, Scope, TokenView } from '../../state/access/types.js';
import type { ReadOptions } from './call-options.js';

export type { Scope };

/** Reads tokens, grants and the audit log. */
export interface AccessApi {
  /** All tokens, ascending by name. */
  listTokens(read: ReadOptions): Promise<readonly TokenView[]>;
  /** Grants of a principal, or all grants for ''. Ascending by principal, role, namespace and function. */
  listGrants(principal: string, read: ReadOptions): Promise<readonly Grant[]>;
  /** Ascending by name. */
  listSetUps(read: ReadOptions): Promise<readonly SetUp[]>;
  /** The oldest `count` stored records whose numbers are above `after`. */
  listAudit(after: number, count: number, read: ReadOptions): Promise<readonly AuditRecord[]>;
}

export interface IssuedToken {
  /** The text `gm_ID_SECRET`. No node stores it. */
  readonly secret: string;
  readonly token: TokenView;
}

/** Result of a call that takes permissions away. */
export interface Withdrawal {
  /** Existing schedules that the principal created, according to the stored audit records. They stay active. */
  readonly schedules: readonly (Scope & { readonly id: string })[];
}

/** What the access checks read from a node. Except for `catchUp`, all members use the local replica and never throw. */
export interface AccessSource {
  /** Null while the node has no state, replays its log after a start, or installs a snapshot. It then serves no state. */
  readonly tables: AccessTables | null;
  /**
   * Increases whenever `tables` may have changed: with an access command, a snapshot, or a restart of the replica. It increases
   * before any later command has an effect. Recording the use of a token does not increase it.
   */
  readonly revision: number;
  /** Sets the listener that is called after `revision` has increased, outside of the application of an entry. */
  onChange(listener: () => void): void;
  /** Resolves when the replica contains all entries that were committed before the call. Rejects like a linearizable read. */
  catchUp(signal?: AbortSignal): Promise<void>;
  scopeOfJob(namespace: string, id: string): Scope | null;
  /** The message of the node's NOT_FOUND for a job. */
  missingJob(id: string): string;
  /** Null unless the lease is running. */
  scopeOfLease(token: number): Scope | null;
  /** Highest lease token so far. A lease up to this token that is not running has ended; a higher one may begin at any time. */
  readonly lastLeaseToken: number;
  /** The functions that the session offers, and those of the jobs that it holds. Null if the session is unknown. */
  scopesOfSession(session: number): readonly Scope[] | null;
  /** '' if the session is unknown. */
  namespaceOfSession(session: number): string;
  /** Records the use of an API token. Proposes a command only if the state has no use in the current hour. */
  tokenUsed(name: string): void;
}
