import type {
  Assignment,
  BlobWriter,
  CallOptions,
  ClusterView,
  JobWatcher,
  NodeApi,
  OutcomeResult,
  QueueReading,
  ReadOptions,
  Recovery,
  SessionOutcome,
  SessionPort,
  SubmitResult,
  WorkerSession,
} from '../../../../../src/cluster/node/contract/interface.js';
import type { OperationName, RequestOf, ResultOf } from '../../../../../src/cluster/node/operations/table.js';
import { GearmeshError } from '../../../../../src/cluster/state/errors.js';
import type { QueuePage, QueueQuery } from '../../../../../src/cluster/state/interface.js';
import {
  type BlobRef,
  DEFAULT_SETTINGS,
  type JobSpec,
  type JobView,
  type QueueView,
  type ScheduleSpec,
  type ScheduleView,
  type SessionView,
} from '../../../../../src/cluster/state/types.js';
import { parseCalendar } from '../../../../../src/shared/base/time/calendar.js';
import { readingOf } from '../../../../support/queue-readings.js';
import { FakeAccess, tokenView } from './fake-access.js';
import { FakeBlobs } from './fake-blobs.js';

export const JOB_ID = '01ARZ3NDEKTSV4RRFFQ69G5FAV';
export const OTHER_ID = '01ARZ3NDEKTSV4RRFFQ69G5FAW';

export function jobView(overrides: Partial<JobView> = {}): JobView {
  return {
    seq: 42,
    id: JOB_ID,
    namespace: 'default',
    function: 'resize',
    state: 'queued',
    priority: 1,
    payload: Buffer.from('payload'),
    payloadBlob: null,
    contentType: 'text/plain',
    metadata: [['k', 'v']],
    maxAttempts: 5,
    traceparent: '',
    uniqueKey: '',
    foreground: false,
    waiters: 0,
    retry: {
      maxAttempts: 5,
      initialBackoffMs: 1_000,
      maxBackoffMs: 300_000,
      multiplierPermille: 2_000,
      jitterPermille: 200,
    },
    runTimeoutMs: 0,
    startDeadlineWall: 0,
    retentionMs: -1,
    attempt: 0,
    attempts: [],
    token: 0,
    session: 0,
    createdWall: 1_700_000_000_123,
    createdUs: 1,
    dueWall: 0,
    startedWall: 0,
    startedUs: 0,
    finishedWall: 0,
    progress: { numerator: 0, denominator: 0, message: '' },
    cancelRequested: false,
    cancelReason: '',
    result: Buffer.alloc(0),
    resultBlob: null,
    resultContentType: '',
    error: null,
    dataCount: 0,
    lastToken: 0,
    revision: 100,
    ...overrides,
  };
}

/** Schedule for 06:30 on the first day of each month. */
export function scheduleView(overrides: Partial<ScheduleView> = {}): ScheduleView {
  const fields = { minute: '30', hour: '6', dayOfMonth: '1', month: '*', dayOfWeek: '' };
  return {
    seq: 43,
    id: JOB_ID,
    namespace: 'default',
    set: '',
    name: '',
    calendar: parseCalendar(fields, () => {})!,
    function: 'resize',
    priority: 2,
    payload: Buffer.from('payload'),
    contentType: 'text/plain',
    metadata: [['k', 'v']],
    traceparent: '',
    uniqueKey: 'u',
    retry: null,
    runTimeoutMs: 1_500,
    retentionMs: -1,
    createdWall: 1_700_000_000_123,
    nextWall: 1_701_412_200_000,
    lastWall: 0,
    fired: 3,
    coalesced: 2,
    skipped: 1,
    skippedBy: 'jobsPerFunctionMax',
    ...{ timing: null, anchorWall: 0, key: '', paused: false, missed: 0, overlapped: 0 },
    ...{ lastJobId: '', jitterDelayMs: 0, backfillPending: 0, version: 1 },
    revision: 100,
    ...overrides,
  };
}

export function queueView(fn: string, overrides: Partial<QueueView> = {}): QueueView {
  return {
    namespace: 'default',
    function: fn,
    waiting: [1, 2, 3],
    scheduled: 4,
    running: 5,
    succeeded: 6,
    failed: 7,
    cancelled: 8,
    expired: 9,
    unacknowledged: 0,
    inBackoff: 0,
    demand: 0,
    oldestWaitingWall: 1_700_000_000_000,
    workers: 10,
    credits: 11,
    paused: false,
    jobsMax: [0, 0, 0],
    totals: {
      submitted: 1,
      coalesced: 0,
      started: 1,
      succeeded: 1,
      failedAttempts: 0,
      failed: 0,
      retried: 0,
      cancelled: 0,
      expired: 0,
      leasesLost: 0,
      failedEvicted: 0,
    },
    ...overrides,
  };
}

