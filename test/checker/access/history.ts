import type { AuditRecord, Role } from '../../../src/cluster/state/access/types.js';
import type { Call } from '../history.js';

/**
 * A request to change tokens or grants. `by` is the id of the caller's key. A token name is created only once in a run, and the
 * pattern of a grant is a function name or `*`.
 */
export type AccessRequest = { readonly token: string } & (
  | { readonly action: 'token.create' | 'token.revoke' }
  /** `lifetimeMs` 0: the new key does not expire. The first key of a token never expires. */
  | { readonly action: 'token.rotate'; readonly lifetimeMs: number; readonly overlapMs: number }
  | { readonly action: 'grant' | 'ungrant'; readonly role: Role; readonly fn: string }
);

export type AccessChange = AccessRequest &
  Call & {
    /** Remote address of the call. It is unique, and thus identifies the audit record. */
    readonly address: string;
    /** Id of the key in the reply; '' without one. */
    readonly issued: string;
    /** Revision in the reply; 0 without one. */
    readonly revision: number;
  };

/** What a caller does with the jobs of a function. `observe`: it reads them without their content. */
export type Activity = 'read' | 'observe' | 'submit' | 'cancel' | 'work';

/** A key at one process of a node. */
export interface Place {
  readonly key: string;
  readonly node: string;
  readonly process: number;
}

/** A caller has read, submitted, cancelled or received a job. */
export interface Success extends Place {
  readonly activity: Activity;
  readonly fn: string;
  readonly at: number;
  /** The node's state contained everything that was committed before this time. For a change: the start of the call. */
  readonly asOf: number;
  /** For a message of a stream, the log position at which the node sent it; otherwise 0. */
  readonly revision: number;
}

/** A call or a stream was rejected, although it needed only grants that its token was given. */
export interface Rejection extends Place {
  readonly at: number;
  readonly error: 'UNAUTHENTICATED' | 'PERMISSION_DENIED';
}

/** A session or a watch. */
export interface Stream extends Place {
  readonly activity: Activity;
  /** Functions that the stream needed all the time. The list may be incomplete. */
  readonly functions: readonly string[];
  readonly begin: number;
  /** Infinity if it lasted as long as the process or the run. */
  readonly end: number;
}

/** What linearizable reads at one node returned after all calls had ended. */
export interface FinalAccess {
  readonly node: string;
  readonly tokens: readonly string[];
  readonly audit: readonly AuditRecord[];
}

/** What administrators and callers observed. Times are those of `History`. Each list is in the order of recording. */
export interface AccessHistory {
  readonly changes: readonly AccessChange[];
  readonly successes: readonly Success[];
  readonly rejections: readonly Rejection[];
  readonly streams: readonly Stream[];
  readonly finals: readonly FinalAccess[];
  /** Largest error of the time at which a key expires, in milliseconds. Infinity: that time is not checked. */
  readonly skewMs: number;
}
