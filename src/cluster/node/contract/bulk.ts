/** Bulk changes. A change is a series of steps; the caller keeps its position, so any node can take the next step. */
import type { JobFilter } from '../../state/inspect/job-filter.js';
import type { BulkAction } from '../../state/types.js';
import type { Permission } from './permissions.js';

export const BULK_PERMISSIONS: Record<BulkRequest['action'], Permission> = {
  cancel: 'cancel',
  retry: 'operate',
  delete: 'operate',
  acknowledge: 'operate',
  move: 'operate',
};

/** With this many deferred jobs, a step cancels them although other jobs may remain. It bounds the size of a position. */
export const DEFERRED_MAX = 10_000;

/** A moment of the log. A bulk change selects no job that was accepted later, or that has ended later. */
export interface AsOf {
  readonly lastJob: number;
  readonly index: number;
}

export interface BulkPosition {
  readonly asOf: AsOf;
  /** Seq of the last examined job; 0 before the first. */
  readonly after: number;
  /** Seqs of selected jobs whose cancellation would start other jobs, descending. The last step cancels them. */
  readonly deferred: readonly number[];
  /** Totals of all steps. In a dry run, `changed` counts the selected jobs. */
  readonly changed: number;
  readonly skipped: number;
  /** Log index of the latest step that changed a job; 0: none. */
  readonly revision: number;
}

export interface BulkRequest {
  readonly action: BulkAction | 'move';
  /** For a move: the new function. The filter must name the old one. */
  readonly to?: string;
  /** Its states must be among those of `BULK_STATES`, and not empty. */
  readonly filter: JobFilter;
  /** As for the cancellation of one job. */
  readonly reason: string;
  readonly graceMs: number;
  readonly dryRun: boolean;
  /** For the first step. Null: now. */
  readonly asOf: AsOf | null;
  /** The result of the previous step; null for the first. */
  readonly position: BulkPosition | null;
}

export interface BulkStep extends BulkPosition {
  readonly isDone: boolean;
}
