import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import { RealCluster } from '../support/real-cluster.js';
import { ROOT } from '../support/root.js';

/**
 * Goal: a handler that blocks the event loop for longer than the acknowledgement timeout is started only once. If a job kills the
 * process of its worker, the attempt is counted, so that such a job fails at its attempt limit.
 */
const ACK_TIMEOUT_MS = 4_000;
const BLOCKED_MS = 5_000;

const WORKER = `
  import { Worker } from ${JSON.stringify(join(ROOT, 'dist/src/sdk/worker/index.js'))};
  const [endpoint, concurrency] = process.argv.slice(1);
  const worker = new Worker({ endpoints: endpoint, concurrency: Number(concurrency) });
  const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${BLOCKED_MS});
  worker.handle('compute', () => void block());
  worker.handle('load-and-compute', async () => {
    await new Promise((resolve) => setTimeout(resolve, 20));
    block();
  });
  worker.handle('crash', () => process.kill(process.pid, 'SIGKILL'));
  await worker.start();
  console.log('ready');
`;

let cluster: RealCluster;
let client: Client;
const processes: ChildProcess[] = [];

beforeAll(async () => {
  const flags = ['--workers-ack-timeout-ms', String(ACK_TIMEOUT_MS), '--workers-session-grace-ms', '6000'];
  cluster = await RealCluster.start({ nodes: 1, flags });
  client = cluster.client();
});
afterEach(() => {
  for (const one of processes.splice(0)) one.kill('SIGKILL');
});
afterAll(async () => {
  await client.close();
  await cluster.remove();
});

async function startWorker(concurrency: number): Promise<void> {
  const args = ['--input-type=module', '-e', WORKER, cluster.endpoints[0]!, String(concurrency)];
  const child = spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'] });
  processes.push(child);
  await once(child.stdout, 'data');
}

it.each(['compute', 'load-and-compute'])(
  'a worker with the blocking handler %s starts each job once, one after the other',
  async (fn) => {
    await startWorker(2);
    // The jobs are submitted in one turn, so they are assigned together.
    const jobs = await Promise.all([1, 2].map(() => client.submit(fn, '', { resultRetentionMs: 60_000 })));
    await Promise.all(jobs.map(({ jobId }) => client.watch(jobId).result));
    const ended = await Promise.all(jobs.map(({ jobId }) => client.get(jobId)));
    expect(ended.map(({ attempt }) => attempt)).toEqual([1, 1]);
    expect((await client.queues.get(fn)).totals).toMatchObject({ started: 2, leasesLost: 0 });
  },
);

it('a job that kills each of its workers fails after its last attempt', { tags: 'long' }, async () => {
  await startWorker(1);
  await startWorker(1);
  const run = client.run('crash', '', { resultRetentionMs: 60_000, retry: { maxAttempts: 2 } });
  await expect(run.result).rejects.toMatchObject({
    reason: 'JOB_FAILED',
    errorCode: 'WORKER_LOST',
    attempt: 2,
  });
});
