import { describe, expect, it } from 'vitest';
import { SimCluster, type SimNode } from '../simulator/cluster.js';
import { World } from '../simulator/world.js';
import { byTier } from '../support/tier.js';

/**
 * `gearmesh cluster replace` can be repeated at any leader and continues from where it stopped. To test this, the leader or the
 * replaced node is killed at different moments of a replacement.
 */

/** Approximate number of moments, spread evenly over a replacement, at which a node is killed. */
const POINTS = byTier(10, 30);

interface Fixture {
  readonly world: World;
  readonly cluster: SimCluster;
  readonly leader: SimNode;
  readonly wiped: SimNode;
}

async function wipedNode(seed: number, nodes = 3): Promise<Fixture> {
  const world = new World(seed);
  const cluster = new SimCluster(world, { nodes });
  for (const node of cluster.nodes) void node.start();
  expect(await world.run(30_000, () => cluster.allReady())).toBe(true);
  const leader = cluster.leader!;
  const wiped = cluster.nodes.find((node) => node !== leader)!;
  wiped.kill(true);
  wiped.wipe();
  void wiped.start();
  await world.run(world.now + 2_000, () => false);
  expect(wiped.node?.phase).toBe('forming');
  return { world, cluster, leader, wiped };
}

/** Sends the request once. Its result may never arrive. */
function requestReplacement(
  fixture: Fixture,
  through: SimNode,
): { isEnded: boolean; error: Error | null; lines: string[] } {
  const call: ReturnType<typeof requestReplacement> = { isEnded: false, error: null, lines: [] };
  through
    .attached((node) =>
      node.changeMembers({ kind: 'replace', names: [fixture.wiped.name] }, {}, (line) =>
        call.lines.push(line),
      ),
    )
    .catch((error: unknown) => {
      call.error = error as Error;
    })
    .finally(() => {
      call.isEnded = true;
    });
  return call;
}

/** Repeats the request until it succeeds, as an operator would, through the current leader. */
async function replaceUntilDone(fixture: Fixture): Promise<void> {
  const { world, cluster, wiped } = fixture;
  let last: Error | null = null;
  for (let attempt = 0; attempt < 5; attempt++) {
    await world.run(world.now + 5_000, () => cluster.leader !== null && wiped.up);
    const call = requestReplacement(fixture, cluster.leader!);
    await world.run(world.now + 20_000, () => call.isEnded);
    if (call.isEnded && call.error === null) return;
    last = call.error;
    await world.run(world.now + 1_000, () => false);
  }
  throw last ?? new Error('the replacement did not finish');
}

async function expectHealthy({ world, cluster, wiped }: Fixture): Promise<void> {
  const states = (): Set<string> =>
    new Set(
      cluster.nodes.map((node) => {
        const core = node.node?.booted?.core;
        return core === undefined ? node.name : `${core.appliedIndex} ${core.stateHash()}`;
      }),
    );
  await world.run(world.now + 20_000, () => cluster.allReady() && states().size === 1);
  expect(cluster.nodes.map((node) => node.node?.phase)).toEqual(['ready', 'ready', 'ready']);
  expect(states().size).toBe(1);
  const { membership } = cluster.leader!.node!.booted!.consensus.status();
  expect(membership).toMatchObject({ outgoing: [], learners: [] });
  expect(membership.voters).toContain(wiped.node!.booted!.raftId);
  expect(membership.voters).toHaveLength(3);
  expect(cluster.nodes.map((node) => node.fatal)).toEqual([null, null, null]);
}

/** Returns the number of simulation events that an undisturbed replacement takes. */
async function events(seed: number): Promise<number> {
  const fixture = await wipedNode(seed);
  const before = fixture.world.events;
  const call = requestReplacement(fixture, fixture.leader);
  await fixture.world.run(fixture.world.now + 20_000, () => call.isEnded);
  expect(call.error).toBeNull();
  expect(call.lines.at(-1)).toBe(`${fixture.wiped.name} has caught up and votes`);
  const count = fixture.world.events - before;
  await expectHealthy(fixture);
  return count;
}

/** Kills a node after `at` events of a replacement, then completes the replacement. */
async function killedAt(seed: number, at: number, victim: 'leader' | 'wiped', power: boolean): Promise<void> {
  const fixture = await wipedNode(seed);
  const { world, leader } = fixture;
  const call = requestReplacement(fixture, leader);
  const end = world.events + at;
  expect(await world.run(world.now + 20_000, () => call.isEnded || world.events >= end)).toBe(true);
  const node = fixture[victim];
  node.kill(power);
  await world.run(world.now + 1_500, () => false);
  void node.start();
  await replaceUntilDone(fixture);
  await expectHealthy(fixture);
}

