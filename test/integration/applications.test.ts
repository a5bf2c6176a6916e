/** Goal: an application works with definitions, middleware and tracing on a real node, which `gearmesh/testing` starts. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { context, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import * as conventions from '@opentelemetry/semantic-conventions/incubating';
import * as v from 'valibot';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { z } from 'zod';
import { Client, defineJob } from '../../src/sdk/client/index.js';
import { traceHandlers, traceSubmissions } from '../../src/sdk/opentelemetry/index.js';
import { startNode, type TestNode } from '../../src/sdk/testing/index.js';
import { Snooze } from '../../src/sdk/worker/index.js';
import { ROOT } from '../support/root.js';

const HOUR = 3_600_000;
let node: TestNode;
let client: Client;

beforeAll(async () => {
  // A variable of the application must not reach the node.
  vi.stubEnv('GEARMESH_LISTEN_GRPC', 'invalid').stubEnv('GEARMESH_TLS_CERT', 'missing.crt');
  node = await startNode();
  vi.unstubAllEnvs();
  client = node.client;
});

afterAll(async () => {
  await node.stop();
  await expect(fetch(`${node.url}/livez`)).rejects.toThrow();
});

function newClient(namespace?: string): Client {
  const other = new Client({ endpoints: node.endpoint, namespace });
  onTestFinished(() => other.close());
  return other;
}

describe('a definition', () => {
  it('carries typed values both ways, also if they need an upload', async () => {
    const shift = defineJob('shift', {
      input: z.object({ at: z.coerce.date(), note: z.string().refine(async () => true) }),
      result: v.object({
        at: v.pipe(
          v.unknown(),
          v.transform((at) => new Date(at as string)),
        ),
        note: v.string(),
      }),
    });
    await node
      .worker()
      .handle(shift, ({ input }) => ({ ...input, at: new Date(input.at.getTime() + 1) }))
      .start();
    for (const note of ['short', 'x'.repeat(520 << 10)])
      expect(await client.run(shift, { at: new Date(1), note }).result).toEqual({ at: new Date(2), note });
  });

  it('accepts the JSON of other programs, and fails a wrong input once', async () => {
    const greet = defineJob('greet', { input: z.object({ name: z.string() }) });
    await node
      .worker()
      .handle(greet, (job) => `Hello ${job.input.name}`)
      .start();
    const result = await client.run('greet', Buffer.from('{"name":"Ada"}')).result;
    expect([await result.text(), result.contentType]).toEqual(['"Hello Ada"', 'application/json']);
    await client.submitMany([
      { function: 'greet', payload: { name: 1 } },
      { function: 'greet', payload: 'Ada' },
    ]);
    expect((await node.drain()).failed).toMatchObject(
      ['greet: input.name: Invalid input', 'greet: input: is not JSON'].map((message) => ({
        attempt: 1,
        error: { code: 'INVALID_INPUT', message: expect.stringContaining(message) },
      })),
    );
  });

  it('takes each value of its retries from the call, itself, the function, or the long default', async () => {
    const job = defineJob('ranks', { retry: { multiplier: 3, jitter: 0.5 } });
    await node
      .worker()
      .handle(job, () => {})
      .start();
    const retryOf = async (jobId: string) => (await client.get(jobId)).retry;
    const { jobId } = await client.submit(job, undefined, { retry: { jitter: 0 }, delayMs: HOUR });
    expect(await retryOf(jobId)).toEqual({
      maxAttempts: 36,
      initialBackoffMs: 1_000,
      maxBackoffMs: HOUR,
      multiplier: 3,
      jitter: 0,
    });
    const run = client.run(job);
    await run.result;
    expect(await retryOf(run.jobId)).toMatchObject({ maxAttempts: 5, maxBackoffMs: 300_000, multiplier: 3 });

    const { scheduleId } = await client.schedules.create({ cron: '0 0 29 2 *' }, job);
    await client.schedules.update(scheduleId, { job: { priority: 'low', retry: { initialBackoffMs: 7 } } });
    const scheduled = (await client.schedules.trigger(scheduleId)).jobId;
    expect(await retryOf(scheduled)).toMatchObject({
      maxAttempts: 36,
      initialBackoffMs: 7,
      maxBackoffMs: HOUR,
    });

    await client.queues.setDefaults(job.name, { maxAttempts: 9, multiplier: 4 });
    for (const id of [jobId, scheduled])
      expect(await retryOf(id)).toMatchObject({ maxAttempts: 9, maxBackoffMs: HOUR, multiplier: 3 });
    await node.drain();
  });

  it('works in sets of schedules and in workflows, which can be repeated although middleware adds metadata', async () => {
    const square = defineJob('square', {
      input: z.number().refine(async (n) => n > 0),
      result: z.number(),
      key: (n) => n % 2,
    });
    const total = defineJob<undefined, number>('total');
    const set = [{ name: 'leap', cron: '0 0 29 2 *', function: square, payload: 3 }];
    const { ids } = await client.schedules.apply('set', set);
    expect(await client.schedules.get(ids.leap!)).toMatchObject({ function: 'square', key: '1' });
    expect((await client.schedules.apply('set', set)).unchanged).toEqual(['leap']);

    let request = 0;
    const own = newClient().use((job, next) => {
      job.metadata.request = `${++request}`;
      if (request === 4) throw new Error('crash');
      return next();
    });
    const flow = own.workflow('squares');
    flow.job('first', square, 1);
    const last = flow.job('total', total, undefined, { after: flow.map('part', square, [2, 3]) });
    await expect(flow.start()).rejects.toThrow('crash');
    await flow.start();
    const worker = node.worker().handle(square, (job) => job.input ** 2);
    await worker
      .handle(total, async (_job, ctx) => {
        expect(() => ctx.inputs('prat')).toThrow('has not waited for the step "prat", but for: part');
        return (await ctx.inputs(square).values()).reduce((a, b) => a + b);
      })
      .start();
    await node.drain();
    expect(await (await client.watch(last.id).result).value()).toBe(13);
  });
});

describe('drain', () => {
  it('skips delays, debounces, snoozes, backoffs and paused keys, in all namespaces', async () => {
    const shop = newClient('shop');
    const index = defineJob<{ doc: string; edit: number }>('index', {
      debounce: { by: (one) => one.doc, ms: HOUR },
    });
    const hook = defineJob<string>('hook', { key: () => 'acme' });
    const down = defineJob('down');
    const events: string[] = [];
    const worker = node.worker({ namespace: 'shop', printFailures: false });
    worker.handle(index, async (job) => {
      events.push(`edit ${job.input.edit}`);
      await shop.submit(down);
    });
    worker.handle(hook, (job, ctx) => {
      if (job.input === 'busy' && job.snoozes === 0) throw new Snooze(HOUR);
      if (job.input === 'busy' && ctx.attempt === 1) throw ctx.later({ afterMs: HOUR, pauseKey: true });
      events.push(job.input);
    });
    await worker.handle(down, () => Promise.reject(new Error('down'))).start();
    await shop.submit(hook, 'busy', { delayMs: 3 * HOUR });
    await shop.submit(hook, 'early', { delayMs: HOUR / 2 });
    for (const edit of [1, 2]) await shop.submit(index, { doc: 'd', edit });
    expect((await node.drain({ timeoutMs: 120_000 })).failed).toMatchObject([
      { function: 'down', attempt: 36 },
    ]);
    expect(events).toEqual(['early', 'edit 2', 'busy']);
    expect((await node.drain()).failed).toEqual([]);
  });

  it('says why jobs cannot end', async () => {
    const { id: groupId } = await client.groups.create({ id: 'open' });
    const jobs = await client.submitMany(
      [{ function: 'orphan' }, { function: 'waiter', after: { groupId } }],
      { allOrNothing: true },
    );
    await expect(node.drain({ timeoutMs: 1 })).rejects.toMatchObject({ reason: 'TIMED_OUT' });
    await expect(node.drain()).rejects.toThrow(
      "jobs cannot end: a job of 'orphan' has no worker: call handle and start; a job of 'waiter' waits for the group 'open'",
    );
    for (const { jobId } of jobs) await client.cancel(jobId);
  });
});

it('a node listens at a chosen address', async () => {
  const first = await startNode();
  await first.stop();
  const second = await startNode({ flags: [`--listen-grpc=${first.endpoint}`] });
  await second.stop();
  expect(second.endpoint).toEqual(first.endpoint);
});

it('a new node takes less than 20 MiB of disk space', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'gearmesh-small-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  vi.stubEnv('TMPDIR', folder);
  const small = await startNode().finally(() => vi.unstubAllEnvs());
  onTestFinished(() => small.stop());
  await small.client.submit('small', 'job');
  const sizes = readdirSync(folder, { recursive: true, encoding: 'utf8' }).map(
    (name) => statSync(join(folder, name), { throwIfNoEntry: false })?.size ?? 0,
  );
  const mebibytes = sizes.reduce((sum, size) => sum + size, 0) / 2 ** 20;
  expect(mebibytes).toBeGreaterThan(1);
  expect(mebibytes).toBeLessThan(20);
});

it('a node that cannot start shows its reason', async () => {
  await expect(startNode({ flags: ['--no-such-flag'] })).rejects.toThrow('--no-such-flag');
});

it('one trace leads from a request through the attempts of a job to the job that it submits', async () => {
  const exporter = new InMemorySpanExporter();
  new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register();
  onTestFinished(() => {
    trace.disable();
    context.disable();
  });
  const tracer = trace.getTracer('app');
  const inSpan = <T>(name: string, work: () => Promise<T>) =>
    tracer.startActiveSpan(name, (span) => work().finally(() => span.end()));
  const charge = defineJob('charge', { input: z.string().refine(async () => true), key: (tenant) => tenant });
  const traced = newClient().use(traceSubmissions());
  const worker = node.worker({ printFailures: false }).use(traceHandlers());
  worker.handle('receipt', () => {}).handle('untraced', () => {});
  worker.handle(charge, async (job, ctx) => {
    if (job.snoozes === 0) throw new Snooze(HOUR);
    if (ctx.attempt === 1) throw Object.assign(new Error('bank is down'), { code: 'BANK_DOWN' });
    await inSpan('query', () => traced.submitMany([{ function: 'receipt' }]));
  });
  await inSpan('boot', () => worker.start());
  const { jobId } = await inSpan('request', () => traced.submit(charge, 'acme'));
  await node.drain();

  const spans = exporter.getFinishedSpans().filter((span) => span.name !== 'boot');
  const nameOf = (id?: string) => spans.find((span) => span.spanContext().spanId === id)?.name;
  expect(new Set(spans.map((span) => span.spanContext().traceId)).size).toBe(1);
  expect(spans.map((span) => `${nameOf(span.parentSpanContext?.spanId)} > ${span.name}`).sort()).toEqual([
    'process charge > query',
    'query > send receipt',
    'request > send charge',
    ...Array(3).fill('send charge > process charge'),
    'send receipt > process receipt',
    'undefined > request',
  ]);
  const attributes = (operation: string) => ({
    [conventions.ATTR_MESSAGING_SYSTEM_NAME]: 'gearmesh',
    [conventions.ATTR_MESSAGING_SYSTEM]: 'gearmesh',
    [conventions.ATTR_MESSAGING_OPERATION_NAME]: operation,
    [conventions.ATTR_MESSAGING_OPERATION_TYPE]: operation,
    [conventions.ATTR_MESSAGING_DESTINATION_NAME]: 'charge',
    [conventions.ATTR_MESSAGING_MESSAGE_ID]: jobId,
    'gearmesh.job.key': 'acme',
  });
  const send = spans.find((span) => span.name === 'send charge')!;
  expect([send.kind, send.attributes]).toMatchObject([
    SpanKind.PRODUCER,
    attributes(conventions.MESSAGING_OPERATION_TYPE_VALUE_SEND),
  ]);
  const attempts = spans.filter((span) => span.name === 'process charge');
  for (const { kind, links, attributes: found } of attempts) {
    expect([kind, nameOf(links[0]?.context.spanId)]).toEqual([SpanKind.CONSUMER, 'send charge']);
    expect(found).toMatchObject(attributes(conventions.MESSAGING_OPERATION_TYPE_VALUE_PROCESS));
  }
  expect(
    attempts.map(({ attributes: a, status, events }) => [
      a['gearmesh.job.attempt'],
      a['gearmesh.job.outcome'],
      status.code,
      a[conventions.ATTR_ERROR_TYPE],
      events.length,
    ]),
  ).toEqual([
    [1, 'snoozed', SpanStatusCode.UNSET, undefined, 0],
    [1, 'failed', SpanStatusCode.ERROR, 'BANK_DOWN', 1],
    [2, 'succeeded', SpanStatusCode.UNSET, undefined, 0],
  ]);

  exporter.reset();
  await client.run('untraced').result;
  await traced.run('receipt').result;
  await expect(traced.submit('')).rejects.toThrow();
  const later = Object.fromEntries(exporter.getFinishedSpans().map((span) => [span.name, span]));
  expect(later['process untraced']!.parentSpanContext).toBeUndefined();
  expect(later['process receipt']!.parentSpanContext?.spanId).toBe(
    later['send receipt']!.spanContext().spanId,
  );
  expect(later['send ']!.attributes['error.type']).toBe('INVALID_FIELD');
});

describe('worker.run', () => {
  /** Starts a worker from the environment. Its handler ends when the standard input does. */
  async function working(fn: string) {
    const program = `
      import { Worker } from '${pathToFileURL(join(ROOT, 'dist/src/sdk/worker/index.js'))}';
      process.on('SIGTERM', () => console.log('signal'));
      await new Worker().handle('${fn}', (job, ctx) => new Promise((resolve) => {
        ctx.signal.addEventListener('abort', () => process.stdin.destroy());
        process.stdin.on('end', resolve).resume();
        console.log('started');
      })).run({ timeoutMs: ${HOUR} });`;
    const env = { ...process.env, GEARMESH_ENDPOINT: node.endpoint };
    const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
      env,
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    onTestFinished(() => void child.kill('SIGKILL'));
    const exited = once(child, 'exit');
    const { jobId } = await client.submit(fn);
    await once(child.stdout, 'data');
    return { child, exited, jobId };
  }

  it('finishes its job after SIGTERM, and lets the process end', async () => {
    const { child, exited, jobId } = await working('finish');
    child.kill('SIGTERM');
    await once(child.stdout, 'data');
    child.stdin.end();
    expect([await exited, (await client.get(jobId)).state]).toEqual([[0, null], 'succeeded']);
  });

  it('returns its job after a further signal', async () => {
    const { child, exited, jobId } = await working('hurry');
    const timer = setInterval(() => child.stdout.readable && child.kill('SIGTERM'), 200);
    await vi
      .waitFor(async () => expect((await client.get(jobId)).state).toBe('queued'), 60_000)
      .finally(() => clearInterval(timer));
    await exited;
    expect((await client.get(jobId)).attempt).toBe(0);
  });

  it('resolves after stop, even before it has connected, and rejects if it cannot start', async () => {
    const listeners = process.listenerCount('SIGINT');
    const worker = node.worker().handle('f', () => {});
    await Promise.all([worker.run(), worker.stop()]);
    await expect(
      node
        .worker()
        .handle('', () => {})
        .run(),
    ).rejects.toMatchObject({ reason: 'INVALID_FIELD' });
    expect(process.listenerCount('SIGINT')).toBe(listeners);
  });
});
