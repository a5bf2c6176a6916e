import { describe, expect, it } from 'vitest';
import type { SimNode } from '../simulator/cluster.js';
import { CONDITION_NAMES, type ConditionName, sicken } from '../simulator/faults/sick.js';
import { jobSpec } from '../simulator/job-spec.js';
import { ProgressProbe } from '../simulator/progress-probe.js';
import { checkProgress } from '../simulator/sick-minority.js';
import { everyNth } from '../support/tier.js';
import { SimFixture } from '../unit/cluster/node/sim-fixture.js';
import { MembersFixture } from './members-fixture.js';
import { RuleFixture } from './rules/fixture.js';

/** A cluster with a client and a worker, which begin at the leader. */
async function loaded(options: Parameters<typeof SimFixture.started>[1] = {}) {
  const fixture = await SimFixture.started(7, options);
  const { cluster, leader } = fixture;
  const probe = new ProgressProbe(cluster, leader);
  await fixture.pass(400);
  fixture.lines.length = 0;
  const logged = (event: string) => fixture.lines.filter((line) => line.includes(` ${event} `));
  return { fixture, cluster, leader, probe, logged };
}

async function withNodeAs(role: 'leader' | 'follower' | 'learner') {
  if (role !== 'learner') {
    const fixture = await SimFixture.started(5);
    return { fixture, node: fixture[role] };
  }
  const fixture = await MembersFixture.started(5);
  const node = fixture.waiting(1)[0]!;
  await fixture.change('add', [node]);
  await fixture.pass(2_000);
  await fixture.expectMembers('n1 n2 n3 n4?');
  return { fixture, node };
}

const POLL = {
  namespace: 'default',
  worker: 'w',
  functions: [{ name: 'f', concurrency: 0, runTimeoutMs: 0 }],
  maxJobs: 1,
  bytesMax: 0,
  durationMs: 60_000,
  waitMs: 60_000,
};

const rejects = (node: SimNode) => node.node!.engine!.sickness.rejectsCalls;
const submit = ({ node }: SimNode, id = node!.newJobId()) =>
  node!.submit('default', [jobSpec({ id })], { allOrNothing: false });

describe.each(['leader', 'follower', 'learner'] as const)(
  'a healthy majority makes progress while the %s has',
  (role) => {
    // The probe alone reads nothing, and causes no snapshots or spilled jobs. Simulated runs do.
    const names = CONDITION_NAMES.filter((name) => !/reads|snapshots|spilled/.test(name));
    it.each(role === 'leader' ? everyNth(names, 2) : everyNth(names, 3, role === 'follower' ? 0 : 1))(
      '%s',
      async (name) => {
        const { fixture, node } = await withNodeAs(role);
        expect(await checkProgress(fixture.cluster, { sick: new Map([[node, name]]) })).toEqual([]);
        const others = fixture.lines
          .filter((line) => line.includes(' node.sick '))
          .map((line) => line.split(' ')[1]);
        // Random loss can hit one link first. For a moment, the follower at its other end then has to suspect itself.
        if (name === 'packet loss' && role === 'leader')
          expect(fixture.cluster.nodes.filter((one) => one !== node && rejects(one))).toHaveLength(0);
        else expect(new Set(others).size).toBeLessThanOrEqual(1);
      },
    );
  },
);

