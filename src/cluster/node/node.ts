import { sleep } from '../../shared/base/time/clock.js';
import { GearmeshError } from '../state/errors.js';
import { FIRST_LEVEL, levelObstacle, SERVED_LEVEL } from '../state/levels.js';
import { type DataDirectory, openDataDirectory } from '../storage/index.js';
import { ReplicaAccess } from './calls/access-source.js';
import { NodeCalls } from './calls/calls.js';
import { LeasePolls } from './calls/lease-polls.js';
import { QueueBoard } from './calls/queue-board.js';
import { RecentPollers } from './calls/recent-pollers.js';
import { hasState, loadedLevel, type Running } from './calls/running.js';
import { ClusterRecovery } from './cluster/cluster-recovery.js';
import { ClusterFormation } from './cluster/formation.js';
import { formationMemory } from './cluster/promise.js';
import { undoRecovery } from './cluster/recovered-disk.js';
import { SelfReplacement } from './cluster/self-replacement.js';
import type { AccessSource } from './contract/access.js';
import type { NodeApi } from './contract/interface.js';
import type { NodeOptions } from './contract/options.js';
import { watchDisk } from './disk-watch.js';
import { type Booted, boot, FORMATION_NOTE } from './engine/boot.js';
import { Engine } from './engine/engine.js';
import type { EngineParts } from './engine/engine-parts.js';
import { SpillScheduler } from './engine/spill-scheduler.js';
import { checkOnlyReplica, loneFounderError } from './known/lone-founder.js';
import { closeFiles, endWork } from './node-close.js';
import { NodeDrain } from './node-drain.js';
import { NodePeers } from './node-peers.js';
import { followSickness, sickError } from './node-sick.js';
import { supportedLevel } from './replication/feature-levels.js';
import type { PeerRequests } from './replication/peer-requests.js';
import { DamagedDiskError } from './replication/restore-snapshot.js';
import { TimedDisk } from './sickness/timed-disk.js';

/** Delay of the first election in a new cluster, milliseconds: time for the other members to finish the formation. */
const FIRST_CAMPAIGN_MS = 100;

/** Time for the answer to a call that removes this node itself, milliseconds. */
const LAST_ANSWER_MS = 200;

type Phase = NodeApi['phase'];

