import { StorageError } from '../../../src/cluster/storage/index.js';
import type { SimCluster, SimNode } from '../cluster.js';
import type { Coverage } from '../coverage.js';
import type { CoverageRecorder } from '../coverage-recorder.js';
import type { FaultKind } from '../plan.js';
import type { SeededRandom } from '../random.js';
import { replaceUntilDone } from './replace-until-done.js';

/** Delay after which a process that ended is started again, as by a service supervisor, in virtual milliseconds. */
const RESTART_MS = 1_000;
/** Time within which a node reports an error of its disk, in virtual milliseconds. */
const ERROR_DELAY_MS = 2_000;
const POLL_MS = 20;
/** With fewer voters, the others are no majority. */
const VOTERS_MIN = 3;

/** One kind of fault. */
export interface Fault {
  readonly kind: FaultKind;
  /** Weight in the random choice of the next fault. */
  readonly weight: number;
  /** Number of nodes that the fault needs; default 1. */
  readonly nodesMin?: number;
  /** Injects the fault. Returns false if that is not possible now. */
  inject(): boolean;
}

/** Work that runs right after the first event for which `test` returns true. */
interface Condition {
  readonly test: () => boolean;
  readonly work: () => void;
}

/**
 * State shared by all faults: nodes with a damaged or lost disk, and work that must run before the fault phase ends. At most one
 * disk is lost at a time, because a majority could otherwise lose committed data. A disk counts as lost until its node votes
 * again.
 */
export class FaultContext {
  readonly cluster: SimCluster;
  readonly random: SeededRandom;
  readonly coverage: Coverage;
  readonly coverageRecorder: CoverageRecorder;
  /** True once the fault phase has ended: no new fault begins. */
  isEnded = false;
  /** Called when a process ended with a fatal error that no fault explains. */
  onUnexpectedFatal: (node: SimNode, error: Error) => void = () => {};
  /** Nodes whose disk may have undetected damage. No other fault may hit them. */
  readonly damaged = new Set<SimNode>();
  /** Content of the file of each node whose bit was flipped last. */
  readonly flipped = new Map<SimNode, Buffer>();
  /** The cluster has at least this number of voters, also after the change in progress. */
  voters: number;
  #lostDisk: SimNode | null = null;
  #scheduled: { readonly work: () => void; done: boolean }[] = [];
  #conditions: Condition[] = [];
  readonly #fatalAllowedUntil = new Map<SimNode, number>();
  readonly #fatalCounts = new Map<SimNode, number>();

  constructor(cluster: SimCluster, coverage: Coverage, coverageRecorder: CoverageRecorder) {
    this.cluster = cluster;
    this.voters = cluster.nodes.length;
    this.coverage = coverage;
    this.coverageRecorder = coverageRecorder;
    this.random = cluster.world.random.fork();
    cluster.onFatal = (node, error) => this.#handleFatal(node, error);
  }

  get world(): SimCluster['world'] {
    return this.cluster.world;
  }

  /**
   * Picks a running node whose disk is not damaged. Returns the leader with the given probability in permille,
   * otherwise a random node. Null if there is no such node.
   */
  pickNode(leaderPermille = 400): SimNode | null {
    const { leader } = this.cluster;
    const free = this.cluster.running.filter((node) => !this.damaged.has(node));
    if (free.length === 0) return null;
    if (leader !== null && free.includes(leader) && this.random.chance(leaderPermille)) return leader;
    return this.random.pick(free);
  }

  /** Picks two different nodes, running or not. */
  pickPair(): [SimNode, SimNode] {
    const { nodes } = this.cluster;
    const one = this.random.below(nodes.length);
    const other = (one + 1 + this.random.below(nodes.length - 1)) % nodes.length;
    return [nodes[one]!, nodes[other]!];
  }

  /**
   * Calls `work` after `ms`, or at the end of the fault phase if that comes first. Most callers undo a fault this
   * way.
   */
  runAfter(ms: number, work: () => void): void {
    const entry = { work, done: false };
    this.#scheduled.push(entry);
    this.world.after(ms, () => {
      if (entry.done) return;
      entry.done = true;
      this.#scheduled = this.#scheduled.filter((one) => one !== entry);
      work();
    });
  }

  /** Ends the fault phase: undoes all faults and starts all nodes that are down, except those with a damaged disk. */
  end(): void {
    this.isEnded = true;
    const scheduled = this.#scheduled;
    this.#scheduled = [];
    for (const entry of scheduled) {
      entry.done = true;
      entry.work();
    }
    for (const node of this.cluster.nodes) if (!this.damaged.has(node)) node.boot();
  }

  startAfter(node: SimNode, ms: number): void {
    this.runAfter(ms, () => node.boot());
  }

  /** Draws a downtime, in virtual milliseconds: mostly short, sometimes long enough for the node to fall far behind. */
  drawDownMs(): number {
    return this.random.chance(150) ? this.random.between(3_000, 10_000) : this.random.between(50, 1_500);
  }

