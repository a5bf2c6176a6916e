import { describe, expect, it, vi } from 'vitest';
import { SERVED_LEVEL, SUPPORTED_LEVEL } from '../../../src/cluster/state/levels.js';
import { SimCluster, type SimNode } from '../../simulator/cluster.js';
import { Coverage } from '../../simulator/coverage.js';
import { CoverageRecorder } from '../../simulator/coverage-recorder.js';
import { FaultContext } from '../../simulator/faults/context.js';
import { diskFaults } from '../../simulator/faults/disk.js';
import { oldEntriesFaults } from '../../simulator/faults/old-entries.js';
import { Partition } from '../../simulator/faults/partition.js';
import { installOldPrograms, upgradeFaults } from '../../simulator/faults/upgrade.js';
import { World } from '../../simulator/world.js';

function fixtureOf() {
  const world = new World(1);
  const cluster = new SimCluster(world, { nodes: 3 });
  const coverage = new Coverage();
  return {
    world,
    cluster,
    context: new FaultContext(cluster, coverage, new CoverageRecorder(cluster, coverage)),
  };
}

describe('a partition into groups', () => {
  it('connects only nodes of the same group, until it is changed or healed', () => {
    const { cluster } = fixtureOf();
    const [a, b, c] = cluster.nodes as [SimNode, SimNode, SimNode];
    const cut = (): string[] => {
      const pairs = cluster.nodes.flatMap((one) => cluster.nodes.map((other) => [one.name, other.name]));
      return pairs
        .filter(([one, other]) => cluster.network.isCut(one!, other!))
        .map((pair) => pair.join('>'));
    };
    const groups = new Partition(cluster);
    groups.set([[a, b]], true);
    expect(cut()).toEqual(['n1>n3', 'n2>n3', 'n3>n1', 'n3>n2']);
    groups.set([[b, c]], false);
    expect(cut()).toEqual(['n1>n2', 'n1>n3', 'n2>n1', 'n3>n1']);
    const other = new Partition(cluster);
    other.set([[a, b, c]], false);
    groups.heal();
    expect(cut()).toEqual([]);
  });
});

describe('work that waits for a condition', () => {
  it('runs once, right after the event that makes the condition true, or reports the timeout', async () => {
    const { world, context } = fixtureOf();
    const done: string[] = [];
    let ready = false;
    context.onCondition(
      100,
      () => ready,
      () => done.push('ready'),
      () => done.push('never'),
    );
    context.onCondition(
      50,
      () => false,
      () => done.push('never'),
      () => done.push('late'),
    );
    context.checkConditions();
    expect(done).toEqual([]);
    ready = true;
    context.checkConditions();
    context.checkConditions();
    await world.run(200, () => false);
    expect(done).toEqual(['ready', 'late']);
  });

  it('reports the timeout at once when the fault phase ends', () => {
    const { context } = fixtureOf();
    const done: string[] = [];
    context.onCondition(
      1_000,
      () => false,
      () => done.push('never'),
      () => done.push('late'),
    );
    // Keeps `end` from starting the nodes: it skips those with a damaged disk.
    for (const node of context.cluster.nodes) context.damaged.add(node);
    context.end();
    expect(done).toEqual(['late']);
  });
});

describe('several faults on one disk', () => {
  it('leave it at its normal speed when they end', async () => {
    const { world, cluster, context } = fixtureOf();
    for (const node of cluster.nodes) node.boot();
    expect(await world.run(30_000, () => cluster.allReady() && cluster.leader !== null)).toBe(true);
    const leader = cluster.leader!;
    const usual = leader.syncTime.ms;
    const slow = diskFaults(context).find(({ kind }) => kind === 'slow-disk')!;
    for (let i = 0; i < 100 && leader.syncTime.ms === usual; i++) slow.inject();
    expect(leader.syncTime.ms).not.toEqual(usual);
    // This fault begins while the disk is already slow, and lasts longer.
    expect(oldEntriesFaults(context)[0]!.inject()).toBe(true);
    context.end();
    expect(cluster.nodes.map((node) => node.syncTime.ms)).toEqual([usual, usual, usual]);
  });
});

describe('a downgrade that finds all nodes down', () => {
  it.each([
    [SERVED_LEVEL, SERVED_LEVEL],
    [SUPPORTED_LEVEL, 0],
  ])('at the feature level %i sets the highest level of its node to %i', async (level, featureLevelMax) => {
    const { world, cluster, context } = fixtureOf();
    installOldPrograms(cluster, true);
    for (const node of cluster.nodes) node.boot();
    expect(await world.run(30_000, () => cluster.allReady())).toBe(true);
    const old = cluster.nodes.find((node) => node.featureLevelMax !== 0)!;
    const chosen = cluster.nodes.find((node) => node !== old)!;
    vi.spyOn(context.random, 'chance').mockReturnValue(true);
    vi.spyOn(context, 'pickNode').mockReturnValue(chosen);
    const stopThen = vi.spyOn(context, 'stopThen').mockReturnValue();
    expect(upgradeFaults(context, false)[0]!.inject()).toBe(true);

    if (level === SUPPORTED_LEVEL) {
      old.kill();
      old.featureLevelMax = 0;
      old.boot();
    }
    expect(await world.run(world.now + 30_000, () => chosen.node!.booted!.core.level === level)).toBe(true);
    for (const node of cluster.nodes) node.kill();
    const [, afterStop] = stopThen.mock.lastCall!;
    afterStop();
    expect(chosen.featureLevelMax).toBe(featureLevelMax);
  });
});
