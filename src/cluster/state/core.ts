import { isUlid } from '../../shared/common/ulid.js';
import type { AccessCopy, AccessView } from './access/access-state.js';
import type { Scope } from './access/types.js';
import { advanceTo, applyEntry } from './apply.js';
import { findJob, findTombstone } from './commands/job-id.js';
import { readFeed } from './feed/read.js';
import type { FeedPage, FeedQuery } from './feed/types.js';
import { placeInLine } from './flow/place-in-line.js';
import type { KeyPage, KeyQuery, KeyView, PlaceInLine } from './flow/types.js';
import { findKeyView, listKeys } from './flow/views.js';
import { listInputs } from './groups/inputs.js';
import { groupView, listGroups } from './groups/views.js';
import { jobId } from './inspect/by-id.js';
import { countsOf } from './inspect/counts.js';
import { inspectorOf } from './inspect/inspector.js';
import {
  evictedUntil,
  type JobFilter,
  matchingJobs,
  type SeqPage,
  selectJobs,
} from './inspect/job-filter.js';
import { listQueues, queueView, queueViews, tally } from './inspect/queue-views.js';
import type { QueueCounters } from './inspect/tally.js';
import * as views from './inspect/views.js';
import type {
  Core,
  JobPage,
  JobQuery,
  LeaseView,
  NextDue,
  QueuePage,
  QueueQuery,
  Restore,
  Restorer,
  SchedulePage,
  ScheduleQuery,
  SnapshotCursor,
} from './interface.js';
import { holderOf } from './jobs/leases.js';
import { findRecord, recordOf } from './jobs/record.js';
import { FIRST_LEVEL } from './levels.js';
import { mayFillAhead, mayStartAhead } from './matching/ahead.js';
import { assignmentBytes, outcomeBytes } from './matching/assignment-bytes.js';
import { startNewCluster, startRestoredCluster } from './new-cluster.js';
import { useOf } from './reserves.js';
import type { ScheduleSummary } from './schedules/types.js';
import { listSchedules, scheduleView } from './schedules/views.js';
import type { CommonLimit } from './settings/setting-types.js';
import { withDefaults } from './settings/settings.js';
import { beginSnapshot } from './snapshot/cursor.js';
import { beginRestore } from './snapshot/restore.js';
import { State } from './state.js';
import type { BodyStore, SpillOptions } from './stores.js';
import { SWEEP } from './sweeps/sweep.js';
import { nextDue } from './timers.js';
import {
  type AssignedJob,
  type BlobRef,
  type Effects,
  type FailureGroup,
  type GroupPage,
  type GroupQuery,
  type GroupView,
  type InputPage,
  type InputQuery,
  JOB_STATES,
  type JobState,
  type JobView,
  type LostData,
  type NodeView,
  type QueueView,
  type ScheduleView,
  type SessionView,
  type Settings,
  type StepsView,
} from './types.js';
import { seqOfUnique } from './unique/holders.js';

export interface CoreOptions {
  readonly payloads: BodyStore;
  /** Absent: all jobs stay in memory. */
  readonly spill?: SpillOptions | undefined;
  /** Settings of a new cluster. Part of the state, so they must be the same on all nodes that form the cluster. */
  readonly settings?: Partial<Settings>;
  /** Part of the state: a snapshot of a cluster with another name is refused. */
  readonly clusterName: string;
  /** Feature level of a new cluster. Default: 1. */
  readonly level?: number | undefined;
  /** True if a new cluster begins with the flag `enforced`. */
  readonly enforced?: boolean | undefined;
}

class StateMachine implements Core {
  readonly #options: CoreOptions;
  #state: State;
  #snapshot: SnapshotCursor | null = null;

  constructor(options: CoreOptions) {
    this.#options = options;
    this.#state = this.#fresh();
    this.#state.start();
    this.#state.access.setEnforced(options.enforced === true);
  }