export function assignment(token: number, payload = 'p'): Assignment {
  const job = jobView({ token, state: 'running', attempt: 1, payload: Buffer.from(payload) });
  return {
    token,
    attempt: 1,
    deadlineWall: 1_700_000_100_000,
    job,
  };
}

/** Assignment of a reserved job, which the worker has not started. */
export function reservation(token: number, payload = 'p'): Assignment {
  const job = jobView({ token, state: 'queued', attempt: 0, payload: Buffer.from(payload) });
  return { token, attempt: 0, deadlineWall: 0, job };
}

/** Worker session that records its calls in order. The test controls the results of outcomes. */
export class FakeSession implements WorkerSession {
  readonly id = 7;
  readonly epoch = 1;
  readonly secret = Buffer.from('secret');
  readonly graceMs = 10_000;
  lostTokens: readonly number[] = [];
  readonly calls: unknown[][] = [];
  answer: (outcomes: readonly SessionOutcome[]) => Promise<OutcomeResult[]> = async (outcomes) =>
    outcomes.map(({ token }) => ({ token, revision: 200, error: null }));

  constructor(readonly note: () => void) {}

  #record(...what: unknown[]): void {
    this.calls.push(what);
    this.note();
  }
  settle(outcomes: readonly SessionOutcome[], credit: number, startNow = false): Promise<OutcomeResult[]> {
    const summary = outcomes.map((o) => `${o.kind} ${o.token}`);
    this.#record('settle', summary, credit, ...(startNow ? ['start now'] : []));
    return this.answer(outcomes);
  }
  credit(total: number): void {
    this.#record('credit', total);
  }
  ack(tokens: readonly number[]): void {
    this.#record('ack', [...tokens]);
  }
  stuck(slots: number): void {
    this.#record('stuck', slots);
  }
  start(token: number): void {
    this.#record('start', token);
  }
  async pass(token: number, to: number): Promise<void> {
    this.#record('pass', token, to);
  }
  progress(...what: [number, number, number, string]): void {
    this.#record('progress', ...what);
  }
  data(token: number, first: number, chunks: readonly Uint8Array[]): void {
    this.#record('data', token, first, chunks.map(String));
  }
  log(token: number, offset: number | null, text: Uint8Array): void {
    this.#record('log', token, offset, String(text));
  }
  async changeFunctions(functions: readonly { readonly name: string }[]): Promise<void> {
    this.#record(
      'functions',
      functions.map(({ name }) => name),
    );
  }
  detach(): void {
    this.#record('detach');
  }
  async close(): Promise<void> {
    this.#record('close');
  }
}

const clusterView: ClusterView = {
  id: 'cid',
  name: 'test',
  leader: 'n1',
  term: 3,
  members: [
    {
      name: 'n1',
      diskId: 'd1',
      role: 'leader',
      reachable: true,
      reachableSince: 1_700_000_000_000,
      grpc: 'h:1',
      http: 'h:2',
      peer: 'h:3',
      version: '1',
      appliedIndex: 9,
      commitIndex: 9,
      logBytes: 100,
      stateHash: 'ab',
      stateHashIndex: 8,
      condition: 'serving',
      sickness: '',
      overload: '',
      diskPendingMs: 0,
      stuckSlots: 0,
      diskLow: false,
      supports: 2,
    },
  ],
  nodes: [{ name: 'n1', incarnation: 1, up: true, stalled: false, grpc: 'h:1', http: 'h:2', version: '1' }],
  joining: [],
  hashDisagreement: null,
  lastBackupWall: 0,
  featureLevel: { level: 1, next: 2, inMs: 1_500, waitsFor: ['n2 (0.1.0, supports level 1)'] },
};

type Answers = {
  [Name in OperationName]?: (
    request: RequestOf<Name>,
    call: CallOptions,
  ) => ResultOf<Name> | Promise<ResultOf<Name>>;
};

const WITHDRAWAL = { schedules: [{ namespace: 'shop', fn: 'mail', id: 'S' }], revision: 3, value: 1 };
const issued = ({ name }: { name: string }) => ({
  secret: 'secret',
  token: tokenView(name),
  revision: 2,
  value: 1,
});

