import { afterEach, describe, expect, it } from 'vitest';
import { argsOf, RawGearman } from '../support/gearman.js';
import { Mutations } from '../support/gearman-fuzz.js';
import { INSPECTABLE, type Memory, memoryAfterCollection } from '../support/inspector.js';
import { RealCluster, type RealNode, until, WAIT_MS } from '../support/real-cluster.js';
import { byTier, FRESH_SEED, ONLY_SEED } from '../support/tier.js';

/**
 * Goal: the Gearman port behaves as documented (docs/using/gearman.md) when nodes fail. A stopping node lets its workers finish
 * their jobs before it closes their connections. A killed node loses no job. Without a leader, clients get an error after a while.
 * Invalid input uses no lasting resources.
 */
const MIB = 2 ** 20;
/** Allowed growth of live and resident memory. The process's allocator keeps some memory after a peak. */
const LIVE_SLACK = 16 * MIB;
const RESIDENT_SLACK = 128 * MIB;
const PACKETS = byTier(20_000, 100_000);
/** A small number, because an invalid header ends the connection, and the packets after it are not read. */
const PACKETS_PER_CONNECTION = 5;
const CONCURRENT_CONNECTIONS = 50;
/** Longest wait for jobs, open files and memory to return to their earlier level. */
const RETURN_MS = 30_000;
/** Allowed increase in the number of open files, for new log segments and snapshots. */
const OPEN_FILES_SLACK = 16;
/** Perl workers wait only this long for the answer to GRAB_JOB. */
const GRAB_MS = 500;

