import type { Leadership, LogEntry, Output, RaftMessage } from '../../consensus/types.js';
import type { PeerFrame } from '../../peer/types.js';
import { createBatchBuilder } from '../../state/index.js';
import { Blobs } from '../blobs/blobs.js';
import { type DiskSpace, findDiskSpace } from '../contract/disk-space.js';
import { KnownCluster } from '../contract/known-cluster.js';
import { decodeMembers, type Member } from '../contract/members.js';
import { type NodeStatus, StatusBoard } from '../contract/status.js';
import { BatchRouter } from '../proposals/batch-router.js';
import { BatchSequencer } from '../proposals/batch-sequencer.js';
import { NodeRegistration } from '../proposals/node-registration.js';
import { ProposalQueue } from '../proposals/proposal-queue.js';
import { Intervals, Turn } from '../proposals/turn.js';
import { applyEntry } from '../replication/apply-entry.js';
import { CommitBroadcast } from '../replication/commit-broadcast.js';
import { Failover } from '../replication/failover.js';
import { LeaderContact } from '../replication/leader-contact.js';
import { LinearizableReads } from '../replication/linearizable-reads.js';
import { Replica } from '../replication/replica.js';
import { restoreNewest } from '../replication/restore-snapshot.js';
import { StateHashes } from '../replication/state-hashes.js';
import { JobWatchers } from '../serving/job-watchers.js';
import { LiveData } from '../serving/live-data.js';
import { LocalEffects } from '../serving/local-effects.js';
import { Sessions } from '../serving/sessions.js';
import { WaitingClients } from '../serving/waiting-clients.js';
import { Snapshots } from '../snapshots/snapshots.js';
import { NO_MEMBERS } from './boot.js';
import type { EngineParts } from './engine-parts.js';
import { type Receivers, receive } from './incoming.js';
import { LeaderDuties } from './leader-duties.js';
import { STATUS_INTERVAL_MS, StatusLoop } from './status-loop.js';

const ACKNOWLEDGE_MS = 1_000;
const NODE_UP_RETRY_MS = 300;
const BLOBS_CHECK_MS = 1_000;

/** One replica of a running cluster: consensus, log and state machine, with the clients and workers of this node. */
export class Engine {
  readonly #parts: EngineParts;
  readonly #turn: Turn;
  readonly #intervals: Intervals;
  readonly #replica: Replica;
  readonly #sequencer: BatchSequencer;
  readonly cluster: KnownCluster;
  readonly duties: LeaderDuties;
  readonly #failover: Failover;
  readonly #router: BatchRouter;
  readonly #receivers: Receivers;
  readonly #statusLoop: StatusLoop;
  readonly #commitBroadcast: CommitBroadcast;
  readonly #effects: LocalEffects;
  readonly #registration: NodeRegistration;
  readonly #contact: LeaderContact;
  readonly proposals: ProposalQueue;
  readonly reads: LinearizableReads;
  readonly sessions: Sessions;
  readonly jobWatchers: JobWatchers;
  readonly waiters: WaitingClients;
  readonly liveData: LiveData;
  readonly snapshots: Snapshots;
  readonly board: StatusBoard;
  readonly hashes: StateHashes;
  readonly blobs: Blobs;
  #stopped = false;

