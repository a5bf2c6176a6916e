import type { ByteWriter } from '../../shared/base/bytes.js';
import type { AccessCopy, AccessView } from './access/access-state.js';
import type { Scope } from './access/types.js';
import type { FeedPage, FeedQuery } from './feed/types.js';
import type { JobFilter, JobQuery, SeqPage } from './inspect/job-filter.js';
import type { QueueCounters } from './inspect/tally.js';
import type { Inspector } from './inspect/types.js';
import type { Evictions } from './jobs/evictions.js';
import type { ScheduleSummary } from './schedules/types.js';
import type { CommonLimit } from './settings/setting-types.js';
import type { SpillRecord } from './stores.js';
import type {
  AssignedJob,
  BlobRef,
  Effects,
  ErasureRequest,
  FailureGroup,
  GroupPage,
  GroupQuery,
  GroupState,
  GroupView,
  InputPage,
  InputQuery,
  JobSpec,
  JobState,
  JobView,
  KeyPage,
  KeyQuery,
  KeyView,
  LostData,
  NodeView,
  Outcome,
  PlaceInLine,
  QueueView,
  ScheduleView,
  SessionView,
  Settings,
  StepsView,
} from './types.js';

/**
 * Collects the commands of one turn at their origin into one batch, which is encoded once and opaque from then on. Methods whose
 * commands are answered return the position of their first answer in the batch.
 */
export interface BatchBuilder {
  /** Size of the batch in bytes. */
  readonly length: number;
  /** Number of answers that the commands of the batch get. */
  readonly positions: number;
  /** Number of commands in the batch. */
  readonly commands: number;
  /** Returns the position of the answer. Consecutive submissions to one function share a header. */
  submit(namespace: string, spec: JobSpec): number;
  /**
   * One answer for each spec; returns the position of the first. Either all jobs are accepted or none. If a spec is refused, its
   * answer contains the refusal, and the other specs are answered with seq 0 and no refusal.
   */
  submitAll(namespace: string, specs: readonly JobSpec[]): number;
  /**
   * Each outcome gets an answer; returns the position of the first. `credit` is cumulative within the epoch and is applied after
   * the outcomes. If `session` is 0, the lease tokens alone identify the jobs. `begins` means that the worker is idle. The jobs
   * that this command assigns to it then start at once, even if the session reserves its jobs. Later commands reserve jobs again.
   */
  outcomes(
    session: number,
    epoch: number,
    credit: number,
    outcomes: readonly Outcome[],
    begins?: boolean,
  ): number;
  /** Adds a declared command: see `Command.encode`. */
  add(number: number, answers: number, write: (out: ByteWriter) => void): number;
  /** Remembers the current end of the batch for `rewind`. Replaces an earlier mark. */
  mark(): void;
  /** Removes everything that was added since `mark`, even an incomplete command. */
  rewind(): void;
  /** Returns a copy of the batch and empties the builder. */
  finish(incarnation: number, batchNumber: number): Buffer;
}

export interface LeaseView
  extends Pick<JobView, 'seq' | 'namespace' | 'function' | 'session' | 'createdUs' | 'startedWall'> {
  /** Of the session. */
  readonly epoch: number;
  /** The name of the worker, and the duration that it has asked for. Absent for a worker with a stream. */
  readonly poll?: { readonly name: string; readonly host: string; readonly durationMs: number } | undefined;
  /** As in the assignment. */
  readonly runTimeoutMs: number;
  /** Wall ms at which a lease of fixed duration or the grace of a cancellation ends; 0 if there is neither. */
  readonly endWall: number;
  /** Elapsed µs at which the lease ends for one of these reasons, or by the run timeout; 0: never. */
  readonly dueUs: number;
  readonly cancelRequested: boolean;
  /** The cancellation that the worker has to act on, with the rest of its grace period. */
  readonly cancel?: { readonly reason: string; readonly graceMs: number } | undefined;
}

