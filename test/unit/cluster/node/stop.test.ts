import { describe, expect, it, vi } from 'vitest';
import type { SessionPort, WorkerSession } from '../../../../src/cluster/node/index.js';
import type { GearmeshError } from '../../../../src/cluster/state/errors.js';
import { DEFAULT_SETTINGS, type JobSpec } from '../../../../src/cluster/state/types.js';
import { Recorder } from '../../../checker/index.js';
import { SimCluster, type SimNode } from '../../../simulator/cluster.js';
import { Workload } from '../../../simulator/workload/index.js';
import { World } from '../../../simulator/world.js';

const DRAIN_MS = 20_000;
/** Maximum duration of a stop without pending work. */
const SOON_MS = 6_000;

/** Goal: an orderly stop waits for pending calls and running jobs, and for nothing else. In virtual time. */
describe('nodes that are stopped', () => {
  async function formed(seed: number, options = { nodes: 3, drainMs: DRAIN_MS }): Promise<SimCluster> {
    const cluster = new SimCluster(new World(seed), options);
    for (const node of cluster.nodes) void node.start();
    expect(await cluster.world.run(30_000, () => cluster.allReady())).toBe(true);
    return cluster;
  }

  /** Returns the result of a promise while virtual time passes. */
  async function result<T>(cluster: SimCluster, work: Promise<T>): Promise<T> {
    let over = false;
    const done = (): void => {
      over = true;
    };
    work.then(done, done);
    expect(await cluster.world.run(cluster.world.now + 60_000, () => over)).toBe(true);
    return work;
  }

  function spec(node: SimNode): JobSpec {
    return {
      id: node.node!.newJobId(),
      function: 'fn',
      payload: new Uint8Array(0),
      payloadBlob: null,
      contentType: '',
      metadata: [],
      priority: 1,
      runAtWall: 0,
      delayMs: 0,
      uniqueKey: '',
      retry: null,
      runTimeoutMs: 0,
      startDeadlineWall: 0,
      retentionMs: -1,
      traceparent: '',
      foreground: false,
      seed: 1,
    };
  }

  /** A worker that ignores requests to move to another node. */
  async function stubborn(
    cluster: SimCluster,
    at: SimNode,
  ): Promise<{ session: WorkerSession; tokens: number[] }> {
    const tokens: number[] = [];
    const port: SessionPort = {
      assigned: (jobs) => tokens.push(...jobs.map((job) => job.token)),
      leasesLost: () => {},
      cancelRequested: () => {},
      redirect: () => {},
      drain: () => {},
      closed: () => {},
    };
    const functions = [{ name: 'fn', concurrency: 0, runTimeoutMs: 0 }];
    const opening = at.node!.openSession(
      { namespace: 'default', name: 'w', functions, resumable: true, credit: 1 },
      port,
    );
    return { session: await result(cluster, opening), tokens };
  }

  async function busy(
    cluster: SimCluster,
    at: SimNode,
  ): Promise<{ session: WorkerSession; tokens: number[] }> {
    const worker = await stubborn(cluster, at);
    await result(cluster, at.node!.submit('default', [spec(at)], { allOrNothing: false }));
    expect(await cluster.world.run(cluster.world.now + 1_000, () => worker.tokens.length === 1)).toBe(true);
    worker.session.ack(worker.tokens);
    return worker;
  }

  it('apply no further entry while they wait for the end of a snapshot', async () => {
    const cluster = await formed(1, { nodes: 1, drainMs: 0 });
    const { world } = cluster;
    const node = cluster.nodes[0]!;
    await world.run(world.now + 1_000, () => false);
    const apply = vi.spyOn(node.node!.booted!.core, 'apply');
    const job = spec(node);
    const endSlowness = node.syncTime.slow([300, 300]);
    const submitted = node.node!.submit('default', [job], { allOrNothing: false }).catch((error) => error);
    void node.node!.engine!.snapshots.take();
    await world.run(world.now + 100, () => false);

    await result(cluster, node.stop());
    expect(await submitted).toMatchObject({ outcome: 'UNKNOWN' });
    expect(apply.mock.results).toEqual([]);

    // The entry is in the log, so the next start applies it.
    endSlowness();
    void node.start();
    expect(await world.run(world.now + 30_000, () => cluster.allReady())).toBe(true);
    const found = node.node!.getJob('default', job.id, { consistency: 'linearizable', minRevision: 0 });
    expect(await result(cluster, found)).toMatchObject({ state: 'queued' });
  });

  it('end soon, even if the whole cluster is stopped at about the same time', async () => {
    const slow: string[] = [];
    for (let seed = 1; seed <= 30; seed++) {
      const cluster = await formed(seed);
      const { world } = cluster;
      if (seed % 2 === 0) {
        const recorder = new Recorder({ ...DEFAULT_SETTINGS, skewMs: 1_000 });
        new Workload(cluster, recorder, { clients: 2, workers: 2 }).start();
        await world.run(world.now + 500, () => false);
      }
      // The nodes are stopped at the same time, or at random times within this period.
      const spreadMs = world.random.pick([0, 5, 50, 500, 2_000]);
      const durations: number[] = [];
      for (const node of cluster.nodes) {
        world.after(world.random.between(0, spreadMs), () => {
          void node.stop().then((ms) => durations.push(ms));
        });
      }
      await world.run(world.now + 60_000, () => durations.length === 3);
      const longest = durations.length === 3 ? Math.max(...durations) : Number.POSITIVE_INFINITY;
      if (longest > SOON_MS) slow.push(`seed ${seed}, spread ${spreadMs} ms: ${longest.toFixed(0)} ms`);
      expect(cluster.nodes.map((node) => node.fatal)).toEqual([null, null, null]);
    }
    expect(slow).toEqual([]);
  });

  it('return the correct outcome of open calls when there is no quorum left', async () => {
    const cluster = await formed(1);
    const { world, nodes } = cluster;
    const last = cluster.leader!;
    for (const node of nodes) if (node !== last) node.kill();
    let outcome: GearmeshError | null = null;
    last.node!.submit('default', [spec(last)], { allOrNothing: false }).catch((error: GearmeshError) => {
      outcome = error;
    });
    // The leader has the entry in its log, so it may still be committed.
    await world.run(world.now + 100, () => false);
    expect(await result(cluster, last.stop())).toBeLessThan(SOON_MS);
    expect(outcome).toMatchObject({ outcome: 'UNKNOWN' });
  });

  it('wait for a worker that holds a job', async () => {
    const cluster = await formed(2);
    const { world } = cluster;
    const [node] = cluster.nodes;
    const { session, tokens } = await busy(cluster, node!);
    const stopping = node!.stop();
    await world.run(world.now + DRAIN_MS / 2, () => false);
    const settled = session.settle(
      [
        {
          kind: 'complete',
          jobId: '',
          token: tokens[0]!,
          result: Buffer.from('done'),
          resultBlob: null,
          resultContentType: '',
          dataCount: 0,
        },
      ],
      0,
    );
    expect((await result(cluster, settled))[0]!.error).toBeNull();
    expect(await result(cluster, stopping)).toBeLessThan(DRAIN_MS / 2 + 1_000);
  });

  /** Opens sessions whose workers record their first redirect, and never leave. */
  async function crowd(cluster: SimCluster, at: SimNode, count: number, resumable = true) {
    const asked: { ms: number; endpoints: readonly string[]; isFit: boolean }[] = [];
    const opening = Array.from({ length: count }, () => {
      let isAsked = false;
      const ask = (endpoints: readonly string[]): void => {
        if (!isAsked) asked.push({ ms: cluster.world.now, endpoints, isFit: at.node!.isFit });
        isAsked = true;
      };
      const port = {
        assigned() {},
        leasesLost() {},
        cancelRequested() {},
        closed() {},
        redirect: ask,
        drain: () => ask([]),
      };
      const functions = [{ name: 'other', concurrency: 0, runTimeoutMs: 0 }];
      return at.node!.openSession({ namespace: 'default', name: 'w', functions, resumable, credit: 1 }, port);
    });
    await result(cluster, Promise.all(opening));
    return asked;
  }

  /** Stops a node as the server does. Returns the duration. */
  async function stopServer({ world }: SimCluster, node: SimNode): Promise<number> {
    const began = world.now;
    await node.node!.thinOut();
    await node.stop();
    return world.now - began;
  }

  it.each([
    [50, 0],
    [150, 2_000],
    [1_250, 12_000],
  ])('spread the redirects of %i workers over %i ms and both other nodes', async (count, spreadMs) => {
    const cluster = await formed(2);
    const node = cluster.nodes.find((one) => one !== cluster.leader)!;
    const asked = await crowd(cluster, node, count);
    const bound = await crowd(cluster, node, 1, false);
    const began = cluster.world.now;
    await result(cluster, stopServer(cluster, node));
    expect(asked).toHaveLength(count);
    // A worker is redirected at the start of its share of the time, which is at most 20 ms.
    expect(asked.at(-1)!.ms - began).toBeGreaterThan(spreadMs - 21);
    expect(asked.at(-1)!.ms - began).toBeLessThan(spreadMs + 100);
    expect(bound[0]!.ms - began).toBeLessThan(100);
    const spread = asked.slice(0, -50);
    expect(spread.filter(({ isFit }) => !isFit)).toEqual([]);
    // No second has more than 105 of them.
    expect(spread.filter(({ ms }, i) => ms - (spread[i - 105]?.ms ?? -Infinity) < 1_000)).toEqual([]);
    const likeFirst = spread.filter(({ endpoints }) => endpoints.join() === spread[0]!.endpoints.join());
    expect(likeFirst).toHaveLength(spread.length / 2);
  });

  it('hand the leadership over while they spread their redirects', async () => {
    const cluster = await formed(2);
    const leader = cluster.leader!;
    await crowd(cluster, leader, 500);
    void leader.node!.thinOut();
    await cluster.world.run(cluster.world.now + 1_000, () => false);
    expect([null, leader]).not.toContain(cluster.leader);
  });

  it('count the time of the redirects as drain time', async () => {
    const cluster = await formed(2);
    const [node] = cluster.nodes;
    await crowd(cluster, node!, 500);
    await busy(cluster, node!);
    expect(await result(cluster, stopServer(cluster, node!))).toBeLessThan(DRAIN_MS + 1_000);
  });

  it('spread no redirects if the whole cluster is stopped', async () => {
    const cluster = await formed(2);
    for (const node of cluster.nodes) await crowd(cluster, node, 600);
    const durations = await result(
      cluster,
      Promise.all(cluster.nodes.map((node) => stopServer(cluster, node))),
    );
    expect(Math.max(...durations)).toBeLessThan(SOON_MS);
  });

  it('do not wait for a worker without a job', async () => {
    const cluster = await formed(2);
    const [node] = cluster.nodes;
    await stubborn(cluster, node!);
    expect(await result(cluster, node!.stop())).toBeLessThan(SOON_MS);
  });

  it.each([3, 4, 5])('transfer the leadership to a node that keeps running (seed %i)', async (seed) => {
    const cluster = await formed(seed);
    const { world } = cluster;
    const leader = cluster.leader!;
    const [draining, staying] = cluster.nodes.filter((node) => node !== leader);
    await busy(cluster, draining!);
    void draining!.stop();
    await world.run(world.now + 300, () => false);
    expect(await result(cluster, leader.stop())).toBeLessThan(1_000);
    await world.run(world.now + 1_000, () => cluster.leader !== null);
    expect(cluster.leader).toBe(staying);
  });

  it('stop waiting for the transfer of leadership if its target has crashed', async () => {
    const cluster = await formed(6);
    const { world, network } = cluster;
    const leader = cluster.leader!;
    const others = cluster.nodes.filter((node) => node !== leader);
    // The leader's messages are lost, so no other node takes over.
    for (const other of others) network.cut(leader.name, other.name);
    const stopping = leader.stop();
    await world.run(world.now + 30, () => false);
    for (const other of others) other.kill();
    expect(await result(cluster, stopping)).toBeLessThan(1_500);
  });
});