  constructor(parts: EngineParts) {
    this.#parts = parts;
    const { options, core, consensus } = parts;
    const { clock, log, observer } = options;
    const { role, term, leader } = consensus.status();
    const own = { name: options.name, raftId: parts.raftId };
    const cluster = new KnownCluster(options.transport, own, { ...parts, standing: { role, term, leader } });
    this.cluster = cluster;
    this.#contact = new LeaderContact({ clock, core, cluster });
    const { scheduleTurn } = this;
    this.#turn = new Turn(clock, () => this.#work());
    this.#intervals = new Intervals(clock);
    const { clockSkewMaxMs: limitMs } = options.timings;
    this.board = new StatusBoard({ clock, core, limitMs, cluster });
    this.hashes = new StateHashes(() => core.stateHash());
    this.blobs = new Blobs({
      core,
      cluster,
      store: parts.blobStore,
      transport: options.transport,
      clock,
      random: options.random,
      log,
      raftId: parts.raftId,
      // While a snapshot is being installed, state and membership do not match. With NO_MEMBERS, no blob counts as stored.
      membership: () => (this.installing ? NO_MEMBERS : cluster.membership),
      upToDate: () => cluster.reachesLeader && consensus.status().commit <= core.appliedIndex,
      freeBytes: () => options.disk.freeBytes(options.directory),
      diskReserveBytes: options.diskReserveBytes,
      uploadsMax: options.blobUploadsMax,
      fatal: (error) => this.#fatal(error),
    });
    this.proposals = new ProposalQueue({
      core,
      builder: createBatchBuilder((ref) => this.blobs.claims.countOf(ref)),
      clock,
      log,
      observer,
      pendingBytesMax: options.pendingBytesMax,
      deliver: (incarnation, number, bytes) => this.#router.deliver(incarnation, number, bytes),
      leaderInReach: () => this.#router.leaderInReach,
      scheduleTurn,
    });
    this.#registration = new NodeRegistration({
      options,
      proposals: this.proposals,
      deliver: (bytes) => {
        if (!this.#stopped) this.#router.deliver(0, 0, bytes);
      },
      registered: parts.ready,
    });
    this.liveData = new LiveData({
      clock,
      peers: () => cluster.peerNames.filter((name) => options.transport.isConnected(name)),
      send: (peer, bytes) => options.transport.send(peer, 'data', { type: 'events', bytes }),
    });
    this.sessions = new Sessions({
      core,
      clock,
      proposals: this.proposals,
      liveData: this.liveData,
      observer,
      blobs: this.blobs,
    });
    this.jobWatchers = new JobWatchers({ core, clock, liveData: this.liveData });
    this.waiters = new WaitingClients(core, this.proposals);
    this.reads = new LinearizableReads({
      clock,
      appliedIndex: () => core.appliedIndex,
      readIndex: (context) => consensus.readIndex(context),
      scheduleTurn,
    });
    this.#sequencer = new BatchSequencer({ core, consensus, clock, clocks: this.board.clocks, scheduleTurn });
    const { board } = this;
    this.#commitBroadcast = new CommitBroadcast({ clock, consensus, board, cluster, scheduleTurn });
    this.#router = new BatchRouter({
      cluster,
      transport: options.transport,
      clock,
      consensus,
      sequencer: this.#sequencer,
      proposals: () => this.proposals,
      snapshots: () => this.snapshots,
      commitBroadcast: this.#commitBroadcast,
      proposeNodeUp: () => this.#registration.propose(),
    });
    this.#effects = new LocalEffects({
      log,
      proposals: this.proposals,
      sessions: this.sessions,
      jobWatchers: this.jobWatchers,
      liveData: this.liveData,
      blobs: this.blobs,
      jobAssigned: parts.jobAssigned,
      nodeUp: (name, nonce, incarnation) => this.#registration.nodeUpApplied(name, nonce, incarnation),
      nodeRetired: (incarnation) => this.#nodeRetired(incarnation),
    });
    this.duties = new LeaderDuties({
      engine: parts,
      board,
      proposals: this.proposals,
      cluster,
    });
    this.#statusLoop = new StatusLoop({
      options,
      core,
      consensus,
      wal: parts.wal,
      requests: parts.requests,
      board: this.board,
      hashes: this.hashes,
      sessions: this.sessions,
      raftId: parts.raftId,
      cluster,
      leaderlessMs: () => this.leaderlessMs,
      transferTo: (name) => this.transferTo(name),
      attached: () => this.sessions.size + this.jobWatchers.size > 0 || parts.hasWaitingPolls(),
      commitBroadcast: this.#commitBroadcast,
      levels: this.duties.levels,
      takeSnapshot: () => void this.snapshots.take(),
      diverged: (index) => this.#parts.stateDiverged(index),
      clockRead: () => this.#sequencer.clockRead(),
    });
    this.snapshots = new Snapshots({
      core,
      consensus,
      cluster,
      wal: parts.wal,
      store: parts.store,
      transport: options.transport,
      clock,
      log,
      observer,
      turns: this.#statusLoop.snapshotTurns,
      everyLogBytes: options.snapshotLogBytes,
      keepLogBytes: options.keepLogBytes,
      allowLevel: parts.allowLevel,
      freeBytes: () => options.disk.freeBytes(options.directory),
      arrived: (message) => {
        this.step([message]);
        this.#replica.pump(); // Install before any other message is processed.
      },
      fatal: (error) => this.#fatal(error),
    });
    const { liveData, snapshots, blobs } = this;
    const step = this.step.bind(this);
    this.#receivers = { step, router: this.#router, liveData, snapshots, blobs };
    this.#failover = new Failover({
      cluster,
      clock,
      random: options.random,
      log,
      requests: parts.requests,
      probe: (name, ms) => options.transport.probe(name, ms),
      lastLog: () => ({ term: cluster.appliedTerm, index: consensus.status().lastIndex }),
      clockOff: () => this.board.clocks.judge()?.isOff ?? false,
      campaign: () => this.#campaign(),
    });
    this.#replica = new Replica({
      consensus,
      wal: parts.wal,
      clock,
      observer,
      send: (messages) => this.#router.sendRaft(messages),
      apply: (entry) => this.#apply(entry),
      applied: (index) => this.#applied(index),
      reads: (reads) => this.reads.confirmed(reads),
      standing: (standing) => this.#standingChanged(standing),
      install: (output) => this.#install(output),
      fatal: (error) => this.#fatal(error),
    });
  }

  start(): void {
    const { timings } = this.#parts.options;
    this.#intervals.every(timings.heartbeatMs, () => {
      this.#parts.consensus.tick();
      this.#turn.schedule();
    });
    this.#intervals.every(STATUS_INTERVAL_MS, () => this.#runPeriodicWork());
    this.#intervals.every(ACKNOWLEDGE_MS, () => this.sessions.acknowledge());
    this.#intervals.every(BLOBS_CHECK_MS, () => this.blobs.check());
    this.#intervals.every(NODE_UP_RETRY_MS, () => this.#registration.proposeIfMissing());
    this.#contact.update();
    this.#turn.schedule();
  }

  /** Stops all work. Resolves once nothing more is written, sent or applied. */
  async stop(): Promise<void> {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#intervals.stop();
    this.#sequencer.close();
    this.#failover.stop();
    this.proposals.close();
    this.reads.close();
    this.blobs.stop();
    await this.snapshots.stop();
    await this.#replica.stop();
  }

  /** Proposes NodeDown for this incarnation. Must be the last proposal of this node. */
  leave(): Promise<void> {
    return this.#registration.leave();
  }

  get members(): readonly Member[] {
    return this.cluster.members;
  }

  get leaderName(): string {
    return this.cluster.leaderName;
  }

  /** True if this node is the leader and accepts batches. */
  get acceptsBatches(): boolean {
    return this.#sequencer.isOpen;
  }

  /** Time for which this node has not reached a leader, milliseconds; 0 while it reaches one. */
  get leaderlessMs(): number {
    return this.#contact.lostMs;
  }

  get diskSpace(): DiskSpace {
    return findDiskSpace(this.cluster, this.board);
  }

  /** True while a snapshot replaces the state. The state must not be read then. */
  get installing(): boolean {
    return this.#replica.installing;
  }

  /** The status that this node sends to the other nodes. */
  get status(): NodeStatus {
    return this.#statusLoop.status;
  }

  /** Marks this node as stopping and sends that to the other nodes at once. */
  startDraining(): void {
    this.cluster.isDraining = true;
    this.#statusLoop.send();
  }

  setDiskLow(low: boolean): void {
    this.cluster.isDiskLow = low;
  }

  step(messages: readonly RaftMessage[]): void {
    if (this.#stopped) return;
    for (const message of messages) this.#parts.consensus.step(message);
    this.#turn.schedule();
  }

  /** Schedules `#work` for the end of the current turn of the event loop. */
  readonly scheduleTurn = (): void => this.#turn.schedule();

  /** Processes a frame, or throws MalformedBytesError. Ignores non-members, which can connect before the members are known. */
  receiveFrame(from: string, frame: PeerFrame): void {
    if (!this.cluster.members.some((member) => member.name === from)) return;
    receive(this.#receivers, from, frame);
  }

  receiveStatus(from: string, body: unknown): void {
    this.#statusLoop.receive(from, body);
  }

  answerLeaderLost(body: unknown): Promise<unknown> {
    return this.#failover.answer(body);
  }

  peerConnected(name: string): void {
    this.board.connected(name);
    this.liveData.peerConnected(name);
    this.blobs.peerConnected();
    this.#contact.update();
    if (name === this.leaderName) this.proposals.resendFrom(0);
    this.#turn.schedule();
  }

  peerLost(name: string): void {
    this.board.lost(name);
    this.liveData.peerLost(name);
    this.blobs.peerLost(name);
    this.snapshots.peerLost(name);
    this.#contact.update();
    const id = this.cluster.members.find((member) => member.name === name)?.raftId;
    if (id !== undefined && this.cluster.standing.role === 'leader')
      this.#parts.consensus.reportUnreachable(id);
    this.#failover.peerLost(name);
  }

  campaignIfLeaderless(): void {
    if (this.cluster.standing.leader === 0 && !this.#stopped) this.#campaign();
  }

  /** Starts to transfer the leadership. Returns false if this node is not the leader or `name` is not a member. */
  transferTo(name: string): boolean {
    const member = this.cluster.members.find((one) => one.name === name);
    if (member === undefined || this.cluster.standing.role !== 'leader') return false;
    this.#parts.consensus.transferTo(member.raftId);
    this.#turn.schedule();
    return true;
  }

  #campaign(): void {
    this.#parts.consensus.campaign();
    this.#turn.schedule();
  }

  #nodeRetired(incarnation: number): void {
    if (incarnation !== this.proposals.incarnation || this.#registration.leaving) return;
    this.#parts.options.log.warn('member.marked_down', { incarnation });
    this.#restartIncarnation('none');
  }

  #runPeriodicWork(): void {
    this.#statusLoop.runOnce();
    this.proposals.check();
    this.#contact.update();
    if (this.#sequencer.isOpen) this.duties.check();
  }

  /** The work of one turn of the event loop: encodes and sends proposals, then writes, sends and applies log entries. */
  #work(): void {
    if (this.#stopped) return;
    this.proposals.flush();
    this.reads.flush();
    this.#sequencer.flush();
    this.#replica.pump();
  }

  #apply(entry: LogEntry): void {
    const { core, consensus } = this.#parts;
    this.#effects.index = entry.index;
    this.cluster.appliedTerm = entry.term;
    const changesMembership = entry.kind === 'membership';
    if (changesMembership) this.cluster.membership = consensus.applyMembership(entry).membership;
    const members = applyEntry(core, entry, this.#effects);
    if (members !== null) {
      this.cluster.members = members;
      this.#parts.membersChanged(members);
    }
    if (changesMembership) this.blobs.membershipChanged();
    this.hashes.applied(entry.index);
    if (
      !this.#sequencer.isOpen &&
      this.cluster.standing.role === 'leader' &&
      entry.term === this.cluster.standing.term
    ) {
      this.#openSequencer();
    }
  }

  #applied(index: number): void {
    this.duties.levels.applied();
    this.sessions.deliver();
    this.#parts.entriesApplied();
    this.reads.applied(index);
    this.#sequencer.afterApply();
    this.#commitBroadcast.check();
    this.snapshots.check();
    this.#parts.queuesChanged();
  }

  /** An entry of the new term was applied, so this leader knows all earlier batches and accepts new ones. */
  #openSequencer(): void {
    this.#sequencer.open(this.cluster.standing.term, this.#contact.ledUs);
    this.duties.reset();
    this.#router.announceReady();
    this.proposals.resendFrom(0);
    this.#registration.proposeIfMissing();
  }

  #standingChanged(standing: Leadership): void {
    const { log, observer } = this.#parts.options;
    const before = this.cluster.standing;
    this.cluster.standing = standing;
    if (standing.role !== 'leader' || standing.term !== before.term) this.#sequencer.close();
    this.#contact.update();
    // A new leader must know the other nodes' clocks before its first timestamp. It gets them in the answers to its status.
    if (standing.role === 'leader' && before.role !== 'leader') this.#statusLoop.send();
    if (standing.leader === before.leader) return;
    const leader = this.leaderName;
    observer.leaderChanged(leader, standing.term);
    if (standing.leader === 0) return;
    log.info('leader.changed', { leader, term: standing.term });
    this.proposals.resendFrom(0);
    this.#registration.proposeIfMissing();
  }

  async #install(output: Output): Promise<void> {
    const { core, options } = this.#parts;
    const mark = output.snapshot!;
    // If the snapshot is damaged, the node exits. Its next start finds the damage again and sets the data aside.
    await this.#restore(output);
    this.cluster.membership = mark.membership;
    this.cluster.appliedTerm = mark.term;
    this.cluster.members = decodeMembers(core.members) ?? [];
    this.#parts.membersChanged(this.cluster.members);
    this.duties.levels.applied();
    this.snapshots.installed();
    this.blobs.installed();
    options.log.info('snapshot.installed', { index: mark.index });
    // This node missed the effects of the skipped entries on its calls and sessions, so it behaves as if restarted.
    this.#restartIncarnation('unknown');
    this.jobWatchers.resync();
    this.reads.applied(core.appliedIndex);
  }

  /** Replaces the state by the newest snapshot and resets the log to begin after it. */
  async #restore(output: Output): Promise<void> {
    const { core, consensus, wal, store, spill, options, installed } = this.#parts;
    await restoreNewest({ core, store, spill, clock: options.clock });
    const { term, vote, commit } = consensus.status();
    await wal.reset(output.snapshot!, output.hardState ?? { term, vote, commit });
    await installed();
  }

  /** Disconnects all workers and registers this node again. See `ProposalQueue.retire` for `applied`. */
  #restartIncarnation(applied: 'none' | 'unknown'): void {
    this.proposals.retire(applied);
    this.waiters.reportAgain();
    this.sessions.disconnectAll();
    this.#parts.incarnationEnded();
    this.#registration.registerAgain();
  }

  #fatal(error: Error): void {
    if (this.#stopped) return;
    void this.stop();
    this.#parts.options.onFatal(error);
  }
}