  get appliedIndex(): number {
    return this.#state.index;
  }

  get elapsedUs(): number {
    return this.#state.elapsedUs;
  }

  get wall(): number {
    return this.#state.wall;
  }

  get settings(): Settings {
    return this.#state.settings;
  }

  get level(): number {
    return this.#state.level;
  }

  get access(): AccessView {
    return this.#state.access;
  }

  get inspector(): Core['inspector'] {
    return inspectorOf(this.#state);
  }

  get lastToken(): number {
    return this.#state.lastToken;
  }

  get members(): Uint8Array {
    return this.#state.members;
  }

  apply(index: number, entry: Uint8Array, effects: Effects): void {
    applyEntry(this.#state, index, entry, effects);
  }

  skip(index: number): void {
    advanceTo(this.#state, index);
  }

  setMembers(index: number, members: Uint8Array | null): void {
    advanceTo(this.#state, index);
    this.#state.configuration = index;
    if (members !== null) this.#state.members = Buffer.from(members);
  }

  get configuration(): number {
    return this.#state.configuration;
  }

  get lostData(): Readonly<LostData> | null {
    return this.#state.lostData;
  }

  startNewCluster(index: number, members: Uint8Array, wall = 0, dropsTokens = false): void {
    advanceTo(this.#state, index);
    startNewCluster(this.#state, members, wall);
    if (dropsTokens) this.#state.access.dropTokens();
  }

  startRestoredCluster(restore: Restore): void {
    startRestoredCluster(this.#state, restore);
  }

  exportAccess(): AccessCopy {
    return this.#state.access.copy();
  }

  get lastFollowWall(): number {
    return this.#state.lastFollowWall;
  }

  get evictions(): Core['evictions'] {
    return this.#state.evictions;
  }

  get erasure(): Core['erasure'] {
    return this.#state.erasure;
  }

  get isPurging(): boolean {
    return this.#state.sweeps.some(({ kind }) => kind === SWEEP.purge || kind === SWEEP.drop);
  }

  get lastBackupWall(): number {
    return this.#state.lastBackupWall;
  }

  blobs(): Iterable<BlobRef> {
    return this.#state.blobs.all();
  }

  blob(id: string): BlobRef | null {
    return this.#state.blobs.get(id);
  }

  get needsSpilling(): boolean {
    return this.#state.spillPolicy.hasWork;
  }

  spillPages(isDue = false): boolean {
    if (isDue) this.#state.spillPolicy.endWait();
    return this.#state.spillPolicy.run();
  }

  nextDue(): NextDue {
    return nextDue(this.#state);
  }

  lastBatch(incarnation: number): number {
    return this.#state.nodes.live(incarnation)?.lastBatch ?? -1;
  }

  findJob(namespace: string, id: string): JobView | null {
    return views.jobView(this.#state, this.seqOf(namespace, id));
  }

  job(seq: number, withBodies = true): JobView | null {
    return views.jobView(this.#state, seq, withBodies);
  }

  steps(seq: number, names: ReadonlySet<string>): StepsView {
    return views.stepsView(this.#state, seq, names);
  }

  assignedJob(seq: number, withPayload = true): AssignedJob | null {
    return views.assignedJob(this.#state, seq, withPayload);
  }

  idOf(seq: number): string {
    return (findRecord(this.#state, seq) ?? this.endedJob(seq))?.id ?? '';
  }

  functionOf(seq: number): ReturnType<Core['functionOf']> {
    return findRecord(this.#state, seq)?.fn ?? null;
  }

  assignmentBytes(seq: number, withOutcome = false): number {
    const job = findRecord(this.#state, seq);
    if (job === null) return 0;
    return assignmentBytes(this.#state, job) + (withOutcome ? outcomeBytes(this.#state, job) : 0);
  }

  endedJob(seq: number): { readonly id: string; readonly state: JobState; readonly revision: number } | null {
    return views.endedView(this.#state, seq);
  }

  seqOf(namespace: string, id: string): number {
    return isUlid(id) ? findJob(this.#state, namespace, jobId(id)) : 0;
  }

  seqOfToken(token: number): number {
    return this.#state.tokens.get(token);
  }

  sessionOfRequest(namespace: string, requestId: string): number {
    return this.#state.sessions.byRequest(namespace, requestId)?.id ?? 0;
  }

  nodeOfLease(seq: number): string {
    return this.#state.sessions.get(findRecord(this.#state, seq)?.session ?? 0)?.node ?? '';
  }

  isAhead(seq: number): boolean {
    return findRecord(this.#state, seq)?.isAhead === true;
  }

  mayFillAhead(session: number): boolean {
    return mayFillAhead(this.#state, session);
  }

  mayStartAhead(seq: number): boolean {
    return mayStartAhead(this.#state, seq);
  }

  isForeignLease(session: number, token: number): boolean {
    const seq = this.seqOfToken(token);
    return seq === 0 ? token > this.lastToken : holderOf(this.#state, seq) !== session;
  }

  scopeOfJob(seq: number): Scope | null {
    return findRecord(this.#state, seq)?.fn.scope ?? null;
  }

  scopeOfSchedule(id: string): Scope | null {
    const content = isUlid(id) ? this.#state.schedules.byId(jobId(id))?.content : undefined;
    return content === undefined ? null : { namespace: content.namespace, fn: content.function };
  }

  seqToSettle(namespace: string, id: string, token: number): number {
    const seq = this.seqOfToken(token) || this.seqOf(namespace, id);
    return seq !== 0 || !isUlid(id) ? seq : findTombstone(this.#state, jobId(id));
  }

  seqOfUnique(namespace: string, uniqueKey: string, among?: (fn: string) => boolean): number {
    return seqOfUnique(this.#state, namespace, uniqueKey, among);
  }

  stateOf(seq: number): JobState | null {
    return views.jobState(this.#state, seq);
  }

  waitedUs(token: number): number {
    const seq = this.#state.tokens.get(token);
    return seq === 0 ? 0 : views.waitedUs(this.#state, seq);
  }

  lease(token: number): LeaseView | null {
    return views.leaseView(this.#state, token);
  }

  listEnds(query: FeedQuery): FeedPage {
    return readFeed(this.#state, query);
  }

  listJobs(query: JobQuery): JobPage {
    const { seqs, next } = this.selectJobs({ ...query, withGuests: true, withBodies: true });
    const jobs = seqs.map((seq) => views.jobView(this.#state, seq)!);
    const evictedWall = next === 0 ? evictedUntil(this.#state, query) : 0;
    return evictedWall === 0 ? { jobs, next } : { jobs, next, evictedWall };
  }

  selectJobs(query: JobQuery): SeqPage {
    return selectJobs(this.#state, query);
  }

  matchingJobs(filter: JobFilter, seqs: readonly number[]): number[] {
    return matchingJobs(this.#state, filter, seqs);
  }

  failureGroups(among: (namespace: string, fn: string) => boolean): FailureGroup[] {
    return this.#state.failureGroups.list(among);
  }

  get lastJob(): number {
    return this.#state.lastJob;
  }

  group(namespace: string, id: string, withSteps = false): GroupView | null {
    const group = this.#state.groups.find(namespace, id);
    return group && groupView(this.#state, group, withSteps);
  }

  listGroups(query: GroupQuery): GroupPage {
    return listGroups(this.#state, query);
  }

  listInputs(query: InputQuery): InputPage {
    return listInputs(this.#state, query);
  }

  windowJob(namespace: string, name: string, uniqueKey: string): ReturnType<Core['windowJob']> {
    const job = this.#state.windows.find({ namespace, name }, uniqueKey, 0);
    return job && { ...job, state: JOB_STATES[job.state]! };
  }

  placeInLine(seq: number): PlaceInLine | null {
    return placeInLine(this.#state, seq);
  }

  key(namespace: string, fn: string, key: string): KeyView {
    return findKeyView(this.#state, namespace, fn, key);
  }

  listKeys(query: KeyQuery): KeyPage {
    return listKeys(this.#state, query);
  }

  queue(namespace: string, fn: string): QueueView | null {
    const found = this.#state.functions.find(namespace, fn);
    return found === null ? null : queueView(this.#state, found);
  }

  queues(namespace: string | null): readonly QueueView[] {
    return queueViews(this.#state, namespace);
  }

  listQueues(query: QueueQuery): QueuePage {
    return listQueues(this.#state, query);
  }

  readQueueCounters(into: QueueCounters, most: number): boolean {
    return tally(this.#state, into, most);
  }

  hasFunction(namespace: string, fn: string): boolean {
    return this.#state.functions.find(namespace, fn) !== null;
  }

  use(limit: CommonLimit, namespace: string): number {
    return useOf(this.#state, limit, namespace);
  }

  unusedFunctions(most: number): number {
    return this.#state.functions.unused(most).length;
  }

  get scheduleSummary(): ScheduleSummary {
    return this.#state.schedules.shared;
  }

  schedule(seq: number): ScheduleView | null {
    const schedule = this.#state.schedules.get(seq);
    return schedule === null ? null : scheduleView(this.#state, schedule);
  }

  findSchedule(namespace: string, id: string): ScheduleView | null {
    const schedule = isUlid(id) ? this.#state.schedules.byId(jobId(id)) : null;
    return schedule?.content.namespace === namespace ? scheduleView(this.#state, schedule) : null;
  }

  listSchedules(query: ScheduleQuery): SchedulePage {
    return listSchedules(this.#state, query);
  }

  session(id: number): SessionView | null {
    const session = this.#state.sessions.get(id);
    return session === null ? null : views.sessionView(session);
  }

  sessions(namespace: string): readonly SessionView[] {
    const found: SessionView[] = [];
    this.#state.sessions.visit(0, (session) => {
      if (session.namespace === namespace) found.push(views.sessionView(session));
      return true;
    });
    return found;
  }

  heldTokens(id: number): readonly number[] {
    const session = this.#state.sessions.get(id);
    if (session === null) return [];
    const { jobs } = this.#state;
    const tokens: number[] = [];
    for (let seq = session.held.head; seq !== 0; seq = jobs.next(session.held, seq)) {
      tokens.push(recordOf(this.#state, seq).token);
    }
    return tokens;
  }

  nodes(): readonly NodeView[] {
    return this.#state.nodes.all().map(views.nodeView);
  }

  counts(): ReturnType<Core['counts']> {
    return countsOf(this.#state);
  }

  stateHash(): string {
    return this.#state.pages.stateHash();
  }

  hashAhead(share: number): boolean {
    return this.#state.pages.hashAhead(share);
  }

  pageHashes(): ReadonlyMap<string, string> {
    return this.#state.pages.pageHashes();
  }

  beginSnapshot(): SnapshotCursor {
    this.#snapshot = beginSnapshot(this.#state);
    return this.#snapshot;
  }

  beginRestore(): Restorer {
    this.#snapshot?.cancel();
    this.#snapshot = null;
    this.#state.jobs.releaseAll();
    this.#state.schedules.releaseAll();
    const state = this.#fresh();
    // The core is empty until the restore is complete.
    this.#state = this.#fresh();
    this.#state.start();
    return beginRestore(state, () => {
      this.#state = state;
    });
  }

  #fresh(): State {
    const { payloads, settings, clusterName, spill, level = FIRST_LEVEL } = this.#options;
    return new State(payloads, withDefaults(settings ?? {}, level), clusterName, spill, level);
  }
}

export function createCore(options: CoreOptions): Core {
  return new StateMachine(options);
}
