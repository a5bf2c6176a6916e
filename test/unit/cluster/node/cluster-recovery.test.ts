import { describe, expect, it } from 'vitest';
import type { Recovery } from '../../../../src/cluster/node/index.js';
import type { SimNode } from '../../../simulator/cluster.js';
import type { MemoryDisk } from '../../../simulator/memory-disk.js';
import { timingOf } from '../../../support/timings.js';
import { actorOf, grantOf } from '../state/access-fixture.js';
import { BlobFixture, content } from './blob-fixture.js';
import { jobSpec } from './parts.js';
import { SimFixture } from './sim-fixture.js';

/**
 * Size of a block of the log, bytes. The first block has the header of the segment, and each write batch begins in a new block.
 */
const BLOCK = 4096;

const logOf = (disk: MemoryDisk): string => disk.paths().find((path) => path.startsWith('/data/wal/'))!;

/** Offset of the end of the last write batch in the log. */
function endOf(disk: MemoryDisk): number {
  const bytes = disk.contentOf(logOf(disk));
  let end = bytes.length;
  while (bytes.subarray(end - BLOCK, end).every((byte) => byte === 0)) end -= BLOCK;
  return end;
}

/** Path and content of every file that was set aside. */
function asideOf(disk: MemoryDisk): string[] {
  const paths = disk.paths().filter((path) => path.startsWith('/data/damaged-'));
  return paths.map((path) => `${path} ${disk.contentOf(path).toString('latin1')}`);
}

/** Kills all nodes after their states are equal and synced. */
async function killAll(fixture: SimFixture): Promise<void> {
  await fixture.until(() => fixture.agree());
  await fixture.until(() => fixture.cluster.nodes.every((node) => !node.disk.hasUnsynced));
  for (const node of fixture.cluster.nodes) node.kill();
}

async function startDamaged(fixture: SimFixture): Promise<void> {
  for (const node of fixture.cluster.nodes) void node.start();
  await fixture.until(() => fixture.cluster.nodes.every((node) => node.node?.phase === 'forming'));
}

function recover(fixture: SimFixture, asked: SimNode, name: string, confirm: boolean): Promise<Recovery> {
  return fixture.settled(asked.node!.recoverNode(name, confirm, {}), 60_000);
}

/** Submits jobs with their numbers as payloads. Returns their ids. */
async function submitMany(fixture: SimFixture, from: number, count: number): Promise<string[]> {
  const node = fixture.leader.node!;
  const specs = Array.from({ length: count }, (_, i) =>
    jobSpec({ id: node.newJobId(), payload: Buffer.from(`job number ${from + i}.`) }),
  );
  const answers = await fixture.settled(node.submit('default', specs, { allOrNothing: false }), 20_000);
  return answers.map(({ jobId }) => jobId);
}

/** Replaces the other two nodes, lets a worker get all waiting jobs, and returns their payloads in that order. */
async function workAll(fixture: SimFixture, only: SimNode): Promise<string[]> {
  for (const other of fixture.others(only)) {
    await fixture.settled(
      only.node!.changeMembers({ kind: 'replace', names: [other.name] }, {}, () => {}),
      60_000,
    );
  }
  await fixture.until(() => fixture.agree());
  expect(fixture.voters()).toHaveLength(3);
  const { waiting } = fixture.core(only).counts();
  const { got } = await fixture.worker(fixture.others(only)[0], 10_000);
  await fixture.until(() => got.length === waiting);
  return got.map(({ job }) => Buffer.from(job.payload).toString());
}

const payloads = (from: number, count: number): string[] =>
  Array.from({ length: count }, (_, i) => `job number ${from + i}.`);

/**
 * Goal: after a majority of the disks was lost or damaged, a cluster can continue from the data of one node, but only on command.
 * Whole nodes in virtual time; `test/fault/recover.test.ts` tests processes.
 */