describe('a sick node', () => {
  it('reports true outcomes, names the cause, and returns by itself', async () => {
    const fixture = await SimFixture.started(3);
    const { cluster, leader: sick } = fixture;
    const api = sick.node!;
    const end = sicken(cluster, sick, 'hung syncs');
    const [sent, rejected] = [api.newJobId(), api.newJobId()];
    await expect(fixture.settled(submit(sick, sent))).rejects.toMatchObject({ outcome: 'UNKNOWN' });
    await fixture.pass(13_500);
    const cause = 'a sync has been pending for 14 s';
    const error = { code: 'NO_LEADER', outcome: 'NOT_APPLIED', message: expect.stringContaining(cause) };
    await expect(submit(sick, rejected)).rejects.toMatchObject(error);
    await expect(api.cluster({ consistency: 'linearizable', minRevision: 0 })).rejects.toMatchObject(error);
    for (const { node } of cluster.nodes) {
      const { members } = await node!.cluster({ consistency: 'eventual', minRevision: 0 });
      expect(members.filter((one) => one.sickness)).toMatchObject([
        { name: sick.name, sickness: cause, condition: 'stalled' },
      ]);
    }
    await expect(fixture.settled(fixture.leader.node!.transferLeadership(sick.name, {}))).rejects.toThrow(
      cause,
    );

    end();
    await fixture.until(() => !rejects(sick), 2_000);
    await fixture.submit(sick);
    expect(api.sickness).toBe('recovering from a slow disk');
    await fixture.until(() => api.isFit, 6_000);
    expect([sent, rejected].map((id) => fixture.core(sick).findJob('default', id) !== null)).toEqual([
      true,
      false,
    ]);
  });

  it.each([
    ['before', ''],
    ['after', ''],
    ['after', 'own id'],
  ])(
    'costs no attempt of the job of a poll that began %s the stall, with the id "%s"',
    async (when, requestId) => {
      const fixture = await SimFixture.started(3);
      const { cluster, leader, follower } = fixture;
      const poll = ({ node }: SimNode) => node!.leaseJobs({ ...POLL, requestId }, {});
      if (when === 'after') sicken(cluster, follower, 'hung syncs');
      const lost = poll(follower).catch((error) => error);
      await fixture.pass(50);
      if (when === 'before') sicken(cluster, follower, 'hung syncs');
      const id = await fixture.submit(leader);
      const { token } = fixture.core(leader).findJob('default', id)!;
      expect(await fixture.settled(lost, 1_000)).toMatchObject({ outcome: 'UNKNOWN' });
      await fixture.pass(50);
      const [lease] = await fixture.settled(poll(leader), 100);
      expect(lease).toMatchObject({ attempt: 1, token: requestId === '' ? token + 1 : token, job: { id } });
    },
  );

  it('is found soon after a long hang of the other disks', async () => {
    const { fixture, cluster, leader } = await loaded();
    const ends = cluster.nodes.map((node) => sicken(cluster, node, 'hung syncs'));
    await fixture.pass(30_000);
    for (const end of ends) end();
    sicken(cluster, leader, 'slow syncs');
    await fixture.pass(1_800);
    expect(cluster.nodes.map(rejects)).toEqual(cluster.nodes.map((node) => node === leader));
  });

  it('does not take a session back with a request that its worker has given up', async () => {
    const fixture = await RuleFixture.started(3);
    const { leader, follower } = fixture;
    const { session } = await fixture.startWorker(leader, 0);
    await fixture.until(() => fixture.agree());
    follower.pause();
    const request = { session: session.id, secret: session.secret, heldTokens: [] };
    const late = follower.attached((node) => node.attachSession(request, {} as never));
    const moved = await fixture.startWorker(leader, 1, { attach: { session, heldTokens: [] } });
    const id = await fixture.submit(leader);
    follower.resume();
    await expect(fixture.settled(late)).rejects.toMatchObject({ code: 'NO_LEADER' });
    expect([fixture.stateOf(leader, id), moved.messages]).toEqual(['running', []]);
  });

  it('stays unready between relapses, and costs one change of the leader', async () => {
    const { fixture, cluster, leader, logged } = await loaded();
    sicken(cluster, leader, 'syncs that hang every few seconds');
    await fixture.pass(20_000);
    expect(logged('node.well')).toEqual([]);
    expect(logged('leader.changed')).toHaveLength(cluster.nodes.length);
  });

  it('stays sick while its disk is slow and the cluster is idle', async () => {
    const { fixture, cluster, leader, probe } = await loaded();
    sicken(cluster, leader, 'slow syncs');
    await fixture.until(() => rejects(leader));
    probe.stop();
    await fixture.pass(20_000);
    expect(leader.node!.sickness).toMatch(/^the disk is slow: a sync took (250|300) ms$/);
  });

  it('starts no election', async () => {
    const { fixture, cluster, leader } = await loaded();
    sicken(cluster, leader, 'slow syncs');
    await fixture.pass(3_000);
    const { consensus } = leader.node!.booted!;
    consensus.campaign();
    expect(consensus.status().role).toBe('follower');
  });

  it('serves again when the cluster needs it', async () => {
    const { fixture, cluster, leader } = await loaded();
    sicken(cluster, leader, 'slow syncs');
    await fixture.pass(3_000);
    expect(rejects(leader)).toBe(true);
    fixture.leader.kill();
    await fixture.until(() => leader.node!.isFit, 5_000);
    await fixture.submit(leader);
  });

  it('that recovers does not keep the next sick leader in office', async () => {
    const { fixture, cluster, leader } = await loaded();
    const end = sicken(cluster, leader, 'hung syncs');
    await fixture.pass(2_000);
    end();
    await fixture.until(() => !rejects(leader));
    const next = fixture.leader;
    sicken(cluster, next, 'hung syncs');
    await fixture.until(() => rejects(next) && leader.node!.isFit, 2_000);
    await fixture.submit(leader, {}, 1_000);
  });
});