/** A node from start to stop: data directory, formation of the cluster, engine, and the calls of the edges. */
export class GearmeshNode extends NodeCalls {
  readonly requests: PeerRequests;
  /** Answers the requests of the dashboards of other nodes. */
  answerDashboard: (body: unknown) => unknown = () => null;
  /** Returns the report of this node for `gearmesh doctor`, when another node requests it. */
  answerDiagnosis: () => unknown = () => null;
  /** Answers the requests by which stops take turns. While it is null, the node rejects their topics. */
  answerStop: ((from: string, topic: 'stop-turn' | 'stop-state', body: unknown) => unknown) | null = null;
  protected readonly recovery: ClusterRecovery;
  /** Resolves once the node serves for the first time. */
  readonly ready: Promise<void>;
  readonly #peers: NodePeers;
  readonly #selfReplacement: SelfReplacement;
  readonly #access = new ReplicaAccess({
    clock: this.options.clock,
    running: () => this.running,
    requireServing: () => this.requireServing(),
  });
  readonly accessSource: AccessSource = this.#access;
  /** True from the start of an engine until its state can serve calls. */
  #isLoading = false;
  readonly #directory: DataDirectory;
  readonly #timedDisk: TimedDisk;
  #markReady: () => void = () => {};
  #formation: ClusterFormation | null = null;
  protected running: Running | null = null;
  #phase: Phase = 'starting';
  #stopping: Promise<void> | null = null;
  #draining: NodeDrain | null = null;
  /** True once this process has served as a member that was not leaving. */
  #hasServed = false;
  protected isRemoved = false;
  #work: Promise<void> = Promise.resolve();

  constructor(options: NodeOptions & { readonly disk: TimedDisk }, directory: DataDirectory) {
    super(options);
    this.#directory = directory;
    this.#timedDisk = options.disk;
    this.ready = new Promise((resolve) => {
      this.#markReady = resolve;
    });
    this.recovery = new ClusterRecovery({
      options,
      directory,
      requests: () => this.requests,
      names: () => this.#peers.names(),
      running: () => this.running,
      formation: () => this.#formation,
      restartEmpty: () => this.#restartEmpty(() => directory.setAside()),
    });
    this.#peers = new NodePeers({
      options,
      directory,
      node: this,
      recovery: this.recovery,
      running: () => this.running,
      requireServing: () => this.requireServing(),
      formation: () => this.#formation,
      membersChanged: () => this.#membersChanged(),
    });
    this.requests = this.#peers.requests;
    this.#selfReplacement = new SelfReplacement({
      options,
      directory,
      requests: this.requests,
      booted: () => this.booted,
      names: () => this.#peers.names(),
      isStopped: () => this.#isStopped(),
    });
  }

  get notes(): Pick<DataDirectory, 'readNote' | 'writeNote'> {
    return this.#directory;
  }

  get clusterId(): string {
    return this.#directory.identity.cluster?.id ?? '';
  }

  get phase(): Phase {
    return this.#phase;
  }

  /** The engine, for metrics; null while none runs, for example before the node belongs to a cluster. */
  get engine(): Engine | null {
    return this.running?.engine ?? null;
  }

  get booted(): Booted | null {
    return this.running?.booted ?? null;
  }

  /** Connects to the peers. Begins to load the stored state, or to form or join a cluster, without waiting for the end. */
  async start(): Promise<void> {
    await this.#peers.listen();
    this.#launch(() => this.#run());
  }

  #launch(work: () => Promise<void>): void {
    this.#work = work().catch((error: unknown) => {
      if (!this.#isStopped()) this.options.onFatal(error as Error);
    });
  }

  /** The first part of an orderly stop, in which the node still serves. See `NodeDrain.thinOut`. */
  async thinOut(): Promise<void> {
    await this.#drain()?.thinOut();
  }

  /**
   * Stops the node gracefully: it accepts no new work, transfers its leadership, redirects its workers, and closes everything.
   */
  stop(): Promise<void> {
    this.#stopping ??= this.#stop();
    return this.#stopping;
  }

  /** Stops the node at once, without a transfer of leadership or workers. */
  async halt(): Promise<void> {
    this.#phase = 'stopped';
    this.#formation?.stop();
    this.#peers.discovery.stop();
    this.requests.close();
    const running = this.running;
    if (running !== null) await endWork(running);
    await this.options.transport.close();
    if (running !== null) await closeFiles(running.booted);
    await this.#directory.close();
  }

  // Start: from the data directory to a running engine.

  async #run(): Promise<void> {
    const { log, disk } = this.options;
    await undoRecovery(disk, this.#directory);
    await this.#selfReplacement.resume();
    // `halt` ends only a formation that has begun.
    if (this.#isStopped()) return;
    const hadNoCluster = this.#directory.identity.cluster === null;
    if (hadNoCluster) {
      this.#phase = 'forming';
      this.options.reached?.('forming');
      await this.#form();
    }
    if (this.#isStopped()) return;
    this.#phase = 'catching-up';
    let booted: Booted;
    try {
      booted = await boot(this.options, this.#directory);
    } catch (error) {
      if (!(error instanceof DamagedDiskError)) throw error;
      // Rule: a disk that lost synced entries never votes again under its identity. The node returns with a new disk id,
      // as a learner.
      const aside = await this.#directory.setAside();
      log.error('disk.damaged', { reason: error.message, aside });
      this.#peers.updateHello();
      return this.#run();
    }
    if (this.#isStopped()) {
      await closeFiles(booted);
      return;
    }
    this.#startEngine(booted, hadNoCluster);
  }

  #startEngine(booted: Booted, isNewMember: boolean): void {
    const { options } = this;
    const { clock, log, onFatal } = options;
    const spillScheduler = new SpillScheduler({ core: booted.core, clock, fatal: onFatal });
    booted.spill.onRead = () => spillScheduler.schedule();
    const successor = (): string | null => this.bestSuccessor();
    const ready: EngineParts['ready'] = () => {
      if (engine.cluster.isLeaving || booted.core.level < SERVED_LEVEL) return;
      const error = this.#hasServed || options.scale ? null : loneFounderError(options, engine.members);
      if (error !== null) return onFatal(error);
      this.#hasServed = true;
      if (this.#phase === 'catching-up') this.#phase = 'ready';
      this.#markReady();
    };
    const engine: Engine = new Engine({
      options,
      ...booted,
      requests: this.requests,
      clusterId: this.clusterId,
      joinRequests: this.#peers.joinRequests,
      timedDisk: this.#timedDisk,
      probePath: this.#directory.probePath,
      sicknessChanged: () => followSickness({ options, running, successor }),
      membersChanged: () => this.#membersChanged(),
      ready,
      incarnationEnded: () => {
        if (this.#phase === 'ready') this.#phase = 'catching-up';
        this.running?.polls.resync();
        // An installed snapshot can be read only after this callback.
        if (engine.installing) clock.defer(() => this.#stateChanged());
      },
      installed: () => this.#directory.writeNote(FORMATION_NOTE, null),
      allowLevel: (level) => this.#allowLevel(level),
      levelRaised: (level) => {
        log.info('cluster.level_changed', { level });
        if (engine.proposals.incarnation !== 0 && !engine.installing) ready();
        this.#peers.updateHello();
        this.#allowLevel(level).catch((error: unknown) => {
          if (!this.#isStopped()) onFatal(error as Error);
        });
      },
      stateDiverged: (index) => this.#stateDiverged(index),
      // Rule: an old copy of a disk has forgotten entries and votes, like a damaged one.
      rolledBack: (peer, index) =>
        this.#restartEmpty(async () => {
          const { lastIndex } = booted.consensus.status();
          log.error('disk.rolled_back', { peer, index, lastIndex, aside: await this.#directory.setAside() });
        }),
      queuesChanged: () => this.running?.queues.changed(),
      sessionChanged: (session) => this.running?.polls.assigned(session),
      hasWaitingPolls: () => this.running?.polls.hasWaitingCalls === true,
      entriesApplied: () => {
        this.#stateChanged();
        this.running?.polls.deliver();
        spillScheduler.check();
      },
    });
    const polls = new LeasePolls({
      core: booted.core,
      clock,
      proposals: engine.proposals,
      reads: engine.reads,
      undelivered: engine.undelivered,
    });
    const queues = new QueueBoard({ clock, core: () => this.requireServing().booted.core });
    const pollers = new RecentPollers({
      core: booted.core,
      clock,
      node: this.name,
      liveData: engine.liveData,
      changed: () => queues.outdate(),
    });
    const running: Running = { booted, engine, polls, pollers, queues };
    this.running = running;
    engine.liveData.onWakeWorkers = (fn) => this.wakeListener(fn);
    if (booted.core.appliedIndex === 0) options.reached?.('forming');
    this.#isLoading = true;
    this.#stateChanged();
    this.#membersChanged();
    engine.start();
    // A new cluster need not wait for an election timeout: the member whose name sorts first starts an election.
    if (isNewMember && engine.members.length > 1 && engine.members[0]?.name === this.name) {
      clock.setTimer(FIRST_CAMPAIGN_MS, () => engine.campaignIfLeaderless());
    }
    watchDisk({
      options,
      running,
      isDone: () => this.running !== running || this.#isStopped(),
      tidy: () => spillScheduler.schedule(true),
      successor,
    });
  }

  #membersChanged(): void {
    const { running, options } = this;
    if (running === null || this.isRemoved) return;
    const { engine } = running;
    this.#peers.connectMembers();
    for (const { leaving, diskId } of engine.members) if (leaving) this.#peers.joinRequests.forget(diskId);
    // A link can be older than the engine, or than the entry that names its node.
    for (const name of engine.cluster.peerNames) {
      if (options.transport.isConnected(name) && engine.board.reachableSince(name) === 0)
        engine.peerConnected(name);
    }
    if (!engine.members.some(({ name }) => name === this.name)) {
      // Not while an entry is being applied.
      options.clock.defer(() => this.#removed(running));
    } else if (engine.cluster.isLeaving && !this.#hasServed) {
      void engine.leave();
    } else if (engine.cluster.isLeaving && this.#phase !== 'draining' && this.#draining === null) {
      options.log.info('node.leaving');
      options.reached?.('leaving');
      void this.#leave();
    }
  }

  /** Rule: a removed node asks to join again only at its next start. Otherwise the scale would undo the removal at once. */
  #removed(running: Running): void {
    const { log, clock, rejoins, reached, transport } = this.options;
    if (this.running !== running || this.isRemoved || this.#stopping !== null) return;
    if (rejoins && !this.#hasServed) {
      this.#restartEmpty(() => this.#directory.discard().then(() => log.info('node.rejoining')));
      return;
    }
    this.isRemoved = true;
    this.#phase = 'draining';
    this.#peers.discovery.stop();
    log.info('node.removed');
    this.#launch(async () => {
      await sleep(clock, LAST_ANSWER_MS);
      if (this.#isStopped()) return;
      this.running = null;
      this.#stateChanged();
      await endWork(running);
      await transport.close();
      await closeFiles(running.booted);
      reached?.('removed');
    });
  }

  /** Called after entries were applied, and after the state was replaced or dropped. */
  #stateChanged(): void {
    this.#access.check();
    const level = this.#isLoading ? loadedLevel(this.running) : 0;
    if (level === 0) return;
    this.#isLoading = level < SERVED_LEVEL;
    this.options.reached?.(this.#isLoading ? 'forming' : 'serving');
  }

  /** Rule: a replica whose state differs from the majority's stops serving at once, and gets a new copy of the state. */
  #stateDiverged(index: number): void {
    this.#restartEmpty(() => this.#selfReplacement.setAside(index));
  }

  /** Stops the engine, moves the data to another folder with `setAside`, and starts again with an empty data directory. */
  #restartEmpty(setAside: () => Promise<unknown>): void {
    const running = this.running;
    if (running === null || this.#phase === 'draining' || this.#isStopped()) return;
    const { members, configuration } = running.engine.cluster;
    this.#peers.discovery.remember({ clusterId: this.clusterId, members, configuration });
    this.running = null;
    this.#draining = null;
    this.#stateChanged();
    this.#phase = 'catching-up';
    this.#launch(async () => {
      await endWork(running);
      await closeFiles(running.booted);
      if (this.#isStopped()) return;
      await setAside();
      this.#peers.updateHello();
      return this.#run();
    });
  }

  async #form(): Promise<void> {
    const { options } = this;
    const formation = new ClusterFormation({
      ...options,
      memory: formationMemory(this.#directory, () => this.#peers.updateHello()),
      requests: this.requests,
      hello: (name) => (options.transport.isConnected(name) ? options.transport.hello(name) : null),
      ownPeerAddress: options.advertised.peer,
      supports: supportedLevel(options.featureLevelMax),
      remains: () => this.recovery.remains(),
      checkFounding: () => checkOnlyReplica(options),
      foundMembers: () => this.#peers.discovery.answered?.members ?? null,
    });
    this.#formation = formation;
    await formation.run();
    this.#formation = null;
    this.#peers.updateHello();
  }

  /**
   * Raises the format of the data directory with the feature level. An older release could mistake state of a higher level for
   * damage. With the raised format it rejects the whole directory instead.
   */
  async #allowLevel(level: number): Promise<void> {
    if (level > FIRST_LEVEL) await this.#directory.raiseFormat(level);
  }

  async #stop(): Promise<void> {
    this.#phase = 'draining';
    await this.#drain()?.run();
    await this.halt();
    await this.#work;
  }

  /** Begins the drain, unless it has begun. Returns null if the node has nothing to hand over. */
  #drain(): NodeDrain | null {
    if (this.running === null || this.isRemoved) return null;
    const { engine, polls } = this.running;
    if (this.#draining === null) this.options.log.info('node.draining', { workers: engine.sessions.size });
    const successor = (): string | null => this.bestSuccessor();
    this.#draining ??= new NodeDrain({ ...this.options, engine, successor, endPolls: () => polls.close() });
    return this.#draining;
  }

  /** Hands over the work of a member that is being removed. */
  async #leave(): Promise<void> {
    const drain = this.#drain();
    if (drain?.isCrowded) await drain.thinOut();
    if (this.#isStopped() || this.#draining !== drain) return;
    this.#phase = 'draining';
    // Not while an entry is being applied.
    this.options.clock.defer(() => void this.#drain()?.run());
  }

  wakeWorkers(fn: string): void {
    this.running?.engine.liveData.wakeWorkers(fn);
  }

  /** Returns the running parts for reads and for finishing work, even during a drain. Throws if the node does not serve. */
  protected requireServing(): Running {
    const { running } = this;
    if (this.#phase === 'stopped' || this.isRemoved) throw new GearmeshError('SHUTTING_DOWN');
    if (running !== null && hasState(running)) return running;
    let message = levelObstacle(loadedLevel(running)) ?? 'this node is loading its state';
    if (this.clusterId === '') message = 'this node does not belong to a cluster yet';
    else if (running?.engine.installing) message = 'this node is receiving a snapshot from another node';
    throw new GearmeshError('NO_LEADER', { message, retryAfterMs: 500 });
  }

  /** True if this node cannot serve, although other nodes may. False in an election that it takes part in, which all nodes await. */
  get isStranded(): boolean {
    if (this.#phase === 'starting' || this.#phase === 'draining' || this.#isStopped()) return false;
    if (this.running === null) return true;
    const { cluster, board } = this.running.engine;
    if (cluster.peerNames.length === 0) return false;
    if (cluster.reachesLeader) return this.#phase !== 'ready';
    const { voterNames, ownName } = cluster;
    const electing = voterNames.filter(
      (name) => name === ownName || board.current(name)?.status.leader === '',
    );
    return electing.length * 2 <= voterNames.length;
  }

  #isStopped(): boolean {
    return this.#phase === 'stopped';
  }

  protected requireWell(): Running {
    const running = this.requireServing();
    if (running.engine.sickness.rejectsCalls) throw sickError(running);
    return running;
  }

  protected requireOpen(): Running {
    if (this.#phase === 'draining') throw new GearmeshError('SHUTTING_DOWN');
    return this.requireWell();
  }
}

/** Opens the data directory and starts a node on it. Rejects if the directory cannot be used. */
export async function startNode(options: NodeOptions): Promise<GearmeshNode> {
  const disk = new TimedDisk(options.disk);
  const directory = await openDataDirectory(disk, options.directory, {
    nodeName: options.name,
    clusterName: options.clusterName,
    random: options.random,
  });
  const node = new GearmeshNode({ ...options, disk }, directory);
  await node.start();
  return node;
}
