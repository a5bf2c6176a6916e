/** Goal: a batch handler works with middleware, keys and the test helper. The conformance suite has the rules of all SDKs. */
import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { defineJob, type JobOptions } from '../../src/sdk/client/index.js';
import { runBatch, startNode, type TestNode } from '../../src/sdk/testing/index.js';
import { type BatchHandler, NonRetryableError, Snooze, Worker } from '../../src/sdk/worker/index.js';
import { Gate } from '../support/gate.js';

const NEVER_MS = 3_000_000;
const double = defineJob<number, number>('double');

describe('on a node', () => {
  let node: TestNode;
  let worker: Worker;
  let calls: number[][];
  const record: BatchHandler<typeof double> = (jobs) => {
    calls.push(jobs.map(({ input }) => input));
    return jobs.map(({ input }) => 2 * input);
  };
  const newWorker = (concurrency = 1): Worker => {
    calls = [];
    worker = node.worker({ concurrency, printFailures: false });
    return worker;
  };
  const run = (inputs: number[], options?: JobOptions): Promise<number[]> =>
    Promise.all(inputs.map((input) => node.client.run(double, input, options).result));

  beforeAll(async () => {
    node = await startNode();
  });
  afterEach(() => worker.stop({ timeoutMs: 0 }));
  afterAll(() => node.stop());

  it('middleware encloses each job, and the handler inherits the context of none', async () => {
    const tenants = new AsyncLocalStorage<string>();
    const seen: unknown[] = [];
    newWorker().use((job, _ctx, next) => tenants.run(job.text(), next));
    worker.batch(
      double,
      (jobs, batch) => {
        seen.push(tenants.getStore());
        return record(jobs, batch);
      },
      { size: 3, waitMs: NEVER_MS },
    );
    worker.use(async (job, _ctx, next) => {
      if (job.text() === '2') throw new NonRetryableError('refused', { code: 'REFUSED' });
      await next();
      seen.push(tenants.getStore());
    });
    await worker.start();
    const results = await Promise.all(
      [1, 2, 3].map((input) => run([input]).catch((error) => error.errorCode)),
    );
    expect(results).toEqual([[2], 'REFUSED', [6]]);
    expect(calls).toEqual([[1, 3]]);
    expect(seen).toEqual([undefined, '1', '3']);
  });

  it('middleware that admits one job at a time does not block its batch', async () => {
    let turn: Promise<unknown> = Promise.resolve();
    newWorker().use((_job, _ctx, next) => (turn = turn.then(next)));
    await worker.batch(double, record, { size: 3, waitMs: NEVER_MS }).start();
    expect(await run([1, 2, 3])).toEqual([2, 4, 6]);
    expect(calls).toEqual([[1], [2], [3]]);
  });

  it('the run timeout of a definition is shorter than the wait, and counts from the start of the batch', async () => {
    const hasty = defineJob<number, number>('hasty', { runTimeoutMs: 1_000 });
    const left: BatchHandler<typeof hasty> = (jobs) =>
      jobs.map(({ ctx }) => (ctx.signal.aborted ? 0 : ctx.attempt));
    await newWorker().batch(hasty, left, { size: 2, waitMs: 1_500 }).start();
    expect(await node.client.run(hasty, 1).result).toBe(1);
  });

  it('the signal of a batch is aborted with that of its last job', async () => {
    const [started, ended] = [new Gate(), new Gate()];
    let signals: AbortSignal[] = [];
    const hold: BatchHandler<typeof double> = async (jobs, { signal }) => {
      signals = [signal, ...jobs.map(({ ctx }) => ctx.signal)];
      started.open();
      await ended.passed;
      throw signal.reason;
    };
    await newWorker().batch(double, hold, { size: 2, waitMs: NEVER_MS }).start();
    const submitted = await Promise.all([1, 2].map((input) => node.client.submit(double, input)));
    await started.passed;
    const [batch, ...jobs] = signals as [AbortSignal, ...AbortSignal[]];
    for (const [at, { jobId }] of submitted.entries()) {
      expect(batch.aborted).toBe(false);
      await Promise.all([once(jobs[at]!, 'abort'), node.client.cancel(jobId)]);
    }
    expect(batch.reason).toMatchObject({ kind: 'cancelled' });
    ended.open();
    await node.drain();
  });

  it('a batch has one job of each ordered key', async () => {
    const ordered = defineJob<number, number>('ordered', { key: (input) => input % 2 });
    await node.client.queues.limit(ordered, { ordered: true });
    await Promise.all([0, 1, 2, 3, 4, 5].map((input) => node.client.submit(ordered, input)));
    await newWorker().batch(ordered, record, { size: 6, waitMs: 50 }).start();
    await node.drain();
    for (const call of calls) expect(new Set(call.map((input) => input % 2)).size).toBe(call.length);
    expect(calls.flat().filter((input) => input % 2 === 0)).toEqual([0, 2, 4]);
  });

  it('jobs that must never start twice run alone and once, although they return to their queue', async () => {
    const results = run([1, 2, 3, 4], { retry: { atMostOnce: true } });
    const warned = once(process, 'warning');
    await newWorker(2).batch(double, record, { size: 4, waitMs: NEVER_MS }).start();
    expect(await results).toEqual([2, 4, 6, 8]);
    expect(calls).toEqual([[1], [2], [3], [4]]);
    expect((await warned)[0].message).toContain('runs alone, because it has only one attempt');
  });

  it('a worker with only a batch function takes an ordinary one later', async () => {
    await newWorker().batch(double, record, { size: 1, waitMs: 0 }).start();
    worker.handle('late', () => 'done');
    expect(await (await node.client.run('late').result).text()).toBe('done');
  });
});

