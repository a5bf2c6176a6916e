import { describe, expect, it } from 'vitest';
import { SimCluster, type SimNode } from '../simulator/cluster.js';
import { World } from '../simulator/world.js';
import { seeds } from '../support/tier.js';

/**
 * One node loses power, and with it its unsynced data, while the cluster forms. In most runs its disk is wiped too. The nodes
 * must still form one cluster, or log what the operator must do.
 */

const FOUNDER_LOST = 'formation.founder_lost';
const SEEDS = seeds(60, 200);

/** Starts a node and ignores a failed start, because the test may kill the node while it opens its directory. */
function start(node: SimNode): void {
  node.start().catch(() => {});
}

/** Forms a cluster. Returns whether it formed by itself, after `replaceNode`, or after all disks were emptied. */
async function formCluster(seed: number): Promise<'formed' | 'replaced' | 'emptied'> {
  const world = new World(seed, (line) => {
    isLogged ||= line.includes(FOUNDER_LOST);
  });
  let isLogged = false;
  const { random } = world;
  const cluster = new SimCluster(world, { nodes: 3, maxSyncMs: 20 });
  cluster.network.faults.lossPermille = random.pick([0, 50]);
  for (const node of cluster.nodes) world.after(random.between(0, 100), () => start(node));
  const victim = random.pick(cluster.nodes);
  const wiped = random.chance(700);
  world.after(random.between(101, 400), () => {
    victim.kill(true);
    if (wiped) victim.wipe();
    world.after(random.between(1, 300), () => start(victim));
  });
  await world.run(2_000, () => false);
  cluster.network.faults.lossPermille = 0;
  const ids = (): (string | null)[] => cluster.nodes.map((node) => node.node?.clusterId || null);
  const isOneCluster = (): boolean => cluster.allReady() && new Set(ids()).size === 1;
  if (await world.run(world.now + 15_000, isOneCluster)) return 'formed';
  const known = new Set(ids().filter((id) => id !== null));
  expect(known.size).toBeLessThanOrEqual(1);
  expect(wiped).toBe(true);
  if (known.size === 1) {
    let done = false;
    void cluster
      .leader!.node!.changeMembers({ kind: 'replace', names: [victim.name] }, {}, () => {})
      .then(() => {
        done = true;
      });
    await world.run(world.now + 20_000, () => done && isOneCluster());
    expect(isOneCluster()).toBe(true);
    return 'replaced';
  }
  expect(isLogged).toBe(true);
  for (const node of cluster.nodes) {
    node.kill();
    node.wipe();
  }
  for (const node of cluster.nodes) start(node);
  await world.run(world.now + 15_000, isOneCluster);
  expect(isOneCluster()).toBe(true);
  return 'emptied';
}

describe('a cluster that loses a node during its formation', () => {
  const ends = new Map<string, number>();

  it.each(SEEDS)('rule: formation - forms one cluster, or logs what to do (seed %i)', async (seed) => {
    const end = await formCluster(seed);
    ends.set(end, (ends.get(end) ?? 0) + 1);
  });

  it('forms by itself, after a replacement, or after all disks are emptied, depending on the seed', () => {
    expect([...ends.keys()].sort()).toEqual(['emptied', 'formed', 'replaced']);
  });
});
