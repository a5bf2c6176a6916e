/** The sections "Worker", "Inside the processor" and "Events" of the guide. */
import { once } from 'node:events';
import { NonRetryableError, ReleaseJob, Snooze } from '../../../src/sdk/worker/index.js';
import { Gate } from '../../support/gate.js';
import { startsOfFour } from './bullmq-queue.js';
import { type BullComparison, DAY, quietTime, when } from './bullmq-sides.js';

const TWICE = { retry: { maxAttempts: 2, initialBackoffMs: 1 } };
const RATE_LIMIT = '`rateLimit` with `RateLimitError`';

async function failAtAbort(signal: AbortSignal): Promise<never> {
  if (!signal.aborted) await once(signal, 'abort');
  throw new Error('aborted');
}

export const WORKER: readonly BullComparison[] = [
  {
    rows: {
      '`new Worker(queue, processor)`': '`worker.handle',
      '`job.data`, `job.name`, `job.id`': '`job.function`',
      '`job.waitUntilFinished`': '`client.watch`',
    },
    both: ['a true', 'card declined'],
    async bullmq(b) {
      const [events, good, bad] = [await b.events(), await b.add('a'), await b.add('bad')];
      await b.work(async (job) => `${job.data} ${job.id === good && job.name === 'job'}`);
      const result = async (id: string) => (await b.job(id)).waitUntilFinished(events);
      return [await result(good), await result(bad).catch((error: Error) => error.message)];
    },
    async gearmesh(g) {
      const [good, bad] = [await g.add('a'), await g.add('bad')];
      await g.work((job) => `${job.text()} ${job.id === good && job.function === g.name}`);
      const result = async (id: string) => (await g.client.watch(id).result).text();
      return [
        await result(good),
        await result(bad).catch((error: { errorMessage: string }) => error.errorMessage),
      ];
    },
  },
  {
    rows: { '`autorun`, `run`, `close`': 'returns unfinished jobs to their queues' },
    theirs: 'completed',
    ours: 'waiting',
    async bullmq(b) {
      const gate = new Gate();
      const worker = await b.work(() => gate.passed);
      const id = await b.add('a');
      await when(() => b.runs.length === 1);
      await Promise.all([worker.close(), quietTime().then(() => gate.open())]);
      return b.state(id);
    },
    async gearmesh(g) {
      const worker = await g.work((_job, ctx) => failAtAbort(ctx.signal));
      const id = await g.add('a');
      await when(() => g.runs.length === 1);
      await worker.stop({ timeoutMs: 100 });
      await when(async () => (await g.state(id)) !== 'active');
      return g.state(id);
    },
  },
  {
    rows: { '`concurrency`, `name`': 'the same' },
    both: 2,
    bullmq: (b) => startsOfFour(b, () => b.work(() => b.hold(), { concurrency: 1 })),
    gearmesh: (g) => startsOfFour(g, () => g.work(() => g.hold(), { concurrency: 1 })),
  },
  {
    rows: { '`limiter: { max, duration }`': 'all: { starts, perMs }' },
    both: 2,
    bullmq: (b) => startsOfFour(b, () => b.work(undefined, { limiter: { max: 2, duration: DAY } })),
    async gearmesh(g) {
      await g.client.queues.limit(g.name, { all: { starts: 2, perMs: DAY } });
      return startsOfFour(g, () => g.work());
    },
  },
  {
    rows: { '`lockDuration`': '`blockedMsMax`' },
    both: 'completed',
    async bullmq(b) {
      const id = await b.add('a', { attempts: 2 });
      await b.faultyWorker('blocks');
      await b.work(undefined, { stalledInterval: 500 });
      return b.ended(id);
    },
    async gearmesh(g) {
      const id = await g.add('a', TWICE);
      await g.faultyWorker('blocks');
      await g.work();
      return g.ended(id);
    },
  },
  {
    rows: { '`maxStalledCount`, `maxStartedAttempts`': 'a job with one attempt fails' },
    theirs: 'completed',
    ours: 'failed',
    async bullmq(b) {
      const id = await b.add('a');
      await b.faultyWorker('dies');
      await b.work(undefined, { stalledInterval: 500 });
      return b.ended(id);
    },
    async gearmesh(g) {
      const id = await g.add('a');
      await g.faultyWorker('dies');
      await g.work();
      return g.ended(id);
    },
  },
  {
    rows: { '`worker.pause`, `worker.resume`': '`worker.unhandle`' },
    both: ['waiting', 'completed'],
    async bullmq(b) {
      const worker = await b.work();
      await worker.pause();
      const id = await b.add('a');
      await quietTime();
      const during = await b.state(id);
      await worker.resume();
      return [during, await b.ended(id)];
    },
    async gearmesh(g) {
      const worker = await g.work();
      worker.unhandle(g.name);
      await when(async () => (await g.client.queues.get(g.name)).workers === 0);
      const id = await g.add('a');
      await quietTime();
      const during = await g.state(id);
      worker.handle(g.name, g.handler());
      return [during, await g.ended(id)];
    },
  },
  {
    rows: { '`cancelJob`': 'is not retried', 'the arguments `token` and `signal`': '`ctx.signal`' },
    theirs: ['completed', 2],
    ours: ['cancelled', 1],
    async bullmq(b) {
      const worker = await b.work(async (job, _token, signal) => job.attemptsMade > 0 || failAtAbort(signal));
      const id = await b.add('a', { attempts: 2 });
      await when(() => b.runs.length === 1);
      worker.cancelJob(id);
      return [await b.ended(id), b.runs.length];
    },
    async gearmesh(g) {
      await g.work((_job, ctx) => (ctx.attempt > 1 ? 'done' : failAtAbort(ctx.signal)));
      const id = await g.add('a', TWICE);
      await when(() => g.runs.length === 1);
      await g.client.cancel(id);
      return [await g.ended(id), g.runs.length];
    },
  },
  {
    rows: { '`job.attemptsMade`, which is 0 at first': 'which is 1 at first' },
    theirs: [0, 1],
    ours: [1, 2],
    async bullmq(b) {
      const seen: number[] = [];
      await b.work((job) => Promise.reject(new Error(`${seen.push(job.attemptsMade)}`)));
      return (await b.ended(await b.add('a', { attempts: 2 }))) && seen;
    },
    async gearmesh(g) {
      const seen: number[] = [];
      await g.work((_job, ctx) => Promise.reject(new Error(`${seen.push(ctx.attempt)}`)));
      return (await g.ended(await g.add('a', TWICE))) && seen;
    },
  },
  {
    rows: {
      '`job.updateProgress`': '`ctx.progress',
      '`QueueEvents` for one job, such as `progress`': '`client.watch`',
    },
    both: 40,
    async bullmq(b) {
      const events = await b.events();
      await b.work((job) => job.updateProgress(40).then(() => b.hold()));
      const seen = new Promise((resolve) => events.on('progress', ({ data }) => resolve(data)));
      await b.add('a');
      return seen;
    },
    async gearmesh(g) {
      await g.work((_job, ctx) => {
        ctx.progress(40, 100);
        return g.hold();
      });
      for await (const event of g.client.run(g.name, 'a'))
        if (event.type === 'progress') return event.numerator;
      return null;
    },
  },
  {
    rows: { '`job.log`': '`ctx.log`' },
    both: 'sending',
    async bullmq(b) {
      await b.work((job) => job.log('sending'));
      const id = await b.add('a');
      return (await b.ended(id)) && (await b.queue.getJobLogs(id)).logs.join();
    },
    async gearmesh(g) {
      await g.work((_job, ctx) => ctx.log('sending'));
      const id = await g.add('a');
      await g.ended(id);
      const { log, attempts } = await g.client.get(id, { view: 'full' });
      return (log || attempts[0]!.log).trim();
    },
  },
  {
    rows: { '`job.updateData` to remember a step': '`job.checkpoint`' },
    both: ['first', 'second'],
    async bullmq(b) {
      await b.work((job) => job.updateData('second').then(() => Promise.reject(new Error('reset'))));
      return (await b.ended(await b.add('first', { attempts: 2 }))) && b.runs;
    },
    async gearmesh(g) {
      const seen: unknown[] = [];
      await g.work(async (job, ctx) => {
        seen.push(job.checkpoint ?? job.text());
        await ctx.checkpoint('second');
        throw new Error('reset');
      });
      return (await g.ended(await g.add('first', TWICE))) && seen;
    },
  },
  {
    rows: { '`UnrecoverableError`': '`NonRetryableError`' },
    both: ['failed', 1],
    async bullmq(b) {
      await b.work(() => Promise.reject(new b.bull.UnrecoverableError()));
      return [await b.ended(await b.add('a', { attempts: 2 })), b.runs.length];
    },
    async gearmesh(g) {
      await g.work(() => Promise.reject(new NonRetryableError('invalid')));
      return [await g.ended(await g.add('a', TWICE)), g.runs.length];
    },
  },
  {
    rows: {
      '`job.moveToDelayed` with `DelayedError`': 'new Snooze(ms)',
      '`job.moveToWait` with `WaitingError`': 'new ReleaseJob()',
    },
    both: ['completed', 3],
    async bullmq(b) {
      await b.work(async (job, token) => {
        if (b.runs.length === 3) return;
        await (b.runs.length === 1 ? job.moveToDelayed(Date.now() + 50, token) : job.moveToWait(token));
        throw b.runs.length === 1 ? new b.bull.DelayedError() : new b.bull.WaitingError();
      });
      return [await b.ended(await b.add('a')), b.runs.length];
    },
    async gearmesh(g) {
      await g.work(() => {
        if (g.runs.length < 3) throw g.runs.length === 1 ? new Snooze(50) : new ReleaseJob();
      });
      return [await g.ended(await g.add('a')), g.runs.length];
    },
  },
  {
    rows: { [RATE_LIMIT]: 'pauseLimit: true' },
    both: 2,
    async bullmq(b) {
      const limited = async (): Promise<void> => {
        if (b.runs.length === 1) return;
        await b.queue.rateLimit(DAY);
        throw new b.bull.RateLimitError();
      };
      let worker: Promise<unknown> | undefined;
      return startsOfFour(b, () => (worker ??= b.work(limited, { limiter: { max: 100, duration: 1_000 } })));
    },
    async gearmesh(g) {
      await g.client.limits.set(g.name, { functions: [g.name], starts: 100, perMs: 1_000 });
      const limited = (): void => {
        if (g.runs.length > 1) throw new Snooze(DAY, { pauseLimit: true });
      };
      let worker: Promise<unknown> | undefined;
      return startsOfFour(g, () => (worker ??= g.work(limited)));
    },
  },
  {
    rows: { '`active`, `completed` and `failed` of a worker': '`started`' },
    both: ['started', 'succeeded', 'started', 'failed', 'started', 'failed'],
    async bullmq(b) {
      const seen: string[] = [];
      const worker = await b.work();
      for (const [event, type] of Object.entries({
        active: 'started',
        completed: 'succeeded',
        failed: 'failed',
      }))
        worker.on(event, () => seen.push(type));
      await b.add('a');
      await when(() => seen.length === 2);
      await b.add('bad', { attempts: 2 });
      await when(() => seen.length >= 6);
      return seen;
    },
    async gearmesh(g) {
      const seen: string[] = [];
      (await g.work()).on('job', ({ type }) => void seen.push(type));
      await g.add('a');
      await when(() => seen.length === 2);
      await g.add('bad', TWICE);
      await when(() => seen.length >= 6);
      return seen;
    },
  },
  {
    rows: { '`stalled`': 'A worker that has died reports nothing' },
    theirs: true,
    ours: false,
    async bullmq(b) {
      let isReported = false;
      const id = await b.add('a');
      await b.faultyWorker('dies');
      (await b.work(undefined, { stalledInterval: 500 })).on('stalled', () => (isReported = true));
      return (await b.ended(id)) && isReported;
    },
    async gearmesh(g) {
      const seen: string[] = [];
      const id = await g.add('a', TWICE);
      await g.faultyWorker('dies');
      const worker = g.worker().handle(g.name, g.handler());
      worker.on('job', ({ type }) => void seen.push(type));
      await worker.start();
      return (await g.ended(id)) && seen.includes('lost');
    },
  },
  {
    rows: { '`deduplicated`, `duplicated`': '`disposition`' },
    both: 'coalesced',
    async bullmq(b) {
      const events = await b.events();
      const seen = new Promise((resolve) => events.on('deduplicated', () => resolve('coalesced')));
      for (const data of 'ab') await b.add(data, { deduplication: { id: 'k' } });
      return seen;
    },
    async gearmesh(g) {
      await g.add('a', { uniqueKey: 'k' });
      return (await g.client.submit(g.name, 'b', { uniqueKey: 'k' })).disposition;
    },
  },
];