describe('a cluster in which the data of every node is damaged', () => {
  it('reports that a shortened log has lost entries, although it cannot count them', async () => {
    const fixture = await SimFixture.started(31);
    for (let i = 0; i < 20; i++) await submitMany(fixture, i, 1);
    await killAll(fixture);
    for (const { disk } of fixture.cluster.nodes)
      await fixture.settled(
        disk.open(logOf(disk), { create: false }).then((file) => file.truncate(15 * BLOCK)),
      );
    await startDamaged(fixture);
    const shown = await recover(fixture, fixture.cluster.nodes[0]!, 'n1', false);
    expect(shown.jobs).toBeLessThan(20);
    expect(shown.losses).toEqual([expect.stringContaining('an unknown number of later log entries')]);
  });

  it('reports that the log is gone, and that withdrawn tokens would be valid again', async () => {
    const fixture = await SimFixture.started(30, { nodes: 1 });
    const only = fixture.leader;
    await fixture.settled(
      only.node!.change('createToken', { name: 'ci', lifetimeMs: 0 }, { actor: actorOf('admin') }),
    );
    await fixture.settled(only.node!.engine!.snapshots.take());
    await killAll(fixture);
    for (const path of only.disk.paths()) if (path.startsWith('/data/wal/')) only.disk.lose(path);
    await startDamaged(fixture);
    expect((await recover(fixture, only, 'n1', false)).losses).toEqual([
      'all later log entries would be lost: the log is gone',
      'tokens and grants that were revoked after the last log entry would be valid again',
    ]);
  });

  it.each([
    ['keep', 1],
    ['drop', 0],
  ] as const)('revives no revoked token without a choice, and obeys "%s"', async (tokens, left) => {
    const fixture = await SimFixture.started(30);
    const { leader } = fixture;
    const behind = fixture.follower;
    const call = { actor: actorOf('admin') };
    await fixture.settled(leader.node!.change('createToken', { name: 'ci', lifetimeMs: 0 }, call));
    await fixture.pass(1_000);
    behind.kill();
    await fixture.settled(leader.node!.change('revokeToken', { name: 'ci' }, call));
    for (const node of fixture.others(behind)) node.kill();
    void behind.start();
    await fixture.pass(6_000);
    await expect(recover(fixture, behind, behind.name, true)).rejects.toThrow(/valid again.*--drop-tokens/);
    await fixture.settled(behind.node!.recoverNode(behind.name, true, { tokens }), 60_000);
    expect(fixture.core(behind).access.tokens.all()).toHaveLength(left);
  });

  it('reports the schedules of a damaged page', async () => {
    const fixture = await SimFixture.started(30, { nodes: 1 });
    const only = fixture.leader;
    const api = only.node!;
    const job = jobSpec({ id: api.newJobId() });
    const schedules = [{ name: 'nightly report', timing: timingOf('@daily'), paused: false, job }];
    const set = { namespace: 'default', set: 'shop', schedules, requestId: api.newJobId(), dryRun: false };
    await fixture.settled(api.change('applySchedules', set, {}));
    await fixture.settled(api.engine!.snapshots.take());
    await killAll(fixture);
    const pack = only.disk
      .paths()
      .find((path) => path.includes('/pack-') && only.disk.contentOf(path).includes('nightly'))!;
    only.disk.flipBit(pack, only.disk.contentOf(pack).indexOf('nightly'));
    await startDamaged(fixture);
    const { losses } = await recover(fixture, only, 'n1', false);
    expect(losses.join()).toMatch(/up to \d+ schedules? would be lost with damaged pages/);
  });

  it('continues from the log of one node up to the damage, and can add the others again', async () => {
    const fixture = await SimFixture.started(31);
    for (let i = 0; i < 20; i++) await submitMany(fixture, i, 1);
    await killAll(fixture);
    for (const { disk } of fixture.cluster.nodes) disk.flipBit(logOf(disk), 15 * BLOCK + 60);
    await startDamaged(fixture);
    await fixture.pass(10_000);
    // No node starts a recovery by itself, but a log line names the command for it.
    expect(fixture.cluster.nodes.map((node) => node.node!.phase)).toEqual(['forming', 'forming', 'forming']);
    const [n1, n2] = fixture.cluster.nodes as [SimNode, SimNode];
    const shown = await recover(fixture, n2, 'n1', false);
    expect(shown).toMatchObject({ node: 'n1', clusterId: '', revision: 0, lostJobsMax: 0 });
    expect(shown.jobs + shown.lostEntries).toBeGreaterThanOrEqual(20);
    expect(shown.jobs).toBeGreaterThan(0);
    expect(shown.jobs).toBeLessThan(20);
    const advice = `gearmesh cluster recover n1 would bring back ${shown.summary}; ${shown.losses.join('; ')}`;
    expect(fixture.lines.some((line) => line.includes(advice))).toBe(true);
    expect(shown.losses).toEqual([`at least ${shown.lostEntries} later log entries would be lost`]);

    const aside = asideOf(n1.disk);
    const done = await recover(fixture, n2, 'n1', true);
    expect(done).toMatchObject({ jobs: shown.jobs, clusterId: n1.node!.clusterId });
    expect(asideOf(n1.disk)).toEqual(aside);
    expect(await workAll(fixture, n1)).toEqual(payloads(0, shown.jobs));
  });

  it.each([
    { damaged: 'job number 0.', tokens: 1, enforced: false, loss: 'up to 256 jobs' },
    { damaged: 'token.create', tokens: 1, enforced: false, loss: 'up to 256 audit records' },
    { damaged: 'token:ci\u0002', tokens: 0, enforced: true, loss: 'all API tokens and grants would be lost' },
  ])('keeps $tokens tokens and grants if it reports "$loss"', async ({ damaged, tokens, enforced, loss }) => {
    const fixture = await SimFixture.started(30, { nodes: 1 });
    const only = fixture.leader;
    const call = { actor: actorOf('admin') };
    await submitMany(fixture, 0, 1);
    await fixture.settled(only.node!.change('createToken', { name: 'ci', lifetimeMs: 0 }, call));
    await fixture.settled(only.node!.change('grant', grantOf('token:ci', 'worker'), call));
    await fixture.settled(only.node!.engine!.snapshots.take());
    await killAll(fixture);
    const { disk } = only;
    const pack = disk
      .paths()
      .find((path) => path.includes('/pack-') && disk.contentOf(path).includes(damaged))!;
    disk.flipBit(pack, disk.contentOf(pack).indexOf(damaged));
    await startDamaged(fixture);
    const { losses } = await fixture.settled(only.node!.recoverNode('n1', true, call), 60_000);
    expect(losses.join()).toContain(loss);
    const { access } = fixture.core(only);
    expect([access.tokens.all().length, access.grants.size, access.enforced]).toEqual([
      tokens,
      tokens,
      enforced,
    ]);
    expect(fixture.lines.join()).toContain('"action":"cluster.recover","target":"node=n1"');
  });

  it('continues without a damaged page of jobs, and keeps each job of the other pages exactly once', async () => {
    const fixture = await SimFixture.started(32);
    await submitMany(fixture, 0, 700);
    await fixture.until(() => fixture.agree());
    for (const { node } of fixture.cluster.nodes) await fixture.settled(node!.engine!.snapshots.take());
    await submitMany(fixture, 700, 50);
    await killAll(fixture);
    for (const { disk } of fixture.cluster.nodes) {
      const packs = disk.paths().filter((path) => path.includes('/snapshots/pack-'));
      const pack = packs.find((path) => disk.contentOf(path).includes('job number 300.'))!;
      disk.flipBit(pack, disk.contentOf(pack).indexOf('job number 300.'));
    }
    await startDamaged(fixture);
    const [n1] = fixture.cluster.nodes as [SimNode];
    const shown = await recover(fixture, n1, 'n1', true);
    expect(shown).toMatchObject({ jobs: 750 - 256, lostJobsMax: 256, lostEntries: 0 });
    expect(shown.losses[0]).toBe('up to 256 jobs would be lost with damaged pages of the snapshot');
    const got = await workAll(fixture, n1);
    // The lost page had the seqs 256 to 511. Seqs count from 1 and payloads from 0, so the payloads 255 to 510 are missing.
    expect(got).toEqual([...payloads(0, 255), ...payloads(511, 239)]);
  });

  it('rule: recovery - old leases are rejected, and reads with an old revision are answered', async () => {
    const fixture = await SimFixture.started(33);
    const { got } = await fixture.worker(fixture.leader, 5);
    await submitMany(fixture, 0, 10);
    await fixture.until(() => got.length === 5);
    const revision = fixture.core(fixture.leader).appliedIndex;
    await killAll(fixture);
    for (const { disk } of fixture.cluster.nodes) {
      disk.flipBit(logOf(disk), endOf(disk) - 3 * BLOCK + 60);
    }
    await startDamaged(fixture);
    const [n1] = fixture.cluster.nodes as [SimNode];
    const { jobs, lostEntries } = await recover(fixture, n1, 'n1', true);
    expect(lostEntries).toBeGreaterThan(0);
    expect(fixture.core(n1).counts()).toMatchObject({ jobs, waiting: jobs, running: 0 });
    const read = { consistency: 'linearizable', minRevision: revision + 1_000 } as const;
    await fixture.settled(n1.node!.readSettings(read), 1_000);
    const fresh = await fixture.worker(n1, 10);
    await fixture.until(() => fresh.got.length === jobs);
    const newest = Math.max(...got.map(({ token }) => token));
    for (const { token, attempt } of fresh.got) {
      expect(token).toBeGreaterThan(newest);
      expect(attempt).toBe(1);
    }
    for (const { token, job } of got) {
      const outcome = { kind: 'release', seq: 0, token, reason: '' } as const;
      const answer = await fixture.settled(n1.node!.settle('default', job.id, outcome, {}), 5_000);
      expect(answer.error?.code).toBe('LEASE_LOST');
    }
  });
});

