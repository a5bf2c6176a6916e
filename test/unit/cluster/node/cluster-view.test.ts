import { describe, expect, it } from 'vitest';
import type { ClusterMember } from '../../../../src/cluster/node/index.js';
import { SimFixture } from './sim-fixture.js';

/** Goal: `gearmesh cluster status` shows the current condition of a node that is unreachable or has an empty disk. */
describe('the view of the cluster', () => {
  async function member(fixture: SimFixture, name: string): Promise<ClusterMember> {
    const read = { consistency: 'linearizable', minRevision: 0 } as const;
    const { members } = await fixture.settled(fixture.leader.node!.cluster(read));
    return members.find((one) => one.name === name)!;
  }

  it('shows a node whose disk was wiped as empty, until it is replaced', async () => {
    const fixture = await SimFixture.started(3);
    const { name } = fixture.follower;
    const node = fixture.follower;
    await fixture.pass(1_000);
    expect(await member(fixture, name)).toMatchObject({
      condition: 'serving',
      role: 'follower',
      reachable: true,
    });
    node.kill();
    node.wipe();
    void node.start();
    await fixture.until(() => node.node?.phase === 'forming');
    await fixture.pass(1_000);
    const empty = { condition: 'empty', role: 'unknown', appliedIndex: 0, commitIndex: 0, supports: 0 };
    expect(await member(fixture, name)).toMatchObject(empty);
    await fixture.settled(
      fixture.leader.node!.changeMembers({ kind: 'replace', names: [name] }, {}, () => {}),
      30_000,
    );
    await fixture.until(() => fixture.cluster.allReady());
    await fixture.pass(1_000);
    expect(await member(fixture, name)).toMatchObject({ condition: 'serving', role: 'follower' });
  });

  it('shows a disconnected node as unreachable', async () => {
    const fixture = await SimFixture.started(4);
    const { name } = fixture.follower;
    fixture.follower.kill();
    await fixture.pass(1_000);
    expect(await member(fixture, name)).toMatchObject({
      condition: 'unreachable',
      role: 'unknown',
      reachable: false,
    });
  });
});
