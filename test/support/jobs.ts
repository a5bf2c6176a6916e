import type { Client, SecurityOptions } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { type RealCluster, until } from './real-cluster.js';

const DONE_MS = 60_000;
const JOBS_PER_BATCH = 1_000;

/** Submits at least `count` jobs in full batches of `JOBS_PER_BATCH`. Returns the ids of all submitted jobs. */
export async function submitMany(
  client: Client,
  fn: string,
  count: number,
  payloadOf: (i: number) => string,
  delayMs?: number,
): Promise<string[]> {
  const ids: string[] = [];
  while (ids.length < count) {
    const jobs = Array.from({ length: JOBS_PER_BATCH }, (_, i) => ({
      function: fn,
      payload: payloadOf(ids.length + i),
      delayMs,
    }));
    for (const result of await client.submitMany(jobs)) ids.push(result.jobId);
  }
  return ids;
}

/** Starts a worker that reverses the text of the payload. */
export async function startWorker(
  cluster: RealCluster,
  fn: string,
  credentials: SecurityOptions = cluster.credentials,
): Promise<Worker> {
  const worker = new Worker({ ...credentials, endpoints: cluster.endpoints, concurrency: 64 });
  worker.handle(fn, (job) => [...job.text()].reverse().join(''));
  await worker.start();
  return worker;
}

/** Waits for the queues to drain. Then checks that every running node reports all of these jobs as succeeded. */
export async function expectAllDone(cluster: RealCluster, ids: readonly string[]): Promise<void> {
  for (const node of cluster.nodes.filter((one) => one.running)) {
    const client = cluster.client({ only: node.name });
    try {
      // The queues are cheap to poll. The jobs themselves are read only once.
      const unfinished = async (): Promise<number> =>
        (await client.queues.list()).reduce((sum, { waiting, running }) => sum + waiting.normal + running, 0);
      // A busy machine may need longer than `DONE_MS`, so the wait ends early only if no job ends.
      for (let before = Number.POSITIVE_INFINITY, left = Number.MAX_VALUE; left > 0 && left < before; ) {
        before = left;
        await until(DONE_MS, async () => {
          left = await unfinished();
          return left === 0;
        }).catch(() => {});
      }
      const states = new Map<string, string>();
      for await (const job of client.list({ pageSize: 1_000 })) states.set(job.id, job.state);
      const missing = ids.filter((id) => states.get(id) !== 'succeeded');
      if (missing.length === 0) continue;
      const shown = missing.slice(0, 5).map((id) => `${id} ${states.get(id) ?? 'unknown'}`);
      const queues = JSON.stringify(await client.queues.list());
      throw new Error(
        `${missing.length} of ${ids.length} jobs not done at ${node.name}: ${shown.join(', ')}, …\n${queues}\n${cluster.logs()}`,
      );
    } finally {
      await client.close();
    }
  }
}