describe('a node without a majority', () => {
  it('continues alone with all its jobs after a recovery, and can add nodes with empty disks', async () => {
    const fixture = await SimFixture.started(34);
    await submitMany(fixture, 0, 30);
    await fixture.until(() => fixture.agree());
    const [n1, n2, n3] = fixture.cluster.nodes as [SimNode, SimNode, SimNode];
    for (const node of [n2, n3]) {
      node.kill();
      node.wipe();
    }
    void n2.start();
    await fixture.until(() => n2.node?.phase === 'forming');
    const { clusterId } = n1.node!;
    const shown = await recover(fixture, n2, 'n1', false);
    expect(shown).toMatchObject({ jobs: 30, lostEntries: 0 });
    expect(shown.losses).toEqual([
      'n3 cannot be reached: any data there would be discarded, so start nodes with data first',
    ]);
    expect(n1.node!.phase).toBe('ready');
    // The request goes through another node, whose connection closes when the disk id changes.
    const done = await recover(fixture, n2, 'n1', true);
    expect(done.clusterId).not.toBe(clusterId);
    expect(done.clusterId).toBe(n1.node!.clusterId);
    void n3.start();
    await fixture.until(() => n3.node?.phase === 'forming');
    expect(await workAll(fixture, n1)).toEqual(payloads(0, 30));
  });
});

