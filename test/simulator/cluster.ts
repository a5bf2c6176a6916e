import {
  DEFAULT_TIMINGS,
  type GearmeshNode,
  type NodeObserver,
  startNode,
} from '../../src/cluster/node/index.js';
import { FORCED_SHARE } from '../../src/cluster/node/snapshots/snapshot-turns.js';
import { INTERVAL_FACTOR_MAX } from '../../src/cluster/node/snapshots/snapshots.js';
import type { PeerAddress } from '../../src/cluster/peer/types.js';
import type { Settings } from '../../src/cluster/state/types.js';
import { invariant } from '../../src/shared/base/invariant.js';
import type { Log } from '../../src/shared/base/log.js';
import type { LogEvent } from '../../src/shared/base/log-events.js';
import { withDelayedSyncs } from './delayed-syncs.js';
import { type DiskOperation, MemoryDisk } from './memory-disk.js';
import { SimNetwork } from './network.js';
import type { SeededRandom } from './random.js';
import { SyncTime } from './sync-time.js';
import type { SimClock, World } from './world.js';
import { SimZoneData } from './zones.js';

export const SEGMENT_BYTES = 256 * 1024;
/** Size of a disk until a test changes it. No load fills it. */
export const DISK_BYTES = 2 ** 30;
const SNAPSHOT_LOG_BYTES = 8 * 1024 * 1024;
const KEEP_LOG_BYTES = 1024 * 1024;
const LOG_MEMORY_BYTES = 64 * 1024;
const JOBS_MEMORY_BYTES = 256 * 1024 * 1024;
const DIRECTORY = '/data';
const PEER_PORT = 7731;
/** Shortest and longest duration of disk operations other than syncs, in virtual milliseconds. */
const OPERATION_MS = [0.01, 0.01] as const;
/** Syncs that take at least this long count as slow, in virtual milliseconds. */
const SLOW_SYNC_MS = 200;
/**
 * State hashes are compared at log indexes that are multiples of this number. A node that applies several entries at
 * once may skip some.
 */
const COMPARE_INTERVAL = 16;

export interface SimClusterOptions {
  readonly nodes: number;
  readonly settings?: Partial<Settings>;
  readonly timings?: Partial<typeof DEFAULT_TIMINGS>;
  /** Bug planted to test the checks: a sync of the log returns before the data is durable. */
  readonly plantedBug?: 'acknowledge-before-sync';
  readonly segmentBytes?: number;
  readonly snapshotLogBytes?: number;
  readonly keepLogBytes?: number;
  /** Default: `keepLogBytes` if that is given, otherwise `LOG_MEMORY_BYTES`. */
  readonly logMemoryBytes?: number;
  readonly jobsMemoryBytes?: number;
  /** Longest duration of a sync on a disk without a fault, in virtual milliseconds; default 2. */
  readonly maxSyncMs?: number;
  /** Throughput that the reads and writes of one disk share; default: no limit. */
  readonly diskBytesPerMs?: number;
  /** Longest time that an orderly stop waits for pending work, in milliseconds; default 1,000. */
  readonly drainMs?: number;
  /** Returns callbacks for the metrics events of the named node. */
  readonly observer?: (name: string) => Partial<NodeObserver>;
  readonly blobUploadsMax?: number;
  /** Free space below which a disk counts as nearly full, in bytes; default 0: never. */
  readonly diskReserveBytes?: number;
  /** Time for which all nodes must support a higher feature level before it is raised, in milliseconds; default 2,000. */
  readonly upgradeSettleMs?: number;
  /** Feature level of the newest program; default 0: the highest. */
  readonly newestLevel?: number;
  /** True: the nodes are named `n-0`, `n-1`, …, and the leader follows `SimCluster.replicas`. Default: `n1`, `n2`, … */
  readonly isScaled?: boolean;
}