it('names the invalid option, and rejects a second handler', () => {
  const worker = new Worker({ endpoints: '127.0.0.1:1' });
  const add = (options: unknown) => () => worker.batch('f', () => [], options as never);
  expect(add(undefined)).toThrow('size: expected a whole number from 1 to 10000, not undefined');
  for (const size of [0, 1.5, 10_001, '4']) expect(add({ size, waitMs: 1 })).toThrow(/^size: /);
  for (const waitMs of [undefined, -1, Number.NaN, '1'])
    expect(add({ size: 2, waitMs })).toThrow(/^waitMs: /);
  expect(add({ size: 2, wait: 1 })).toThrow(/wait\b.*waitMs/);
  expect(add({ size: 2, waitMs: 1, concurrency: 0 })).toThrow(/^concurrency: /);
  expect(add({ size: 2, waitMs: 1, runTimeoutMs: -1 })).toThrow(/^runTimeoutMs: /);
  add({ size: 2, waitMs: 0 })();
  expect(add({ size: 2, waitMs: 0 })).toThrow('already has a handler');
  expect(() => worker.handle('f', () => {})).toThrow('already has a batch handler');
});

describe('runBatch', () => {
  const summary = async (handler: BatchHandler<typeof double>, inputs = [1, 2]) =>
    (await runBatch(double, handler, inputs)).map((one) => one.result ?? `${one.outcome} ${one.willRetry}`);
  const half = async ({ input }: { input: number }): Promise<number> => {
    if (input % 2 === 1) throw new NonRetryableError('odd');
    return input / 2;
  };

  it('gives each job its entry: a result, an error, a promise, or that of Promise.allSettled', async () => {
    expect(await summary(() => [new Snooze(5), 7])).toEqual(['snoozed true', 7]);
    expect(await summary((jobs) => jobs.map(half))).toEqual(['failed false', 1]);
    expect(await summary((jobs) => Promise.allSettled(jobs.map(half)))).toEqual(['failed false', 1]);
  });

  it('takes the class of an error for no result', async () => {
    expect(await summary(() => [NonRetryableError, 7] as never)).toEqual(['failed true', 7]);
  });

  it('awaits the promises in a list of the wrong length, whose rejections would end the process', async () => {
    expect(await summary((jobs) => [half(jobs[0]!)])).toEqual(['failed true', 'failed true']);
  });

  it('keeps the first order if the handler empties its list', async () => {
    expect(await summary((jobs) => jobs.splice(0).map(({ input }) => input))).toEqual([1, 2]);
  });

  it('takes a final error of the whole batch as final only for a single job', async () => {
    const all: BatchHandler<typeof double> = (jobs) => Promise.all(jobs.map(half));
    expect(await summary(all)).toEqual(['failed true', 'failed true']);
    expect(await summary(all, [1])).toEqual(['failed false']);
  });

  it('fails all jobs of a handler without a list, which also does not compile', async () => {
    // @ts-expect-error
    const [report] = await runBatch(double, async () => {}, [1, 2]);
    expect(report!.error!.message).toContain('has returned no list for a batch of 2');
    expect(report!.logs).toEqual(['the whole batch of 2 jobs has failed']);
    // @ts-expect-error
    await runBatch(double, (jobs) => jobs.map(({ input }) => `${input}`), [1]);
  });
});