  /** Counts the fault as effective if `test` returns true within `ms`. */
  countEffectWithin(kind: FaultKind, ms: number, test: () => boolean): void {
    const endMs = this.world.now + ms;
    const poll = (): void => {
      if (test()) this.coverage.effective(kind);
      else if (this.world.now < endMs) this.world.after(POLL_MS, poll);
    };
    poll();
  }

  /** Calls `work` once `test` returns true. There is no time limit. */
  whenTrue(test: () => boolean, work: () => void): void {
    if (test()) work();
    else this.world.after(POLL_MS, () => this.whenTrue(test, work));
  }

  /** Runs the work of all conditions that have become true. Call it after each event. */
  checkConditions(): void {
    if (this.#conditions.length === 0) return;
    for (const one of this.#conditions) {
      if (!this.#conditions.includes(one) || !one.test()) continue;
      this.#remove(one);
      one.work();
    }
  }

  /**
   * Calls `work` right after the event that makes `test` return true, before any consequence of that event. Calls `onTimeout`
   * instead if this does not happen within `ms` or before the fault phase ends.
   */
  onCondition(ms: number, test: () => boolean, work: () => void, onTimeout: () => void): void {
    const one: Condition = { test, work };
    this.#conditions = [...this.#conditions, one];
    this.runAfter(ms, () => {
      if (this.#remove(one)) onTimeout();
    });
  }

  #remove(one: Condition): boolean {
    const { length } = this.#conditions;
    this.#conditions = this.#conditions.filter((other) => other !== one);
    return this.#conditions.length < length;
  }

  /** Stops the process gracefully. If that fails, as it may with disk errors, the process ends with a fatal error. */
  stop(node: SimNode): void {
    const processNumber = node.processNumber;
    node.stop().catch((error: unknown) => {
      if (node.processNumber === processNumber) node.fail(error as Error);
    });
  }

  /**
   * Like `stop`, but calls `work` once the process has ended, unless another process has been started on the machine meanwhile.
   */
  stopThen(node: SimNode, work: () => void): void {
    const processNumber = node.processNumber;
    this.stop(node);
    this.whenTrue(
      () => node.processNumber !== processNumber,
      () => {
        if (node.processNumber === processNumber + 1 && !node.started) work();
      },
    );
  }

  /** Number of times that the node's process ended with a fatal error. */
  fatalCount(node: SimNode): number {
    return this.#fatalCounts.get(node) ?? 0;
  }

  /** Treats fatal errors of the node as expected for the next `ms + ERROR_DELAY_MS` milliseconds. Used for disk faults. */
  allowFatal(node: SimNode, ms: number): void {
    this.#fatalAllowedUntil.set(
      node,
      Math.max(this.#fatalAllowedUntil.get(node) ?? 0, this.world.now + ms + ERROR_DELAY_MS),
    );
  }

  /** True if another disk may be lost now. */
  get canLoseDisk(): boolean {
    return this.#lostDisk === null && !this.isEnded && this.hasSpareVoter && this.cluster.allReady();
  }

  /** True if the members are not being changed, and the other voters are a majority without any one of them. */
  get hasSpareVoter(): boolean {
    return this.voters >= VOTERS_MIN && this.cluster.changing.size === 0;
  }

  get hasSoundDisks(): boolean {
    return this.#lostDisk === null && this.damaged.size === 0;
  }

  /** True if all disks are sound, all nodes are ready, and the members are not being changed. */
  get isHealthy(): boolean {
    return this.hasSoundDisks && this.cluster.changing.size === 0 && this.cluster.allReady();
  }

  markDiskLost(node: SimNode): void {
    this.#lostDisk = node;
  }

  markDiskRestored(node: SimNode): void {
    if (this.#lostDisk === node) this.#lostDisk = null;
  }

  /** Replaces a node whose disk is empty, as an operator would. Retries until the node votes again, then calls `done`. */
  replace(node: SimNode, done: () => void): void {
    void replaceUntilDone(this.cluster, node).then(() => {
      this.coverage.reached('replacements');
      this.markDiskRestored(node);
      done();
    });
  }

  #handleFatal(node: SimNode, error: Error): void {
    this.coverage.reached('fatalErrors');
    this.#fatalCounts.set(node, this.fatalCount(node) + 1);
    // A running node can read a flipped bit before the fault restarts the node, for example while it takes or installs a snapshot.
    const isDamage = (one: unknown): boolean => one instanceof StorageError && one.code === 'DAMAGED';
    // A spill file can be a link to the pack of a snapshot.
    const spill = /^(\S+) returned wrong data/.exec(error.message)?.[1];
    const isLinked =
      spill !== undefined && this.flipped.get(node)?.equals(node.disk.contentOf(spill)) === true;
    const isInjectedDamage = this.damaged.has(node) && (isDamage(error) || isDamage(error.cause) || isLinked);
    if (isInjectedDamage || (this.#fatalAllowedUntil.get(node) ?? 0) >= this.world.now) node.fatal = null;
    else this.onUnexpectedFatal(node, error);
    this.world.after(RESTART_MS, () => {
      if (!this.damaged.has(node)) node.boot();
    });
  }
}
