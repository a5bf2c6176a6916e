/** Goal: jobs pass through files and moves whole, and exactly once, whenever the command or the leader dies. */
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { CliProcess } from '../support/cli.js';
import { RealCluster } from '../support/real-cluster.js';
import { seeds } from '../support/tier.js';
import { seeded } from '../unit/cluster/storage/support.js';
import { gearmesh } from '../unit/tools/cli/context.js';

const POLL = { timeout: 60_000, interval: 5 };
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
async function payloadsOf(fn: string): Promise<string[]> {
  const payloads: string[] = [];
  for await (const { payload } of client.list({ function: fn, view: 'full' }))
    payloads.push(Buffer.from(payload).toString());
  return payloads;
}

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

it('refuses the repetition of an input in any spelling, and takes any other input', async () => {
  const line = 'submit twice --lines';
  expect(await cli(line, '1\n2\n2\n')).toBe('3 jobs created');
  expect(await attempt(line, '\ufeff1\r\n2\r\n\r\n2')).toMatchObject({
    code: 7,
    out: '0 jobs created; 3 imported before\n',
  });
  expect(await cli(line, '1\n2\n')).toBe('2 jobs created');
  for (const flags of ['--delay 1h', '--again a', '--again b', '--namespace other'])
    expect(await cli(`${line} ${flags}`, '1\n2\n')).toBe('2 jobs created');
  expect((await attempt(`${line} --again a`, '1\n2\n')).code).toBe(7);
  await cli(`${line} --remember 1ms`, '3');
  await expect.poll(async () => (await attempt(`${line} --remember 1ms`, '3')).code, POLL).toBe(0);
});

it('imports nothing of an input with a bad line, a payload above the limit, or missing lines of its export', async () => {
  for (const payload of ['Zoë', '{"to":"Zoë 😀"}', '']) await client.submit('cut', payload);
  const lines = (await cli('jobs export --function cut')).split('\n');
  expect(lines.join()).toMatch(/^[ -~]+$/);
  const line = 'jobs import - --function refused';
  for (const [input, message] of [
    [[...lines, '{'], 'line 4: is not JSON'],
    [lines.slice(0, 2), 'lacks the last line'],
    [lines.slice(1), 'has 2 of the 3 lines'],
    [[lines[0], lines[0], lines[2]], 'line 1: id: line 2 is a copy'],
    [[], 'is empty'],
  ] as const)
    expect(await attempt(line, input.join('\n'))).toMatchObject({
      code: 2,
      out: '',
      err: expect.stringContaining(message),
    });
  const { blobBytesMax } = await client.cluster.getSettings();
  await client.cluster.changeSettings({ blobBytesMax: 1 << 20 });
  const large = await attempt('submit refused --lines', `1\n"${'x'.repeat(1 << 20)}"`);
  await client.cluster.changeSettings({ blobBytesMax });
  expect(large).toMatchObject({ code: 8, err: expect.stringContaining('line 2: payload') });
  expect(await queueOf('refused')).toBeUndefined();
  expect(await cli(`${line} --partial`, lines.slice(0, 2).join('\n'))).toBe('2 jobs created');
  expect(await payloadsOf('refused')).toEqual(['Zoë', '{"to":"Zoë 😀"}']);
});

it('stops at a limit or a unique key in use, names the line, and then adds only the rest', async () => {
  const input = ['a', 'b', 'c', 'd', 'e']
    .map((payload) => JSON.stringify({ payload, unique_key: payload }))
    .join('\n\n');
  const line = 'jobs import - --function full';
  const { jobId } = await client.submit('full', 'held', { uniqueKey: 'd' });
  await client.queues.limit('full', { normal: 3 });
  expect(await attempt(line, input)).toMatchObject({
    code: 8,
    out: '2 jobs created; 3 missing\n',
    err: expect.stringContaining('at line 5'),
  });
  await client.queues.limit('full', { normal: 0 });
  expect(await attempt(line, input)).toMatchObject({
    code: 7,
    err: expect.stringContaining('at line 7: unique_key'),
  });
  await client.cancel(jobId);
  expect(await countsOf(line, input)).toMatchObject({ created: 2, known: 3, missing: 0, complete: true });
  expect(await payloadsOf('full')).toEqual(['held', 'a', 'b', 'c', 'd', 'e']);
});

