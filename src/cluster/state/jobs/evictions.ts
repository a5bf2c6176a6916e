import { evictedBecause } from '../../../shared/common/eviction-text.js';
import { converted, f64, oneOf, repeated, u8 } from '../encoding/format.js';
import { record } from '../encoding/record-format.js';

/** Reasons for which an ended job is deleted before its retention ends. The positions are stored. */
const CAUSES = ['limits.retained-jobs-max', 'limits.retained-bytes-max', 'memory'] as const;
export type EvictionCause = (typeof CAUSES)[number];
export const EVICTION_CAUSE = oneOf('cause of an eviction', CAUSES);

/** The evictions with one cause since the cluster reached `SINCE.failedEvictedLast`, of failed jobs or of all others. */
export interface Evictions {
  readonly cause: EvictionCause;
  /** From `SINCE.attentionEvictedLast` on, acknowledged failures are among the others, so that they raise no alert. */
  readonly isFailed: boolean;
  jobs: number;
  /** Wall ms of the latest eviction; 0: none. */
  lastWall: number;
  /** Time between the end of the latest evicted job and its eviction. */
  lastKeptMs: number;
}

/** Of the evicted jobs of one function and state: the latest end, and the latest time at which a retention would have ended. Wall ms. */
export interface EvictedTimes {
  readonly state: number;
  finishedWall: number;
  dueWall: number;
}

export const EVICTED_TIMES = record({ state: u8, finishedWall: f64, dueWall: f64 });

/** A NOT_FOUND names a cause for this time after its latest eviction. It equals the default retention of failed jobs. */
const NAMED_MS = 7 * 86_400_000;

export function noEvictions(): readonly Evictions[] {
  return CAUSES.flatMap((cause) =>
    [false, true].map((isFailed) => ({ cause, isFailed, jobs: 0, lastWall: 0, lastKeptMs: 0 })),
  );
}

export const EVICTIONS = converted(
  repeated(record({ jobs: f64, lastWall: f64, lastKeptMs: f64 }), 2 * CAUSES.length),
  (all: readonly Evictions[]) => all,
  (stored) => noEvictions().map((one, at) => ({ ...one, ...stored[at] })),
);

export function evictionsOf(all: readonly Evictions[], cause: EvictionCause, isFailed: boolean): Evictions {
  return all[2 * CAUSES.indexOf(cause) + (isFailed ? 1 : 0)]!;
}

export function causeText(cause: EvictionCause): string {
  return cause === 'memory' ? 'low memory' : cause;
}

/** The message of NOT_FOUND for a job. It depends on no job, so it is the same for a job that the caller may not see. */
export function missingJob(
  id: string,
  state: { readonly evictions: readonly Evictions[]; readonly wall: number } | null,
): string {
  const recent = state?.evictions.filter(
    ({ jobs, lastWall }) => jobs > 0 && lastWall + NAMED_MS > state.wall,
  );
  if (!recent?.length) return `job ${id} not found`;
  const causes = [...new Set(recent.map(({ cause }) => causeText(cause)))].join(' and ');
  return `job ${id} not found; if it had ended, it may have been deleted, or ${evictedBecause(causes)}`;
}
