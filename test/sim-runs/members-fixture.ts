import { expect } from 'vitest';
import type { MemberChange } from '../../src/cluster/node/contract/cluster.js';
import type { SimNode } from '../simulator/cluster.js';
import { BlobFixture } from '../unit/cluster/node/blob-fixture.js';

/** A simulated cluster with helpers for changes of its members. */
export class MembersFixture extends BlobFixture {
  static override async started(
    seed: number,
    options: ConstructorParameters<typeof BlobFixture>[1] = {},
  ): Promise<MembersFixture> {
    const fixture = new MembersFixture(seed, options);
    for (const node of fixture.cluster.nodes) node.boot();
    await fixture.until(() => fixture.cluster.allReady(), 30_000);
    return fixture;
  }

  /** Starts new machines, which ask to join. */
  waiting(count: number): SimNode[] {
    const nodes = Array.from({ length: count }, () => this.cluster.enter());
    for (const node of nodes) node.boot();
    return nodes;
  }

  /** Makes one call. Resolves to `done`, or to the message of its error. */
  request(kind: MemberChange['kind'], nodes: readonly SimNode[], through = this.leader): Promise<string> {
    const names = nodes.map(({ name }) => name);
    return through
      .attached((node) => node.changeMembers({ kind, names }, {}, () => {}))
      .then(
        () => 'done',
        (error: Error) => error.message,
      );
  }

  /** Makes one call, which must succeed. */
  async change(...args: Parameters<MembersFixture['request']>): Promise<void> {
    expect(await this.settled(this.request(...args), 60_000)).toBe('done');
  }

  /** The members that a node knows. A member without a vote has the suffix `?`, a leaving one `-`. */
  members(at = this.cluster.leader): string {
    const known = at?.node?.engine?.cluster;
    const shown = known?.members.map(({ name, raftId, leaving }) => {
      if (leaving) return `${name}-`;
      return known.membership.voters.includes(raftId) ? name : `${name}?`;
    });
    return shown?.join(' ') ?? '';
  }

  /** Waits until all nodes are ready, know these members, and have the same state. */
  async expectMembers(members: string): Promise<void> {
    const { cluster, world } = this;
    const known = (): string[] => [...new Set(cluster.nodes.map((node) => this.members(node)))];
    const isDone = (): boolean => cluster.allReady() && known().join() === members && this.agree();
    for (let left = 600; left > 0 && !isDone(); left--) await world.run(world.now + 53, () => false);
    expect(known()).toEqual([members]);
    expect([cluster.allReady(), this.agree()]).toEqual([true, true]);
    expect(cluster.machines.flatMap(({ fatal }) => fatal ?? [])).toEqual([]);
  }

  /** Holds back the syncs of files in a folder of the data directory, until the returned function is called. */
  hold({ disk }: SimNode, folder: 'blobs' | 'wal'): () => void {
    const before = disk.before!;
    let release = (): void => {};
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
    disk.before = async (operation) => {
      if (operation.kind === 'sync' && operation.path.includes(`/${folder}/`)) await released;
      await before(operation);
    };
    return release;
  }

  /** Cuts a node off from others, until `SimNetwork.heal`. */
  cut({ name }: SimNode, others: readonly SimNode[]): void {
    const { network } = this.cluster;
    for (const other of others) {
      network.cut(name, other.name);
      network.cut(other.name, name);
      network.disconnect(name, other.name);
    }
  }

  hasLogged({ name }: SimNode, event: string): boolean {
    return this.lines.some((line) => line.includes(`${name} ${event}`));
  }
}
