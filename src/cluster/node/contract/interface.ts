import type { ReportedOutcome } from '../../state/encoding/batch-outcome.js';
import type { GearmeshError } from '../../state/errors.js';
import type {
  FeedPage,
  FeedQuery,
  JobPage,
  JobQuery,
  LeaseView,
  QueuePage,
  QueueQuery,
  SchedulePage,
  ScheduleQuery,
} from '../../state/interface.js';
import type {
  AssignedJob,
  BlobRef,
  Disposition,
  FailureGroup,
  FunctionSpec,
  GroupPage,
  GroupQuery,
  GroupView,
  InputPage,
  InputQuery,
  JobSpec,
  JobState,
  JobView,
  LeaseLostReason,
  Outcome,
  PlaceInLine,
  QueueView,
  ScheduleView,
  SessionView,
  Settings,
} from '../../state/types.js';
import type { OperationName, RequestOf, ResultOf } from '../operations/table.js';
import type { AccessApi } from './access.js';
import type { BackupApi } from './backup.js';
import type { BulkRequest, BulkStep } from './bulk.js';
import type {
  BlobReadOptions,
  CallOptions,
  FeedOptions,
  JobListOptions,
  JobReadOptions,
  ReadOptions,
} from './call-options.js';
import type {
  ClusterView,
  DiskSpace,
  LeadershipResult,
  LevelResult,
  MemberChange,
  Recovery,
  RecoveryChoice,
} from './cluster.js';
import type { FlowApi } from './flow.js';
import type { Preview, PreviewQuery } from './schedules.js';

export type { FeedPosition, FeedQuery, QueueName, QueuePage } from '../../state/interface.js';
export type * from './call-options.js';
export type * from './cluster.js';

/** The interface between a node and its edges (gRPC, Gearman, HTTP). Promises reject only with `GearmeshError`. */
export interface NodeApi {
  readonly name: string;
  readonly clusterName: string;
  readonly clusterId: string;
  readonly version: string;
  /** Phase of the node between its start and its stop. Probes and health checks report it. */
  readonly phase: 'starting' | 'forming' | 'catching-up' | 'ready' | 'draining' | 'stopped';
  /**
   * Where disk space for new jobs is left. `elsewhere`: this node accepts new jobs, but no uploads of payloads and results.
   * `nowhere`: every node rejects both.
   */
  readonly diskSpace: DiskSpace;
  /** Why this node is much slower than a healthy majority, or was so a short time ago; '' if it is well. */
  readonly sickness: string;
  /** True if this node is ready and well, and reaches a leader now. */
  readonly isFit: boolean;
  /** How the load of this node changes its reports of `isFit`. */
  readonly crowding: {
    /** Time by which the load may delay a report. 0 if another node is better off, so that clients move there. */
    readonly slackMs: number;
    /** False while this node is so busy that a client of another node would gain nothing here, and all other nodes serve. */
    readonly takesClients: boolean;
  };
  /** False if the settings tolerate long pauses of a node. Clients then get no reports of `isFit`, so they stay during a short one. */
  readonly reportsFitness: boolean;
  readonly access: AccessApi;
  readonly flow: FlowApi;
  readonly backup: BackupApi;
  /** Server time, wall ms: the newest time stamp in the log, or the clock of this node if that is later. */
  wallMs(): number;
  settings(): Settings;
  /** Feature level of the cluster, as far as this node has applied the log; 0 before it has a state. */
  featureLevel(): number;
  newJobId(): string;
  /** Returns a random unsigned 32-bit integer, for the `seed` of a job. */
  u32(): number;

  /** Submits jobs and returns a result for each. Resolves once a majority has stored them and this node has applied them. */
  submit(namespace: string, specs: readonly JobSpec[], options: SubmitOptions): Promise<SubmitResult[]>;

  /**
   * Reports that a client no longer waits for its job. Call it once for each submission with `waits`, in any state of the job.
   */
  stopWaiting(seq: number): void;

  /** Carries out a row of `OPERATIONS`. Resolves once a majority has stored the change and this node has applied it. */
  change<Name extends OperationName>(
    name: Name,
    request: RequestOf<Name>,
    call: CallOptions,
  ): Promise<ResultOf<Name>>;