it('a recovery has an unknown outcome if the new cluster does not start in 10 minutes', async () => {
  const fixture = await SimFixture.started(34);
  const [n1, ...gone] = fixture.cluster.nodes as [SimNode, ...SimNode[]];
  for (const node of gone) node.kill();
  await fixture.pass(3_000);
  n1.stalls.add(() => (n1.node!.engine === null ? new Promise(() => {}) : null));
  await expect(fixture.settled(n1.node!.recoverNode('n1', true, {}), 700_000)).rejects.toMatchObject({
    outcome: 'UNKNOWN',
    message: expect.stringContaining('n1 has not started the new cluster in time'),
  });
});

describe('a payload outside the log that the recovered node lacks', () => {
  it('is reported, and restored from a node that still has it', async () => {
    const fixture = await BlobFixture.started(39);
    const id = await fixture.submitBlob(fixture.leader, content(1_000_000));
    await fixture.until(() => fixture.cluster.nodes.every((node) => fixture.statistics(node).held === 1));
    for (let i = 0; i < 5; i++) await submitMany(fixture, i, 1);
    await killAll(fixture);
    const [n1] = fixture.cluster.nodes as [SimNode];
    n1.disk.lose(fixture.files(n1)[0]!);
    for (const { disk } of fixture.cluster.nodes) disk.flipBit(logOf(disk), endOf(disk) - 2 * BLOCK + 60);
    await startDamaged(fixture);
    const { losses } = await recover(fixture, n1, 'n1', true);
    expect(losses).toContain(
      '1 payload or result outside the log would be missing until another node has it',
    );
    for (const other of fixture.others(n1)) {
      await fixture.settled(
        n1.node!.changeMembers({ kind: 'replace', names: [other.name] }, {}, () => {}),
        60_000,
      );
    }
    const ref = fixture.job(n1, id).payloadBlob!;
    await fixture.until(() => fixture.statistics(n1).held === 1, 60_000);
    expect(await fixture.read(n1, ref)).toHaveLength(1_000_000);
  });
});

