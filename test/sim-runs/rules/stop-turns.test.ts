import { describe, expect, it } from 'vitest';
import { safeToStop } from '../../../src/server/process/kubernetes/safe-stop.js';
import { DeletedError } from '../../../src/server/process/kubernetes/stateful-set.js';
import { StopTurns } from '../../../src/server/process/kubernetes/stop-turns.js';
import type { SimNode } from '../../simulator/cluster.js';
import { logTo } from '../../support/log.js';
import { seeds } from '../../support/tier.js';
import { MembersFixture } from '../members-fixture.js';

const SEEDS = seeds(2, 20);

/** A simulated cluster whose nodes get signals as pods do. */
class Pods {
  readonly f: MembersFixture;
  /** The nodes that may stop, and have not been restarted. */
  readonly stopping = new Set<SimNode>();
  /** Largest size that `stopping` has had. */
  mostStopping = 0;
  scale: { readonly replicas: number; readonly pods: number } | Error = new Error('no API server');
  readonly #turns = new Map<SimNode, StopTurns>();

  static async started(seed: number, nodes = 3): Promise<Pods> {
    const pods = new Pods(await MembersFixture.started(seed, { nodes }));
    await pods.f.pass(1_000);
    return pods;
  }

  constructor(f: MembersFixture) {
    this.f = f;
    f.cluster.onStarted = (node) => this.#turns.set(node, new StopTurns(node.node!, f.world.random));
    for (const node of f.cluster.nodes) f.cluster.onStarted(node);
  }

  /** The process keeps running when it may stop, like one that waits for its clients. */
  signal(...nodes: readonly SimNode[]): void {
    const scale = async () => (this.scale instanceof Error ? Promise.reject(this.scale) : this.scale);
    for (const node of nodes) {
      const deps = { clock: node.clock!, random: this.f.world.random, log: logTo(() => {}) };
      void safeToStop(node.node!, { prefix: 'g', scale }, this.#turns.get(node)!, deps).then(() => {
        this.mostStopping = Math.max(this.mostStopping, this.stopping.add(node).size);
      });
    }
  }

  /** Waits for the next node that may stop. */
  async next(): Promise<SimNode> {
    await this.f.until(() => this.stopping.size > 0, 30_000);
    return [...this.stopping][0]!;
  }

  /** Restarts each node a while after it may stop, until `count` nodes were restarted. */
  async restart(count: number): Promise<void> {
    for (let left = count; left > 0; left--) {
      const node = await this.next();
      await this.f.pass(1_200);
      await this.f.settled(node.stop());
      await this.f.pass(1_200);
      this.stopping.delete(node);
      node.boot();
    }
  }
}

describe('nodes after SIGTERM', () => {
  it.each(SEEDS.flatMap((seed) => [3, 5].map((nodes) => [nodes, seed] as const)))(
    'rule: stops take turns - %i nodes with simultaneous signals keep a majority, and all stop; seed %i',
    async (nodes, seed) => {
      const pods = await Pods.started(seed, nodes);
      pods.f.cluster.network.faults.maxDelayMs = 20;
      pods.signal(...pods.f.cluster.nodes);
      await pods.restart(nodes);
      expect(pods.mostStopping).toBe(nodes >> 1);
    },
  );

  it('one of two waiting nodes stops when the third returns', async () => {
    const pods = await Pods.started(1);
    const { f } = pods;
    const down = f.follower;
    down.kill();
    await f.pass(100);
    pods.signal(...f.others(down));
    await f.pass(5_000);
    expect(pods.mostStopping).toBe(0);
    down.boot();
    await pods.restart(2);
    expect(pods.mostStopping).toBe(1);
  });

  it('rule: stops take turns - a new leader grants no second turn while the answer of its predecessor is on its way', async () => {
    const pods = await Pods.started(2);
    const { f } = pods;
    const old = f.leader;
    const [first, second] = f.others(old) as [SimNode, SimNode];
    const release = f.cluster.network.hold(old.name, first.name);
    pods.signal(first);
    await f.pass(20);
    old.node!.engine!.transferTo(second.name);
    await f.until(() => f.cluster.leader === second);
    pods.signal(second);
    await f.pass(50);
    release();
    await f.pass(3_000);
    expect([...pods.stopping]).toEqual([first]);
  });

  it('a node that dies during its turn delays the next one only until it is back', async () => {
    const pods = await Pods.started(3);
    pods.signal(...pods.f.cluster.nodes);
    const node = await pods.next();
    node.kill();
    await pods.f.pass(3_000);
    pods.stopping.delete(node);
    node.boot();
    await pods.restart(2);
    expect(pods.mostStopping).toBe(1);
  });

  it.each(SEEDS)('followers take turns under a leader that is still starting; seed %i', async (seed) => {
    const pods = await Pods.started(seed);
    const { leader } = pods.f;
    leader.node!.answerStop = null;
    pods.signal(...pods.f.others(leader));
    await pods.restart(2);
    expect(pods.mostStopping).toBe(1);
  });

  it('a follower that is still starting counts for the majority, and sees a turn at once', async () => {
    const pods = await Pods.started(4);
    const { leader, follower } = pods.f;
    follower.node!.answerStop = null;
    pods.signal(leader);
    await pods.next();
    await pods.f.pass(5);
    expect(follower.node!.engine!.board.current(leader.name)!.status.draining).toBe(true);
  });

  it('all nodes stop once the StatefulSet is deleted', async () => {
    const pods = await Pods.started(5);
    pods.signal(...pods.f.cluster.nodes);
    await pods.next();
    pods.scale = new DeletedError();
    await pods.f.pass(1_100);
    expect(pods.stopping.size).toBe(3);
  });

  it('if a pod is not created again, the others stop only once all have their signal', async () => {
    const pods = await Pods.started(6);
    const { f } = pods;
    const [first, second, third] = f.cluster.nodes as [SimNode, SimNode, SimNode];
    first.kill();
    pods.scale = { replicas: 3, pods: 2 };
    await f.pass(2_000);
    pods.signal(second);
    await f.pass(63_000);
    expect(pods.stopping.size).toBe(0);
    pods.signal(third);
    await f.until(() => pods.stopping.size === 2, 63_000);
  });
});
