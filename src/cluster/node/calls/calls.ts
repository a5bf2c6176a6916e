import { UlidSource } from '../../../shared/common/ulid.js';
import { tokenView } from '../../state/access/tokens.js';
import { GearmeshError } from '../../state/errors.js';
import type {
  Core,
  FeedPage,
  FeedQuery,
  JobPage,
  JobQuery,
  QueuePage,
  QueueQuery,
  SchedulePage,
  ScheduleQuery,
} from '../../state/interface.js';
import { missingJob } from '../../state/jobs/evictions.js';
import { limitReached } from '../../state/limits.js';
import {
  type BlobRef,
  DEFAULT_SETTINGS,
  type FailureGroup,
  type GroupPage,
  type GroupQuery,
  type GroupView,
  type InputPage,
  type InputQuery,
  type JobSpec,
  type JobView,
  type Outcome,
  type ScheduleView,
  type SessionView,
  type Settings,
} from '../../state/types.js';
import type { ClusterRecovery } from '../cluster/cluster-recovery.js';
import type { AccessApi } from '../contract/access.js';
import type { BackupApi } from '../contract/backup.js';
import type { BulkRequest, BulkStep } from '../contract/bulk.js';
import type { FeedOptions } from '../contract/call-options.js';
import type { DiskSpace, MemberChange, RecoveryChoice } from '../contract/cluster.js';
import type { FlowApi } from '../contract/flow.js';
import type {
  Assignment,
  AttachSession,
  BlobReadOptions,
  BlobWriter,
  CallOptions,
  ClusterView,
  ExtendResult,
  JobReadOptions,
  JobReference,
  JobWatcher,
  LeadershipResult,
  LeaseRequest,
  LeaseStatus,
  LevelResult,
  NodeApi,
  OpenSession,
  OutcomeResult,
  PlacedJob,
  QueueDetail,
  QueueReading,
  ReadOptions,
  Recovery,
  ReportedProgress,
  SessionPort,
  SubmitOptions,
  SubmitResult,
  Watch,
  WorkerSession,
} from '../contract/interface.js';
import { type NodeOptions, reportsFitness } from '../contract/options.js';
import type { Preview, PreviewQuery } from '../contract/schedules.js';
import { queueError } from '../operations/answers.js';
import { OPERATIONS, type OperationName, type RequestOf, type ResultOf } from '../operations/table.js';
import type { PeerRequests, RequestContext } from '../replication/peer-requests.js';
import { admitJobs } from './admit-jobs.js';
import { logRequest } from './audit.js';
import { backupCalls } from './backup-calls.js';
import { bulkStep } from './bulk-calls.js';
import { CallTimes } from './call-times.js';
import { clusterView } from './cluster-view.js';
import { listEnds, waitForPeriod } from './feed-calls.js';
import { FlowCalls } from './flow-calls.js';
import type { CallParts } from './job-calls.js';
import { LeaderCalls } from './leader-calls.js';
import { extendLeases, leaseStatus, reportProgress, sendData, settleOne } from './lease-calls.js';
import { OperationCalls } from './operation-calls.js';
import { pageBytes, small, waitForRoom, waitForState } from './reads.js';
import { loadedLevel, type Running } from './running.js';
import { attachSession, openSession } from './session-calls.js';

/** Maximum number of records that one call may scan in a list of jobs or schedules. */
const LIST_BUDGET = 20_000;
/** Maximum number of queues that one call may read. Reading them blocks the event loop for a few milliseconds. */
const QUEUES_MAX = 1_000;

function callParts({ booted, engine }: Running): CallParts {
  const { proposals, reads, waiters, blobs } = engine;
  return { core: booted.core, proposals, reads, waiters, blobs };
}

/** Implements the calls of the edges. Each call reads the state, or proposes a command and waits for its answer. */
export abstract class NodeCalls implements NodeApi {
  readonly access: AccessApi = {
    listTokens: (read) => this.#read(read, ({ access }) => access.tokens.all().map(tokenView)),
    listGrants: (principal, read) =>
      this.#read(read, ({ access }) => (principal === '' ? access.grants.all() : access.grantsOf(principal))),
    listSetUps: (read) => this.#read(read, ({ access }) => access.setUps.all()),
    listAudit: (after, count, read) => this.#read(read, ({ access }) => access.audit.list(after, count)),
  };
  readonly flow: FlowApi;
  readonly backup: BackupApi;
  protected readonly options: NodeOptions;
  protected readonly ulids: UlidSource;
  readonly #operations: OperationCalls;
  readonly #times: CallTimes;
  readonly #leaderCalls: LeaderCalls;
  abstract readonly requests: PeerRequests;
  protected abstract readonly recovery: ClusterRecovery;
  /** Null while no engine runs, for example before the node belongs to a cluster. */
  protected abstract readonly running: Running | null;
  /** True once this node knows that it is no member any more. */
  protected abstract readonly isRemoved: boolean;
  abstract readonly clusterId: string;
  abstract readonly phase: NodeApi['phase'];

