import type { MemberChange } from '../../../src/cluster/node/contract/cluster.js';
import type { MemberList } from '../../../src/cluster/node/known/members.js';
import type { SimCluster, SimNode } from '../cluster.js';
import type { InvariantChecker } from '../invariant-checker.js';
import type { SeededRandom } from '../random.js';
import type { FaultContext } from './context.js';

/** Ranges of the time between two changes, in virtual milliseconds. One is drawn per run. */
const INTERVALS_MS = [
  [20, 1_500],
  [1_000, 10_000],
] as const;
const POLL_MS = 100;
const RETRY_MS = 300;
/** Shortest and longest time after which the operator gives a call up and repeats it, in virtual milliseconds. */
const CALL_MS = [500, 15_000] as const;
/** Downtime of a member that misses several changes, in virtual milliseconds. */
const SLEEP_MS = [4_000, 20_000] as const;
/** Time for which the machine of a removed member keeps running, in virtual milliseconds. */
const LINGER_MS = [1_000, 8_000] as const;
/** Above this error, a clock must stay in the minority, in milliseconds. */
const CLOCK_ERROR_MS = 1_000;
const REPLICAS_MIN = 3;
/** Largest numbers of nodes. One is drawn per run. Most are small, because each node slows the simulation down. */
const NODES_MAX = [4, 5, 5, 7] as const;

/**
 * The fault `resize`: an operator or the scale changes the members, one change after the other, while the other faults continue.
 * A change that has begun must end. No disk is lost and no clock is far off during a change, because a minority of the old voters
 * can be a majority of the new ones.
 */
export class Resizer {
  readonly #context: FaultContext;
  readonly #cluster: SimCluster;
  readonly #invariants: InvariantChecker;
  readonly #random: SeededRandom;
  readonly #nodesMax: number;
  /** The newest list that any node has known. */
  #newest: MemberList = { members: [], configuration: -1 };
  #lastError = '';
  #moves = 0;

  constructor(context: FaultContext, invariants: InvariantChecker) {
    this.#context = context;
    this.#cluster = context.cluster;
    this.#invariants = invariants;
    this.#random = context.random.fork();
    this.#nodesMax = this.#random.pick(NODES_MAX);
    const { cluster } = context;
    const { onLog } = cluster;
    cluster.onLog = (node, event, fields) => {
      onLog(node, event, fields);
      if (event === 'node.rejoining') context.coverage.reached('membersRejoined');
      if (event !== 'node.removed' && event !== 'node.rejoining') return;
      if (cluster.nodes.includes(node) && !cluster.changing.has(node))
        invariants.report('members', `the member ${node.name} believes that it was removed`);
    };
  }

  start(): void {
    void this.#run();
    void this.#correctPeers();
    void this.#updatePrograms();
  }

  /** Describes the change in progress; null if there is none. */
  get unfinished(): string | null {
    const { changing } = this.#cluster;
    return changing.size === 0
      ? null
      : `the change of ${namesOf([...changing])} has not ended: ${this.#lastError}`;
  }