/** A simulated machine. Its disk survives the processes that run on it. */
export class SimNode {
  readonly name: string;
  disk = new MemoryDisk(DISK_BYTES);
  readonly #cluster: SimCluster;
  readonly #random: SeededRandom;
  #clock: SimClock | null = null;
  #node: GearmeshNode | null = null;
  #disconnects: Set<() => void> = new Set();
  /** Identifies the process: increases at each start and each end of a process on this machine. */
  processNumber = 0;
  /** The last fatal error of a process on this machine; null if there was none. */
  fatal: Error | null = null;
  readonly syncTime: SyncTime;
  /** Each returns what a disk operation must wait for, or null. */
  readonly stalls = new Set<(operation: DiskOperation) => Promise<void> | null>();
  /** Number of `CONDITIONS` in effect. */
  conditions = 0;
  readonly zoneData = new SimZoneData();
  /** Disk operations in progress. */
  pendingDiskOperations = 0;
  /** Number of completed syncs of log files. */
  logSyncs = 0;
  /** Number of syncs that take at least `SLOW_SYNC_MS`, counted at their start. */
  slowSyncs = 0;
  /** Error of the machine's wall clock, in milliseconds; positive: ahead. */
  #clockErrorMs = 0;
  #started = false;
  /** Highest feature level that the program on this machine supports, to simulate an older version; 0: the newest. */
  featureLevelMax = 0;
  /** See `NodeOptions.checksCallers`. */
  checksCallers = false;
  /** See `MemoryGauge`. */
  memoryShare = 0;
  /** Initial settings for this process; null: those in the options of the cluster. */
  settings: Partial<Settings> | null = null;
  /** Cluster name with which this process is started. */
  clusterName = 'sim';
  /** Host at which the next process runs. */
  host: string;
  /** See `NodeOptions.peers`; null: the founders. */
  peers: readonly PeerAddress[] | null = null;
  /** See `NodeOptions.rejoins`. Without it, a removed process exits. */
  rejoins: boolean;
  /** While true, `boot` does nothing. */
  isOff = false;

  constructor(cluster: SimCluster, name: string) {
    this.#cluster = cluster;
    this.name = name;
    this.host = name;
    this.rejoins = cluster.options.isScaled === true;
    this.#random = cluster.world.random.fork();
    this.syncTime = new SyncTime([0.1, cluster.options.maxSyncMs ?? 2]);
  }

  /** The running process; null while it is down or still starting. */
  get node(): GearmeshNode | null {
    return this.#node;
  }

  get address(): PeerAddress {
    return { name: this.name, host: this.host, port: PEER_PORT };
  }

  get up(): boolean {
    return this.#node !== null;
  }

  /** True from the start of the process to its end, including the time before it is `up`. */
  get started(): boolean {
    return this.#started;
  }

  get paused(): boolean {
    return this.#clock?.paused === true;
  }

  /** The clock of the newest process; null before the first start. */
  get clock(): SimClock | null {
    return this.#clock;
  }

  get clockErrorMs(): number {
    return this.#clockErrorMs;
  }