  getJob(namespace: string, id: string, read: JobReadOptions): Promise<PlacedJob>;
  /** Returns the job with this seq, or the first unfinished job with this unique key, of any function, without its bodies. Null if none exists. */
  findJob(namespace: string, by: JobReference, read: ReadOptions): Promise<JobView | null>;
  listJobs(query: JobQuery, read: JobListOptions): Promise<JobPage>;
  listEnds(query: FeedQuery, options: FeedOptions): Promise<FeedPage>;
  /** Returns the groups of failed jobs, with the most unacknowledged jobs first. `fn` '': of all functions. */
  listFailures(namespace: string, fn: string, read: ReadOptions): Promise<readonly FailureGroup[]>;
  /** Takes one step of a bulk change. A repetition of a step changes no job twice, but does not count the jobs of the first try. */
  changeJobs(request: BulkRequest, call: CallOptions): Promise<BulkStep>;

  /** Returns the group with its steps. */
  getGroup(namespace: string, id: string, read: ReadOptions): Promise<GroupView>;
  listGroups(query: GroupQuery, read: ReadOptions): Promise<GroupPage>;
  /** Returns jobs for which a running job has waited. Waits like `reportProgress`. */
  listInputs(query: InputQuery, call: CallOptions): Promise<InputPage>;

  /** Follows a job from its current state on. Events may arrive before the promise resolves, but never during the call itself. */
  watchJob(namespace: string, id: string, watcher: JobWatcher, read: ReadOptions): Promise<Watch>;

  listQueues(query: QueueQuery, read: ReadOptions): Promise<QueuePage>;
  /**
   * Returns the counters of all queues as of this call or later. All callers share one reading per second, so the call may take a
   * second.
   */
  readQueues(read: ReadOptions): Promise<QueueReading>;
  /** Resolves with the first reading that differs from the reading with this number. There is at most one reading a second. */
  nextQueueReading(number: number, call: CallOptions): Promise<QueueReading>;
  getQueue(namespace: string, fn: string, read: ReadOptions): Promise<QueueDetail>;
  /** All sessions of the namespace, ascending by id. */
  listSessions(namespace: string, read: ReadOptions): Promise<readonly SessionView[]>;

  /** Opens a session for a worker that is connected to this node. */
  openSession(o: OpenSession, port: SessionPort): Promise<WorkerSession>;
  attachSession(o: AttachSession, port: SessionPort): Promise<WorkerSession>;

  /** Leases jobs for a worker without a stream. Resolves with at least one job, or with none after `waitMs`. */
  leaseJobs(o: LeaseRequest, call: CallOptions): Promise<readonly Assignment[]>;
  extendLeases(tokens: readonly number[], durationMs: number, call: CallOptions): Promise<ExtendResult>;
  /** Null if the lease has ended. Has no access check: call it only after another call with this token has succeeded. */
  leaseStatus(token: number): LeaseStatus | null;
  /** Settles an attempt for a worker without a stream. With `jobId` '', a repeated outcome is not recognised. */
  settle(namespace: string, jobId: string, outcome: Outcome, call: CallOptions): Promise<OutcomeResult>;
  /**
   * Reports the progress of the job with this lease. If this node does not know the lease, the call waits until the node has
   * caught up, because the lease may be newer than the state of the node.
   */
  reportProgress(
    token: number,
    numerator: number,
    denominator: number,
    message: string,
    call: CallOptions,
  ): Promise<ReportedProgress>;
  /** Sends chunks `firstNumber`, `firstNumber` + 1, … to the watchers of the job. Waits like `reportProgress`. */
  sendData(
    token: number,
    firstNumber: number,
    chunks: readonly Uint8Array[],
    call: CallOptions,
  ): Promise<void>;

  /** Wakes idle workers at all nodes through `onWakeWorkers`, because a reserved job of the function was not started in time. */
  wakeWorkers(fn: string): void;
  /** Sets the listener for wake-ups, and replaces the previous one. */
  onWakeWorkers(listener: (fn: string) => void): void;