/** A running snapshot of the state at `index`. Entries can be applied meanwhile. */
export interface SnapshotCursor {
  readonly index: number;
  /**
   * Returns the next page, null at the end. If `skip(key, version)` returns true, the page is returned as a reference only, with
   * `bytes` null. With `mayShare`, so is a page that the spill store has: `spilled` is its record, valid in this turn.
   */
  next(
    skip: (key: string, version: number) => boolean,
    mayShare?: boolean,
  ): { key: string; version: number; bytes: Uint8Array | null; spilled?: SpillRecord } | null;
  /** Frees the bodies that this snapshot has copied to the spill store. After a failure, they would keep the disk full. */
  freeSpilledCopies(): void;
  /** Ends the snapshot early and drops the copies that were made for it. */
  cancel(): void;
}

export interface Restorer {
  /**
   * Reads a page. Pages may come in any order, but `meta` must be first if a newer version may have written them. Throws
   * MalformedBytesError, or NewerStateError for a state that only newer versions can read. `record` is for the page of a
   * large body: the same bytes in the spill store. The body then stays there.
   */
  page(key: string, bytes: Uint8Array, record?: SpillRecord | null): void;
  /**
   * Reports a damaged page: the state is restored without it, and `Core.lostData` describes the loss. Throws MalformedBytesError
   * for a page that all others depend on. Only for recovery: a node that continues in its cluster must not call it.
   */
  skipDamagedPage(key: string): void;
  /** Rebuilds the indexes, in steps of about one page. After the last step the core has the state of the snapshot. */
  steps(): Iterable<void>;
  /** Runs all steps at once. */
  finish(): void;
  /** Discards the pages read so far. Does nothing after a successful `finish`. */
  cancel(): void;
}

export type { AccessCopy, JobQuery };

export interface JobPage {
  readonly jobs: readonly JobView[];
  /** Pass this value as `after` to continue the listing. 0 if the listing is complete. */
  readonly next: number;
  /** On the last page: see `evictedUntil`. */
  readonly evictedWall?: number | undefined;
}

export interface ScheduleQuery {
  /** Null: all namespaces. */
  readonly namespace: string | null;
  /** Absent: schedules with any set or none. */
  readonly set?: string;
  readonly pageSize: number;
  /** To continue a listing, pass `next` from the previous result. 0 starts a new listing. */
  readonly after: number;
  /** Maximum number of records that this call examines. */
  readonly budget: number;
}

export interface SchedulePage {
  /** Sorted by seq, ascending. */
  readonly schedules: readonly ScheduleView[];
  /** Pass this value as `after` to continue the listing. 0 if the listing is complete. */
  readonly next: number;
}

export interface QueueName {
  readonly namespace: string;
  readonly function: string;
}

export interface QueueQuery {
  /** Null: all namespaces. */
  readonly namespace: string | null;
  /** The listing continues after this queue, which need not exist any more. Null starts a new listing. */
  readonly after: QueueName | null;
  readonly pageSize: number;
}

export interface QueuePage {
  /** Sorted by namespace and function, ascending. */
  readonly queues: readonly QueueView[];
  /** Pass this value as `after` to continue the listing. Null if the listing is complete. */
  readonly next: QueueName | null;
}

/** How a state from a backup becomes a new cluster. */
export interface Restore {
  /** The present time, wall ms. */
  readonly wall: number;
  /** See `Core.setMembers`. */
  readonly members: Uint8Array;
  /** A copy replaces the tokens, grants and audit records of the state. `drop`: see `AccessState.dropTokens`. */
  readonly access: AccessCopy | 'keep' | 'drop';
}

/** Due time of the next timer on each clock; Infinity if that clock has no timer. */
export interface NextDue {
  readonly elapsedUs: number;
  readonly wall: number;
  /** Wall ms from which the next expired record can be deleted. This is not urgent, because any later entry deletes it. */
  readonly expiryWall: number;
  /** True if work is left: propose a Tick (an entry without batches) at once. */
  readonly hasWork: boolean;
}

