/** The sections "Options of a job" and "Change a job" of the guide. */
import { RetryAfter } from '../../../src/sdk/worker/index.js';
import { Gate } from '../../support/gate.js';
import {
  type BullComparison,
  type BullSide,
  DAY,
  type MeshSide,
  outcomeOf,
  quietTime,
  when,
} from './bullmq-sides.js';

type Side = BullSide | MeshSide;

/** Returns whether a further submission creates a job: while the first waits, after its removal, and after the end of a job. */
async function creates(side: Side, options: object, remove: (id: string) => Promise<unknown>) {
  const ids = new Set<string>();
  const add = async (): Promise<boolean> => {
    const before = await count();
    ids.add(await side.add('a', options));
    return (await count()) > before;
  };
  const count = async () => (await side.states([...ids])).filter((state) => state === 'waiting').length;
  await add();
  const whileWaiting = await add();
  await remove([...ids][0]!);
  const afterRemoval = await add();
  const worker = await side.work();
  for (const id of ids) await side.ended(id);
  await ('close' in worker ? worker.close() : worker.stop());
  return { whileWaiting, afterRemoval, afterEnd: await add() };
}

const removeInBull = (b: BullSide) => async (id: string) => (await b.job(id)).remove();
const removeInMesh = (g: MeshSide) => async (id: string) => {
  await g.client.cancel(id);
  await g.client.delete(id);
};

/** Submits two jobs while a third runs, and returns the data of all runs. */
async function besideRunning(side: Side, options: object): Promise<string[]> {
  const gate = new Gate();
  await side.work(() => gate.passed, { concurrency: 3 });
  await side.add('1', options);
  await when(() => side.runs.length === 1);
  for (const data of '23') await side.add(data, options);
  await quietTime();
  side.runs.push('first ends');
  gate.open();
  await when(() => side.runs.includes('3'));
  await quietTime();
  return side.runs;
}

async function hasLongerBackoff(side: Side, options: object): Promise<boolean> {
  await side.work();
  const ids = await Promise.all(Array.from({ length: 40 }, () => side.add('bad', options)));
  for (const id of ids) if ((await side.backoff(id, 1)) > 200) return true;
  return false;
}

async function afterWindow(side: Side, options: object): Promise<string> {
  const first = await side.add('1', options);
  await quietTime();
  return (await side.add('2', options)) === first ? 'joins' : 'creates';
}

async function afterEnd(side: Side, options: object): Promise<string> {
  await side.work();
  const first = await side.add('1', options);
  await side.ended(first);
  return (await side.add('2', options)) === first ? 'joins' : 'creates';
}

const TTL = '`deduplication` with `ttl`';
const debounced = (ms: number) => ({
  delay: ms,
  deduplication: { id: 'k', ttl: ms, extend: true, replace: true },
});

