/** Goal: after `gearmesh cluster erase`, no file of a real node has a marker of a deleted job, and all other jobs are intact. */
import { mkdirSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { marker, markersIn } from '../checker/markers.js';
import { SeededRandom } from '../simulator/random.js';
import { gearmesh } from '../support/cli.js';
import { RealCluster, type RealNode, until } from '../support/real-cluster.js';

/** Small files and little memory, so that a few jobs recycle segments, fill spill files and share them with snapshots. */
const SMALL = [
  '--segment-bytes',
  '4MiB',
  '--snapshot-log-bytes',
  '4MiB',
  '--keep-log-bytes',
  '1MiB',
  '--jobs-memory-bytes',
  '1MiB',
];
const SIZES = [0, 0, 3_000, 3_000, 12_000, 40_000];
const FIELDS = 'checkpoint error file first key log metadata payload result signal step unique'.split(' ');

let cluster: RealCluster;
let client: Client;

afterEach(async () => {
  await client.close();
  await cluster.remove();
});

async function start(nodes: number, flags: readonly string[] = []): Promise<void> {
  cluster = await RealCluster.start({ nodes, flags: [...SMALL, ...flags] });
  client = cluster.client({ timeoutMs: 60_000 });
  await cluster.ready();
}

const erase = (...flags: string[]) =>
  gearmesh(['cluster', 'erase', '--endpoint', cluster.endpoints.join(), ...flags]);

/** The markers in the files of a node, each with the folders that have it. */
function markersOf({ directory }: RealNode): { text: string; job: number; folder: string }[] {
  return readdirSync(directory, { recursive: true, withFileTypes: true }).flatMap((entry) => {
    if (!entry.isFile()) return [];
    try {
      const found = markersIn(readFileSync(join(entry.parentPath, entry.name)));
      return [...found].map(([text, job]) => ({
        text,
        job,
        folder: entry.parentPath.slice(directory.length + 1),
      }));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return [];
      throw error;
    }
  });
}

/** Runs jobs with a marker in each field. Returns their ids and payloads by their numbers. */
async function runMarkedJobs(
  count: number,
  random: SeededRandom,
): Promise<{ id: string; payload: string }[]> {
  const body = (job: number, field: string): string => marker(job, field) + '-'.repeat(random.pick(SIZES));
  const jobs = [];
  for (let job = 0; job < count; job++) {
    const isFile = job % 40 === 0;
    const payload = isFile ? marker(job, 'file') + '-'.repeat(600_000) : body(job, 'payload');
    const { jobId: id } = await client.submit('marked', isFile ? payload : body(job, 'first'), {
      key: marker(job, 'key'),
      uniqueKey: marker(job, 'unique'),
      metadata: { job: `${job}`, customer: marker(job, 'metadata') },
      retry: { maxAttempts: 2, initialBackoffMs: 1 },
    });
    if (!isFile) await client.update(id, { payload });
    await client.signal(id, 'note', marker(job, 'signal'));
    jobs.push({ id, payload });
  }
  const worker = new Worker({ endpoints: cluster.endpoints, concurrency: 32, printFailures: false }).on(
    'error',
    () => {},
  );
  cluster.onRemove(() => worker.stop());
  worker
    .handle('load', () => 'x'.repeat(500))
    .durable(
      'marked',
      async ({ metadata }, step, ctx) => {
        const job = Number(metadata.job);
        ctx.log(marker(job, 'log'));
        await ctx.checkpoint(marker(job, 'checkpoint'));
        await step.run('step', () => marker(job, 'step'));
        if (ctx.attempt === 1 || job % 3 === 0) throw new Error(marker(job, 'error'));
        return body(job, 'result');
      },
      { unwind: false },
    );
  await worker.start();
  await until(120_000, async () => {
    const { succeeded, failed } = (await client.queues.get('marked')).totals;
    return succeeded + failed === count;
  });
  return jobs;
}

it('erases the deleted jobs of a busy cluster, although a node is killed meanwhile', {
  timeout: 300_000,
}, async () => {
  await start(3);
  const random = new SeededRandom(108);
  const jobs = await runMarkedJobs(400, random);
  const deleted = new Set([0, ...jobs.keys()].filter((job) => job === 0 || random.chance(400)));
  const isErased = ({ text, job }: { text: string; job: number }): boolean =>
    deleted.has(job) || text.includes('first');
  const before = cluster.nodes.flatMap(markersOf).filter(isErased);
  expect([...new Set(before.map(({ text }) => /[a-z]+/.exec(text)![0]))].sort()).toEqual(FIELDS);
  expect([...new Set(before.map(({ folder }) => folder))].sort()).toEqual([
    'blobs',
    'snapshots',
    'spill',
    'wal',
  ]);
  await Promise.all([...deleted].map((job) => client.delete(jobs[job]!.id)));
  // A node that misses the deletion of a payload file can keep it for 15 minutes.
  await cluster.agreedHash();

  let [isLoaded, served] = [true, 0];
  const load = (async () => {
    for (; isLoaded; served++) await client.run('load', 'x'.repeat(2_000)).result;
  })();
  const [follower] = await cluster.followers();
  await client.cluster.requestErasure();
  await follower!.end('SIGKILL');
  const partial = await erase('--timeout', '1s', '--json');
  expect(partial.code).toBe(5);
  expect(JSON.parse(partial.stdout).nodes).toContainEqual({
    name: follower!.name,
    erased: false,
    obstacle: 'it is unreachable',
    set_aside: [],
  });
  follower!.start();
  expect(await erase()).toMatchObject({ code: 0, stdout: 'erased on n1, n2, n3\n' });
  expect(cluster.nodes.flatMap(markersOf).filter(isErased)).toEqual([]);
  isLoaded = false;
  await load;
  expect(served).toBeGreaterThan(0);

  for (const node of cluster.nodes) await node.end('SIGKILL');
  for (const node of cluster.nodes) node.start();
  await cluster.ready();
  for (const [job, { id, payload }] of jobs.entries())
    if (!deleted.has(job) && job % 40 !== 0)
      expect(Buffer.from((await client.get(id, { view: 'full' })).payload!).toString()).toBe(payload);
  const request = (await client.cluster.get()).nodes.map(({ erasure }) => erasure!.index);
  expect(Math.min(...request)).toBeGreaterThan(0);
  await cluster.agreedHash();
});

it('a deadline repeats the erasure without a command, and without it nothing is erased', {
  timeout: 300_000,
}, async () => {
  await start(1);
  const node = cluster.node('n1');
  const { jobId } = await client.submit('waiting', marker(1, 'payload'));
  await client.submit('waiting', marker(2, 'payload'));
  await client.cancel(jobId);
  await client.delete(jobId);
  expect(await node.text('/metrics')).toMatch(/^gearmesh_erased_timestamp_seconds(\{.*\})? 0$/m);
  await client.cluster.changeSettings({ erasureDeadlineMs: 2_000 });
  const jobsOnDisk = (): number[] => [...new Set(markersOf(node).map(({ job }) => job))];
  await until(60_000, () => jobsOnDisk().join() === '2');
  await client.queues.purge('waiting', ['queued']);
  await until(60_000, () => jobsOnDisk().length === 0);
  expect(await node.text('/metrics')).toMatch(/^gearmesh_erasure_deadline_seconds(\{.*\})? 2$/m);

  mkdirSync(join(node.directory, 'damaged-0123456789ab'));
  expect(await erase()).toMatchObject({
    code: 7,
    stdout: expect.stringContaining('delete its folder damaged-0123456789ab'),
  });
});