  cluster(read: ReadOptions): Promise<ClusterView>;
  /** Transfers the leadership to the named node. With '' the leader chooses its successor. */
  transferLeadership(to: string, call: CallOptions): Promise<LeadershipResult>;
  /** Changes the members, and resolves when the change is complete. Repeating an interrupted call continues the change. */
  changeMembers(
    change: MemberChange,
    call: CallOptions,
    progress: (line: string) => void,
  ): Promise<{ readonly revision: number }>;
  /** Raises the feature level to the highest one that every member supports. */
  raiseLevel(call: CallOptions): Promise<LevelResult>;
  /**
   * Recovers the cluster after a majority of the disks was lost or damaged. Without `confirm` it only returns what the data of
   * node `name` would restore. With `confirm` the cluster continues from that data, with node `name` as its only voter. Fails
   * with WRONG_STATE while the cluster works, or if no data is usable.
   */
  recoverNode(name: string, confirm: boolean, call: CallOptions & RecoveryChoice): Promise<Recovery>;
  /** Returns the same as `settings`, with the consistency that the caller requests. */
  readSettings(read: ReadOptions): Promise<Settings>;

  getSchedule(namespace: string, id: string, read: ReadOptions): Promise<ScheduleView>;
  /** Null if no schedule has this seq. */
  findSchedule(namespace: string, seq: number, read: ReadOptions): Promise<ScheduleView | null>;
  listSchedules(query: ScheduleQuery, read: ReadOptions): Promise<SchedulePage>;
  previewSchedule(query: PreviewQuery, call: CallOptions): Promise<Preview>;

  /** Starts the upload of a payload or result that is stored outside the log. `size`: number of bytes, or -1 if unknown. */
  createBlob(size: number, call: CallOptions): Promise<BlobWriter>;
  /**
   * Reads a blob that a job refers to, from byte `offset` on, in pieces of at most `pieceBytes`. The bytes come from this node's disk,
   * or from another node while this node has no intact copy. Throws NOT_FOUND if no node has the blob, and NO_LEADER while nodes
   * that may have it do not answer. The caller owns the pieces, and may free them.
   */
  readBlob(ref: BlobRef, offset: number, call: BlobReadOptions): AsyncIterable<Uint8Array>;
}

export interface BlobWriter {
  /**
   * Writes the next bytes and takes ownership of them: the caller must not change them afterwards. Resolves when the writer
   * accepts more (backpressure from disk and peers), and rejects once the blob cannot be completed. An empty array keeps the
   * upload open while the caller waits for more data.
   */
  write(bytes: Uint8Array): Promise<void>;
  /** Resolves when a majority has synced the blob. A submission or outcome must refer to the blob within 5 minutes. */
  finish(): Promise<BlobRef>;
  /** Cancels the upload, also after `finish`: every node deletes the blob. Has no effect once a job refers to the blob. */
  abort(): void;
}

export interface PlacedJob extends JobView {
  /** Set for a waiting job that was read with `withPlace`. */
  readonly place?: PlaceInLine;
  /** Sizes of the payload and the result. Set if the caller may read only the state of the job. */
  readonly hiddenBytes?: { readonly payload: number; readonly result: number };
}

/** Identifies a job by something other than its id. `among` selects the functions to search; default: all. */
export type JobReference =
  | { readonly seq: number }
  | { readonly uniqueKey: string; readonly among?: (fn: string) => boolean };

export interface SubmitOptions extends CallOptions {
  readonly allOrNothing: boolean;
  /** True if the edge limits the bytes of its pending submissions itself. `pendingBytesMax` then rejects none of them. */
  readonly isPaced?: boolean;
}

export interface SubmitResult {
  /** Id of the job. It differs from the requested id if the submission was coalesced. */
  readonly jobId: string;
  readonly seq: number;
  readonly disposition: Disposition;
  readonly state: JobState;
  readonly revision: number;
  readonly error: GearmeshError | null;
}

/** What each answer to a worker without a stream reports about its lease. */
export interface LeaseStatus extends Pick<LeaseView, 'cancelRequested' | 'poll'> {
  /** Wall ms; 0: no end. */
  readonly deadlineWall: number;
  /** Null: no end. */
  readonly remainingMs: number | null;
}

export interface ExtendResult {
  /** For each token: the new end of the lease in wall ms, or the error if the lease was lost. */
  readonly ends: readonly (number | GearmeshError)[];
  readonly revision: number;
}

/** Namespace and function of the queue in each row, in ascending order. */
export interface QueueNames {
  readonly namespaces: readonly string[];
  readonly functions: readonly string[];
}

