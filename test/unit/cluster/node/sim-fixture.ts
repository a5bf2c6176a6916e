import { expect } from 'vitest';
import type { Assignment, SessionPort, WorkerSession } from '../../../../src/cluster/node/index.js';
import type { Core } from '../../../../src/cluster/state/interface.js';
import { SimCluster, type SimClusterOptions, type SimNode } from '../../../simulator/cluster.js';
import { World } from '../../../simulator/world.js';
import { jobSpec, settled } from './parts.js';

/** A simulated cluster in virtual time, with helpers for tests of nodes. */
export class SimFixture {
  readonly world: World;
  readonly cluster: SimCluster;
  /** Everything recorded so far: log lines, frames, crashes. */
  readonly lines: string[] = [];

  constructor(seed: number, options: Partial<SimClusterOptions> = {}) {
    this.world = new World(seed, (line) => this.lines.push(line));
    this.cluster = new SimCluster(this.world, {
      nodes: 3,
      ...options,
      settings: { retentionMs: 86_400_000, ...options.settings },
    });
  }

  static async started(seed: number, options: Partial<SimClusterOptions> = {}): Promise<SimFixture> {
    const fixture = new SimFixture(seed, options);
    for (const node of fixture.cluster.nodes) void node.start();
    await fixture.until(() => fixture.cluster.allReady(), 30_000);
    return fixture;
  }

  get leader(): SimNode {
    return this.cluster.leader!;
  }

  get follower(): SimNode {
    return this.cluster.nodes.find((node) => node !== this.cluster.leader)!;
  }

  others(than: SimNode): [SimNode, SimNode] {
    return this.cluster.nodes.filter((node) => node !== than) as [SimNode, SimNode];
  }

  /** Fails if the condition does not become true within `ms` of virtual time. */
  async until(condition: () => boolean, ms = 10_000): Promise<void> {
    expect(await this.world.run(this.world.now + ms, condition)).toBe(true);
  }

  async pass(ms: number): Promise<void> {
    await this.world.run(this.world.now + ms, () => false);
  }

  settled<T>(work: Promise<T>, ms?: number): Promise<T> {
    return settled(this.world, work, ms);
  }

  /** Submits one job at this node and returns its id. */
  async submit(node: SimNode, fields: Parameters<typeof jobSpec>[0] = {}, ms?: number): Promise<string> {
    const id = node.node!.newJobId();
    const specs = [jobSpec({ id, ...fields })];
    const [answer] = await this.settled(node.node!.submit('default', specs, { allOrNothing: false }), ms);
    expect(answer!.error).toBeNull();
    return answer!.jobId;
  }

  /** Opens a session for the function `f`. `got` collects its assignments, `messages` its lost leases, redirects and its end. */
  async worker(
    node: SimNode,
    credit: number,
  ): Promise<{ session: WorkerSession; messages: string[]; got: Assignment[] }> {
    const messages: string[] = [];
    const got: Assignment[] = [];
    const port: SessionPort = {
      assigned: (jobs) => got.push(...jobs),
      leasesLost: (lost) => messages.push(...lost.map(({ token }) => `lost ${token}`)),
      cancelRequested: () => {},
      redirect: (_, reason) => messages.push(`redirect: ${reason}`),
      drain: () => {},
      closed: (error) => messages.push(error?.code ?? 'closed'),
    };
    const functions = [{ name: 'f', concurrency: 0, runTimeoutMs: 0 }];
    const open = { namespace: 'default', name: 'w', functions, resumable: true, credit };
    return { session: await this.settled(node.node!.openSession(open, port)), messages, got };
  }

  core(node: SimNode): Core {
    return node.node!.booted!.core;
  }

  /** The applied index and the state hash of a node, as a text for comparisons. */
  fingerprint(node: SimNode): string {
    const core = node.node?.booted?.core;
    return core === undefined ? `${node.name} has no state` : `${core.appliedIndex} ${core.stateHash()}`;
  }

  /** True if all nodes have applied the same entries and have the same state hash. */
  agree(): boolean {
    return new Set(this.cluster.nodes.map((node) => this.fingerprint(node))).size === 1;
  }

  voters(): readonly number[] {
    return this.cluster.leader?.node?.booted?.consensus.status().membership.voters ?? [];
  }

  raftId(node: SimNode): number {
    return node.node!.booted!.raftId;
  }

  incarnation(node: SimNode): number {
    return node.node!.engine!.proposals.incarnation;
  }
}