/**
 * The replicated state machine, created by `createCore`. It has no other inputs than the log, so all nodes have the same state at
 * the same index.
 */
export interface Core {
  readonly appliedIndex: number;
  readonly elapsedUs: number;
  readonly wall: number;
  readonly settings: Settings;
  /** Feature level of the cluster. */
  readonly level: number;
  /** A restore replaces this object. */
  readonly access: AccessView;
  /** Highest lease token so far. */
  readonly lastToken: number;

  /** Applies an entry made by `encodeEntry`. Throws UnknownCommandError for an unknown version or command: the node must stop. */
  apply(index: number, entry: Uint8Array, effects: Effects): void;
  /** Advances the index for an entry without commands. */
  skip(index: number): void;
  /** Records a change of the membership. `members`: its opaque encoding, stored in the state; null: unchanged. */
  setMembers(index: number, members: Uint8Array | null): void;
  readonly members: Uint8Array;
  /** Log index of the last `setMembers`. The proof that a majority stores a blob refers to it. */
  readonly configuration: number;

  /**
   * True if `spillPages` can help: jobs exceed their memory limit, or the files of spilled jobs contain too much unused space.
   */
  readonly needsSpilling: boolean;
  /**
   * Moves some pages of jobs to disk. Call it only between entries, while no views on payloads are in use. Returns true if it
   * should be called again soon. After a call without success, the next ones wait for more entries, unless `isDue` is true.
   */
  spillPages(isDue?: boolean): boolean;

  nextDue(): NextDue;
  /** Number of the last applied batch of this incarnation; -1 for an unknown or retired one. */
  lastBatch(incarnation: number): number;