  async #run(): Promise<void> {
    const context = this.#context;
    const { cluster, world, coverage } = context;
    const [minMs, maxMs] = this.#random.pick(INTERVALS_MS);
    for (;;) {
      await world.sleep(this.#random.between(minMs, maxMs));
      while (!context.isEnded && !this.#mayBegin()) await world.sleep(POLL_MS);
      if (context.isEnded) return;
      const work = this.#begin();
      if (work === null) continue;
      coverage.injected('resize');
      await work;
      // Until its blobs have enough copies again, a cluster cannot lose a disk.
      await this.#until(() => cluster.running.every(({ node }) => !node?.engine?.blobs.statistics.wanted));
      while (this.#voters() === null) await world.sleep(POLL_MS);
      context.voters = this.#voters()!.length;
      if (context.voters === 1) coverage.reached('singleVoters');
      this.#checkMembers();
      cluster.changing.clear();
      coverage.effective('resize');
    }
  }

  #mayBegin(): boolean {
    const hasClocks = this.#cluster.nodes.every((node) => Math.abs(node.clockErrorMs) < CLOCK_ERROR_MS);
    return hasClocks && this.#context.hasSoundDisks && this.#voters() !== null;
  }

  /** Draws a change and begins it. Returns null if it is not possible now. */
  #begin(): Promise<void> | null {
    const [cluster, random] = [this.#cluster, this.#random];
    const { nodes, options } = cluster;
    const voters = this.#voters()!;
    const count = random.pick([1, 2]);
    const learner = nodes.find((node) => !voters.includes(node));
    if (voters.length >= REPLICAS_MIN && random.chance(200)) this.#sleep(random.pick(nodes));
    if (voters.length >= REPLICAS_MIN && random.chance(200)) return this.#move(random.pick(nodes));
    if (learner !== undefined && voters.length < 7 && random.chance(250)) return this.#promote(learner);
    if (nodes.length + count <= this.#nodesMax && random.chance(nodes.length < REPLICAS_MIN ? 750 : 450))
      return this.#add(count);
    let leaving = nodes.slice(Math.max(REPLICAS_MIN, nodes.length - count));
    if (!options.isScaled) {
      const first = (random.chance(400) ? cluster.leader : null) ?? random.pick(nodes);
      leaving = [...new Set([first, random.pick(nodes)].slice(0, count))];
    }
    if (leaving.length === 0 || voters.every((voter) => leaving.includes(voter))) return null;
    return this.#remove(leaving, leaving.length * 2 < voters.length && random.chance(400));
  }

  /** Adds new machines, or removed ones with their old disks. */
  async #add(count: number): Promise<void> {
    const cluster = this.#cluster;
    const { nodes, machines, options } = cluster;
    const peers = nodes.map((node) => node.address);
    const added = Array.from({ length: count }, () => {
      const former = machines.find((node) => !nodes.includes(node));
      const node = cluster.enter(options.isScaled || this.#random.chance(500) ? former : undefined);
      if (node.started) node.kill();
      if (!options.isScaled) node.peers = peers;
      node.rejoins ||= node === former;
      node.isOff = false;
      node.boot();
      return node;
    });
    this.#mark('adds', added);
    cluster.replicas = nodes.length;
    if (options.isScaled) await this.#until(() => added.every((node) => this.#isListed(node)));
    else await this.#repeat('add', () => added);
    // A returning node may still have its old disk.
    await this.#until(() => added.every(({ node }) => node?.phase === 'ready'));
    this.#context.coverage.reached('membersAdded', count);
  }

  async #promote(node: SimNode): Promise<void> {
    this.#mark('promotes', [node]);
    await this.#repeat('promote', () => [node]);
    this.#context.coverage.reached('membersPromoted');
  }

  /** `areDead`: the nodes end first, and never learn of their removal until they return. */
  async #remove(leaving: readonly SimNode[], areDead: boolean): Promise<void> {
    const [context, cluster, random] = [this.#context, this.#cluster, this.#random];
    this.#mark(areDead ? 'removes the dead' : 'removes', leaving);
    for (const node of areDead ? leaving : []) {
      node.isOff = true;
      if (random.chance(500)) context.stop(node);
      else if (node.started) node.kill(true);
    }
    cluster.replicas -= leaving.length;
    const listed = (): SimNode[] => leaving.filter((node) => this.#isListed(node));
    if (cluster.options.isScaled) await this.#until(() => listed().length === 0);
    else await this.#repeat('remove', listed);
    await this.#until(() => listed().length === 0);
    for (const node of leaving) {
      cluster.retire(node);
      // The machine returns with its old disk, and must not disturb the cluster.
      node.rejoins = cluster.options.isScaled || random.chance(500);
      node.isOff = false;
      node.boot();
      context.runAfter(random.between(...LINGER_MS), () => {
        if (cluster.nodes.includes(node)) return;
        node.isOff = true;
        if (node.started) node.kill();
      });
    }
    context.coverage.reached('membersRemoved', leaving.length);
  }

  /** Starts a member at another host, with its disk or with an empty one. */
  async #move(node: SimNode): Promise<void> {
    const context = this.#context;
    const isWiped = context.canLoseDisk && this.#random.chance(500);
    this.#mark(isWiped ? 'replaces at another host' : 'moves', [node]);
    if (node.started) node.kill(true);
    this.#moves += 1;
    node.host = `host${this.#moves}`;
    if (isWiped) node.wipe();
    node.boot();
    // A leader that has not noticed the end of the old process finds nothing to do.
    const hasMoved = (): boolean => this.#list().members.some(({ peer }) => peer.startsWith(`${node.host}:`));
    do await this.#repeat('replace', () => [node]);
    while (!hasMoved());
    context.coverage.reached('membersMoved');
  }

  #sleep(node: SimNode): void {
    if (!node.started) return;
    node.kill();
    node.isOff = true;
    this.#context.runAfter(this.#random.between(...SLEEP_MS), () => {
      if (!this.#cluster.nodes.includes(node)) return;
      node.isOff = false;
      node.boot();
    });
  }

  /** Calls random nodes until a call succeeds, or `targets` returns none. */
  async #repeat(kind: MemberChange['kind'], targets: () => readonly SimNode[]): Promise<void> {
    const cluster = this.#cluster;
    const { world } = cluster;
    for (; targets().length > 0; await world.sleep(RETRY_MS)) {
      const change = { kind, names: targets().map(({ name }) => name) };
      const through = this.#random.pick(cluster.nodes);
      const abort = new AbortController();
      const call = through.attached((api) =>
        api.changeMembers(change, { signal: abort.signal }, (line) => world.note(`operator reads: ${line}`)),
      );
      world.after(this.#random.between(...CALL_MS), () => abort.abort());
      try {
        await call;
        return;
      } catch (error) {
        this.#lastError = `${kind} at ${through.name}: ${(error as Error).message}`;
        world.note(`operator reads: ${this.#lastError}`);
      }
    }
  }

  /** A member that has no current address of another one cannot find the cluster. It is restarted with other `peers`. */
  async #correctPeers(): Promise<void> {
    const { nodes, network, world, peers } = this.#cluster;
    for (;;) {
      await world.sleep(CALL_MS[1]);
      for (const node of this.#cluster.running) {
        const others = nodes.filter((other) => other !== node && !this.#cluster.changing.has(other));
        const isKnown = ({ address }: SimNode): boolean =>
          network.runningTransport(node.name)?.lists(address) ||
          (node.peers ?? peers).some(({ host }) => host === address.host);
        if (others.length === 0 || others.some(isKnown) || node.node?.phase === 'ready') continue;
        world.note(`operator corrects the peers of ${node.name}`);
        node.peers = others.map(({ address }) => address);
        node.kill();
        node.boot();
      }
    }
  }

  /** The feature level can rise while a machine is no member. The leader then refuses to add it until it is updated. */
  async #updatePrograms(): Promise<void> {
    const cluster = this.#cluster;
    for (;;) {
      await cluster.world.sleep(CALL_MS[1]);
      const level = cluster.leader?.node?.booted?.core.level ?? 0;
      for (const node of cluster.running) {
        if (node.featureLevelMax === 0 || node.featureLevelMax >= level || this.#isListed(node)) continue;
        cluster.world.note(`operator updates ${node.name}`);
        node.featureLevelMax = 0;
        node.kill();
        node.boot();
      }
    }
  }

  #checkMembers(): void {
    const expected = this.#cluster.nodes.map(({ name, host }) => `${name} at ${host}`).sort();
    const found = this.#list()
      .members.map(({ name, peer }) => `${name} at ${peer.split(':')[0]}`)
      .sort();
    if (expected.join() === found.join()) return;
    this.#invariants.report(
      'members',
      `the members are ${found.join(', ')} instead of ${expected.join(', ')}`,
    );
  }

  #list(): MemberList {
    for (const { node } of this.#cluster.machines) {
      const { members = [], configuration = -1 } = node?.engine?.cluster ?? {};
      if (configuration > this.#newest.configuration) this.#newest = { members, configuration };
    }
    return this.#newest;
  }

  #isListed(node: SimNode): boolean {
    return this.#list().members.some(({ name }) => name === node.name);
  }

  /** Null unless a leader has applied the newest change, and that change is complete. */
  #voters(): SimNode[] | null {
    const running = this.#cluster.leader?.node;
    if (!running?.engine || running.booted!.core.configuration < this.#list().configuration) return null;
    const { members, membership } = running.engine.cluster;
    if (membership.outgoing.length > 0) return null;
    return this.#cluster.nodes.filter((node) =>
      members.some(({ name, raftId }) => name === node.name && membership.voters.includes(raftId)),
    );
  }

  #mark(action: string, nodes: readonly SimNode[]): void {
    this.#lastError = '';
    this.#cluster.world.note(`operator ${action} ${namesOf(nodes)}`);
    for (const node of nodes) this.#cluster.changing.add(node);
  }

  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) await this.#cluster.world.sleep(POLL_MS);
  }
}

function namesOf(nodes: readonly SimNode[]): string {
  return nodes.map(({ name }) => name).join(', ');
}
