import { describe, expect, it } from 'vitest';
import type { SubmitResult } from '../../../../src/cluster/node/index.js';
import type { GearmeshError } from '../../../../src/cluster/state/errors.js';
import { SimCluster, type SimClusterOptions, type SimNode } from '../../../simulator/cluster.js';
import { World } from '../../../simulator/world.js';
import { jobSpec, settled } from './parts.js';

const isLog = (path: string): boolean => path.includes('/wal/');

async function formed(lines: string[], options: Partial<SimClusterOptions> = {}): Promise<SimCluster> {
  const cluster = new SimCluster(new World(21, (line) => lines.push(line)), { nodes: 3, ...options });
  for (const node of cluster.nodes) void node.start();
  expect(await cluster.world.run(30_000, () => cluster.allReady())).toBe(true);
  return cluster;
}

function pass(cluster: SimCluster, ms: number): Promise<boolean> {
  return cluster.world.run(cluster.world.now + ms, () => false);
}

function submit(node: SimNode, id = node.node!.newJobId()): Promise<SubmitResult> {
  return node
    .attached((living) => living.submit('default', [jobSpec({ id })], { allOrNothing: false }))
    .then(([result]) => result!);
}

/** Goal: after a failed sync the content of the disk is unknown, so the node stops without acknowledging the unsynced entries. */
describe('a failed sync of the log', () => {
  it.each(['follower', 'leader'])('at the %s stops the node at once and is not repeated', async (role) => {
    const cluster = await formed([]);
    const leader = cluster.leader!;
    const hit = role === 'leader' ? leader : cluster.nodes.find((node) => node !== leader)!;
    const others = cluster.nodes.filter((node) => node !== hit);
    const engine = hit.node!.engine!;
    let failed = 0;
    hit.disk.failSync((path) => {
      if (isLog(path)) failed += 1;
      return isLog(path);
    });
    // The node must not acknowledge the submission.
    await expect(settled(cluster.world, submit(hit))).rejects.toThrow('connection lost');
    expect(hit.fatal?.message).toContain('EIO');
    expect(hit.up).toBe(false);
    expect(engine.acceptsBatches).toBe(false);
    await pass(cluster, 2_000);
    expect(failed).toBe(1);

    // The other two nodes continue, and their data is kept.
    expect(others).toContain(cluster.leader);
    const ids: string[] = [];
    for (const node of others) {
      const result = await settled(cluster.world, submit(node));
      expect(result.error).toBeNull();
      ids.push(result.jobId);
    }
    for (const node of others) expect(node.fatal).toBeNull();

    // With a working disk the node returns and has all entries.
    hit.disk.failSync(null);
    void hit.start();
    expect(await cluster.world.run(cluster.world.now + 10_000, () => cluster.allReady())).toBe(true);
    for (const id of ids) expect(hit.node!.booted!.core.findJob('default', id)).not.toBeNull();
  });

  it('at both followers delays the acknowledgement of a submission until they have restarted', async () => {
    const cluster = await formed([]);
    const leader = cluster.leader!;
    const followers = cluster.nodes.filter((node) => node !== leader);
    for (const node of followers) node.disk.failSync(isLog);
    const id = leader.node!.newJobId();
    let answered = false;
    const call = submit(leader, id).finally(() => {
      answered = true;
    });
    await pass(cluster, 200);
    expect(followers.map((node) => node.fatal?.message.includes('EIO'))).toEqual([true, true]);
    expect(answered).toBe(false);

    for (const node of followers) {
      node.disk.failSync(null);
      void node.start();
    }
    expect((await settled(cluster.world, call)).error).toBeNull();
    for (const node of cluster.nodes) {
      const known = (): boolean => (node.node?.booted?.core.seqOf('default', id) ?? 0) > 0;
      expect(await cluster.world.run(cluster.world.now + 5_000, known)).toBe(true);
    }
  });
});

/**
 * Goal: new jobs are rejected before full disks cost the cluster its majority. A node with a nearly full disk leads only if no
 * other node has free space.
 */
