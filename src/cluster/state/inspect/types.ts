import type { Amounts, NamespaceView } from '../quotas/types.js';
import type { GroupState, JobState, JobView, SessionView } from '../types.js';
import type { Drain, WorkerNames } from '../workers/drains.js';
import type { Pollers } from '../workers/pollers.js';
import type { FailedAttempt } from './failures.js';
import type { JobFilter } from './job-filter.js';
import type { Outage } from './outages.js';
import type { WorkerView } from './workers.js';

export interface JobSearch {
  /** Selects the functions. `only`: no other function than this one is selected. */
  readonly among: (namespace: string, fn: string) => boolean;
  readonly only: { readonly namespace: string; readonly function: string } | null;
  readonly state: JobState | null;
  /** Text anywhere in the job, and text in its last error. '': no condition. */
  readonly find: string;
  readonly error: string;
  /** True if `find` also applies to payloads in the log. */
  readonly inPayloads: boolean;
  /** The exact conditions. Unless there is one, or an end state, a search for text skips the pages on disk. */
  readonly filter: Pick<
    JobFilter,
    | 'key'
    | 'groupId'
    | 'countsAsFailed'
    | 'onlyBackoff'
    | 'errorCode'
    | 'errorSignature'
    | 'unacknowledged'
    | 'metadata'
    | 'sinceWall'
    | 'untilWall'
  >;
}

/** One pass over the jobs that match a search. Entries may be applied between its steps. */
export interface JobScan {
  /** True if the search has conditions besides function and state. */
  readonly isSearch: boolean;
  /** Jobs of the selected functions and states: all of them, those examined so far, and those skipped on disk. */
  readonly candidates: number;
  readonly examined: number;
  readonly onDisk: number;
  /** Examined jobs that could still match by their payload, which is a file and was not read. */
  readonly unreadPayloads: number;
  /** Yields the jobs, the newest first, and undefined after each short step without a match. */
  jobs(): Iterable<JobView | undefined>;
}

export interface HeldJob {
  readonly seq: number;
  readonly function: string;
  /** 0 for a reserved job. */
  readonly startedWall: number;
}

/** What a list needs to select a group. `text` is its id. */
export interface ListedGroup {
  readonly namespace: string;
  readonly text: string;
  readonly parent: ListedGroup | null;
  readonly options: { readonly name: string };
  readonly state: GroupState;
  readonly functions: readonly string[];
}

/** Reads of the dashboard. A restore replaces the object, and the iterators of the old one must not be continued. */
export interface Inspector {
  /** The namespaces with functions or quotas, in any order. */
  namespaces(): NamespaceView[];
  /** As `namespaces`, for those with quotas. */
  quotas(): NamespaceView[];
  quotaOf(namespace: string): Amounts;
  scan(search: JobSearch): JobScan;
  /** The job with this id, in any namespace. */
  job(id: string): JobView | null;
  /** State of a job, also of a deleted one within the dedupe window. Null if the id is unknown. */
  stateOf(id: string): { readonly state: JobState; readonly stored: boolean } | null;
  /** The groups directly in a group, or without `parent` all groups. The newest come first. */
  groups(parent?: { readonly namespace: string; readonly id: string }): readonly ListedGroup[];
  readonly pollers: Pollers;
  /** With a negative id: the `pollers` that have no session. */
  sessions(): Iterable<SessionView>;
  /** See `workerViews`. */
  workers(namespace: string | null, wall: number): WorkerView[];
  drainOf(worker: WorkerNames): Drain | null;
  unmatchedDrains(): Drain[];
  recentFailuresOf(worker: WorkerNames, wall: number): number;
  /** At most `most` jobs of a session, in the order of their assignment. */
  heldJobs(session: number, most: number): HeldJob[];
  /** Run time of the latest succeeded job of a function; null if that job is not in memory. */
  lastRunMs(namespace: string, fn: string): number | null;
  outageOf(namespace: string, fn: string): Outage | null;
  outages(): Outage[];
  functionsById(): readonly { readonly namespace: string; readonly name: string }[];
  takeFailures(): readonly FailedAttempt[];
  hasJob(seq: number): boolean;
}