it('fails an export if jobs that it selects were evicted', async () => {
  const small = await RealCluster.start({ nodes: 1, flags: ['--limits-retained-jobs-max', '10'] });
  const own = small.client();
  onTestFinished(() => own.close().then(() => small.remove()));
  const codeOf = async (flags: string) =>
    (await attempt(`jobs export --endpoint ${small.endpoints[0]} ${flags}`)).code;
  await own.submitMany(numbers(30).map(() => ({ function: 'many' })));
  await own.submit('few');
  expect(await codeOf('--since 1h')).toBe(0);
  await own.cancelMany({ function: 'many' });
  const later = new Date(Date.now() + 1_000).toISOString();
  const flags = ['--since 1h', '--function many', '--function few', '--state succeeded', `--since ${later}`];
  expect(await Promise.all(flags.map(codeOf))).toEqual([7, 7, 0, 0, 0]);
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

it.each(seeds(1, 10))(
  'interrupted imports equal their model, beside an application with the same keys (seed %i)',
  { tags: 'long', timeout: 300_000 },
  async (seed) => {
    const { below } = seeded(seed);
    const fn = `model-${seed}`;
    const submitted = async () => (await queueOf(fn))?.totals.submitted ?? 0;
    await client.queues.limit(fn, { ordered: true });
    const started = await work(fn);
    // The files share their first half, and each line of a file has an equal one.
    const files = [0, 1].map((file) =>
      numbers(6_000).map((_, at) => ({
        key: `k${(at >> 1) % 50}`,
        payload: `k${(at >> 1) % 50} ${at < 3_000 ? 0 : file} ${at >> 1} ${'x'.repeat(below(2_000) === 0 ? 300_000 : 400)}`,
        unique_key: at % 500 === 0 ? `u${at}` : null,
        result_retention_ms: 0,
      })),
    );
    const line = `jobs import - --function ${fn} --timeout 60s`;
    const throttled: string[] = [];
    /** A throttle of a millisecond has passed, so only an unfinished job could take the submission. */
    const submitOwn = async (): Promise<void> => {
      const throttle = { key: `u${500 * below(12)}`, ms: 1 };
      const { disposition, state } = await client.submit(fn, `own ${throttled.length}`, {
        throttle,
        timeoutMs: 60_000,
      });
      if (disposition === 'created') throttled.push(`own ${throttled.length}`);
      else expect(['queued', 'running']).toContain(state);
    };
    const faults = ['command', 'limit', 'leader', 'command', 'limit', 'command'];
    for (const [number, file] of files.entries()) {
      const input = file.map((job) => JSON.stringify(job)).join('\n');
      for (let [code, left] = [-1, 3]; code !== 0; ) {
        const fault = left-- > 0 ? faults.splice(below(faults.length), 1)[0] : 'none';
        await submitOwn();
        await client.queues.limit(
          fn,
          { normal: fault === 'limit' ? 1 + below(500) : 0 },
          { timeoutMs: 60_000 },
        );
        const [command, wanted] = [start(line, input), (await submitted()) + below(1_500)];
        let isRunning = true;
        void command.ended.then(() => {
          isRunning = false;
        });
        await expect.poll(async () => !isRunning || (await submitted()) > wanted, POLL).toBe(true);
        if (fault === 'command') command.child.kill('SIGKILL');
        if (fault === 'leader') {
          const leader = await cluster.leader();
          await leader.end('SIGKILL');
          leader.start();
        }
        const ended = await command.ended;
        await client.queues.limit(fn, { normal: 0 }, { timeoutMs: 60_000 });
        code = ended.stderr.includes('this input was imported before') ? 0 : (ended.code ?? -1);
        expect([-1, 0, 7, 8], ended.stderr).toContain(code);
      }
      expect(await submitted()).toBe(6_000 * (number + 1) + throttled.length);
    }
    await expect
      .poll(async () => (await queueOf(fn))?.totals.succeeded, POLL)
      .toBe(12_000 + throttled.length);
    for (let i = 0; i < 3; i++) await submitOwn();
    // A job can start again after the kill of a node, and equal lines are neighbours.
    const distinct = (payloads: string[]) =>
      payloads.map((one) => one.split(' x')[0]!).filter((one, at, all) => one !== all[at - 1]);
    for (let key = 0; key < 50; key++) {
      const ofKey = (payloads: string[]) => distinct(payloads.filter((one) => one.startsWith(`k${key} `)));
      expect(ofKey(started)).toEqual(ofKey(files.flat().map(({ payload }) => payload)));
    }
    await cluster.ready();
  },
);
