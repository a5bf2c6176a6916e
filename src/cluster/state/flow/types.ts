/** Types and bounds of keys and limits. `state/types.ts` exports them too. */

/** Maximum size of a key in bytes of UTF-8. */
export const KEY_BYTES_MAX = 255;
export const KEY_WEIGHT_MAX = 1_000;
export const KEY_PAUSE_MS_MAX = 365 * 86_400_000;
/** Bounds of `FlowLimit.perMs`. */
export const RATE_PER_MS_MIN = 10;
export const RATE_PER_MS_MAX = 86_400_000;

/** Limits of a gate. All numbers are u32. */
export interface FlowLimit {
  /** Maximum number of live leases; 0: no limit. */
  readonly runningMax: number;
  /** Maximum number of attempts that start in any window of `perMs`; 0: no limit, and `perMs` is ignored. */
  readonly startsMax: number;
  readonly perMs: number;
}

export const NO_LIMIT: FlowLimit = { runningMax: 0, startsMax: 0, perMs: 0 };

/** The entry of a job's metadata with its estimated cost. As metadata, it passes through all edges, SDKs and stored formats. */
export const COST_KEY = 'gearmesh-cost';
export const COST_TEXT = /^\d{1,9}$/;
export const COST_MAX = 999_999_999;

/** Limits that several functions share. `perMs` is the window of both starts and cost. */
export interface SharedSettings extends FlowLimit {
  /** Maximum sum of the costs in any window; 0: no limit. */
  readonly costMax: number;
  /** Cost of a job without `COST_KEY`. */
  readonly defaultCost: number;
}

export const NO_SHARED_LIMIT: SharedSettings = { ...NO_LIMIT, costMax: 0, defaultCost: 1 };

export interface SharedView extends SharedSettings {
  readonly name: string;
  /** What counts against each of the three limits. */
  readonly running: number;
  readonly starts: number;
  readonly cost: number;
  /** Wall ms; 0: not paused. */
  readonly pausedUntilWall: number;
}

/** What an outcome reports to the shared limit of its function. */
export interface LimitUse {
  /** True cost of the attempt; undefined: as estimated. */
  readonly cost?: number | undefined;
  /** No job of the limit starts for this time. */
  readonly pauseMs: number;
}

/** Limits and order of a function's jobs. */
export interface QueueFlow {
  /** For all jobs together. */
  readonly all: FlowLimit;
  /** For the jobs of each key. Does not apply to jobs without a key. */
  readonly perKey: FlowLimit;
  /** The jobs of a key run one at a time, in the order in which they were queued. */
  readonly ordered: boolean;
  /** A failed job blocks its key until it is retried or deleted. Requires `ordered`. */
  readonly stopAfterFailure: boolean;
}

export const NO_FLOW: QueueFlow = {
  all: NO_LIMIT,
  perKey: NO_LIMIT,
  ordered: false,
  stopAfterFailure: false,
};

/** Changes of a `QueueFlow`. An absent field changes nothing, except that `ordered: false` also ends `stopAfterFailure`. */
export interface FlowChange {
  readonly all?: LimitChange | undefined;
  readonly perKey?: LimitChange | undefined;
  readonly ordered?: boolean | undefined;
  readonly stopAfterFailure?: boolean | undefined;
}

export type LimitChange = { readonly [K in keyof FlowLimit]?: number | undefined };

/** Changes of a key. An absent field changes nothing. */
export interface KeyChange {
  /** Replaces `QueueFlow.perKey` for this key. Null: `perKey` applies again. */
  readonly limit?: FlowLimit | null | undefined;
  /** Share of the workers, from 1 (default) to `KEY_WEIGHT_MAX`. */
  readonly weight?: number | undefined;
  /** No job of the key starts for this time from now; 0 ends a pause. */
  readonly pauseMs?: number | undefined;
}

/**
 * Why a queued job cannot start. `running` and `rate` are the limits of the function. `key-order`: an earlier job of the ordered
 * key has not ended. `key-failed`: a failed job blocks the key.
 */
export const HELD_REASONS = [
  'running',
  'rate',
  'key-running',
  'key-rate',
  'key-paused',
  'key-order',
  'key-failed',
  'shared-running',
  'shared-rate',
  'shared-cost',
  'shared-paused',
  'quota-running',
] as const;
export type HeldReason = (typeof HELD_REASONS)[number];

/** The gate that holds jobs back. Of several closed gates, that of the key comes first, and the quota last. */
export interface Held {
  readonly reason: HeldReason;
  /** Leases or starts that count against the limit, and the limit. Both are 0 for a pause and for the order. */
  readonly used: number;
  readonly max: number;
  /** Window of a rate limit, else 0. */
  readonly perMs: number;
  /** Wall ms at which the gate opens; 0: unknown. */
  readonly untilWall: number;
  /** Id of the job that locks the ordered key, else ''. */
  readonly blockedBy: string;
  /** Name of the shared limit, if that holds the job. */
  readonly sharedLimit?: string | undefined;
}

/** Position of a waiting job among the waiting jobs of its function with the same key, or without a key. */
export interface PlaceInLine {
  /** Number of these jobs that start earlier. */
  readonly ahead: number;
  /** False if the job is too far from both ends of the line to count. `ahead` is then a lower bound. */
  readonly isExact: boolean;
  /** Number of other keys with jobs that take turns with this one. */
  readonly otherKeys: number;
  /** Some other functions that share a worker with this one, and have startable jobs of the same or a higher priority. */
  readonly otherFunctions: readonly string[];
}

/** Keys and limits of a queue. */
export interface FlowView extends QueueFlow {
  /** Number of keys with live jobs, settings of their own, a pause, a lock, or starts that count for a rate limit. */
  readonly keys: number;
  /** Number of queued jobs behind a closed gate: in total, and indexed like `HELD_REASONS`. */
  readonly held: number;
  readonly heldBy: readonly number[];
  readonly shared?: SharedView;
}

export interface KeyView {
  readonly key: string;
  readonly scheduled: number;
  /** Queued jobs without a lease. */
  readonly waiting: number;
  /** Live leases: running and reserved jobs. */
  readonly running: number;
  /** Wall ms at which the oldest waiting job was queued; 0: no job waits. */
  readonly oldestWaitingWall: number;
  /** Null: `QueueFlow.perKey` applies. */
  readonly limit: FlowLimit | null;
  readonly weight: number;
  /** Wall ms; 0: not paused. */
  readonly pausedUntilWall: number;
  /** Null if the next job of the key may start. */
  readonly held: Held | null;
}

export interface KeyQuery {
  readonly namespace: string;
  readonly function: string;
  readonly pageSize: number;
  /** To continue a listing, pass `next` from the previous result. 0 starts a new listing. */
  readonly after: number;
  /** Maximum number of records that this call examines. */
  readonly budget: number;
}

export interface KeyPage {
  /** In an order that is equal on all replicas. */
  readonly keys: readonly KeyView[];
  /** Pass this value as `after` to continue the listing. 0 if the listing is complete. */
  readonly next: number;
}
