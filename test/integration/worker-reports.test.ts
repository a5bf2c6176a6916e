import { once } from 'node:events';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import {
  type Handler,
  type JobContext,
  NonRetryableError,
  Snooze,
  Worker,
  type WorkerOptions,
} from '../../src/sdk/worker/index.js';
import { Gate } from '../support/gate.js';
import { freePorts } from '../support/ports.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';
import { withStack } from '../support/with-stack.js';

/** Goal: the stack, log, checkpoint and snooze of a handler reach its job. */
let cluster: RealCluster;
let client: Client;

beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1 });
  client = cluster.client();
});
afterAll(async () => {
  await client.close();
  await cluster.remove();
});

async function work(fn: string, handler: Handler, options: Partial<WorkerOptions> = {}): Promise<Worker> {
  const worker = new Worker({ endpoints: cluster.endpoints, ...options }).handle(fn, handler);
  onTestFinished(() => worker.stop({ timeoutMs: 0 }));
  await worker.start();
  return worker;
}

/** Runs a job to its end, and returns its full view. */
async function ended(fn: string, maxAttempts = 1, payload = '') {
  const retry = { maxAttempts, initialBackoffMs: 1 };
  const run = client.run(fn, payload, { retry, resultRetentionMs: 60_000 });
  await run.result.catch(() => {});
  return client.get(run.jobId, { view: 'full' });
}

function printedLines(): string[] {
  const lines: string[] = [];
  const spy = vi.spyOn(console, 'error').mockImplementation((text) => lines.push(text));
  onTestFinished(() => spy.mockRestore());
  return lines;
}

it('a failed fetch shows host, port and the line of the handler, in the same text each time', async () => {
  const [port] = await freePorts(1);
  await work('mail', async function sendMail(job) {
    await fetch(`http://127.0.0.1:${port}/${job.id}`).catch(withStack);
  });
  const { error } = await ended('mail');
  expect(error).toMatchObject({ code: 'TypeError', message: 'fetch failed' });
  expect(error!.stack).toMatch(/sendMail .*worker-reports\.test\.ts:\d+/);
  expect(error!.stack).toContain(`address: 127.0.0.1, port: ${port}`);
  expect(error!.stack).not.toContain('worker.js');
  expect((await ended('mail')).error!.stack).toBe(error!.stack);
});

it.each([
  [undefined, false, 1],
  [undefined, true, 0],
  [false, false, 0],
  [true, true, 1],
])('printFailures %s, with a listener %s: prints %i failures', async (printFailures, listens, count) => {
  const printed = printedLines();
  const worker = await work('print', () => Promise.reject(new RangeError('no')), { printFailures });
  if (listens) worker.on('job', () => {});
  const { id } = await ended('print');
  await worker.stop();
  const line = expect.stringMatching(`print ${id}: attempt 1 failed: RangeError: no\n +at `);
  expect(printed).toEqual(Array(count).fill(line));
});

it('each attempt has its whole log, also if its result is uploaded', async () => {
  await work('log', async (_job, { log, attempt }) => {
    log('attempt %d', attempt);
    for (let turn = 0; turn < 3; turn++) await nextTurn();
    log({ last: true });
    if (attempt === 1) throw new Error('again');
    return new Uint8Array(600_000);
  });
  const { attempts } = await ended('log', 2);
  expect(attempts.map(({ log }) => log)).toEqual([1, 2].map((n) => `attempt ${n}\n{ last: true }\n`));
});

it('a long log keeps its end', async () => {
  await work('long', (_job, ctx) => {
    for (let line = 0; line < 50_000; line++) ctx.log('line', line);
  });
  expect((await ended('long')).log).toMatch(/^\[earlier lines were cut\]\nline \d+\n.*line 49999\n$/s);
});

it('lines are stored once and in order across a resumed session', async () => {
  const begun = new Gate<JobContext>();
  const mayEnd = new Gate();
  await work('resume', (_job, ctx) => {
    ctx.log('before');
    begun.open(ctx);
    return mayEnd.passed;
  });
  const { jobId } = await client.submit('resume', '', { resultRetentionMs: 60_000 });
  const job = () => client.get(jobId, { view: 'full' });
  const ctx = await begun.passed;
  await until(WAIT_MS, async () => (await job()).log !== '');
  const node = cluster.nodes[0]!;
  node.signal('SIGSTOP');
  ctx.log('sent to a node that never reads it');
  mayEnd.open();
  for (let turn = 0; turn < 3; turn++) await nextTurn();
  await node.end('SIGKILL');
  node.start();
  await until(WAIT_MS, async () => (await job()).state === 'succeeded');
  expect(await job()).toMatchObject({ attempt: 1, log: 'before\nsent to a node that never reads it\n' });
});