  findJob(namespace: string, id: string): JobView | null;
  /** `withBodies` false leaves out the payload, the result, and all that is stored with them. */
  job(seq: number, withBodies?: boolean): JobView | null;
  /** The fields of `job` that a worker receives. Cheaper than `job`. `withPayload` false leaves out all that is stored with it. */
  assignedJob(seq: number, withPayload?: boolean): AssignedJob | null;
  /** The steps with these names. The job must exist. */
  steps(seq: number, names: ReadonlySet<string>): StepsView;
  /** Id of a job, also of one that `endedJob` returns; '' for others. */
  idOf(seq: number): string;
  /** The function of a job, as the same object for all its jobs. Null if there is no such job. */
  functionOf(seq: number): { readonly namespace: string; readonly name: string } | null;
  /** Upper limit for the bytes that the job takes in an answer to a worker; 0 if its record is gone. `withOutcome` adds its result and history. */
  assignmentBytes(seq: number, withOutcome?: boolean): number;
  /**
   * Id, end state and revision of a job whose record is gone, kept for the dedupe window. Used to answer repeated submissions.
   */
  endedJob(seq: number): { readonly id: string; readonly state: JobState; readonly revision: number } | null;
  /** Seq of the job, 0 if there is none. Cheaper than `findJob`. */
  seqOf(namespace: string, id: string): number;
  /** Seq of a live job with this unique key, of any function that `among` accepts; 0: none. Visits all functions. */
  seqOfUnique(namespace: string, uniqueKey: string, among?: (fn: string) => boolean): number;
  /** Seq of the running or reserved job with this lease, 0 if there is none. */
  seqOfToken(token: number): number;
  /** Name of the node to which the session with the job's lease is attached; '' if the job has no lease. */
  nodeOfLease(seq: number): string;
  /** True if the job is reserved ahead. See `matching/ahead.ts` for this and the next two methods. */
  isAhead(seq: number): boolean;
  mayFillAhead(session: number): boolean;
  mayStartAhead(seq: number): boolean;
  /** Id of the session that the lease request with this id opened, 0 if there is none. */
  sessionOfRequest(namespace: string, requestId: string): number;
  /** True if another session holds this lease, or may get it because the token has not been issued yet. */
  isForeignLease(session: number, token: number): boolean;
  /** Null if the job has no record. Does not decode the payload. */
  scopeOfJob(seq: number): Scope | null;
  /** Searches all namespaces. Null if no schedule has this id. */
  scopeOfSchedule(id: string): Scope | null;
  /**
   * Seq of the job that an outcome belongs to: the job with this lease, else the job with this id. Also finds a job whose record
   * is gone (dedupe window), because a worker may repeat its outcome. 0: unknown job, or id ''.
   */
  seqToSettle(namespace: string, id: string, token: number): number;
  /** State of the job without building a view; null if its record is gone. */
  stateOf(seq: number): JobState | null;
  /** Time in µs that the job with this lease waited in its queue before it started. For a reserved job: the time so far. */
  waitedUs(token: number): number;
  /** Null if the lease has ended. */
  lease(token: number): LeaseView | null;
  readonly inspector: Inspector;
  listEnds(query: FeedQuery): FeedPage;
  listJobs(query: JobQuery): JobPage;
  /** As `listJobs`, without building views. */
  selectJobs(query: JobQuery): SeqPage;
  /** Returns those of `seqs` whose jobs exist and match. */
  matchingJobs(filter: JobFilter, seqs: readonly number[]): number[];
  /** The groups with the most unacknowledged jobs come first. Reads no jobs. */
  failureGroups(among: (namespace: string, fn: string) => boolean): FailureGroup[];
  /** Seq of the job that was accepted last. */
  readonly lastJob: number;
  /** Null unless the job is queued without a lease. Examines a bounded number of jobs, but too many for each job of a listing. */
  placeInLine(seq: number): PlaceInLine | null;
  /** A key that is not in use has the default values. */
  key(namespace: string, fn: string, key: string): KeyView;
  listKeys(query: KeyQuery): KeyPage;
  group(namespace: string, id: string, withSteps?: boolean): GroupView | null;
  listGroups(query: GroupQuery): GroupPage;
  /** Throws a GearmeshError if the lease has ended, or if inputs are not stored. */
  listInputs(query: InputQuery): InputPage;
  /** The job that opened the stored window of this unique key. Its state is current only once it has ended. */
  windowJob(
    namespace: string,
    fn: string,
    uniqueKey: string,
  ): { seq: number; id: string; state: JobState } | null;
  queue(namespace: string, fn: string): QueueView | null;
  /** Sorted by namespace and function, ascending. */
  queues(namespace: string | null): readonly QueueView[];
  /** The cost depends on `query.pageSize`, not on the total number of queues. */
  listQueues(query: QueueQuery): QueuePage;
  /** Appends the counters of up to `most` queues that follow the last queue in `into`. Returns false at the end. */
  readQueueCounters(into: QueueCounters, most: number): boolean;
  /** Number of functions without jobs, sessions and settings of their own; counts up to `most`. */
  unusedFunctions(most: number): number;
  hasFunction(namespace: string, fn: string): boolean;
  /** The amount of a limit that a namespace uses: see `reserves.ts`. */
  use(limit: CommonLimit, namespace: string): number;
  readonly scheduleSummary: ScheduleSummary;
  schedule(seq: number): ScheduleView | null;
  findSchedule(namespace: string, id: string): ScheduleView | null;
  listSchedules(query: ScheduleQuery): SchedulePage;
  session(id: number): SessionView | null;
  /** Sessions of a namespace, sorted by id, ascending. */
  sessions(namespace: string): readonly SessionView[];
  /** Lease tokens held by the session, ascending. */
  heldTokens(id: number): readonly number[];
  nodes(): readonly NodeView[];
  /** Always the same causes in the same order. */
  readonly evictions: readonly Readonly<Evictions>[];
  counts(): {
    readonly jobs: number;
    /** Jobs that have not ended. `jobsMax` limits them. */
    readonly liveJobs: number;
    /** What `retainedJobsMax` limits. */
    readonly endedJobs: number;
    /** Size of the payloads, results, stacks, logs and checkpoints of ended jobs. */
    readonly endedBytes: number;
    readonly waiting: number;
    readonly running: number;
    readonly sessions: number;
    readonly functions: number;
    /** Keys in use. `keysMax` limits them. */
    readonly keys: number;
    readonly groups: Readonly<Record<GroupState, number>>;
    /** Ended groups of jobs with steps that do not count for `groupsMax`. */
    readonly groupsOfParents: number;
    /** What `keptJobsMax`, `cohortsMax` and `windowsMax` limit. */
    readonly keptJobs: number;
    readonly cohorts: number;
    readonly windows: number;
    /** The part of `windows` that imports have opened. `windowsMax` limits it and the rest separately. */
    readonly importWindows: number;
    /** Scheduled jobs that wait for their conditions. */
    readonly blockedJobs: number;
    /** Totals since the cluster was formed: see `State`. */
    readonly jobsSkipped: number;
    readonly jobsNotNeeded: number;
    readonly jobsSuperseded: number;
    readonly jobsReplaced: number;
    readonly dedupeEntries: number;
    readonly payloadBytes: number;
    /** Jobs whose records, payloads and results are only on this node's disk. */
    readonly spilledJobs: number;
    /** Number of pages that were loaded back from disk since the core was created or restored. */
    readonly spillLoads: number;
    readonly schedules: number;
    /** Totals since the cluster was formed, including deleted schedules. */
    readonly firings: { readonly created: number; readonly coalesced: number; readonly skipped: number };
    /** Number of payloads and results outside the log that jobs refer to. */
    readonly blobs: number;
    readonly blobBytes: number;
    /** The part of `blobBytes` that is evicted when new blobs need its room. */
    readonly spareBlobBytes: number;
  };

