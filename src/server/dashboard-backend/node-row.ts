/** A node in the views of the cluster. See `view-types.ts` for the conventions. */
export interface NodeRow {
  readonly name: string;
  readonly role: 'leader' | 'follower' | 'candidate' | 'learner' | 'unknown';
  readonly condition:
    | 'serving'
    | 'stalled'
    | 'draining'
    | 'starting'
    | 'catching-up'
    | 'empty'
    | 'unreachable';
  /** The condition for people, which also shows a sickness, a hanging disk or a missing leader. */
  readonly conditionText: string;
  readonly version: string;
  readonly grpc: string;
  readonly http: string;
  /** Committed log entries that the node has not applied; null while it is unreachable. */
  readonly lag: number | null;
  readonly logBytes: number;
  readonly diskLow: boolean;
  /** Null: unknown. */
  readonly diskFreeBytes: number | null;
  readonly certificateExpiresAt: number;
  /** Whether the cluster accepts jobs while this node restarts. */
  readonly restart: { readonly ok: boolean; readonly reason: string };
  /** `transfer`: make this node the leader. */
  readonly actions: readonly 'transfer'[];
}