  constructor(options: NodeOptions) {
    this.options = options;
    this.ulids = new UlidSource(options.random);
    this.flow = new FlowCalls({ requireServing: () => this.requireServing(), clock: options.clock });
    this.backup = backupCalls(() => this.requireOpen(), options.log);
    this.#operations = new OperationCalls({
      options,
      requireOpen: () => this.requireOpen(),
      requireDiskSpace: () => this.requireDiskSpace(),
    });
    this.#times = new CallTimes(options.observer);
    this.#leaderCalls = new LeaderCalls({
      options,
      requests: () => this.requests,
      running: () => this.running,
      requireServing: () => this.requireServing(),
      isRemoved: () => this.isRemoved,
    });
  }

  protected wakeListener: (fn: string) => void = () => {};

  /** Returns the running parts for reads and for finishing work, even during a drain. Throws if the node does not serve. */
  protected abstract requireServing(): Running;
  /** As `requireServing`, but also throws while the node is sick. */
  protected abstract requireWell(): Running;
  /** Returns the running parts for new work. Throws if the node does not serve, is sick or is draining. */
  protected abstract requireOpen(): Running;

  get name(): string {
    return this.options.name;
  }

  get clusterName(): string {
    return this.options.clusterName;
  }

  get version(): string {
    return this.options.version;
  }

  wallMs(): number {
    return Math.max(this.running?.booted.core.wall ?? 0, this.options.clock.wallMs());
  }

  settings(): Settings {
    return this.running?.booted.core.settings ?? { ...DEFAULT_SETTINGS, ...this.options.settings };
  }

  featureLevel(): number {
    return loadedLevel(this.running);
  }

  newJobId(): string {
    return this.ulids.next(this.wallMs());
  }

  u32(): number {
    return this.options.random.below(2 ** 32);
  }

  async submit(
    namespace: string,
    specs: readonly JobSpec[],
    options: SubmitOptions,
  ): Promise<SubmitResult[]> {
    const running = this.requireDiskSpace();
    return admitJobs(running, callParts(running), namespace, specs, options);
  }

  stopWaiting(seq: number): void {
    this.running?.engine.waiters.remove(seq);
  }

  change<Name extends OperationName>(
    name: Name,
    request: RequestOf<Name>,
    call: CallOptions,
  ): Promise<ResultOf<Name>> {
    return this.#operations.run(OPERATIONS[name], request, call);
  }

  /** Calls `find` as soon as the state is as new as the caller requires, and an answer of the size `bytesOf` has room. */
  async #read<T>(
    read: ReadOptions,
    find: (core: Core, running: Running) => T | Promise<T>,
    bytesOf = pageBytes,
  ): Promise<T> {
    let running = this.requireServing();
    await waitForState(running.engine.reads, read);
    const turn = read.room && waitForRoom(read.room, bytesOf(running.booted.core));
    if (turn) running = await turn.then(() => this.requireServing());
    return find(running.booted.core, running);
  }

  getJob(namespace: string, id: string, read: JobReadOptions): Promise<PlacedJob> {
    const find = (core: Core): PlacedJob => {
      const job = core.findJob(namespace, id);
      if (job === null) throw new GearmeshError('NOT_FOUND', { message: missingJob(id, core) });
      const place = read.withPlace === true && job.state === 'queued' ? core.placeInLine(job.seq) : null;
      return place === null ? job : { ...job, place };
    };
    return this.#read(read, find, (core) => core.assignmentBytes(core.seqOf(namespace, id), true));
  }

  findJob(namespace: string, by: JobReference, read: ReadOptions): Promise<JobView | null> {
    return this.#read(read, (core) => {
      const job = core.job('seq' in by ? by.seq : core.seqOfUnique(namespace, by.uniqueKey, by.among), false);
      return job !== null && job.namespace === namespace ? job : null;
    });
  }

  listEnds(query: FeedQuery, options: FeedOptions): Promise<FeedPage> {
    return listEnds(() => this.requireOpen(), this.options.clock, query, options);
  }

  async listJobs(query: JobQuery, read: ReadOptions): Promise<JobPage> {
    if (query.untilWall)
      await waitForPeriod(() => this.requireServing(), this.options, query.untilWall, read);
    return this.#read(read, (core) =>
      core.listJobs({ ...query, budget: Math.min(query.budget, LIST_BUDGET) }),
    );
  }

  listFailures(namespace: string, fn: string, read: ReadOptions): Promise<readonly FailureGroup[]> {
    return this.#read(read, (core) =>
      core.failureGroups((own, name) => own === namespace && (fn === '' || name === fn)),
    );
  }

  async getGroup(namespace: string, id: string, read: ReadOptions): Promise<GroupView> {
    const group = await this.#read(read, (core) => core.group(namespace, id, true));
    if (group === null) throw new GearmeshError('NOT_FOUND', { message: `group ${id} not found` });
    return group;
  }

  listGroups(query: GroupQuery, read: ReadOptions): Promise<GroupPage> {
    return this.#read(read, (core) => core.listGroups(query));
  }

  async listInputs(query: InputQuery, { signal, room }: CallOptions): Promise<InputPage> {
    const { booted, engine } = this.requireServing();
    if (query.token > booted.core.lastToken) await engine.reads.linearizable(signal);
    const turn = room && waitForRoom(room, pageBytes(booted.core));
    return (turn ? await turn.then(() => this.requireServing().booted) : booted).core.listInputs(query);
  }

  changeJobs(request: BulkRequest, call: CallOptions): Promise<BulkStep> {
    return bulkStep(() => this.requireOpen(), this.options.clock, request, call);
  }

  async watchJob(namespace: string, id: string, watcher: JobWatcher, read: ReadOptions): Promise<Watch> {
    const { booted, engine } = this.requireOpen();
    await waitForState(engine.reads, read);
    // Nothing may be awaited between reading the job and adding the watcher, or the watcher could miss the end of the job.
    const job = booted.core.findJob(namespace, id);
    if (job === null) throw new GearmeshError('NOT_FOUND', { message: missingJob(id, booted.core) });
    engine.memory.admitWatcher(engine.jobWatchers);
    return engine.jobWatchers.add(job, watcher);
  }

  listQueues(query: QueueQuery, read: ReadOptions): Promise<QueuePage> {
    return this.#read(read, (core) =>
      core.listQueues({ ...query, pageSize: Math.min(query.pageSize, QUEUES_MAX) }),
    );
  }

  readQueues(read: ReadOptions): Promise<QueueReading> {
    return this.#read(read, (_, { queues }) => queues.current(read.signal), small);
  }

  async nextQueueReading(number: number, call: CallOptions): Promise<QueueReading> {
    return this.requireWell().queues.after(number, call.signal);
  }

  getQueue(namespace: string, fn: string, read: ReadOptions): Promise<QueueDetail> {
    const find = (core: Core, { engine }: Running): QueueDetail => {
      const queue = core.queue(namespace, fn);
      if (queue === null) throw queueError(new GearmeshError('NOT_FOUND'), fn);
      const { slots, workers } = engine.stuck.ofFunction(namespace, fn);
      return slots === 0 ? queue : { ...queue, stuckSlots: slots, stuckWorkers: workers };
    };
    return this.#read(read, find, small);
  }

  listSessions(namespace: string, read: ReadOptions): Promise<readonly SessionView[]> {
    return this.#read(read, (core) => core.sessions(namespace));
  }

  async openSession(o: OpenSession, port: SessionPort): Promise<WorkerSession> {
    const { booted, engine } = this.requireOpen();
    return engine.memory.forWorker(o.namespace, o.functions, () =>
      openSession(engine, booted.core, this.options.random, o, port),
    );
  }

  async attachSession(o: AttachSession, port: SessionPort): Promise<WorkerSession> {
    const { booted, engine } = this.requireOpen();
    return attachSession(engine, booted.core, o, port);
  }

  async leaseJobs(o: LeaseRequest, call: CallOptions): Promise<readonly Assignment[]> {
    const { polls, pollers, booted, engine } = this.requireOpen();
    pollers.called(o);
    // A caller without a request id gets a unique one, so that each of its requests gets new leases.
    const request = { isRepeatable: o.requestId !== '', ...o, requestId: o.requestId || this.newJobId() };
    const jobs = await engine.memory.forWorker(o.namespace, o.functions, () => polls.lease(request, call));
    this.#times.leased(booted.core, jobs);
    return jobs;
  }

  async extendLeases(
    tokens: readonly number[],
    durationMs: number,
    call: CallOptions,
  ): Promise<ExtendResult> {
    const { booted, engine } = this.requireServing();
    return extendLeases(engine.proposals, booted.core, tokens, durationMs, call);
  }

  leaseStatus(token: number): LeaseStatus | null {
    return this.running && leaseStatus(this.running.engine, this.running.booted.core, token);
  }

  async settle(
    namespace: string,
    jobId: string,
    outcome: Outcome,
    call: CallOptions,
  ): Promise<OutcomeResult> {
    const running = this.requireServing();
    const answer = settleOne(callParts(running), namespace, jobId, outcome, call);
    return this.#times.settled(running.booted.core, outcome, answer);
  }

  abstract wakeWorkers(fn: string): void;

  onWakeWorkers(listener: (fn: string) => void): void {
    this.wakeListener = listener;
  }

  async reportProgress(
    token: number,
    numerator: number,
    denominator: number,
    message: string,
    call: CallOptions,
  ): Promise<ReportedProgress> {
    const { booted, engine } = this.requireServing();
    return reportProgress(engine, booted.core, token, numerator, denominator, message, call);
  }

  async sendData(
    token: number,
    firstNumber: number,
    chunks: readonly Uint8Array[],
    call: CallOptions,
  ): Promise<void> {
    const { booted, engine } = this.requireServing();
    return sendData(engine, booted.core, token, firstNumber, chunks, call);
  }

  cluster(read: ReadOptions): Promise<ClusterView> {
    return this.#read(read, (_, running) => this.knownCluster(running), small);
  }

  /** The cluster as this node knows it, without any wait. */
  knownCluster({ booted, engine }: Pick<Running, 'booted' | 'engine'>): ClusterView {
    return clusterView(this.options, this.clusterId, booted, engine);
  }

  transferLeadership(to: string, call: CallOptions): Promise<LeadershipResult> {
    return this.#leaderCalls.transfer(to, call);
  }

  changeMembers(
    change: MemberChange,
    call: CallOptions,
    progress: (line: string) => void,
  ): Promise<{ readonly revision: number }> {
    return this.#leaderCalls.changeMembers(change, call, progress);
  }

  /** Answers a change of the members that another node has forwarded. */
  leadChange(change: MemberChange, { signal, sendMessage }: RequestContext): Promise<unknown> {
    return this.#leaderCalls.leadChange(change, signal, sendMessage);
  }

  raiseLevel(call: CallOptions): Promise<LevelResult> {
    return this.#leaderCalls.raiseLevel(call);
  }

  recoverNode(name: string, confirm: boolean, call: CallOptions & RecoveryChoice): Promise<Recovery> {
    if (confirm) logRequest(this.options.log, call, { action: 'cluster.recover', target: { node: name } });
    return this.recovery.recover(name, confirm, call);
  }

  readSettings(read: ReadOptions): Promise<Settings> {
    return this.#read(read, (core) => core.settings, small);
  }

  getSchedule(namespace: string, id: string, read: ReadOptions): Promise<ScheduleView> {
    return this.#read(read, (core) => {
      const schedule = core.findSchedule(namespace, id);
      if (schedule === null) throw new GearmeshError('NOT_FOUND', { message: `schedule ${id} not found` });
      return schedule;
    });
  }

  findSchedule(namespace: string, seq: number, read: ReadOptions): Promise<ScheduleView | null> {
    return this.#read(read, (core) => {
      const schedule = core.schedule(seq);
      return schedule?.namespace === namespace ? schedule : null;
    });
  }

  listSchedules(query: ScheduleQuery, read: ReadOptions): Promise<SchedulePage> {
    return this.#read(read, (core) =>
      core.listSchedules({ ...query, budget: Math.min(query.budget, LIST_BUDGET) }),
    );
  }

  async previewSchedule(query: PreviewQuery): Promise<Preview> {
    return this.#operations.zones.preview(this.requireServing().booted.core, query);
  }

  get sickness(): string {
    return this.running?.engine.sickness.text ?? '';
  }

  get reportsFitness(): boolean {
    return reportsFitness(this.options.timings);
  }

  get isFit(): boolean {
    return this.phase === 'ready' && !this.sickness && this.running?.engine.cluster.reachesLeader === true;
  }

  get crowding(): NodeApi['crowding'] {
    return this.running?.engine.sickness ?? { slackMs: 0, takesClients: true };
  }

  get diskSpace(): DiskSpace {
    return this.running?.engine.diskSpace ?? 'here';
  }

  /** As `requireOpen`, for calls that add jobs, schedules or blobs: also throws if too many disks are nearly full. */
  private requireDiskSpace(): Running {
    const running = this.requireOpen();
    if (running.engine.diskSpace !== 'nowhere') return running;
    const { diskReserveBytes } = this.options;
    const message = 'half of the disks or more have less free space than disk-reserve-bytes: free disk space';
    throw limitReached('diskReserveBytes', diskReserveBytes, message, 5_000);
  }

  async createBlob(size: number, call: CallOptions): Promise<BlobWriter> {
    this.requireDiskSpace();
    await this.#leaderCalls.waitForLeader(call);
    return this.requireDiskSpace().engine.blobs.create(size, call);
  }

  readBlob(ref: BlobRef, offset: number, call: BlobReadOptions): AsyncIterable<Uint8Array> {
    return this.requireWell().engine.blobs.read(ref, offset, call);
  }

  /** See `LeaderCalls.bestSuccessor`. */
  protected bestSuccessor(): string | null {
    return this.#leaderCalls.bestSuccessor();
  }
}