  /** All blobs that jobs refer to, in no particular order. */
  blobs(): Iterable<BlobRef>;
  /** Null: no job refers to a blob with this id. */
  blob(id: string): BlobRef | null;

  /**
   * Hash of the state in hex, equal on all replicas at the same index. Incremental: only pages changed since the last call are
   * hashed.
   */
  stateHash(): string;
  /** Hashes this share of the changed pages now, which shortens the next `stateHash` and keeps its result. False: it hashed none. */
  hashAhead(share: number): boolean;
  /** Hash of each page, to find where two replicas differ. */
  pageHashes(): ReadonlyMap<string, string>;

  /** Data that was lost because snapshot pages were damaged. Null if nothing was lost, and after `startNewCluster`. */
  readonly lostData: Readonly<LostData> | null;
  /**
   * Turns the restored state into that of a new cluster, at a log index above all earlier ones. Removes sessions, leases and
   * nodes; new jobs and leases get higher numbers than all earlier ones. Throws RangeError after 255 such recoveries. A state
   * from a backup has no such limit, and needs the present time in `wall`. `dropsTokens`: see `AccessState.dropTokens`.
   */
  startNewCluster(index: number, members: Uint8Array, wall?: number, dropsTokens?: boolean): void;
  /**
   * As `startNewCluster`, for a state from a backup. Also raises the feature level and pauses all queues. Schedules skip their
   * times up to the next entry. Log indexes, seqs and lease tokens continue above those of every cluster that was restored
   * earlier. Throws RangeError, and changes nothing, if `restore.wall` is not later than the state.
   */
  startRestoredCluster(restore: Restore): void;
  /** Returns a copy that stays valid when the state is dropped. */
  exportAccess(): AccessCopy;
  /** Wall ms up to which the newest backup contains all changes; 0: no backup is recorded. */
  readonly lastBackupWall: number;
  /** As `lastBackupWall`, but only for copies of the log. */
  readonly lastFollowWall: number;
  /** The latest request for an erasure. */
  readonly erasure: ErasureRequest;
  /** True while jobs exist that a purge, or the removal of their function, will delete. */
  readonly isPurging: boolean;

  beginSnapshot(): SnapshotCursor;
  /** Drops the current state and starts to restore a snapshot. */
  beginRestore(): Restorer;
}

export type { FeedPage, FeedPosition, FeedQuery } from './feed/types.js';
