import { describe, expect, it } from 'vitest';
import type { JobQuery } from '../../../../src/cluster/state/interface.js';
import { SUPPORTED_LEVEL } from '../../../../src/cluster/state/levels.js';
import { AT_MOST_ONCE, ENDLESS_RETRY, type Relations } from '../../../../src/cluster/state/types.js';
import type { SimNode } from '../../../simulator/cluster.js';
import { timingOf } from '../../../support/timings.js';
import { jobSpec } from './parts.js';
import { SimFixture } from './sim-fixture.js';

const SETTLE_MS = 5_000;
const FIRST_LEVEL = 1;

/** Goal: when nodes are upgraded one after the other, the level rises only after all of them support the next one. */
describe('the feature level of a cluster', () => {
  const levels = (fixture: SimFixture): (number | undefined)[] =>
    fixture.cluster.nodes.map((node) => node.node?.booted?.core.level);

  /** Three nodes. Those that are not in `newer` support only the first level. */
  async function started(seed: number, newer: readonly string[] = []): Promise<SimFixture> {
    const fixture = new SimFixture(seed, { upgradeSettleMs: SETTLE_MS });
    for (const node of fixture.cluster.nodes)
      node.featureLevelMax = newer.includes(node.name) ? 0 : FIRST_LEVEL;
    for (const node of fixture.cluster.nodes) void node.start();
    await fixture.until(() => fixture.cluster.allReady(), 30_000);
    return fixture;
  }

  /** Restarts a node as a version that supports levels up to `featureLevelMax`; 0: the newest version. */
  async function restart(fixture: SimFixture, node: SimNode, featureLevelMax = 0): Promise<void> {
    await fixture.settled(node.stop(), 30_000);
    node.featureLevelMax = featureLevelMax;
    void node.start();
    await fixture.until(() => fixture.cluster.allReady(), 30_000);
  }

  it('begins with the highest level that all founders support', async () => {
    expect(levels(await started(1, ['n1', 'n2', 'n3']))).toEqual(Array(3).fill(SUPPORTED_LEVEL));
    expect(levels(await started(2, ['n1', 'n2']))).toEqual([1, 1, 1]);
    expect(levels(await started(3, ['n2', 'n3']))).toEqual([1, 1, 1]);
  });

  it('is raised by the leader once every member has supported the next level for `upgradeSettleMs`', async () => {
    const fixture = await started(4);
    for (const name of ['n1', 'n2'])
      await restart(fixture, fixture.cluster.nodes.find((node) => node.name === name)!);
    await fixture.pass(2 * SETTLE_MS);
    expect(levels(fixture)).toEqual([1, 1, 1]);
    const view = fixture.leader.node!.engine!.duties.levels.view();
    expect(view).toMatchObject({
      level: 1,
      next: SUPPORTED_LEVEL,
      inMs: null,
      waitsFor: ['n3 (supports level 1)'],
    });
    await restart(fixture, fixture.cluster.nodes[2]!);
    const since = fixture.world.now;
    await fixture.pass(1_500);
    const { inMs } = fixture.follower.node!.engine!.duties.levels.view();
    expect(inMs).toBeGreaterThan(0);
    expect(inMs).toBeLessThan(SETTLE_MS);
    await fixture.until(() => levels(fixture).every((level) => level === SUPPORTED_LEVEL));
    expect(fixture.world.now - since).toBeGreaterThan(SETTLE_MS * 0.8);
    await fixture.until(() => fixture.agree());
    expect(fixture.cluster.diverged).toEqual([]);
  });

  it('rule: feature levels - the level waits for members that are down', async () => {
    const fixture = await started(5);
    for (const node of fixture.cluster.nodes.slice(0, 2)) await restart(fixture, node);
    const last = fixture.cluster.nodes[2]!;
    last.kill();
    await fixture.pass(3 * SETTLE_MS);
    expect(levels(fixture)).toEqual([1, 1, undefined]);
    const asked = fixture.settled(fixture.cluster.nodes[0]!.node!.raiseLevel({}));
    await expect(asked).rejects.toMatchObject({
      code: 'WRONG_STATE',
      message: `the cluster stays at feature level 1: level ${SUPPORTED_LEVEL} is waiting for n3 (not connected)`,
    });
    void last.start();
    await fixture.until(() => fixture.cluster.allReady(), 30_000);
    expect(levels(fixture)).toEqual([1, 1, 1]);
  });

  it('rule: feature levels - a new leader waits the full `upgradeSettleMs` again', async () => {
    const fixture = await started(6);
    for (const node of fixture.cluster.nodes) await restart(fixture, node);
    await fixture.until(() => fixture.leader.node!.engine!.duties.levels.inMs !== null);
    await fixture.pass(SETTLE_MS * 0.7);
    const target = fixture.follower;
    await fixture.settled(fixture.leader.node!.transferLeadership(target.name, {}));
    await fixture.pass(SETTLE_MS * 0.7);
    expect(levels(fixture)).toEqual([1, 1, 1]);
    await fixture.until(() => levels(fixture).every((level) => level === SUPPORTED_LEVEL));
  });

  it('is raised at once on request, through any node', async () => {
    const fixture = await started(7);
    for (const node of fixture.cluster.nodes) await restart(fixture, node);
    await fixture.pass(1_000);
    expect(levels(fixture)).toEqual([1, 1, 1]);
    const answer = await fixture.settled(fixture.follower.node!.raiseLevel({}));
    expect(answer.level).toBe(SUPPORTED_LEVEL);
    await fixture.until(() => levels(fixture).every((level) => level === SUPPORTED_LEVEL));
    expect((await fixture.settled(fixture.follower.node!.raiseLevel({}))).level).toBe(SUPPORTED_LEVEL);
  });

  it('stops a node that cannot store the format of the new level', async () => {
    const fixture = await started(7);
    for (const node of fixture.cluster.nodes) await restart(fixture, node);
    await fixture.pass(1_000);
    const { leader, follower } = fixture;
    follower.stalls.add(({ path }) =>
      path.includes('/identity') ? Promise.reject(new Error('the disk is broken')) : null,
    );
    await fixture.settled(leader.node!.raiseLevel({}));
    await fixture.until(() => !follower.up);
    expect(follower.fatal?.message).toContain('the disk is broken');
  });

  it('has an unknown outcome if the requested raise is not committed in time', async () => {
    const fixture = await started(7);
    for (const node of fixture.cluster.nodes) await restart(fixture, node);
    await fixture.pass(1_000);
    const { leader } = fixture;
    for (const other of fixture.others(leader)) fixture.cluster.network.cut(other.name, leader.name);
    await expect(fixture.settled(leader.node!.raiseLevel({}), 30_000)).rejects.toMatchObject({
      code: 'OUTCOME_UNKNOWN',
      outcome: 'UNKNOWN',
      message: expect.stringContaining(`feature level ${SUPPORTED_LEVEL} was proposed`),
    });
  });

  const retry = { ...ENDLESS_RETRY, maxAttempts: AT_MOST_ONCE, fallbacks: 0 };

  it.each([false, true])(
    'keeps a job of a higher level out of the log (all or nothing: %s)',
    async (allOrNothing) => {
      const fixture = await started(10);
      const api = fixture.leader.node!;
      const specs = [jobSpec({ id: api.newJobId() }), jobSpec({ id: api.newJobId(), retry })];
      const results = await fixture.settled(api.submit('default', specs, { allOrNothing }));
      const refusal = expect.stringContaining('at-most-once needs feature level 6');
      expect(results.map(({ error }) => error?.message)).toEqual([
        allOrNothing ? refusal : undefined,
        refusal,
      ]);
      expect(fixture.core(fixture.leader).counts().jobs).toBe(allOrNothing ? 0 : 1);
    },
  );

  it('rejects a step of a fan-out below its level', async () => {
    const fixture = await started(10);
    const api = fixture.leader.node!;
    const relations = { after: [{ isGroup: false, id: api.newJobId(), on: 'each' }] } as unknown as Relations;
    const [result] = await fixture.settled(
      api.submit('default', [jobSpec({ id: api.newJobId(), relations })], { allOrNothing: false }),
    );
    expect(result!.error?.message).toContain('a fan-out or an undo step needs feature level 6');
  });

  it('rejects a schedule with a job of a higher level', async () => {
    const fixture = await started(10);
    const api = fixture.leader.node!;
    const schedules = [
      { name: 'a', timing: timingOf('@daily'), paused: false, job: jobSpec({ id: api.newJobId(), retry }) },
    ];
    const set = { namespace: 'default', set: 'shop', schedules, requestId: api.newJobId(), dryRun: false };
    await expect(fixture.settled(api.change('applySchedules', set, {}))).rejects.toThrow(
      'at-most-once needs feature level 6',
    );
  });

  it('rejects the outcomes of a higher level, keeps their leases, and applies the others', async () => {
    const fixture = await started(11);
    const { leader } = fixture;
    for (let i = 0; i < 3; i++) await fixture.submit(leader);
    const { session, got } = await fixture.worker(leader, 3);
    await fixture.until(() => got.length === 3);
    const lease = (at: number) => ({ token: got[at]!.token, jobId: got[at]!.job.id });
    const snooze = { ...lease(0), kind: 'snooze', delayMs: 1_000 } as const;
    const release = { ...lease(1), kind: 'release', reason: '' } as const;
    const suspend = { ...lease(2), kind: 'suspend', steps: ['a'] } as const;
    const results = await fixture.settled(session.settle([snooze, release, suspend], 0));
    expect(results.map(({ token, error }) => [token, error?.message])).toEqual([
      [snooze.token, expect.stringContaining('a snooze needs feature level 5')],
      [release.token, undefined],
      [suspend.token, expect.stringContaining('a step needs feature level 6')],
    ]);
    const single = leader.node!.settle('default', snooze.jobId, { ...snooze, seq: 0 }, {});
    await expect(fixture.settled(single)).rejects.toThrow('a snooze needs feature level 5');
    expect(got.slice(0, 3).map(({ token }) => leader.node!.leaseStatus(token) !== null)).toEqual([
      true,
      false,
      true,
    ]);
  });

  it.each([
    [{ key: 'k' }, 'a filter by key or schedule needs feature level 4'],
    [{ groupId: 'g' }, 'a filter by group needs feature level 5'],
  ])('rejects a list of jobs with the filter %j of a higher level', async (filter, message) => {
    const fixture = await started(12);
    const query = { namespace: 'default', pageSize: 10, after: 0, budget: 10, ...filter } as JobQuery;
    const listed = fixture.leader.node!.listJobs(query, { consistency: 'eventual', minRevision: 0 });
    await expect(fixture.settled(listed)).rejects.toThrow(message);
  });

  it('rejects a call that needs a higher level, and names the node that prevents it', async () => {
    const fixture = await started(8, ['n1', 'n2']);
    await fixture.pass(1_000);
    const asked = fixture.settled(
      fixture.cluster.nodes[0]!.node!.change('changeSettings', { attemptsKept: 20 }, {}),
    );
    await expect(asked).rejects.toMatchObject({
      code: 'WRONG_STATE',
      message:
        'the setting attempts_kept needs feature level 2, the cluster uses level 1: ' +
        'waiting for n3 (0.0.0, supports level 1)',
    });
    await restart(fixture, fixture.cluster.nodes[2]!);
    await fixture.pass(1_000);
    await fixture.settled(fixture.leader.node!.raiseLevel({}));
    await fixture.settled(fixture.cluster.nodes[0]!.node!.change('changeSettings', { attemptsKept: 20 }, {}));
    await fixture.until(() =>
      fixture.cluster.nodes.every((node) => node.node!.settings().attemptsKept === 20),
    );
  });

  /** Raises the level while a follower receives nothing. Returns that follower. */
  async function missRaise(fixture: SimFixture): Promise<SimNode> {
    for (const node of fixture.cluster.nodes) await restart(fixture, node);
    await fixture.pass(1_000);
    const { leader, follower } = fixture;
    for (const other of fixture.others(follower)) fixture.cluster.network.cut(other.name, follower.name);
    await fixture.settled(leader.node!.raiseLevel({}));
    expect(fixture.core(follower).level).toBe(FIRST_LEVEL);
    return follower;
  }

  it('gives a retryable error at a restarted node that may have missed a raise', async () => {
    const fixture = await started(21);
    const late = await missRaise(fixture);
    late.kill();
    void late.start();
    await fixture.pass(2_000);
    await expect(fixture.submit(late, { key: 'acme' })).rejects.toMatchObject({
      code: 'NO_LEADER',
      outcome: 'NOT_APPLIED',
      retryable: true,
      message: 'a key needs feature level 4, and this node has not caught up with its cluster',
    });
    fixture.cluster.network.heal();
    await fixture.until(() => fixture.cluster.allReady(), 30_000);
    const id = await fixture.submit(late, { key: 'acme' });
    expect(fixture.core(late).findJob('default', id)?.key).toBe('acme');
  });

  it('accepts limits right after a raise, also at a node that has not applied it yet', async () => {
    const fixture = await started(22);
    const late = await missRaise(fixture);
    const changed = Promise.all([
      late.node!.change(
        'setQueueFlow',
        { namespace: 'default', fn: 'mail', change: { all: { runningMax: 3 } } },
        {},
      ),
      late.node!.change(
        'setKeyLimits',
        { namespace: 'default', fn: 'mail', key: 'acme', change: { weight: 2 } },
        {},
      ),
    ]);
    fixture.cluster.network.heal();
    await fixture.settled(changed);
    expect(fixture.core(late).queue('default', 'mail')?.flow?.all.runningMax).toBe(3);
    expect(fixture.core(late).key('default', 'mail', 'acme').weight).toBe(2);
  });

  it('rule: feature levels - the identity has a newer format before a snapshot of a higher level is on disk', async () => {
    const fixture = await started(9);
    const formats = (): string[] =>
      fixture.cluster.nodes.map(
        ({ disk }) => /"formatVersion":(\d)/.exec(disk.contentOf('/data/identity').toString())![1]!,
      );
    for (const node of fixture.cluster.nodes) await restart(fixture, node);
    expect(formats()).toEqual(['1', '1', '1']);
    await fixture.pass(1_000);
    // The format in the identity file is raised before the snapshot is written. After a crash at any point, an older release
    // therefore cannot mistake that snapshot for damaged data.
    const snapshots = new Set<string>();
    for (const node of fixture.cluster.nodes) {
      const { before } = node.disk;
      node.disk.before = async (operation) => {
        const isNewer = (node.node?.booted?.core.level ?? 1) > 1;
        if (isNewer && operation.path.includes('/snapshots/')) {
          snapshots.add(node.name);
          expect(node.disk.contentOf('/data/identity').toString()).toContain('"formatVersion":9');
        }
        await before?.(operation);
      };
    }
    await fixture.settled(fixture.leader.node!.raiseLevel({}));
    await fixture.until(() => levels(fixture).every((level) => level === SUPPORTED_LEVEL));
    for (const node of fixture.cluster.nodes) await fixture.settled(node.node!.engine!.snapshots.take());
    expect(snapshots.size).toBe(3);
    expect(formats()).toEqual(['9', '9', '9']);
  });
});