it('a snooze uses no attempt and is not printed, and the next run gets the last checkpoint', async () => {
  const printed = printedLines();
  const values = [{ row: 1 }, 'text', Buffer.of(0, 255), null, 0];
  const seen: unknown[] = [];
  await work('snooze', (job, ctx) => {
    seen.push(job.checkpoint instanceof Uint8Array ? Buffer.from(job.checkpoint) : job.checkpoint);
    if (job.snoozes === values.length) return;
    for (let count = 0; count < 1_000; count++) void ctx.checkpoint(count);
    void ctx.checkpoint(values[job.snoozes]!);
    throw new Snooze(1);
  });
  expect(await ended('snooze')).toMatchObject({ state: 'succeeded', attempt: 1, snoozes: 5 });
  expect(seen).toEqual([undefined, ...values]);
  expect(printed).toEqual([]);
  expect(() => new Snooze(Number.NaN)).toThrow(/^delayMs/);
});

it('a snooze delays its job, and can pause its key', async () => {
  await work('pause', () => Promise.reject(new Snooze(3_600_000, { pauseKey: true })));
  const { jobId } = await client.submit('pause', '', { key: 'k' });
  await until(WAIT_MS, async () => (await client.get(jobId)).snoozes === 1);
  expect(await client.get(jobId)).toMatchObject({ state: 'scheduled', attempt: 0 });
  const next = await client.submit('pause', '', { key: 'k' });
  expect(await client.get(next.jobId)).toMatchObject({ state: 'queued', snoozes: 0 });
});

it('a checkpoint is rejected if it is too large, cannot be encoded, or follows the end of its attempt', async () => {
  let context!: JobContext;
  await work('refuse', (job, ctx) => {
    context = ctx;
    return ctx.checkpoint(job.text() === '' ? (undefined as never) : job.text());
  });
  expect(await ended('refuse', 2)).toMatchObject({ attempt: 1, error: { code: 'INVALID_CHECKPOINT' } });
  expect(await ended('refuse', 2, 'x'.repeat(65_537))).toMatchObject({
    attempt: 1,
    error: { code: 'PAYLOAD_TOO_LARGE', message: 'the checkpoint has 65537 bytes; the limit is 65536' },
  });
  expect(await ended('refuse', 2, 'x'.repeat(65_536))).toMatchObject({ state: 'succeeded' });
  // Vitest fails on a rejection without a handler.
  void context.checkpoint(undefined as never);
  void context.checkpoint(1);
  await nextTurn();
  await expect(context.checkpoint(2)).rejects.toMatchObject({ reason: 'LEASE_LOST' });
});

/** Starts a worker, and returns the list to which it adds `final` of each failed or lost attempt. */
async function finals(fn: string, handler: Handler): Promise<unknown[]> {
  const seen: unknown[] = [];
  (await work(fn, handler, { concurrency: 2 })).on('job', ({ type, final }) => {
    if (type === 'failed' || type === 'lost') seen.push(final);
  });
  return seen;
}

it.each([
  ['the last attempt', new Error('no'), [false, false, true]],
  ['an error that prevents retries', new NonRetryableError('no'), [true]],
])('the event of a failure is final after %s', async (fn, error, expected) => {
  const seen = await finals(fn, () => Promise.reject(error));
  await ended(fn, 3);
  await until(WAIT_MS, () => seen.length === expected.length);
  expect(seen).toEqual(expected);
});

it('the event of a failure is final if a newer job takes the place of the retry', async () => {
  const [started, replaced] = [new Gate(), new Gate()];
  const seen = await finals('newer', async (job) => {
    if (job.text() === 'new') return;
    started.open();
    await replaced.passed;
    throw new Error('no');
  });
  const options = { uniqueKey: 'k', unique: { scope: 'waiting' } } as const;
  const { jobId } = await client.submit('newer', 'old', options);
  await started.passed;
  await client.submit('newer', 'new', options);
  replaced.open();
  await until(WAIT_MS, () => seen.length > 0);
  expect([seen, (await client.get(jobId)).state]).toEqual([[true], 'cancelled']);
});

it.each([
  ['ignores', () => new Promise<void>(() => {})],
  ['obeys', (_, { signal }) => once(signal, 'abort').then(() => signal.throwIfAborted())],
] satisfies [string, Handler][])(
  'the last run timeout is final if the handler %s it',
  async (fn, handler) => {
    const seen = await finals(fn, handler);
    await client.submit(fn, '', { runTimeoutMs: 2_000, retry: { maxAttempts: 2, initialBackoffMs: 1 } });
    await until(WAIT_MS, () => seen.length === 2);
    expect(seen.map(Boolean)).toEqual([false, true]);
  },
);
