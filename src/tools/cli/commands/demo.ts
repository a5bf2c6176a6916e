import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../../../sdk/client/index.js';
import { environmentNameOf } from '../../../server/config/index.js';
import { SECURITY_OPTIONS } from '../../../server/config/security-options.js';
import { memoryPerNode } from '../../../server/process/memory/server-memory.js';
import { CliError } from '../cli-error.js';
import type { CliCommand } from '../command.js';
import { command } from '../command.js';
import type { CliContext } from '../context.js';
import { print, printNotice } from '../context.js';
import { DevCluster } from '../dev/dev-cluster.js';
import { freeBasePort } from '../dev/dev-ports.js';
import { wholeNumber } from '../flags/values.js';
import { counted } from '../output/plural.js';

interface DemoFlags {
  readonly jobs: number;
  readonly basePort?: number;
}

const NODES = 3;
const FIRST_PORT = 17_730;
const FOLLOWED_AT_ONCE = 100;
/** Duration of each job. Long enough that many jobs are still waiting when the leader is killed. */
const WORK_MS = 20;

export function demoCommand(context: CliContext): CliCommand {
  return command(
    'demo',
    'Run a short demonstration: kill the leader of a cluster and see that no job is lost.',
  )
    .option('--jobs <N>', 'Number of background jobs.', wholeNumber(1, 100_000), 1_000)
    .option(
      '--base-port <PORT>',
      'gRPC port of the first node. Default: a free port.',
      wholeNumber(1, 65_000),
    )
    .note('Starts three nodes in a temporary directory. Stops them and deletes their data at the end.')
    .example('gearmesh demo', 'Run the demonstration with 1,000 background jobs')
    .action((flags: DemoFlags) => demo(context, flags));
}

async function demo(context: CliContext, flags: DemoFlags): Promise<void> {
  const basePort = flags.basePort ?? (await freeBasePort(NODES, FIRST_PORT));
  if (basePort === null) throw new CliError('FAILED', 'no free ports found', 'choose ports with --base-port');
  try {
    const cluster = await DevCluster.start({
      nodes: NODES,
      basePort,
      directory: mkdtempSync(join(tmpdir(), 'gearmesh-demo-')),
      isTemporary: true,
      clusterName: 'demo',
      entry: context.entry,
      environment: withoutSecurity(context.environment),
      serverFlags: [],
      memoryBytes: memoryPerNode(NODES, context.environment),
      restart: false,
      report: () => {},
      signal: context.signal,
    });
    try {
      await runDemo(context, cluster, flags.jobs);
    } finally {
      await cluster.stop();
    }
    printNotice(context, 'The demo has ended. Its nodes are stopped and their data is deleted.');
  } catch (error) {
    if (!context.signal.aborted) throw error;
    throw new CliError('INTERRUPTED', 'stopped');
  }
}

/** Removes the settings for TLS and access control, because the clients of the demonstration have no credentials. */
function withoutSecurity(environment: CliContext['environment']): CliContext['environment'] {
  const names = Object.keys(SECURITY_OPTIONS).map(environmentNameOf);
  return Object.fromEntries(Object.entries(environment).filter(([name]) => !names.includes(name)));
}

async function runDemo(context: CliContext, cluster: DevCluster, jobs: number): Promise<void> {
  const { Client } = await import('../../../sdk/client/index.js');
  const { Worker } = await import('../../../sdk/worker/index.js');
  const { endpoints } = cluster;
  const leader = (await cluster.leader())!;
  print(context, `Three nodes are running: ${endpoints.join(', ')}. The leader is ${leader}.`);

  const worker = new Worker({
    endpoints,
    namespace: 'default',
    name: 'demo',
    concurrency: 64,
    printFailures: false,
  });
  worker.handle('reverse', async (job) => {
    await sleep(WORK_MS);
    return [...job.text()].reverse().join('');
  });
  worker.handle('join', async (_job, ctx) => (await ctx.inputs().values()).join(' '));
  await worker.start();
  const client = new Client({ endpoints, namespace: 'default' });
  try {
    print(context, '\nA foreground job: reverse "Hello World!"');
    const result = await client.run('reverse', 'Hello World!', { signal: context.signal }).result;
    print(context, `  ${await result.text()}`);
    print(context, '\nA workflow: reverse each word in a job of its own, then join the results');
    const flow = client.workflow('demo');
    const last = flow.job('join', 'join', '', { after: flow.map('word', 'reverse', ['Hello', 'World!']) });
    await flow.start({ signal: context.signal });
    print(context, `  ${await (await client.watch(last.id, { signal: context.signal }).result).text()}`);
    await killLeader(context, cluster, client, leader, jobs);
  } finally {
    await worker.stop();
    await client.close();
  }
}

/** Submits jobs through one node, kills the leader while they run, and counts the jobs that succeed. */
async function killLeader(
  context: CliContext,
  cluster: DevCluster,
  client: Client,
  leader: string,
  jobs: number,
): Promise<void> {
  const { Client: ClientClass } = await import('../../../sdk/client/index.js');
  const { signal } = context;
  const victim = cluster.nodes.find((n) => n.id === leader)!;
  const through = cluster.nodes.find((n) => n.id !== leader)!;
  const otherClient = new ClientClass({ endpoints: through.grpc });
  let ids: string[];
  try {
    const inputs = Array.from({ length: jobs }, (_, i) => ({
      function: 'reverse',
      payload: `job ${i}`,
      resultRetentionMs: 600_000,
    }));
    const begin = performance.now();
    const accepted = await otherClient.submitMany(inputs, { signal });
    print(context, `\n${counted(jobs, 'background job')}, submitted through ${through.id}:`);
    print(
      context,
      `  accepted in ${(performance.now() - begin).toFixed(0)} ms, each on disk on at least two nodes`,
    );
    ids = accepted.map(({ jobId }) => jobId);
  } finally {
    await otherClient.close();
  }

  const killed = performance.now();
  process.kill(victim.pid, 'SIGKILL');
  ids.push((await client.submit('reverse', 'after the kill', { resultRetentionMs: 600_000, signal })).jobId);
  print(context, `\nThe leader ${leader} is killed (kill -9):`);
  print(context, `  ${(performance.now() - killed).toFixed(0)} ms until the next job was accepted`);

  const done = await countSucceeded(client, ids, signal);
  print(context, `  ${done} of ${ids.length} jobs have succeeded`);
  if (done < ids.length)
    throw new CliError(
      'DEFECT',
      `${counted(ids.length - done, 'accepted job is', 'accepted jobs are')} missing`,
    );
  const { leader: next, term } = await client.cluster.get({ signal });
  print(context, `  the new leader is ${next}, in term ${term}`);
}

/** Waits for all jobs, `FOLLOWED_AT_ONCE` at a time. Returns the number that succeeded. */
async function countSucceeded(client: Client, ids: readonly string[], signal: AbortSignal): Promise<number> {
  let done = 0;
  for (let at = 0; at < ids.length; at += FOLLOWED_AT_ONCE) {
    const part = ids.slice(at, at + FOLLOWED_AT_ONCE);
    const ended = await Promise.allSettled(part.map((id) => client.watch(id, { signal }).result));
    done += ended.filter((e) => e.status === 'fulfilled').length;
  }
  return done;
}