it('a starved leader hands over although a follower is recovering from starvation', async () => {
  const { fixture, cluster, leader } = await loaded();
  const follower = cluster.nodes.find((node) => node !== leader)!;
  const end = sicken(cluster, follower, 'a starved process');
  await fixture.until(() => rejects(follower));
  end();
  await fixture.until(() => !rejects(follower));
  sicken(cluster, leader, 'a starved process');
  await fixture.until(() => rejects(leader), 2_000);
  expect(leader.node!.engine!.sickness.kind).toBe('cpu');
});

it('a node whose round trips have become long for good serves again, although its process pauses at times', async () => {
  const fixture = await SimFixture.started(3);
  const { cluster, follower } = fixture;
  cluster.network.distantMs.set(follower.name, 80);
  await fixture.until(() => rejects(follower), 30_000);
  for (let pauses = 0; pauses < 20; pauses++) {
    await fixture.pass(5_000);
    follower.pause();
    await fixture.pass(250);
    follower.resume();
  }
  expect(follower.node!.sickness).toBe('');
});

it.each([2_000, 20_000])(
  'a node whose round trips become long %i ms after it connected rejects calls for about 30 s',
  async (ms) => {
    const fixture = await SimFixture.started(3);
    const { cluster, follower } = fixture;
    await fixture.pass(ms);
    cluster.network.distantMs.set(follower.name, 80);
    await fixture.until(() => rejects(follower), 5_000);
    await fixture.until(() => !rejects(follower), 33_000);
  },
);

describe('no node is sick', () => {
  const common: ConditionName[] = [
    'hung syncs',
    'slow syncs',
    'syncs that hang every few seconds',
    'a starved process',
  ];
  it.each(common.flatMap((name) => [[3, name] as const, [1, name] as const]))(
    'if all %i have %s',
    async (nodes, name) => {
      const { fixture, cluster, logged } = await loaded({ nodes });
      const ends = cluster.nodes.map((node) => sicken(cluster, node, name));
      await fixture.pass(8_000);
      for (const end of ends) end();
      await fixture.pass(1_000);
      expect([...logged('node.sick'), ...logged('leader.changed')]).toEqual([]);
    },
  );

  it('if a common disk hangs, and only one node uses it', async () => {
    const fixture = await SimFixture.started(7);
    await fixture.submit(fixture.leader);
    await fixture.pass(3_000);
    for (const node of fixture.cluster.nodes) sicken(fixture.cluster, node, 'hung syncs');
    void fixture.leader.node!.engine!.snapshots.take();
    await fixture.pass(5_000);
    expect(fixture.leader.node!.engine!.status.diskPendingMs).toBeGreaterThan(4_000);
    expect(fixture.lines.filter((line) => line.includes('node.sick'))).toEqual([]);
  });

  it('if the leader is late because it is busy', async () => {
    const { fixture, cluster, leader, logged } = await loaded();
    sicken(cluster, leader, 'a starved process');
    for (let i = 0; i < 200; i++) {
      leader.clock!.busyMs += 40;
      await fixture.pass(40);
    }
    expect([...logged('node.sick'), ...logged('leader.changed')]).toEqual([]);
  });

  it('if starvation has followed the load to it', async () => {
    const { fixture, cluster, leader, logged } = await loaded();
    const end = sicken(cluster, leader, 'a starved process');
    await fixture.until(() => cluster.leader !== null && cluster.leader !== leader);
    end();
    sicken(cluster, fixture.leader, 'a starved process');
    await fixture.pass(20_000);
    expect(logged('node.sick')).toHaveLength(1);
    expect(cluster.nodes.every(({ node }) => node!.isFit)).toBe(true);
  });

  it('with node-sick-ms 0', async () => {
    const { fixture, cluster, leader, logged } = await loaded({ timings: { sickMs: 0 } });
    sicken(cluster, leader, 'hung syncs');
    await fixture.pass(5_000);
    expect(logged('node.sick')).toEqual([]);
  });
});

it.each([
  [{}, true],
  [{ sickMs: 0 }, false],
  [{ sickMs: 2_000 }, false],
  [{ electionTimeoutMs: 1_500 }, false],
])('with the timings %o, clients get reports of fitness: %s', async (timings, expected) => {
  const { leader } = await SimFixture.started(3, { nodes: 1, timings });
  expect(leader.node!.reportsFitness).toBe(expected);
});

it('an upload of unknown size ends although its links broke after the last byte', async () => {
  const fixture = await SimFixture.started(3);
  const { cluster, follower } = fixture;
  const writer = await fixture.settled(follower.node!.createBlob(-1, {}));
  const end = sicken(cluster, follower, 'no links');
  const stored = writer.write(Buffer.from('payload')).then(() => writer.finish());
  await fixture.pass(100);
  end();
  expect(await fixture.settled(stored, 500)).toMatchObject({ size: 7 });
});