/** The counters of all queues at one time, with one row for each queue. Immutable. */
export interface QueueReading {
  /** Number of the reading. It increases with each reading that differs from the previous one. */
  readonly number: number;
  /** If no queue was added or removed, this is the same object as in the previous reading. */
  readonly names: QueueNames;
  /** For each row: number of the reading in which its counters last changed. */
  readonly changedIn: ArrayLike<number>;
  view(row: number): QueueView;
  sum(rows: readonly number[]): QueueSum;
}

/** Totals of several queues. */
export interface QueueSum {
  /** Sum of each counter, except `oldestWaitingWall`, which is the earliest one. Namespace and function are empty. */
  readonly counters: QueueView;
  /** Number of paused queues. */
  readonly paused: number;
  /** The earliest `oldestWaitingWall` of the queues without a worker or running job in which not all jobs are held; 0: none. */
  readonly oldestUnservedWall: number;
}

export interface ReportedProgress {
  /** Resolves when this node has applied the report, or can no longer apply it. */
  readonly applied: Promise<void>;
}

/** Receives the events of one job in order. The last event is either `state` with the kind `ended`, or `failed`. */
export interface JobWatcher {
  /** True: data and progress of an attempt may be reported before its `started` event. */
  readonly acceptsEventsBeforeStart?: boolean;
  /** The state of the job changed. `accepted` always comes first, even for a job that is already running; `ended` comes last. */
  state(kind: JobEventKindForWatchers, job: JobView): void;
  progress(numerator: number, denominator: number, message: string): void;
  /** Chunks `first`, `first` + 1, … of the lease `token`. Several leases can have the same attempt. */
  data(attempt: number, first: number, chunks: readonly Uint8Array[], token: number): void;
  /** The chunks `from` to `to`, both included, will not arrive. */
  dataGap(attempt: number, from: number, to: number, token: number): void;
  /** The watch ended before the job did, because this node stops serving or the job was deleted. */
  failed(error: GearmeshError): void;
}

export type JobEventKindForWatchers =
  | 'accepted'
  | 'queued'
  | 'started'
  | 'attempt-failed'
  | 'cancelling'
  | 'ended';

export interface Watch {
  close(): void;
}

export interface OpenSession {
  readonly namespace: string;
  readonly name: string;
  /** Machine of the worker. Absent or '': unknown. */
  readonly host?: string;
  readonly functions: readonly FunctionSpec[];
  readonly resumable: boolean;
  /** Assigned jobs stay queued until the worker sends `start` or an outcome. */
  readonly reserves?: boolean;
  readonly credit: number;
}

export interface AttachSession {
  readonly session: number;
  readonly secret: Uint8Array;
  readonly heldTokens: readonly number[];
}

/** The connection of a session to its worker. The node calls it from its event loop, so the methods must not block. */
export interface SessionPort {
  /**
   * Jobs assigned in this turn. Payloads are views into buffers that are valid until the next turn. For jobs that were reserved
   * ahead, the node calls this method before `settle` or `credit` returns.
   */
  assigned(jobs: readonly Assignment[]): void;
  /**
   * Is asked before the next job is loaded. After false, that job and the later ones wait in the node until the port calls `retry`.
   * Default: there is always room.
   */
  reserve?(bytes: number, retry: () => void): boolean;
  leasesLost(lost: readonly { readonly token: number; readonly reason: LeaseLostReason }[]): void;
  cancelRequested(token: number, reason: string, graceMs: number): void;
  /** The worker should attach to one of these nodes (`host:port`), because this node stops or has lost the cluster. */
  redirect(endpoints: readonly string[], reason: string): void;
  /** The worker should finish or return its running jobs. It gets no new ones. */
  drain(reason: string): void;
  /** The session has ended. */
  closed(error: GearmeshError | null): void;
  /** Whether the worker may use a lease of another session, or one that has not begun on this node. Default: no. */
  mayUseLease?(token: number): boolean;
  /** A number that changes with each sign of life of the worker, such as an arriving byte. */
  readonly activity?: number | undefined;
  /** True while the messages of the worker wait for room. An outcome may be among them. */
  readonly isHeld?: boolean | undefined;
}