describe('the Gearman port', () => {
  let cluster: RealCluster;
  let opened: RawGearman[] = [];

  afterEach(async () => {
    for (const one of opened) one.end();
    opened = [];
    await cluster.remove();
  });

  async function open(name: string): Promise<RawGearman> {
    const raw = await RawGearman.open(cluster.node(name).gearman);
    opened.push(raw);
    return raw;
  }

  it('of a stopping node stays open until the jobs of its workers are finished; other jobs continue at other nodes', async () => {
    cluster = await RealCluster.start();
    const leader = await cluster.leader();
    const [other] = await cluster.followers();
    const client = await open(other!.name);
    const busy = (await open(leader.name)).send('CAN_DO', 'slow');
    const idle = (await open(leader.name)).send('CAN_DO', 'quick');
    await idle.send('GRAB_JOB').expect('NO_JOB');
    idle.send('PRE_SLEEP');
    const handle = await client.submit('SUBMIT_JOB', 'slow', '', 'x');
    expect((await busy.work()).handle).toBe(handle);
    const stopped = leader.end('SIGTERM');
    await idle.closed();
    const next = await client.submit('SUBMIT_JOB', 'quick', '', 'y');
    const elsewhere = (await open(other!.name)).send('CAN_DO', 'quick');
    expect((await elsewhere.work()).handle).toBe(next);
    elsewhere.send('WORK_COMPLETE', next, 'elsewhere');
    expect(await client.expect('WORK_COMPLETE')).toBe(`${next}\0elsewhere`);
    // The stopping node waits until the held job is finished.
    busy.send('WORK_DATA', handle, 'd').send('WORK_COMPLETE', handle, 'finished');
    expect(await client.expect('WORK_DATA')).toBe(`${handle}\0d`);
    expect(await client.expect('WORK_COMPLETE')).toBe(`${handle}\0finished`);
    await busy.closed();
    expect(await stopped).toBe(0);
  });

  it('of a killed node loses no jobs: other workers process them under the same handles', async () => {
    cluster = await RealCluster.start();
    const leader = await cluster.leader();
    const [other] = await cluster.followers();
    const client = await open(other!.name);
    const lost = (await open(leader.name)).send('CAN_DO', 'f');
    const handle = await client.submit('SUBMIT_JOB', 'f', '', 'x');
    expect((await lost.work()).handle).toBe(handle);
    await leader.end('SIGKILL');
    const worker = (await open(other!.name)).send('CAN_DO', 'f');
    expect((await worker.work()).handle).toBe(handle);
    worker.send('WORK_COMPLETE', handle, 'again');
    expect(await client.expect('WORK_COMPLETE')).toBe(`${handle}\0again`);
  });

  it('of a node without a leader answers GRAB_JOB in time, and returns an error for submissions', async () => {
    cluster = await RealCluster.start();
    const [left, ...frozen] = cluster.nodes;
    const worker = (await open(left!.name)).send('CAN_DO', 'f');
    await worker.send('GRAB_JOB').expect('NO_JOB');
    // This worker has no credit yet, so its GRAB_JOB needs a call to the cluster.
    const fresh = await open(left!.name);
    const [first, second, admin] = await Promise.all([1, 2, 3].map(() => open(left!.name)));
    for (const node of frozen) node.signal('SIGSTOP');
    fresh.send('CAN_DO', 'f');
    for (const one of [worker, fresh]) {
      const begun = performance.now();
      await one.send('GRAB_JOB').expect('NO_JOB');
      expect(performance.now() - begun).toBeLessThan(GRAB_MS);
    }
    // A submission that is sent before the node notices that there is no leader has an unknown outcome.
    first!.send('SUBMIT_JOB_BG', 'f', 'u', 'x');
    second!.send('SUBMIT_JOB_BG', 'g', '', 'x');
    expect(await admin!.text('status')).toMatch(/^ERR NO_LEADER /);
    for (const client of [first!, second!])
      expect(await client.expect('ERROR')).toMatch(/^(NO_LEADER|OUTCOME_UNKNOWN)\0/);
    for (const node of frozen) node.signal('SIGCONT');
    await cluster.ready();
    // The node may have closed its port meanwhile.
    await until(WAIT_MS, async () => Boolean(await open(left!.name)));
    const again = await open(left!.name);
    await again.submit('SUBMIT_JOB_BG', 'f', 'u', 'x');
    expect(argsOf(await (await open(left!.name)).send('CAN_DO', 'f').grab(), 3)[2]).toBe('x');
  });

  it('handles tens of thousands of mutated packets without leaking memory or files', {
    tags: 'long',
  }, async () => {
    const seed = ONLY_SEED ?? FRESH_SEED ?? 20_261_125;
    process.stderr.write(`TEST_SEED=${seed}\n`);
    const mutations = new Mutations(seed);
    cluster = await RealCluster.start({ environment: INSPECTABLE });
    const { nodes } = cluster;
    const connection = async (node: RealNode): Promise<void> => {
      const raw = await RawGearman.open(node.gearman);
      raw.socket.on('data', () => {});
      for (let i = 0; i < PACKETS_PER_CONNECTION; i++) raw.bytes(mutations.next());
      raw.socket.end();
      await raw.closed();
      raw.end();
    };
    const round = async (packets: number): Promise<void> => {
      let left = packets / PACKETS_PER_CONNECTION;
      const loop = async (): Promise<void> => {
        while (left-- > 0) await connection(nodes[left % nodes.length]!);
      };
      await Promise.all(Array.from({ length: CONCURRENT_CONNECTIONS }, loop));
      await emptied(cluster);
    };
    const openFiles = nodes.map((node) => node.openFiles());
    const descriptorsBack = (): Promise<void> =>
      until(RETURN_MS, () => nodes.every((node, i) => node.openFiles() <= openFiles[i]! + OPEN_FILES_SLACK));
    await round(byTier(5_000, 10_000));
    await descriptorsBack();
    const baseline: Memory[] = [];
    for (const node of nodes) baseline.push(await memoryAfterCollection(node));
    await round(PACKETS);
    await descriptorsBack();
    for (const [i, node] of nodes.entries()) {
      // The last connections may still be closing.
      const none = 'gearmesh_gearman_connections 0\n';
      await until(RETURN_MS, async () => (await node.text('/metrics')).includes(none));
      const before = baseline[i]!;
      let now = before;
      await until(RETURN_MS, async () => {
        now = await memoryAfterCollection(node);
        return now.live < before.live + LIVE_SLACK && now.resident < before.resident + RESIDENT_SLACK;
      }).catch(() => {
        throw new Error(
          `${node.name} had ${JSON.stringify(before)} bytes of memory, and then ${JSON.stringify(now)}`,
        );
      });
      expect(node.running).toBe(true);
      expect(node.log()).not.toMatch(/process\.defect|call_failed|encoding_failed/);
    }
    // The port still works, with client and worker at different nodes.
    for (const [i, node] of nodes.entries()) {
      const client = await open(node.name);
      const worker = (await open(nodes[(i + 1) % nodes.length]!.name)).send('CAN_DO', `sound-${i}`);
      const handle = await client.submit('SUBMIT_JOB', `sound-${i}`, '', 'x');
      expect((await worker.work()).handle).toBe(handle);
      worker.send('WORK_COMPLETE', handle, 'done');
      expect(await client.expect('WORK_COMPLETE')).toBe(`${handle}\0done`);
    }
    await cluster.agreedHash();
  });
});

/** Deletes the jobs and schedules that mutated submissions have created. Resolves once no job waits or runs. */
async function emptied(cluster: RealCluster): Promise<void> {
  const client = cluster.client();
  const states = ['queued', 'scheduled', 'running'] as const;
  for await (const { id } of client.schedules.list()) await client.schedules.delete(id);
  await until(RETURN_MS, async () => {
    for (const queue of await client.queues.list()) {
      const { waiting, scheduled } = queue;
      if (waiting.high + waiting.normal + waiting.low + scheduled > 0)
        await client.queues.purge(queue.function);
    }
    for await (const _ of client.list({ states })) return false;
    return true;
  });
  await client.close();
}