  /** Starts the process. Rejects if the data directory cannot be used; the process has then ended. */
  async start(): Promise<void> {
    // A second process would take over the network identity of the first and then fail to lock the directory.
    invariant(!this.#started, 'SimNode.start was called while a process is running on this machine', {
      node: this.name,
    });
    const { world, network, peers } = this.#cluster;
    const options = { ...this.#cluster.options, ...this.#cluster.overrides };
    this.processNumber += 1;
    this.#started = true;
    const processNumber = this.processNumber;
    const clock = world.clock(this.#random.between(-50, 50) + this.#clockErrorMs);
    this.#clock = clock;
    let diskFreeMs = 0;
    this.disk.before = async (operation) => {
      const isSync = operation.kind === 'sync';
      for (const stall of this.stalls) await stall(operation);
      if (options.diskBytesPerMs !== undefined && operation.bytes > 0) {
        diskFreeMs = Math.max(diskFreeMs, world.now) + operation.bytes / options.diskBytesPerMs;
        await world.sleep(diskFreeMs - world.now);
      }
      await this.#wait(isSync ? this.syncTime.ms : OPERATION_MS, clock);
      if (isSync && operation.path.includes('/wal/')) this.logSyncs += 1;
    };
    const disk = this.disk.mount();
    const log: Log = {
      debug: () => {},
      info: (event, fields, detail) => this.#logged(event, fields, detail),
      warn: (event, fields, detail) => this.#logged(event, fields, detail),
      error: (event, fields, detail) => this.#logged(event, fields, detail),
    };
    const address = {
      grpc: `${this.host}:7730`,
      http: `${this.host}:7732`,
      peer: `${this.host}:${PEER_PORT}`,
    };
    const node = await startNode({
      name: this.name,
      clusterName: this.clusterName,
      version: '0.0.0',
      disk: options.plantedBug === 'acknowledge-before-sync' ? withDelayedSyncs(disk, world) : disk,
      directory: DIRECTORY,
      clock,
      random: this.#random,
      zoneData: this.zoneData,
      transport: network.transport(this.name, clock, this.host),
      peers: this.peers ?? peers,
      rejoins: this.rejoins,
      ...(options.isScaled && { scale: { prefix: 'n', replicas: async () => this.#cluster.replicas } }),
      reached: (stage) => {
        if (stage === 'removed' && !this.rejoins && this.processNumber === processNumber) this.kill();
      },
      advertised: address,
      settings: this.settings ?? options.settings ?? {},
      timings: { ...DEFAULT_TIMINGS, ...options.timings },
      segmentBytes: options.segmentBytes ?? SEGMENT_BYTES,
      snapshotLogBytes: options.snapshotLogBytes ?? SNAPSHOT_LOG_BYTES,
      keepLogBytes: options.keepLogBytes ?? KEEP_LOG_BYTES,
      logMemoryBytes: options.logMemoryBytes ?? options.keepLogBytes ?? LOG_MEMORY_BYTES,
      jobsMemoryBytes: options.jobsMemoryBytes ?? JOBS_MEMORY_BYTES,
      diskReserveBytes: options.diskReserveBytes ?? 0,
      pendingBytesMax: 16 * 1024 * 1024,
      drainMs: options.drainMs ?? 1_000,
      blobUploadsMax: options.blobUploadsMax ?? 64,
      featureLevelMax: this.featureLevelMax || (options.newestLevel ?? 0),
      checksCallers: this.checksCallers,
      memory: {
        limitBytes: 2 ** 30,
        read: () => ({ share: this.memoryShare, freeBytes: (1 - this.memoryShare) * 2 ** 30 }),
      },
      upgradeSettleMs: options.upgradeSettleMs ?? 2_000,
      log,
      observer: {
        ...NO_OBSERVER,
        ...options.observer?.(this.name),
        applied: () => this.#cluster.handleApplied(this),
      },
      onFatal: (error) => {
        if (this.processNumber === processNumber) this.fail(error);
      },
    });
    if (this.processNumber !== processNumber) return;
    this.#node = node;
    this.#cluster.onStarted(this);
  }

  /** Starts the process unless it runs. A failed start is reported to `SimCluster.onFatal`. */
  boot(): void {
    if (this.#started || this.isOff) return;
    const processNumber = this.processNumber + 1;
    this.start().catch((error: unknown) => {
      if (this.processNumber === processNumber) this.fail(error as Error);
    });
  }

  #logged(event: LogEvent, fields: object = {}, detail = ''): void {
    const line = `${this.name} ${event}${detail === '' ? '' : ` ${detail}`} ${JSON.stringify(fields)}`;
    if (event === 'snapshot.installed') this.#cluster.installs += 1;
    if (event === 'blob.damaged') this.#cluster.damagedBlobs.add((fields as { blob: string }).blob);
    if (event === 'state.diverged') this.#cluster.diverged.push(line);
    this.#cluster.world.note(line);
    this.#cluster.onLog(this, event, fields);
  }

  /**
   * Waits for the duration of a disk operation. If the process is paused at the end of that time, also waits until
   * the process resumes.
   */
  async #wait([from, to]: readonly [number, number], clock: SimClock): Promise<void> {
    const ms = from === to ? from : this.#random.between(from, to);
    this.pendingDiskOperations += 1;
    if (ms >= SLOW_SYNC_MS) this.slowSyncs += 1;
    await this.#cluster.world.sleep(ms);
    this.pendingDiskOperations -= 1;
    if (clock.paused) await new Promise<void>((resolve) => clock.run(resolve));
  }

  /** Ends the process after a fatal error of its own. */
  fail(error: Error): void {
    if (!this.#started) return;
    this.#cluster.world.note(`${this.name} fatal ${error.message}`);
    this.fatal = error;
    this.kill();
    this.#cluster.onFatal(this, error);
  }

  /**
   * Kills the process. `powerLoss`: the whole machine fails, and unsynced data may be lost. `tear`: the last write may end
   * within a sector. Returns the number of bytes lost.
   */
  kill(powerLoss = false, tear = true): number {
    const { world, network } = this.#cluster;
    world.note(`${this.name} killed${powerLoss ? ' by power loss' : ''}`);
    this.#node = null;
    this.#started = false;
    this.processNumber += 1;
    this.#clock?.kill();
    network.kill(this.name);
    const lost = powerLoss ? this.disk.crash({ random: this.#random, tear }) : 0;
    this.#cluster.unsyncedBytesLost += lost;
    if (!powerLoss) this.disk.stop();
    const disconnects = [...this.#disconnects];
    this.#disconnects = new Set();
    for (const disconnect of disconnects) disconnect();
    return lost;
  }

  /** Suspends the process, as SIGSTOP does. */
  pause(): void {
    if (this.#clock === null || !this.#started || this.paused) return;
    this.#cluster.world.note(`${this.name} paused`);
    this.#clock.pause();
    this.#cluster.network.handlePause(this.name);
  }

  resume(): void {
    if (!this.paused) return;
    this.#cluster.world.note(`${this.name} resumed`);
    this.#clock!.resume();
  }

  /** Moves the machine's wall clock forward by `forwardMs`, or back if negative. */
  setClock(forwardMs: number): void {
    this.#cluster.world.note(`${this.name} wall clock moved by ${forwardMs} ms`);
    this.#clockErrorMs += forwardMs;
    if (this.#clock !== null) this.#clock.wallOffsetMs += forwardMs;
  }

  /** Stops the process gracefully. Returns the virtual milliseconds that this took. */
  async stop(): Promise<number> {
    const { world } = this.#cluster;
    const node = this.#node;
    const processNumber = this.processNumber;
    const began = world.now;
    await node?.stop();
    if (node !== null && this.processNumber === processNumber) this.kill();
    return world.now - began;
  }

  /** Replaces the disk with an empty one. Call it only while the process is down. */
  wipe(): void {
    this.disk = new MemoryDisk(DISK_BYTES);
  }

  /**
   * Runs `work` as a client that is connected to the process. Rejects if the process is down or dies before `work` is done.
   * A paused process starts `work` when it resumes.
   */
  attached<T>(work: (node: GearmeshNode) => Promise<T>): Promise<T> {
    const node = this.#node;
    if (node === null) return Promise.reject(new Error('connection refused'));
    return new Promise((resolve, reject) => {
      const disconnect = (): void => reject(new Error('connection lost'));
      this.#disconnects.add(disconnect);
      this.#clock!.run(() => {
        work(node)
          .then(resolve, reject)
          .finally(() => this.#disconnects.delete(disconnect));
      });
    });
  }
}

/** A cluster in virtual time that runs the production code: state machine, consensus, storage, frame codec and node. */
export class SimCluster {
  readonly world: World;
  readonly network: SimNetwork;
  readonly options: SimClusterOptions;
  /** Options that differ for the processes that start from now on. */
  overrides: Partial<SimClusterOptions> = {};
  /** The members, and the nodes that are being added. */
  readonly nodes: SimNode[] = [];
  /** `nodes`, and the machines of former members. */
  readonly machines: SimNode[] = [];
  /** The founders. */
  readonly peers: PeerAddress[] = [];
  /** The number that the scale reports. See `SimClusterOptions.isScaled`. */
  replicas: number;
  /** Nodes that a fault is adding, removing, promoting or moving. */
  readonly changing = new Set<SimNode>();
  /** Number of snapshots that a node received from another and installed. */
  installs = 0;
  /** Ids of the blobs of which a node has found a damaged copy. */
  readonly damagedBlobs = new Set<string>();
  /**
   * Reported differences between replicas. A node repairs its own state after such a report, so the difference may be gone by the
   * end of the run.
   */
  readonly diverged: string[] = [];
  readonly #hashes = new Map<number, { readonly node: string; readonly hash: string }>();
  /** Unsynced bytes lost in power losses. */
  unsyncedBytesLost = 0;
  /** Nodes that a fault keeps down. `expected` excludes them. */
  readonly absent = new Set<SimNode>();
  /** Called for each log event of a node. */
  onLog: (node: SimNode, event: LogEvent, fields: object) => void = () => {};
  /** Called when a process has started. */
  onStarted: (node: SimNode) => void = () => {};
  /** Called when a process has ended because of an error of its own. */
  onFatal: (node: SimNode, error: Error) => void = () => {};
  /** Called when a node has applied entries. */
  onApplied: (node: SimNode) => void = () => {};

  constructor(world: World, options: SimClusterOptions) {
    this.world = world;
    this.options = options;
    this.network = new SimNetwork(world);
    this.network.onUncaught = (name, error) => this.machines.find((node) => node.name === name)?.fail(error);
    this.replicas = options.nodes;
    for (let i = 0; i < options.nodes; i++) this.peers.push(this.enter().address);
  }

  /** Puts a machine into `nodes`, by default a new one. It is not started. */
  enter(node = this.#newMachine()): SimNode {
    this.nodes.push(node);
    return node;
  }

  /** Takes the machine of a removed member out of `nodes`. */
  retire(node: SimNode): void {
    this.nodes.splice(this.nodes.indexOf(node), 1);
  }

  #newMachine(): SimNode {
    const { length } = this.machines;
    const node = new SimNode(this, this.options.isScaled ? `n-${length}` : `n${length + 1}`);
    node.checksCallers = this.nodes.some((other) => other.checksCallers);
    this.machines.push(node);
    return node;
  }

  handleApplied(node: SimNode): void {
    this.compare(node);
    this.onApplied(node);
  }

  /**
   * Compares the state hash of a node with the first hash that any node had at the same index. Hashes are kept after their node
   * has died.
   */
  compare(node: SimNode): void {
    const core = node.node?.booted?.core;
    if (core === undefined || core.appliedIndex % COMPARE_INTERVAL !== 0) return;
    const hash = core.stateHash();
    const seen = this.#hashes.get(core.appliedIndex);
    if (seen === undefined) this.#hashes.set(core.appliedIndex, { node: node.name, hash });
    else if (seen.hash !== hash) {
      this.diverged.push(
        `at index ${core.appliedIndex} ${node.name} has state ${hash}, ${seen.node} had ${seen.hash}`,
      );
    }
  }

  /**
   * Largest size of a log at rest, in bytes: the entries that trigger the next snapshot, the entries that are kept although a
   * snapshot covers them, and the segments at both ends, which are only deleted as a whole.
   */
  get logBytesMax(): number {
    const { snapshotLogBytes = SNAPSHOT_LOG_BYTES, keepLogBytes = KEEP_LOG_BYTES } = this.options;
    return snapshotLogBytes * INTERVAL_FACTOR_MAX * FORCED_SHARE + keepLogBytes + 2 * SEGMENT_BYTES;
  }

  get running(): SimNode[] {
    return this.nodes.filter((node) => node.up);
  }

  /** All nodes except those in `absent`. */
  get expected(): readonly SimNode[] {
    return this.absent.size === 0 ? this.nodes : this.nodes.filter((node) => !this.absent.has(node));
  }

  get leader(): SimNode | null {
    // This getter runs after each event. A plain loop is the fastest form.
    for (const node of this.nodes) if (node.node?.engine?.acceptsBatches === true) return node;
    return null;
  }

  /** Unlike `leader`, never a node that was frozen and has not yet noticed its successor. */
  get newestLeader(): SimNode | null {
    const termOf = ({ node }: SimNode): number => node!.engine!.status.term;
    const leaders = this.nodes.filter(({ node }) => node?.engine?.acceptsBatches === true);
    return leaders.sort((a, b) => termOf(b) - termOf(a))[0] ?? null;
  }

  allReady(): boolean {
    return this.expected.every((node) => node.node?.phase === 'ready');
  }
}

const NO_OBSERVER: NodeObserver = {
  synced: () => {},
  proposed: () => {},
  applied: () => {},
  leaderChanged: () => {},
  started: () => {},
  ran: () => {},
  ended: () => {},
  snapshotTaken: () => {},
  snapshotFailed: () => {},
};