describe('the replacement of a node', () => {
  it('reports that the node already votes if the request is repeated afterwards', async () => {
    const fixture = await wipedNode(1);
    await replaceUntilDone(fixture);
    const call = requestReplacement(fixture, fixture.cluster.leader!);
    await fixture.world.run(fixture.world.now + 5_000, () => call.isEnded);
    expect(call).toMatchObject({
      error: null,
      lines: [`${fixture.wiped.name} votes already with its current disk`],
    });
    await expectHealthy(fixture);
  });

  it('completes even if the new disk is wiped during the replacement', async () => {
    const fixture = await wipedNode(1);
    const { world, wiped, leader } = fixture;
    const call = requestReplacement(fixture, leader);
    await world.run(world.now + 20_000, () => (wiped.node?.clusterId ?? '') !== '');
    expect(call.isEnded).toBe(false);
    wiped.kill(true);
    wiped.wipe();
    void wiped.start();
    await world.run(world.now + 20_000, () => call.isEnded);
    if (call.error !== null) await replaceUntilDone(fixture);
    await expectHealthy(fixture);
  });

  it('does not return to the first new disk if the second one fails', async () => {
    const fixture = await wipedNode(1);
    const { world, wiped, leader } = fixture;
    const { cluster, duties } = leader.node!.engine!;
    const listedDisk = (): string => cluster.members.find(({ name }) => name === wiped.name)!.diskId;
    const [announced] = duties.roster.parts.joinRequests.of(wiped.name);
    await replaceUntilDone(fixture);
    expect(listedDisk()).toBe(announced!.diskId);

    // The second disk fails before it announces itself, and while the announcement of the first one is recent.
    wiped.kill(true);
    wiped.wipe();
    await world.run(world.now + 50, () => false);
    void wiped.start();
    await world.run(world.now + 50, () => false);
    const call = requestReplacement(fixture, leader);
    expect(await world.run(world.now + 400, () => listedDisk() !== announced!.diskId)).toBe(true);
    const second = listedDisk();
    wiped.kill(true);
    await world.run(world.now + 3_000, () => listedDisk() !== second);
    expect([listedDisk(), call.isEnded]).toEqual([second, false]);
  });

  it('keeps the list of members of a new disk that is asked for a snapshot before it has a state', async () => {
    const fixture = await wipedNode(1);
    const { world, cluster, wiped, leader } = fixture;
    const others = cluster.nodes.filter((node) => node !== wiped);
    requestReplacement(fixture, leader);
    expect(await world.run(world.now + 20_000, () => Boolean(wiped.node?.engine))).toBe(true);
    for (const { name } of others) cluster.network.cut(name, wiped.name);
    void wiped.node!.engine!.snapshots.take();
    for (let restarts = 0; restarts < 2; restarts++) {
      await world.run(world.now + 1_000, () => false);
      wiped.kill(false);
      void wiped.start();
    }
    await world.run(world.now + 1_000, () => false);
    expect(wiped.node!.booted!.core.appliedIndex).toBe(0);
    expect(wiped.node!.engine!.members.map(({ name }) => name)).toEqual(['n1', 'n2', 'n3']);
    cluster.network.heal();
    await replaceUntilDone(fixture);
    await expectHealthy(fixture);
  });

  it.each(['at once', 'later'] as const)(
    'lets a node that was down meanwhile follow the replaced node as its leader, if the two connect %s',
    async (when) => {
      const fixture = await wipedNode(21, 5);
      const { world, cluster, leader, wiped } = fixture;
      const away = cluster.nodes.find((node) => node !== leader && node !== wiped)!;
      away.kill(false);
      await replaceUntilDone(fixture);
      leader.node!.engine!.transferTo(wiped.name);
      expect(await world.run(world.now + 5_000, () => cluster.leader === wiped)).toBe(true);
      if (when === 'later') {
        cluster.network.cut(wiped.name, away.name);
        cluster.network.cut(away.name, wiped.name);
      }
      void away.start();
      expect(await world.run(world.now + 10_000, () => (away.node?.booted ?? null) !== null)).toBe(true);
      // The answer to an announcement would bring the new list of members too.
      cluster.network.runningTransport(away.name)!.announce = async () => null;
      if (when === 'later') {
        await world.run(world.now + 1_000, () => false);
        cluster.network.heal();
      }
      expect(await world.run(world.now + 20_000, () => cluster.allReady())).toBe(true);
      expect(cluster.leader).toBe(wiped);
      const index = (node: SimNode): number | undefined => node.node?.booted?.core.appliedIndex;
      expect(index(away)).toBe(index(wiped));
    },
  );

  it.each(['leader', 'wiped'] as const)(
    'can be completed after a death of the %s node at any moment',
    async (victim) => {
      for (const seed of byTier([11], [11, 12, 13])) {
        const count = await events(seed);
        const step = Math.max(1, Math.floor(count / POINTS));
        for (let at = 0; at < count; at += step) await killedAt(seed, at, victim, at % 2 === 0);
      }
    },
  );
});