/** Node for tests of the edges. Records its calls; tests replace its methods to control the results. */
export class FakeNode implements NodeApi {
  readonly name = 'n1';
  readonly clusterName = 'test';
  readonly clusterId = 'cid';
  readonly version = '1';
  readonly access = new FakeAccess();
  /** Set by the tests that need it. */
  backup!: NodeApi['backup'];
  readonly flow: NodeApi['flow'] = {
    getKey: () => Promise.reject(new Error('the fake node has no keys')),
    listKeys: async () => ({ keys: [], next: 0 }),
    demand: async () => 0,
    listNamespaces: async () => [],
    listWorkers: async () => [],
    topKeys: async () => [],
  };
  phase: NodeApi['phase'] = 'ready';
  sickness = '';
  isFit = true;
  crowding = { slackMs: 0, takesClients: true };
  reportsFitness = true;
  diskSpace: NodeApi['diskSpace'] = 'here';
  readonly calls: unknown[][] = [];
  readonly submitted: JobSpec[][] = [];
  readonly watchers: JobWatcher[] = [];
  readonly ports: SessionPort[] = [];
  readonly sessions: FakeSession[] = [];
  readonly settingsNow = { ...DEFAULT_SETTINGS };
  clusterNow = clusterView;
  queues = [queueView('a'), queueView('b')];
  watchesClosed = 0;
  #changed: (() => void)[] = [];