describe('a recovery is refused', () => {
  async function refusal(work: Promise<unknown>): Promise<string> {
    return work.then(
      () => 'accepted',
      (error: { code: string; message: string }) => `${error.code} ${error.message}`,
    );
  }

  it('rule: recovery - while the cluster works, or can elect a leader', async () => {
    const fixture = await SimFixture.started(35);
    const { leader, follower } = fixture;
    expect(await refusal(recover(fixture, leader, follower.name, true))).toBe(
      `WRONG_STATE ${follower.name} belongs to a working cluster with the leader ${leader.name}: no recovery is needed`,
    );
    expect(await refusal(recover(fixture, leader, 'n9', true))).toBe(
      'NOT_FOUND node n9 not found; nodes are n1, n2, n3',
    );
    leader.kill();
    await fixture.until(() => follower.node!.engine!.leaderName === '');
    expect(await refusal(recover(fixture, follower, follower.name, true))).toMatch(
      /^WRONG_STATE n\d and n\d can elect a leader: no recovery is needed$/,
    );
    await fixture.until(() => fixture.cluster.leader !== null);
    expect(fixture.cluster.leader!.node!.clusterId).toBe(follower.node!.clusterId);
  });

  it('while another connected node also has data, even without a majority', async () => {
    const fixture = await SimFixture.started(40, { nodes: 5 });
    await submitMany(fixture, 0, 3);
    await fixture.until(() => fixture.agree());
    const [n1, n2, ...gone] = fixture.cluster.nodes as [SimNode, SimNode, ...SimNode[]];
    for (const node of gone) node.kill();
    await fixture.until(() => n1.node!.engine!.leaderName === '');
    expect((await recover(fixture, n2, 'n1', false)).losses).toEqual([
      'the data of n2 would be discarded: compare it with "gearmesh cluster recover n2"',
      'n3 and n4 and n5 cannot be reached: any data there would be discarded, so start nodes with data first',
    ]);
    expect(await refusal(recover(fixture, n2, 'n1', true))).toBe(
      'WRONG_STATE n2 can be reached and still has data of this cluster: compare it with "gearmesh cluster recover ' +
        'NODE", then stop n2 and run the same command again',
    );
    expect(n1.node!.phase).toBe('ready');
    n2.kill();
    await fixture.pass(1_000);
    expect(await recover(fixture, n1, 'n1', true)).toMatchObject({
      jobs: 3,
      others: ['n2', 'n3', 'n4', 'n5'],
    });
  });

  it('for a damaged node while another node has intact data', async () => {
    const fixture = await SimFixture.started(36);
    await submitMany(fixture, 0, 20);
    const [n1, n2, n3] = fixture.cluster.nodes as [SimNode, SimNode, SimNode];
    await killAll(fixture);
    for (const { disk } of [n1, n2]) disk.flipBit(logOf(disk), 3 * BLOCK + 60);
    for (const node of [n1, n2, n3]) void node.start();
    await fixture.until(() => n1.node?.phase === 'forming' && n2.node?.phase === 'forming');
    expect(await refusal(recover(fixture, n2, 'n1', true))).toBe(
      `WRONG_STATE n3 belongs to the cluster ${n3.node!.clusterId} and has its data: bring n1 back with ` +
        '"gearmesh cluster replace n1", or, if n3 has no leader, use "gearmesh cluster recover n3"',
    );
    expect((await recover(fixture, n2, 'n3', false)).jobs).toBe(20);
    // The damaged node still shows its data, for the comparison.
    expect((await recover(fixture, n2, 'n1', false)).losses.join()).toContain('n3 belongs to the cluster');
  });

  it('while another recovery of the node is running', async () => {
    const fixture = await SimFixture.started(34);
    const [n1, ...gone] = fixture.cluster.nodes as [SimNode, ...SimNode[]];
    for (const node of gone) node.kill();
    await fixture.pass(3_000);
    const both = [1, 2].map(() => refusal(n1.node!.recoverNode('n1', true, {})));
    expect(await fixture.settled(Promise.all(both), 60_000)).toEqual([
      'accepted',
      'WRONG_STATE a recovery of n1 is already running',
    ]);
  });

  it('if another node returns while the data is being read', async () => {
    const fixture = await SimFixture.started(34, { nodes: 5 });
    await submitMany(fixture, 0, 3);
    const [n1, n2] = fixture.cluster.nodes as [SimNode, SimNode];
    const { clusterId } = n1.node!;
    await killAll(fixture);
    void n1.start();
    await fixture.until(() => Boolean(n1.node?.engine));
    let isReading = false;
    let resume = (): void => {};
    const returned = new Promise<void>((resolve) => {
      resume = resolve;
    });
    n1.stalls.add(({ kind, path }) => {
      if (kind !== 'read' || !path.includes('/snapshots/')) return null;
      isReading = true;
      return returned;
    });
    const recovered = refusal(n1.node!.recoverNode('n1', true, {}));
    await fixture.until(() => isReading);
    void n2.start();
    await fixture.until(() => n1.node!.engine!.board.current('n2') !== null);
    resume();
    expect(await fixture.settled(recovered)).toBe(
      'WRONG_STATE other nodes are connected again: run the same command again',
    );
    expect([n1.node!.clusterId, asideOf(n1.disk)]).toEqual([clusterId, []]);
  });

  it('while the node is still loading its state', async () => {
    const fixture = await SimFixture.started(34, { nodes: 1 });
    const only = fixture.leader;
    await killAll(fixture);
    only.stalls.add(({ path }) => (path.includes('/snapshots/') ? fixture.world.sleep(60_000) : null));
    void only.start();
    await fixture.until(() => only.node?.phase === 'catching-up');
    expect(await refusal(recover(fixture, only, 'n1', true))).toBe(
      'WRONG_STATE n1 is starting or stopping: try again in a moment',
    );
  });

  it('if its caller gives up while the node cannot be reached', async () => {
    const fixture = await SimFixture.started(34);
    const { leader, follower } = fixture;
    follower.kill();
    await fixture.pass(500);
    const call = new AbortController();
    const recovered = leader.node!.recoverNode(follower.name, true, { signal: call.signal });
    call.abort();
    await expect(fixture.settled(recovered, 500)).rejects.toMatchObject({
      code: 'CANCELLED',
      outcome: 'NOT_APPLIED',
    });
  });

  it('if no data was set aside, or if none of it is usable', async () => {
    const fixture = new SimFixture(37);
    const [n1, n2] = fixture.cluster.nodes as [SimNode, SimNode];
    void n1.start();
    await fixture.until(() => n1.node?.phase === 'forming');
    expect(await refusal(recover(fixture, n1, 'n1', false))).toBe(
      'WRONG_STATE n1 has nothing to recover: its disk is empty, and no damaged data was set aside',
    );
    expect(await refusal(recover(fixture, n1, 'n2', false))).toBe(
      'WRONG_STATE n2 cannot be reached from n1: start it, or name its own address with --endpoint',
    );
    for (const node of fixture.others(n1)) void node.start();
    await fixture.until(() => fixture.cluster.allReady());
    await killAll(fixture);
    for (const { disk } of fixture.cluster.nodes) {
      for (const path of disk.paths().filter((path) => path.includes('/snapshots/manifest-')))
        disk.lose(path);
    }
    await startDamaged(fixture);
    expect(await refusal(recover(fixture, n2, 'n1', true))).toBe(
      'WRONG_STATE the data of n1 cannot be used: it has no readable snapshot. Another node may have better ' +
        'data: gearmesh cluster recover NODE',
    );
  });
});
