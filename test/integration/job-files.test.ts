/** Goal: jobs pass through files and moves whole, and exactly once, whenever the command or the leader dies. */
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { CliProcess } from '../support/cli.js';
import { RealCluster } from '../support/real-cluster.js';
import { seeded } from '../unit/cluster/storage/support.js';
import { gearmesh } from '../unit/tools/cli/context.js';

const POLL = { timeout: 60_000, interval: 5 };
const { below } = seeded(1);
let cluster: RealCluster;
let client: Client;

beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 3 });
  client = cluster.client();
});

afterAll(async () => {
  await client.close();
  await cluster.remove();
});

const environment = () => ({ GEARMESH_ENDPOINT: cluster.endpoints.join() });
const attempt = (line: string, stdin?: string) =>
  gearmesh(line.split(' '), { environment: environment(), stdin });

async function cli(line: string, stdin?: string): Promise<string> {
  const { code, out, err } = await attempt(line, stdin);
  expect(code, err).toBe(0);
  return out.trim();
}

const countsOf = async (line: string, stdin?: string) => JSON.parse(await cli(`${line} --json`, stdin));
const queueOf = (fn: string) => client.queues.get(fn).catch(() => undefined);
const numbers = (count: number): string[] => Array.from({ length: count }, (_, i) => `${i}`);

/** Returns the list to which the worker adds the payload of each start. */
async function work(...functions: string[]): Promise<string[]> {
  const started: string[] = [];
  const worker = new Worker({ endpoints: cluster.endpoints, concurrency: 50 });
  for (const fn of functions) worker.handle(fn, (job) => void started.push(job.text()));
  onTestFinished(() => worker.stop());
  await worker.start();
  return started;
}

function start(line: string, input?: string): CliProcess {
  const command = new CliProcess(line.split(' '), { input, environment: environment() });
  command.child.stdin?.on('error', () => {});
  onTestFinished(() => void command.child.kill('SIGKILL'));
  return command;
}

it('copies payloads byte for byte, with their options', async () => {
  const payloads = [
    '{"id": 12345678901234567891}\n',
    '\ufefftext',
    '',
    randomBytes(99),
    randomBytes(3 << 20),
  ];
  const options = {
    key: 'k',
    priority: 'high',
    metadata: { a: 'b' },
    runTimeoutMs: 5_000,
    delayMs: 3_600_000,
  } as const;
  for (const [i, payload] of payloads.entries())
    await client.submit('whole', payload, {
      ...options,
      retry: i === 0 ? { atMostOnce: true } : { jitter: 0 },
    });
  const file = await cli('jobs export --function whole');
  expect(await cli('jobs import - --namespace copy', file)).toBe('5 jobs created');
  const jobsIn = (text: string) =>
    text.split('\n').map((line) => {
      const { id, namespace, unique_key, created_at, gearman_handle, revision, ...carried } =
        JSON.parse(line);
      return carried;
    });
  expect(jobsIn(await cli('jobs export --namespace copy'))).toEqual(jobsIn(file));
  expect(Buffer.from(jobsIn(file)[4].payload_base64, 'base64').equals(payloads[4] as Buffer)).toBe(true);
});

it('recognises the jobs of a later export, which has other jobs and other states', async () => {
  const submit = async (payload: string) => (await client.submit('source', payload)).jobId;
  const [first, second] = [await submit('same'), await submit('same')];
  const copy = async (flags = '') =>
    countsOf(`jobs import - --function target${flags}`, await cli('jobs export --function source'));
  expect(await copy()).toMatchObject({ created: 2 });
  await client.cancel(first);
  await client.update(second, { delayMs: 60_000 });
  await submit('same');
  await client.queues.purge('target');
  expect(await copy()).toMatchObject({ created: 1, known: 1, other_state: 1 });
  expect(await copy(' --again 2')).toMatchObject({ created: 2 });
  expect(await copy(' --again 2')).toMatchObject({ created: 0, known: 2 });
});

it('reports a limit with what was applied, and then adds only the rest', async () => {
  await client.queues.limit('full', { normal: 2 });
  const stopped = await attempt('submit full --lines', '1\n1\n{\n1\n');
  expect(stopped).toMatchObject({
    code: 8,
    out: '2 jobs created; 1 bad line; 1 not accepted; the import is incomplete\n',
  });
  await client.queues.limit('full', { normal: 0 });
  expect(await countsOf('submit full --lines', '1\n1\n{}\n1\n')).toMatchObject({ created: 2, known: 2 });
});

it('finds a text in escaped and in large payloads', async () => {
  await client.submit('found', '{"to":"\\u00c4da@example.com"}');
  await client.submit('found', `${'x'.repeat(1 << 20)}äda@example.com`);
  await client.submit('found', 'bob@example.com');
  expect((await countsOf('jobs list --function found --text äDA@')).jobs).toHaveLength(2);
});

it('moves each job or leaves it, while workers take jobs and the command is killed', async () => {
  const lines = numbers(4_000);
  await cli('submit mistyped --lines --delay 1s', lines.join('\n'));
  const line = 'jobs move --function mistyped --to correct';
  const killed = start(line);
  await expect.poll(() => queueOf('correct'), POLL).toBeDefined();
  killed.child.kill('SIGKILL');
  const started = await work('mistyped', 'correct');
  // Workers may take some of the selected jobs first.
  const { code, out } = await attempt(line);
  expect(code).toBe(out.includes('skipped') ? 7 : 0);
  const succeeded = async (fn: string) => (await queueOf(fn))!.totals.succeeded;
  await expect
    .poll(async () => (await succeeded('mistyped')) + (await succeeded('correct')), POLL)
    .toBe(4_000);
  expect(started.sort()).toEqual(lines.sort());
  expect(await succeeded('correct')).toBeGreaterThan(0);
  await cluster.agreedHash();
});

it('creates each job once, although commands and the leader are killed, and ended jobs are deleted', async () => {
  const lines = numbers(12_000).map((number) => `"${Number(number) >> 1} ${'x'.repeat(100)}"`);
  const line = 'submit killed --lines --keep 0s --timeout 60s';
  const submitted = async () => (await queueOf('killed'))?.totals.submitted ?? 0;
  const started = await work('killed');
  for (let round = 1; round <= 4; round++) {
    // Each round ends before the last lines, however fast it runs.
    const command = start(line, lines.slice(0, round * 2_500).join('\n'));
    await expect.poll(submitted, POLL).toBeGreaterThan((round - 1) * 2_500 + below(1_500));
    if (round === 3) await (await cluster.leader()).end('SIGKILL');
    else command.child.kill('SIGKILL');
    await command.ended;
  }
  const { created, known } = await countsOf(line, lines.join('\n'));
  expect([created + known, await submitted()]).toEqual([12_000, 12_000]);
  await expect.poll(async () => (await queueOf('killed'))?.totals.succeeded, POLL).toBe(12_000);
  expect(new Set(started)).toEqual(new Set(lines));
});
