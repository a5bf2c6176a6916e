import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Worker } from '../../../src/sdk/worker/index.js';
import { RealCluster, until, WAIT_MS } from '../../support/real-cluster.js';
import { ACCEPTED, type AcceptedJob, type Killed } from '../../support/releases/killed.js';
import { packTree } from '../../support/releases/packed-tree.js';
import { DATA, SMALL_FILES } from '../../support/releases/recorded.js';
import { lastIndexOf } from '../../support/releases/replay.js';
import { sleep } from './hash-log.js';

/** One worker with several slots runs both, so that the order of its assignments depends on the rules of the release. */
const FUNCTIONS = ['resize', 'mail'];
const SLOTS = 8;
const CALLERS = 12;
/** Number of accepted jobs after which each follower is killed. */
const KILLS = [80, 240];
/** Number of submissions that only the leader logs. */
const UNCOMMITTED = 10;

/** Records three nodes that are killed under load: both followers, and then the leader, whose last entries are not committed. */
export async function recordKilled(program: string, folder: string): Promise<void> {
  const cluster = await RealCluster.start({ program, flags: SMALL_FILES });
  try {
    const jobs = await killUnderLoad(cluster);
    const recordedAt = new Date().toISOString();
    for (const { logFile } of cluster.nodes) rmSync(logFile);
    const data = packTree(cluster.directory);
    const logs: Killed['logs'][number][] = [];
    for (const node of readdirSync(cluster.directory))
      logs.push({ node, lastIndex: await lastIndexOf(join(cluster.directory, node), node) });
    logs.sort((a, b) => a.lastIndex - b.lastIndex);
    if (new Set(logs.map(({ lastIndex }) => lastIndex)).size < logs.length)
      throw new Error(`two logs have the same length: ${JSON.stringify(logs)}`);
    mkdirSync(folder, { recursive: true });
    writeFileSync(join(folder, DATA), data);
    const head = JSON.stringify({ recordedAt, logs }).slice(0, -1);
    const lines = jobs.map((job) => JSON.stringify(job));
    writeFileSync(join(folder, ACCEPTED), `${head},"jobs":[\n${lines.join(',\n')}\n]}\n`);
  } finally {
    await cluster.remove();
  }
}

async function killUnderLoad(cluster: RealCluster): Promise<AcceptedJob[]> {
  const leader = await cluster.leader();
  const followers = await cluster.followers();
  const worker = new Worker({ endpoints: leader.grpc, concurrency: SLOTS, printFailures: false });
  for (const fn of FUNCTIONS) worker.handle(fn, (job) => `done ${job.text()}`);
  await worker.start();
  const client = cluster.client({ only: leader.name });
  const jobs: AcceptedJob[] = [];
  let count = 0;
  const submit = async (fn: string): Promise<AcceptedJob> => {
    const payload = `job ${++count}`;
    const job = { id: (await client.submit(fn, payload)).jobId, function: fn, payload };
    jobs.push(job);
    return job;
  };
  const call = async (_: unknown, caller: number): Promise<never> => {
    for (;;) {
      const job = await submit(FUNCTIONS[Number(caller % 3 === 0)]!);
      job.result = await (await client.watch(job.id).result).text();
      if (caller === 0) await submit('unserved');
    }
  };
  // Each caller ends with an error when the client is closed.
  const calls = Promise.allSettled(Array.from({ length: CALLERS }, call));
  for (const [i, follower] of followers.entries()) {
    await until(WAIT_MS, () => jobs.length >= KILLS[i]!);
    await follower.end('SIGKILL');
  }
  for (let i = 0; i < UNCOMMITTED; i++) {
    submit(FUNCTIONS[0]!).catch(() => {});
    await sleep(10);
  }
  await leader.end('SIGKILL');
  await Promise.all([client.close(), worker.stop({ timeoutMs: 0 }), calls]);
  return jobs;
}