describe('a disk that is nearly full', () => {
  const RESERVE_BYTES = 1024 * 1024;
  const LEFT_BYTES = 512 * 1024;
  const LIMIT = { limit: 'disk-reserve-bytes', value: String(RESERVE_BYTES) };

  async function refusal(cluster: SimCluster, node: SimNode): Promise<GearmeshError> {
    return settled(
      cluster.world,
      submit(node).then(
        () => Promise.reject(new Error('it was accepted')),
        (error: GearmeshError) => error,
      ),
    );
  }

  it('at the leader moves the leadership to a node with free space, and all nodes continue to accept jobs', async () => {
    const lines: string[] = [];
    const cluster = await formed(lines, { diskReserveBytes: RESERVE_BYTES });
    const { world } = cluster;
    const full = cluster.leader!;
    const { term } = full.node!.engine!.cluster.standing;
    const { jobId } = await settled(world, submit(full));
    full.disk.fullAfter(LEFT_BYTES);
    expect(await world.run(world.now + 2_500, () => cluster.leader !== full && cluster.leader !== null)).toBe(
      true,
    );
    // The leadership was transferred, without an election timeout.
    expect(lines.some((line) => line.includes(`${full.name} disk.low`))).toBe(true);
    expect(cluster.leader!.node!.engine!.cluster.standing.term).toBe(term + 1);
    const next = cluster.leader!;

    // The node with the nearly full disk also accepts jobs: its disk gets every job anyway, wherever it is submitted.
    for (const node of cluster.nodes) expect((await settled(world, submit(node))).error).toBeNull();
    expect(cluster.nodes.map((node) => node.node!.diskSpace === 'elsewhere')).toEqual(
      cluster.nodes.map((node) => node === full),
    );
    // The node rejects the upload of a large payload, which it would write to its own disk first.
    const upload = full.node!.createBlob(1_000_000, {});
    await expect(settled(world, upload)).rejects.toMatchObject({ code: 'LIMIT_REACHED', metadata: LIMIT });
    const cancelled = full.node!.change(
      'cancelJob',
      { namespace: 'default', id: jobId, reason: '', graceMs: 0 },
      {},
    );
    await settled(world, cancelled);
    // The node stays a follower.
    await pass(cluster, 5_000);
    expect(cluster.leader).toBe(next);
    for (const node of cluster.nodes) expect(node.fatal).toBeNull();

    full.disk.fullAfter(Number.POSITIVE_INFINITY);
    await world.run(world.now + 2_000, () => full.node!.diskSpace === 'here');
    expect((await settled(world, submit(full))).error).toBeNull();
  });

  it('at a majority of the nodes stops submissions everywhere, while workers continue', async () => {
    const cluster = await formed([], { diskReserveBytes: RESERVE_BYTES });
    const { world } = cluster;
    const leader = cluster.leader!;
    const { jobId } = await settled(world, submit(leader));
    for (const node of cluster.nodes) if (node !== leader) node.disk.fullAfter(LEFT_BYTES);
    await pass(cluster, 3_000);
    expect(cluster.nodes.map((node) => node.node!.diskSpace)).toEqual(['nowhere', 'nowhere', 'nowhere']);
    for (const node of cluster.nodes) {
      const refused = await refusal(cluster, node);
      expect(refused).toMatchObject({ code: 'LIMIT_REACHED', outcome: 'NOT_APPLIED', metadata: LIMIT });
      expect(refused.retryAfterMs).toBeGreaterThan(0);
    }
    const [functions, common] = [
      [{ name: 'f', concurrency: 0, runTimeoutMs: 0 }],
      { waitMs: 0, requestId: '' },
    ];
    const request = {
      namespace: 'default',
      worker: 'w',
      functions,
      maxJobs: 1,
      bytesMax: 1,
      durationMs: 60_000,
    };
    const [leased] = await settled(world, leader.node!.leaseJobs({ ...request, ...common }, {}));
    expect(leased!.job.id).toBe(jobId);
    const outcome = { kind: 'release', seq: 0, token: leased!.token, reason: '' } as const;
    expect((await settled(world, leader.node!.settle('default', jobId, outcome, {}))).error).toBeNull();
  });

  it('at all nodes stops submissions and does not move the leadership, until other nodes have free space', async () => {
    const cluster = await formed([], { diskReserveBytes: RESERVE_BYTES });
    const { world } = cluster;
    for (const node of cluster.nodes) node.disk.fullAfter(LEFT_BYTES);
    await pass(cluster, 3_000);
    const leader = cluster.leader!;
    const { term } = leader.node!.engine!.cluster.standing;
    await pass(cluster, 5_000);
    // The leader knows that the other disks are nearly full too, so it keeps the leadership.
    expect(leader.node!.engine!.cluster.standing).toMatchObject({ role: 'leader', term });
    for (const node of cluster.nodes) {
      expect(await refusal(cluster, node)).toMatchObject({ code: 'LIMIT_REACHED', metadata: LIMIT });
    }
    for (const node of cluster.nodes) if (node !== leader) node.disk.fullAfter(Number.POSITIVE_INFINITY);
    expect(
      await world.run(world.now + 3_000, () => cluster.leader !== leader && cluster.leader !== null),
    ).toBe(true);
    const other = cluster.nodes.find((node) => node !== leader)!;
    expect((await settled(world, submit(other))).error).toBeNull();
  });
});