export interface Assignment {
  readonly token: number;
  /** Number of the attempt, counted from 1. For a reserved job: the number of attempts so far. */
  readonly attempt: number;
  /** End of the run timeout or of the lease in wall ms. 0: no end, or the job has not started. */
  readonly deadlineWall: number;
  readonly job: AssignedJob;
}

/** The slots of workers whose handlers still run after the end of their leases, by the reports that this node has received. */
export interface StuckReader {
  /** Returns the number of stuck slots of each session that has some. */
  bySession(): ReadonlyMap<number, number>;
  /** Returns the stuck slots of the workers that offer a function, whichever of their functions has caused them. */
  ofFunction(namespace: string, fn: string): StuckWorkers;
}

export interface StuckWorkers {
  readonly slots: number;
  /** Names of a few of the workers, those with the most stuck slots first. */
  readonly workers: readonly string[];
}

export interface QueueDetail extends QueueView {
  /** See `StuckReader.ofFunction`. Absent: none. */
  readonly stuckSlots?: number | undefined;
  readonly stuckWorkers?: readonly string[];
}

export interface OutcomeResult {
  readonly token: number;
  readonly revision: number;
  /** Null if the outcome was accepted. */
  readonly error: GearmeshError | null;
  /** For a failure that was accepted from a session: true if no further attempt follows. */
  readonly jobEnded?: boolean;
}

export interface WorkerSession {
  readonly id: number;
  readonly epoch: number;
  readonly secret: Uint8Array;
  readonly graceMs: number;
  /** Tokens that the worker listed in `heldTokens` when it attached, but whose leases it has lost. */
  readonly lostTokens: readonly number[];
  /**
   * Sends outcomes and returns a result for each. `credit`: new total as in the method `credit`, applied after the outcomes; 0:
   * no change. `startNow`: the worker is waiting, so a job that is available at once is started instead of reserved.
   */
  settle(outcomes: readonly SessionOutcome[], credit: number, startNow?: boolean): Promise<OutcomeResult[]>;
  /** Sets the credit: the total number of jobs that the worker accepts in this epoch. */
  credit(total: number): void;
  /** The worker has received the assignments with these tokens. */
  ack(tokens: readonly number[]): void;
  /** Starts a job that was reserved for the worker. Call it at most once per lease. An outcome implies the start. */
  start(token: number): void;
  /** Moves a reserved job that the worker has not started to the session `to`. Resolves after that. */
  pass(token: number, to: number): Promise<unknown>;
  progress(token: number, numerator: number, denominator: number, message: string): void;
  /** Chunks `first`, `first` + 1, … of this lease. */
  data(token: number, first: number, chunks: readonly Uint8Array[]): void;
  /** As the operation `appendLog`, before the outcomes that follow. The text is lost if it cannot be proposed. */
  log(token: number, offset: number | null, text: Uint8Array): void;
  /** Sets the number of the worker's stuck slots, until the end of this connection. */
  stuck(slots: number): void;
  changeFunctions(functions: readonly FunctionSpec[]): Promise<void>;
  /** The connection broke. A resumable session keeps its leases for the grace period. */
  detach(): void;
  /** Ends the session at the worker's request. Jobs that it still holds return to their queues at once. */
  close(): Promise<void>;
}

/** An outcome that names its lease by token. `jobId` ('' if unknown) makes a repeated outcome recognisable after a resume. */
export type SessionOutcome = ReportedOutcome & { readonly jobId: string };

export interface LeaseRequest {
  readonly namespace: string;
  readonly worker: string;
  /** As in `OpenSession`. */
  readonly host?: string;
  readonly functions: readonly FunctionSpec[];
  /** True: the jobs of an earlier function come first, whatever their priority and age. */
  readonly isOrdered?: boolean | undefined;
  /** True: asks only for jobs that wait in the state of this node, so that the request can share the entry of an outcome. */
  readonly isNext?: boolean;
  readonly maxJobs: number;
  /** Maximum size of all assignments in the answer together, bytes. A single job may exceed it. */
  readonly bytesMax: number;
  readonly waitMs: number;
  /** Duration of the leases. */
  readonly durationMs: number;
  /** A repeated request with the same id gets the same leases. With '' the node generates an id. */
  readonly requestId: string;
}