export const OPTIONS: readonly BullComparison[] = [
  {
    rows: { '`attempts`': 'BullMQ retries at once' },
    theirs: [3, false],
    ours: [3, true],
    async bullmq(b) {
      await b.work();
      const id = await b.add('bad', { attempts: 3 });
      await b.ended(id);
      return [b.runs.length, (await b.job(id)).delay > 0];
    },
    async gearmesh(g) {
      await g.work();
      const id = await g.add('bad', { retry: { maxAttempts: 3 } });
      await g.ended(id);
      return [g.runs.length, (await g.client.get(id)).retry.initialBackoffMs! > 0];
    },
  },
  {
    rows: { '`backoff` of the type `exponential`': 'stops growing at `retry.maxBackoffMs`' },
    theirs: [100, 200, 400],
    ours: [100, 200, 300],
    async bullmq(b) {
      await b.work();
      return b.backoffs(
        await b.add('bad', { attempts: 4, backoff: { type: 'exponential', delay: 100_000 } }),
        3,
      );
    },
    async gearmesh(g) {
      await g.work();
      return g.backoffs(
        await g.add('bad', { retry: { maxAttempts: 4, initialBackoffMs: 100_000, jitter: 0 } }),
        3,
      );
    },
  },
  {
    rows: {
      '`backoff` of the type `fixed`, or a number': 'initialBackoffMs: ms, maxBackoffMs: ms, jitter: 0',
    },
    both: [7_200, 7_200],
    async bullmq(b) {
      await b.work();
      return b.backoffs(await b.add('bad', { attempts: 3, backoff: 7_200_000 }), 2);
    },
    async gearmesh(g) {
      await g.work();
      const retry = { maxAttempts: 3, initialBackoffMs: 7_200_000, maxBackoffMs: 7_200_000, jitter: 0 };
      return g.backoffs(await g.add('bad', { retry }), 2);
    },
  },
  {
    rows: { '`backoff.jitter`, which only shortens the delay': 'in both directions' },
    theirs: false,
    ours: true,
    bullmq: (b) =>
      hasLongerBackoff(b, { attempts: 2, backoff: { type: 'fixed', delay: 200_000, jitter: 0.4 } }),
    gearmesh: (g) =>
      hasLongerBackoff(g, { retry: { maxAttempts: 2, initialBackoffMs: 200_000, jitter: 0.4 } }),
  },
  {
    rows: { 'a custom backoff strategy': 'new RetryAfter(ms, error.message, { cause: error })' },
    both: [[700], 'failed', 'card declined'],
    async bullmq(b) {
      await b.work(undefined, { settings: { backoffStrategy: () => 700_000 } });
      const id = await b.add('bad', { attempts: 2, backoff: { type: 'custom' } });
      return [await b.backoffs(id, 1), await b.ended(id), (await b.job(id)).failedReason];
    },
    async gearmesh(g) {
      (await g.work()).use((_job, _ctx, next) =>
        next().catch((error: Error) => {
          throw new RetryAfter(700_000, error.message, { cause: error });
        }),
      );
      const id = await g.add('bad', { retry: { maxAttempts: 2 } });
      return [await g.backoffs(id, 1), await g.ended(id), (await g.client.get(id)).error?.message];
    },
  },
  {
    rows: { '`delay`': '`delayMs`' },
    both: ['delayed', 'completed'],
    async bullmq(b) {
      await b.work();
      const ids = [await b.add('a', { delay: DAY }), await b.add('b', { delay: 100 })];
      return (await b.ended(ids[1]!)) && b.states(ids);
    },
    async gearmesh(g) {
      await g.work();
      const ids = [await g.add('a', { delayMs: DAY }), await g.add('b', { delayMs: 100 })];
      return (await g.ended(ids[1]!)) && g.states(ids);
    },
  },
  {
    rows: { '`jobId` against duplicates': 'The key is free again when the job ends' },
    theirs: { whileWaiting: false, afterRemoval: true, afterEnd: false },
    ours: { whileWaiting: false, afterRemoval: true, afterEnd: true },
    bullmq: (b) => creates(b, { jobId: 'k' }, removeInBull(b)),
    gearmesh: (g) => creates(g, { uniqueKey: 'k' }, removeInMesh(g)),
  },
  {
    rows: { '`jobId` against duplicates': 'even if you cancel or delete the job' },
    theirs: { whileWaiting: false, afterRemoval: true, afterEnd: false },
    ours: { whileWaiting: false, afterRemoval: false, afterEnd: false },
    bullmq: (b) => creates(b, { jobId: 'k' }, removeInBull(b)),
    gearmesh: (g) => creates(g, { idempotencyKey: 'k' }, removeInMesh(g)),
  },
  {
    rows: { '`jobId` to find the job': '`client.list` with `uniqueKey`' },
    both: true,
    bullmq: async (b) => (await b.add('a', { jobId: 'k' })) === (await b.job('k')).id,
    async gearmesh(g) {
      await g.add('other');
      const id = await g.add('a', { uniqueKey: 'k' });
      return (await g.client.list({ function: g.name, uniqueKey: 'k' }).next()).value?.id === id;
    },
  },
  {
    rows: { '`deduplication: { id }`': '`uniqueKey`' },
    both: { whileWaiting: false, afterRemoval: true, afterEnd: true },
    bullmq: (b) => creates(b, { deduplication: { id: 'k' } }, removeInBull(b)),
    gearmesh: (g) => creates(g, { uniqueKey: 'k' }, removeInMesh(g)),
  },
  {
    rows: { [TTL]: '`throttle`' },
    both: 'joins',
    bullmq: (b) => afterEnd(b, { deduplication: { id: 'k', ttl: DAY } }),
    gearmesh: (g) => afterEnd(g, { throttle: { key: 'k', ms: DAY } }),
  },
  {
    rows: { [TTL]: 'an unfinished job is joined even after that time' },
    theirs: 'creates',
    ours: 'joins',
    bullmq: (b) => afterWindow(b, { deduplication: { id: 'k', ttl: 100 } }),
    gearmesh: (g) => afterWindow(g, { throttle: { key: 'k', ms: 100 } }),
  },
  {
    rows: { [TTL]: 'a cancellation does not free the key' },
    theirs: { whileWaiting: false, afterRemoval: true, afterEnd: false },
    ours: { whileWaiting: false, afterRemoval: false, afterEnd: false },
    bullmq: (b) => creates(b, { deduplication: { id: 'k', ttl: DAY } }, removeInBull(b)),
    gearmesh: (g) => creates(g, { throttle: { key: 'k', ms: DAY } }, removeInMesh(g)),
  },
  {
    rows: { '`deduplication` with `ttl`, `extend` and `replace`, and a `delay`': '`debounce`' },
    both: ['2'],
    async bullmq(b) {
      await b.add('1', debounced(DAY));
      const id = await b.add('2', debounced(DAY));
      await b.queue.promoteJobs();
      await b.work();
      await b.ended(id);
      return b.runs;
    },
    async gearmesh(g) {
      const first = await g.add('1', { debounce: { key: 'k', ms: DAY } });
      const id = await g.add('2', { debounce: { key: 'k', ms: DAY } });
      for (const one of new Set([first, id])) await g.client.update(one, { delayMs: 0 });
      await g.work();
      await g.ended(id);
      return g.runs;
    },
  },
  {
    rows: { '`deduplication` with `keepLastIfActive`': "scope: 'waiting', replace: true" },
    both: ['1', 'first ends', '3'],
    bullmq: (b) => besideRunning(b, { deduplication: { id: 'k', keepLastIfActive: true } }),
    gearmesh: (g) => besideRunning(g, { uniqueKey: 'k', unique: { scope: 'waiting', replace: true } }),
  },
  {
    rows: { '`removeOnComplete`, `removeOnFail`': '`retentionMs` and `failedRetentionMs`' },
    both: ['unknown', 'failed'],
    async bullmq(b) {
      await b.work();
      const ids = [
        await b.add('a', { removeOnComplete: true }),
        await b.add('bad', { removeOnComplete: true }),
      ];
      return (await b.ended(ids[1]!)) && b.states(ids);
    },
    async gearmesh(g) {
      await g.client.queues.setDefaults(g.name, { retentionMs: 0 });
      await g.work();
      const ids = [await g.add('a'), await g.add('bad')];
      await g.reaches(ids[0]!, 'unknown');
      await g.ended(ids[1]!);
      await quietTime();
      return g.states(ids);
    },
  },
  {
    rows: { '`removeOnComplete`, `removeOnFail`': '`resultRetentionMs` of a job keeps its failure' },
    both: 'failed',
    bullmq: async (b) => (await b.work()) && b.ended(await b.add('bad', { removeOnComplete: true })),
    async gearmesh(g) {
      await g.work();
      const id = await g.add('bad', { resultRetentionMs: 0 });
      await g.reaches(id, 'failed');
      await quietTime();
      return g.state(id);
    },
  },
  {
    rows: { '`job.retry`': 'all its attempts again' },
    theirs: 4,
    ours: 6,
    async bullmq(b) {
      await b.work();
      const id = await b.add('bad', { attempts: 3 });
      await b.ended(id);
      await (await b.job(id)).retry();
      return (await b.ended(id)) && b.runs.length;
    },
    async gearmesh(g) {
      await g.work();
      const id = await g.add('bad', { retry: { maxAttempts: 3, initialBackoffMs: 1 } });
      await g.ended(id);
      await g.client.retry(id);
      return (await g.ended(id)) && g.runs.length;
    },
  },
  {
    rows: { '`job.remove`': '`client.cancel` if the job is unfinished, and then `client.delete`' },
    both: 'unknown',
    async bullmq(b) {
      const id = await b.add('a', { delay: DAY });
      await removeInBull(b)(id);
      await b.queue.retryJobs();
      return b.state(id);
    },
    async gearmesh(g) {
      const id = await g.add('a', { delayMs: DAY });
      await removeInMesh(g)(id);
      await g.client.retryMany({ function: g.name });
      return g.state(id);
    },
  },
  {
    rows: { '`job.remove`': 'also stops a running job' },
    theirs: 'rejects',
    ours: 'resolves',
    async bullmq(b) {
      await b.work(() => b.hold());
      const id = await b.add('a');
      await b.reaches(id, 'active');
      return outcomeOf(removeInBull(b)(id));
    },
    async gearmesh(g) {
      await g.work(() => g.hold());
      const id = await g.add('a');
      await g.reaches(id, 'active');
      return outcomeOf(g.client.cancel(id));
    },
  },
  {
    rows: { '`job.promote`, `changeDelay`, `changePriority`': '`client.update`' },
    both: [['raised', 'promoted'], 'delayed'],
    async bullmq(b) {
      const promoted = await b.add('promoted', { delay: DAY, priority: 5 });
      const postponed = await b.add('postponed', { delay: DAY });
      const raised = await b.add('raised', { priority: 9 });
      await (await b.job(promoted)).promote();
      await (await b.job(postponed)).changeDelay(2 * DAY);
      await (await b.job(raised)).changePriority({ priority: 1 });
      await b.work();
      await b.ended(promoted);
      return [b.runs, await b.state(postponed)];
    },
    async gearmesh(g) {
      const promoted = await g.add('promoted', { delayMs: DAY });
      const postponed = await g.add('postponed', { delayMs: DAY });
      const raised = await g.add('raised', { priority: 'low' });
      await g.client.update(promoted, { delayMs: 0 });
      await g.client.update(postponed, { delayMs: 2 * DAY });
      await g.client.update(raised, { priority: 'high' });
      await g.work();
      await g.ended(promoted);
      return [g.runs, await g.state(postponed)];
    },
  },
];
