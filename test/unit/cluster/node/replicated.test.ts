import { describe, expect, it } from 'vitest';
import type { ReadOptions } from '../../../../src/cluster/node/index.js';
import { encodeEntry } from '../../../../src/cluster/state/index.js';
import { SimFixture } from './sim-fixture.js';

/** Goal: all replicas compute the same state, regardless of the settings with which each node was started. */
describe('a replica', () => {
  it('rule: replicated inputs - the settings of a node are used when the cluster forms, and do not replace those of the cluster afterwards', async () => {
    const fixture = await SimFixture.started(3, { settings: { maxAttempts: 7 } });
    const { follower } = fixture;
    for (const node of fixture.cluster.nodes) expect(fixture.core(node).settings.maxAttempts).toBe(7);
    await fixture.settled(fixture.leader.node!.change('changeSettings', { sessionGraceMs: 4_321 }, {}));
    follower.kill();
    follower.settings = { maxAttempts: 2, sessionGraceMs: 99 };
    void follower.start();
    await fixture.until(() => fixture.cluster.allReady());
    await fixture.until(() => fixture.agree());
    expect(fixture.core(follower).settings).toMatchObject({ maxAttempts: 7, sessionGraceMs: 4_321 });
  });

  it('returns 0 jobs for a purge of an unused function', async () => {
    const fixture = await SimFixture.started(3);
    const purged = await fixture.settled(
      fixture.follower.node!.change(
        'purgeQueue',
        { namespace: 'default', fn: 'nobody', states: ['queued'] },
        {},
      ),
    );
    expect(purged.value).toBe(0);
    expect(purged.revision).toBeGreaterThan(0);
  });

  it('at a follower shows a change to a linearizable read, and to a read with the revision of the change', async () => {
    const fixture = await SimFixture.started(3);
    const { leader, follower } = fixture;
    for (let i = 1; i <= 20; i++) {
      const { revision } = await fixture.settled(leader.node!.change('changeSettings', { jobsMax: i }, {}));
      const read = {
        consistency: i % 2 === 0 ? 'linearizable' : 'eventual',
        minRevision: i % 2 === 0 ? 0 : revision,
      };
      const settings = await fixture.settled(follower.node!.readSettings(read as ReadOptions));
      expect(settings.jobsMax).toBe(i);
    }
  });

  it('rule: replicated inputs - a node stops at an unknown command and does not skip it', async () => {
    const fixture = await SimFixture.started(3);
    const { leader } = fixture;
    const cores = fixture.cluster.nodes.map((node) => fixture.core(node));
    const { elapsedUs, wall } = fixture.core(leader);
    leader.node!.booted!.consensus.propose([encodeEntry(elapsedUs, wall, [Buffer.from([99, 2])])]);
    const unknown = leader.node!.booted!.consensus.status().lastIndex;
    leader.node!.engine!.scheduleTurn();
    await fixture.until(() => leader.fatal !== null);
    expect(leader.fatal?.message).toContain('not known to this version');
    await fixture.pass(5_000);
    for (const core of cores) expect(core.appliedIndex).toBeLessThanOrEqual(unknown);
    // The command is in the log, so a restart stops at it again.
    for (const node of fixture.cluster.nodes) {
      node.fatal = null;
      if (!node.up) void node.start();
    }
    await fixture.until(() => fixture.cluster.nodes.some((node) => node.fatal !== null));
    for (const node of fixture.cluster.nodes) {
      if (node.up) expect(fixture.core(node).appliedIndex).toBeLessThan(unknown);
    }
  });
});
