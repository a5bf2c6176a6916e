import { describe, expect, it } from 'vitest';
import type { SimClusterOptions, SimNode } from '../../../simulator/cluster.js';
import { replaceUntilDone } from '../../../simulator/faults/replace-until-done.js';
import { SimFixture } from './sim-fixture.js';

const logged = (f: SimFixture, node: SimNode, event: string): boolean =>
  f.lines.some((line) => line.includes(`${node.name} ${event} `));

async function submitFive(f: SimFixture): Promise<void> {
  await f.until(() => f.cluster.leader?.node?.phase === 'ready');
  for (let i = 0; i < 5; i++) await f.submit(f.leader);
}

async function expectReplaced(f: SimFixture, node: SimNode, jobs: number): Promise<void> {
  await f.settled(replaceUntilDone(f.cluster, node), 60_000);
  await f.until(() => f.agree());
  expect([f.core(node).counts().jobs, node.fatal]).toEqual([jobs, null]);
}

/**
 * Copies the disk of `restored`. Five jobs are then accepted without `lagging`. After an outage, these two start first, with the copy.
 * `isSeen`: `lagging` sees `restored` go beyond the copy before it stops.
 */
async function afterOutage(isSeen: boolean, laggingLeads: boolean, options: Partial<SimClusterOptions> = {}) {
  const f = await SimFixture.started(5, options);
  await f.pass(3_000);
  const [first, restored] = f.others(f.leader);
  const [intact, lagging] = laggingLeads ? [first, f.leader] : [f.leader, first];
  const copy = restored.disk.copy();
  if (isSeen) {
    await f.submit(intact);
    await f.pass(11_000);
  }
  lagging.kill();
  await submitFive(f);
  for (const node of [intact, restored]) node.kill();
  restored.disk = copy;
  for (const node of [restored, lagging]) node.boot();
  await f.pass(5_000);
  return { f, intact, lagging, restored };
}

it('rule: old disk - it gets no vote from a node that saw it go further, and no job is lost', async () => {
  const { f, intact, lagging, restored } = await afterOutage(true, false);
  expect(f.cluster.leader).toBe(null);
  expect([logged(f, restored, 'disk.rolled_back'), logged(f, lagging, 'member.rolled_back')]).toEqual([
    true,
    true,
  ]);
  intact.boot();
  await expectReplaced(f, restored, 6);
});

it('a leader finds a disk that lacks what it has just acknowledged', async () => {
  const f = await SimFixture.started(6);
  await f.pass(3_000);
  const { follower } = f;
  const copy = follower.disk.copy();
  await submitFive(f);
  await f.until(() => f.agree());
  follower.kill();
  follower.disk = copy;
  follower.boot();
  await f.until(() => logged(f, follower, 'disk.rolled_back'));
  await expectReplaced(f, follower, 5);
});

describe.each([
  ['a later term', false],
  ['the same term', true],
])('if no reachable node knows of the rollback, and a leader is elected in %s', (_, laggingLeads) => {
  it('the intact node reports the conflict, keeps its data, and can recover the cluster', async () => {
    const { f, intact, lagging, restored } = await afterOutage(false, laggingLeads, { keepLogBytes: 0 });
    // The others go on for so long that they would replace the data of the intact node by a snapshot.
    for (let i = 0; i < 20; i++) await f.submit(f.leader, { function: 'later' });
    for (const node of [lagging, restored]) await f.settled(node.node!.engine!.snapshots.take());
    for (const node of [lagging, restored]) await f.settled(node.stop());
    for (const node of [lagging, restored]) node.boot();
    await f.until(() => f.cluster.leader !== null);
    intact.boot();
    await f.pass(10_000);
    expect([intact, lagging].map((node) => logged(f, node, 'cluster.logs_conflict'))).toEqual([true, true]);
    expect(intact.node!.phase).toBe('catching-up');
    await f.submit(f.leader);

    for (const node of [lagging, restored]) node.kill();
    await f.pass(5_000);
    await f.settled(intact.node!.recoverNode(intact.name, true, {}), 60_000);
    await f.until(() => intact.node?.phase === 'ready');
    expect(f.core(intact).counts().jobs).toBe(5);
  });
});

it('copies of all disks from one stop form a cluster', async () => {
  const f = await SimFixture.started(7);
  const { nodes } = f.cluster;
  await submitFive(f);
  for (const node of nodes) await f.settled(node.stop());
  const copies = nodes.map(({ disk }) => disk.copy());
  for (const node of nodes) node.boot();
  await submitFive(f);
  for (const [i, node] of nodes.entries()) {
    node.kill();
    node.disk = copies[i]!;
  }
  for (const node of nodes) node.boot();
  await f.until(() => f.cluster.allReady() && f.agree());
  expect(f.core(f.leader).counts().jobs).toBe(5);
});