  /** Resolves when `condition` is true. Checked after every recorded call. */
  async until(condition: () => boolean): Promise<void> {
    while (!condition()) await new Promise<void>((resolve) => this.#changed.push(resolve));
  }
  /** Records a call if there are arguments, and makes `until` check its condition again. */
  note(...what: unknown[]): void {
    if (what.length > 0) this.calls.push(what);
    for (const fn of this.#changed.splice(0)) fn();
  }

  wallMs() {
    return 1_700_000_000_500;
  }
  settings() {
    return this.settingsNow;
  }
  featureLevel() {
    return 10;
  }
  newJobId() {
    return OTHER_ID;
  }
  u32() {
    return 5;
  }
  submitAnswer: (specs: readonly JobSpec[]) => Promise<SubmitResult[]> = async (specs) =>
    specs.map((spec) => ({
      jobId: spec.id,
      seq: 42,
      disposition: 'created',
      state: 'queued',
      revision: 100,
      error: null,
    }));
  submit(namespace: string, specs: readonly JobSpec[], options: { allOrNothing: boolean }) {
    this.submitted.push([...specs]);
    this.note('submit', namespace, specs.length, options.allOrNothing);
    return this.submitAnswer(specs);
  }
  /** Numbers of the jobs whose clients have stopped waiting. */
  readonly stoppedWaiting: number[] = [];
  stopWaiting(seq: number) {
    this.stoppedWaiting.push(seq);
    this.note();
  }
  job: (id: string) => JobView = (id) => jobView({ id });
  async getJob(namespace: string, id: string, read: { consistency: string; minRevision: number }) {
    this.note('getJob', namespace, id, read.consistency, read.minRevision);
    return this.job(id);
  }
  async findJob(namespace: string, by: Parameters<NodeApi['findJob']>[1]) {
    this.note('findJob', namespace, by);
    return this.jobs[0] ?? null;
  }
  jobs = [jobView()];
  /** Position of the next page that `listJobs` returns; 0: there is no further page. */
  nextSeq = 0;
  async listJobs(query: Parameters<NodeApi['listJobs']>[0], _read: ReadOptions) {
    this.note('listJobs', query);
    return { jobs: this.jobs, next: this.nextSeq };
  }
  async listEnds(): Promise<never> {
    throw new GearmeshError('NO_LEADER');
  }
  async getGroup(namespace: string, id: string): Promise<never> {
    this.note('getGroup', namespace, id);
    throw new GearmeshError('NOT_FOUND');
  }
  async listGroups(query: Parameters<NodeApi['listGroups']>[0]) {
    this.note('listGroups', query);
    return { groups: [], next: 0 };
  }
  async listInputs(query: Parameters<NodeApi['listInputs']>[0]) {
    this.note('listInputs', query);
    return { jobs: [], next: null };
  }
  async listFailures(namespace: string, fn: string) {
    this.note('listFailures', namespace, fn);
    return [];
  }
  async changeJobs(request: Parameters<NodeApi['changeJobs']>[0]) {
    this.note('changeJobs', request);
    const asOf = { lastJob: 1, index: 100 };
    return { asOf, after: 0, deferred: [], changed: 1, skipped: 0, revision: 101, isDone: true };
  }
  /** Results of operations. A test replaces one to control it. */
  readonly answers: Answers = {
    cancelJob: () => ({ revision: 101, value: 0 }),
    retryJob: () => ({ revision: 102, value: 0 }),
    deleteJob: () => ({ revision: 103, value: 0 }),
    pauseQueue: () => ({ revision: 104, value: 0 }),
    resumeQueue: () => ({ revision: 104, value: 0 }),
    purgeQueue: () => ({ revision: 105, value: 17 }),
    changeSettings: () => ({ revision: 107, value: 0 }),
    setQueueLimits: () => ({ revision: 108, value: 0 }),
    dropQueue: () => ({ revision: 110, value: 3 }),
    createSchedule: async ({ spec }) => {
      this.scheduled.push(spec);
      return { value: 0, ...(await this.scheduleAnswer(spec)) };
    },
    deleteSchedule: () => ({ revision: 109, value: 1 }),
    createToken: issued,
    rotateToken: issued,
    revokeToken: () => WITHDRAWAL,
    ungrant: () => WITHDRAWAL,
    grant: () => ({ revision: 4, value: 1 }),
    setEnforced: () => ({ revision: 5, value: 0 }),
  };
  async change<Name extends OperationName>(name: Name, request: RequestOf<Name>, call: CallOptions) {
    this.note(name, request);
    return (await this.answers[name]?.(request, call)) ?? ({ revision: 1, value: 0 } as ResultOf<Name>);
  }
  async watchJob(namespace: string, id: string, watcher: JobWatcher, read: { consistency: string }) {
    this.watchers.push(watcher);
    this.note('watchJob', namespace, id, read.consistency);
    return {
      close: () => {
        this.watchesClosed++;
        this.note();
      },
    };
  }
  async listQueues(query: QueueQuery, read: ReadOptions): Promise<QueuePage> {
    this.note('listQueues', query.namespace, read.consistency, read.minRevision);
    const from = this.queues.findIndex((queue) => queue.function === query.after?.function) + 1;
    const queues = this.queues.slice(from, from + query.pageSize);
    return { queues, next: from + queues.length < this.queues.length ? queues.at(-1)! : null };
  }
  #reading = readingOf([]);
  readonly #following = new Set<() => void>();
  async readQueues(read: ReadOptions) {
    this.note('readQueues', read.consistency, read.minRevision);
    return this.#read();
  }
  nextQueueReading(number: number, { signal }: CallOptions) {
    this.note('nextQueueReading', number);
    return new Promise<QueueReading>((resolve, reject) => {
      const look = () => {
        if (this.#read().number <= number) return;
        this.#following.delete(look);
        resolve(this.#reading);
      };
      signal?.addEventListener('abort', () => {
        if (!this.#following.delete(look)) return;
        this.note('queues unwatched');
        reject(new GearmeshError('CANCELLED'));
      });
      this.#following.add(look);
      look();
    });
  }
  #read() {
    this.#reading = readingOf(this.queues, this.#reading);
    return this.#reading;
  }
  async getQueue(namespace: string, fn: string) {
    this.note('getQueue', namespace, fn);
    return this.queues.find((queue) => queue.function === fn) ?? queueView(fn);
  }
  sessionViews: SessionView[] = [];
  async listSessions(namespace: string) {
    this.note('listSessions', namespace);
    return this.sessionViews;
  }
  /** Resolves the pending calls of `nextQueueReading` if the test has changed `queues`. */
  queuesChanged() {
    for (const look of this.#following) look();
  }
  /** If set, opening or attaching a session waits for this function and fails with its error. */
  openAnswer: (() => Promise<void>) | null = null;
  async openSession(o: Parameters<NodeApi['openSession']>[0], port: SessionPort) {
    this.note('openSession', o.namespace, o.name, o.functions, o.resumable, o.credit);
    return this.#session(port);
  }
  async attachSession(o: Parameters<NodeApi['attachSession']>[0], port: SessionPort) {
    this.note('attachSession', o.session, String(o.secret), [...o.heldTokens]);
    return this.#session(port, [9]);
  }
  async #session(port: SessionPort, lost: readonly number[] = []) {
    await this.openAnswer?.();
    const session = new FakeSession(() => this.note());
    session.lostTokens = lost;
    this.ports.push(port);
    this.sessions.push(session);
    this.note();
    return session;
  }
  /** If set, `leaseJobs` waits for this function. */
  leasing: ((signal: AbortSignal | undefined) => Promise<void>) | null = null;
  async leaseJobs(o: Parameters<NodeApi['leaseJobs']>[0], call: Parameters<NodeApi['leaseJobs']>[1]) {
    this.note('leaseJobs', o);
    await this.leasing?.(call.signal);
    if (this.leasing !== null) this.note('leased');
    return [assignment(11)];
  }
  async extendLeases(tokens: readonly number[], durationMs: number) {
    this.note('extendLeases', [...tokens], durationMs);
    const ends = tokens.map((token) => (token === 1 ? 1_700_000_009_000 : new GearmeshError('LEASE_LOST')));
    return { ends, revision: 110 };
  }
  leaseStatus() {
    return null;
  }
  settleAnswer: OutcomeResult = { token: 11, revision: 106, error: null };
  async settle(namespace: string, jobId: string, outcome: Parameters<NodeApi['settle']>[2]) {
    this.note('settle', namespace, jobId, outcome);
    return this.settleAnswer;
  }
  wakeListener: (fn: string) => void = () => {};
  wakeWorkers(fn: string) {
    this.note('wakeWorkers', fn);
    this.wakeListener(fn);
  }
  onWakeWorkers(listener: (fn: string) => void) {
    this.wakeListener = listener;
  }
  async reportProgress(token: number, numerator: number, denominator: number, message: string) {
    this.note('reportProgress', token, numerator, denominator, message);
    return { applied: Promise.resolve() };
  }
  async sendData(token: number, first: number, chunks: readonly Uint8Array[]) {
    this.note('sendData', token, first, chunks.map(String));
  }
  async cluster(_read: Parameters<NodeApi['cluster']>[0]) {
    return this.clusterNow;
  }
  async transferLeadership(to: string) {
    this.note('transferLeadership', to);
    return { leader: 'n2', term: 4, revision: 108 };
  }
  async changeMembers(
    { names: [name] }: { names: readonly string[] },
    _call: { signal?: AbortSignal },
    progress: (line: string) => void,
  ) {
    progress(`removed ${name}`);
    progress(`added ${name}`);
    return { revision: 109 };
  }
  async raiseLevel() {
    this.note('raiseLevel');
    return { level: 2, revision: 110 };
  }
  recovery: Recovery = {
    node: 'n1',
    jobs: 1_204,
    wall: 1_767_323_045_000,
    index: 5_012,
    lostEntries: 12,
    lostJobsMax: 256,
    lostSchedulesMax: 0,
    summary: '1,204 jobs as of 2026-01-02T03:04:05Z (log entry 5,012)',
    losses: ['at least 12 later log entries would be lost'],
    grpc: 'n1:7730',
    others: ['n2', 'n3'],
    clusterId: '',
    revision: 0,
  };
  async recoverNode(node: string, confirm: boolean): Promise<Recovery> {
    this.note('recoverNode', node, confirm);
    return { ...this.recovery, node, ...(confirm ? { clusterId: 'c2', revision: 110 } : {}) };
  }
  async readSettings(read: { consistency: string; minRevision: number }) {
    this.note('readSettings', read.consistency, read.minRevision);
    return this.settingsNow;
  }
  scheduleAnswer: (spec: ScheduleSpec) => Promise<Omit<ResultOf<'createSchedule'>, 'value'>> = async (
    spec,
  ) => ({
    id: spec.job.id,
    seq: 43,
    disposition: 'created',
    revision: 108,
  });
  readonly scheduled: ScheduleSpec[] = [];
  /** Tested with real nodes. */
  declare readonly previewSchedule: NodeApi['previewSchedule'];
  scheduleViews = [scheduleView()];
  /** Position of the next page that `listSchedules` returns; 0: there is no further page. */
  nextSchedule = 0;
  async getSchedule(namespace: string, id: string, read: { consistency: string; minRevision: number }) {
    this.note('getSchedule', namespace, id, read.consistency, read.minRevision);
    return this.scheduleViews.find((schedule) => schedule.id === id) ?? scheduleView({ id });
  }
  async findSchedule(namespace: string, seq: number) {
    this.note('findSchedule', namespace, seq);
    return this.scheduleViews.find((schedule) => schedule.seq === seq) ?? null;
  }
  async listSchedules(query: Parameters<NodeApi['listSchedules']>[0]) {
    this.note('listSchedules', query);
    return { schedules: this.scheduleViews, next: this.nextSchedule };
  }
  readonly blobs = new FakeBlobs(() => this.note());
  createBlob(size: number, call: CallOptions): Promise<BlobWriter> {
    this.note('createBlob', size);
    return this.blobs.create(size, call);
  }
  readBlob(ref: BlobRef, offset: number, call: CallOptions): AsyncIterable<Uint8Array> {
    this.note('readBlob', ref.id, offset);
    return this.blobs.read(ref, offset, call);
  }
}
