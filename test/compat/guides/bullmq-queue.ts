/** The sections "What differs" and "Queue" of the guide. */

import { defineJob, GearmeshError } from '../../../src/sdk/client/index.js';
import { answersOf } from '../../../src/shared/model/errors.js';
import {
  type BullComparison,
  type BullSide,
  DAY,
  type MeshSide,
  outcomeOf,
  quietTime,
  when,
} from './bullmq-sides.js';

/** Leaves a job in backoff, a waiting job and a delayed one. */
async function unfinishedInBull(b: BullSide): Promise<string[]> {
  const worker = await b.work();
  const retrying = await b.add('bad', { attempts: 2, backoff: DAY });
  await b.backoff(retrying, 1);
  await worker.close();
  return [retrying, await b.add('now'), await b.add('later', { delay: DAY })];
}

async function unfinishedInMesh(g: MeshSide): Promise<string[]> {
  const worker = await g.work();
  const retrying = await g.add('bad', {
    retry: { maxAttempts: 2, initialBackoffMs: DAY, maxBackoffMs: DAY },
  });
  await g.backoff(retrying, 1);
  await worker.stop();
  return [retrying, await g.add('now'), await g.add('later', { delayMs: DAY })];
}

/** Leaves a completed job and a failed one. */
async function endedJobs(side: BullSide | MeshSide): Promise<string[]> {
  const worker = await side.work();
  const ids = [await side.add('good'), await side.add('bad')];
  for (const id of ids) await side.ended(id);
  await ('close' in worker ? worker.close() : worker.stop());
  return ids;
}

/** Returns how many of four jobs start at two workers, if at least two do. */
export async function startsOfFour(side: BullSide | MeshSide, work: () => Promise<unknown>): Promise<number> {
  for (const data of 'abcd') await side.add(data);
  await Promise.all([work(), work()]);
  await when(() => side.runs.length >= 2);
  await quietTime();
  return side.runs.length;
}

async function pausing(
  side: BullSide | MeshSide,
  pause: () => Promise<unknown>,
  resume: () => Promise<unknown>,
) {
  await side.work();
  await side.ended(await side.add('first'));
  await pause();
  const id = await side.add('second');
  await quietTime();
  const during = [...side.runs];
  await resume();
  return [during, await side.ended(id)];
}

export const QUEUE: readonly BullComparison[] = [
  {
    rows: { 'attempts by default': 'retries for about a day' },
    theirs: 1,
    ours: 36,
    bullmq: async (b) => (await endedJobs(b)) && b.runs.filter((data) => data === 'bad').length,
    gearmesh: async ({ client, name }) =>
      (await client.get((await client.submit(defineJob(name))).jobId)).retry.maxAttempts,
  },
  {
    // The retentions are too long to wait for.
    rows: { 'ended jobs by default': 'deleted after 1 day' },
    both: ['completed', 'failed'],
    bullmq: async (b) => b.states(await endedJobs(b)),
    gearmesh: async (g) => g.states(await endedJobs(g)),
  },
  {
    rows: { priorities: 'Jobs without one come first', '`priority`': 'A job without one is `normal`' },
    theirs: ['none', 'high', 'low'],
    ours: ['high', 'none', 'low'],
    async bullmq(b) {
      const last = await b.add('low', { priority: 9 });
      await b.add('none');
      await b.add('high', { priority: 1 });
      await b.work();
      await b.ended(last);
      return b.runs;
    },
    async gearmesh(g) {
      const last = await g.add('low', { priority: 'low' });
      await g.add('none');
      await g.add('high', { priority: 'high' });
      await g.work();
      await g.ended(last);
      return g.runs;
    },
  },
  {
    rows: { queues: 'each function has its own queue', limits: 'for a function' },
    theirs: 2,
    ours: 4,
    async bullmq(b) {
      await b.queue.setGlobalRateLimit(2, DAY);
      for (const data of 'ab') await b.queue.add('other', data);
      return startsOfFour(b, () => b.work());
    },
    async gearmesh(g) {
      const other = `${g.name}.other`;
      await g.client.queues.limit(g.name, { all: { starts: 2, perMs: DAY } });
      await g.worker().handle(other, g.handler()).start();
      for (const data of 'ab') await g.client.run(other, data).result;
      await g.work();
      for (const data of 'ab') await g.ended(await g.add(data));
      return startsOfFour(g, () => g.work());
    },
  },
  {
    rows: { '`prefix`': '`namespace`' },
    both: ['own'],
    async bullmq(b) {
      await b.queueWith({ prefix: 'other' }).add('job', 'foreign');
      await b.work();
      await b.ended(await b.add('own'));
      return b.runs;
    },
    async gearmesh(g) {
      const other = g.cluster.client({ namespace: 'other' });
      await other.submit(g.name, 'foreign').finally(() => other.close());
      await g.work();
      await g.ended(await g.add('own'));
      return g.runs;
    },
  },
  {
    rows: { '`defaultJobOptions`': '`defineJob`' },
    both: [3, 2],
    async bullmq(b) {
      const queue = b.queueWith({ defaultJobOptions: { attempts: 3 } });
      await b.work();
      const jobs = [await queue.add('job', 'bad'), await queue.add('job', 'bad', { attempts: 2 })];
      return Promise.all(jobs.map(async ({ id }) => (await b.ended(id)) && (await b.job(id)).attemptsMade));
    },
    async gearmesh(g) {
      const job = defineJob(g.name, { retry: { maxAttempts: 3, initialBackoffMs: 1 } });
      await g.work(() => Promise.reject(new Error('card declined')));
      const jobs = [
        await g.client.submit(job),
        await g.client.submit(job, undefined, { retry: { maxAttempts: 2 } }),
      ];
      return Promise.all(
        jobs.map(async ({ jobId }) => (await g.ended(jobId)) && (await g.client.get(jobId)).attempt),
      );
    },
  },
  {
    rows: { '`add`, `addBulk`': 'stores the valid jobs' },
    theirs: 'rejects',
    ours: ['accepted', 'error'],
    bullmq: (b) =>
      outcomeOf(b.queue.addBulk([{}, { jobId: '0' }].map((opts) => ({ name: 'job', data: 'a', opts })))),
    gearmesh: async (g) =>
      (
        await answersOf(
          g.client.submitMany([{ function: g.name }, { function: g.name, key: 'k'.repeat(5_000) }]),
        )
      ).map((one) => (one instanceof GearmeshError ? 'error' : 'accepted')),
  },
  {
    rows: { '`getJob`, `getJobState`, `getJobLogs`': 'rejects with `NOT_FOUND`' },
    theirs: 'resolves',
    ours: 'rejects',
    bullmq: (b) => outcomeOf(b.queue.getJob('7')),
    gearmesh: (g) => outcomeOf(g.client.get('01ARZ3NDEKTSV4RRFFQ69G5FAV')),
  },
  {
    rows: { '`getJobs`, `getFailed` and similar': "`order: 'newest-first'`" },
    both: [2, 1, 0],
    async bullmq(b) {
      const ids = [await b.add('a'), await b.add('b'), await b.add('c')];
      return (await b.queue.getJobs(['waiting'])).map(({ id }) => ids.indexOf(id));
    },
    async gearmesh(g) {
      const ids = [await g.add('a'), await g.add('b'), await g.add('c')];
      const places: number[] = [];
      for await (const { id } of g.client.list({
        function: g.name,
        states: ['queued'],
        order: 'newest-first',
      }))
        places.push(ids.indexOf(id));
      return places;
    },
  },
  {
    rows: { '`getJobCounts`, `getWorkersCount`': '`client.queues.get`' },
    both: [1, 2, 1, 1, 0],
    async bullmq(b) {
      await endedJobs(b);
      await unfinishedInBull(b);
      const { waiting, delayed, completed, failed } = await b.queue.getJobCounts();
      await when(async () => (await b.queue.getWorkersCount()) === 0);
      return [waiting, delayed, completed, failed, await b.queue.getWorkersCount()];
    },
    async gearmesh(g) {
      await endedJobs(g);
      await unfinishedInMesh(g);
      await when(async () => (await g.client.queues.get(g.name)).workers === 0);
      const { waiting, scheduled, kept, workers } = await g.client.queues.get(g.name);
      return [waiting.normal, scheduled, kept.succeeded, kept.failed, workers];
    },
  },
  {
    rows: { '`pause`, `resume`': '`client.queues.pause`' },
    both: [['first'], 'completed'],
    bullmq: (b) =>
      pausing(
        b,
        () => b.queue.pause(),
        () => b.queue.resume(),
      ),
    gearmesh: (g) =>
      pausing(
        g,
        () => g.client.queues.pause(g.name),
        () => g.client.queues.resume(g.name),
      ),
  },
  {
    rows: { '`setGlobalConcurrency`, `setGlobalRateLimit`': 'all: { running' },
    both: 2,
    async bullmq(b) {
      await b.queue.setGlobalConcurrency(2);
      return startsOfFour(b, () => b.work(() => b.hold(), { concurrency: 4 }));
    },
    async gearmesh(g) {
      await g.client.queues.limit(g.name, { all: { running: 2 } });
      return startsOfFour(g, () => g.work(() => g.hold(), { concurrency: 4 }));
    },
  },
  {
    rows: { '`retryJobs`': "states: ['failed']" },
    both: ['completed', 'waiting', false],
    async bullmq(b) {
      const ids = await endedJobs(b);
      const removed = await b.add('removed', { delay: DAY });
      await (await b.job(removed)).remove();
      await b.queue.retryJobs();
      return [...(await b.states(ids)), (await b.state(removed)) === 'waiting'];
    },
    async gearmesh(g) {
      const ids = await endedJobs(g);
      const removed = await g.add('removed', { delayMs: DAY });
      await g.client.cancel(removed);
      await g.client.retryMany({ function: g.name, states: ['failed'] });
      return [...(await g.states(ids)), (await g.state(removed)) === 'waiting'];
    },
  },
  {
    rows: { '`clean`': "states: ['succeeded'], until" },
    both: [
      ['completed', 'failed'],
      ['unknown', 'failed'],
    ],
    async bullmq(b) {
      const ids = await endedJobs(b);
      await b.queue.clean(DAY, 0);
      const young = await b.states(ids);
      await quietTime();
      await b.queue.clean(0, 0);
      return [young, await b.states(ids)];
    },
    async gearmesh(g) {
      const ids = await endedJobs(g);
      const clean = (grace: number) =>
        g.client.deleteMany({ function: g.name, states: ['succeeded'], until: new Date(Date.now() - grace) });
      await clean(DAY);
      const young = await g.states(ids);
      await quietTime();
      await clean(0);
      return [young, await g.states(ids)];
    },
  },
  {
    rows: { '`drain()`': "purge(fn, ['queued'])" },
    both: ['delayed', 'unknown', 'delayed'],
    async bullmq(b) {
      const ids = await unfinishedInBull(b);
      await b.queue.drain();
      return b.states(ids);
    },
    async gearmesh(g) {
      const ids = await unfinishedInMesh(g);
      await g.client.queues.purge(g.name, ['queued']);
      await g.ended(ids[1]!);
      return g.states(ids);
    },
  },
  {
    rows: { '`drain(true)`': 'purge(fn)' },
    both: ['unknown', 'unknown', 'unknown'],
    async bullmq(b) {
      const ids = await unfinishedInBull(b);
      await b.queue.drain(true);
      return b.states(ids);
    },
    async gearmesh(g) {
      const ids = await unfinishedInMesh(g);
      await g.client.queues.purge(g.name);
      return Promise.all(ids.map((id) => g.ended(id)));
    },
  },
  {
    rows: { '`obliterate`': 'delete the schedules' },
    both: [Array(5).fill('unknown'), 0],
    async bullmq(b) {
      const ids = [...(await endedJobs(b)), ...(await unfinishedInBull(b))];
      await b.queue.upsertJobScheduler('a', { every: DAY });
      await b.queue.obliterate();
      return [await b.states(ids), (await b.queue.getJobSchedulers()).length];
    },
    async gearmesh(g) {
      const { client, name } = g;
      const ids = [...(await endedJobs(g)), ...(await unfinishedInMesh(g))];
      await client.schedules.apply(name, [{ name: 'a', function: name, everyMs: DAY }]);
      await client.schedules.apply(name, [], { allowEmpty: true });
      await client.queues.purge(name);
      await client.acknowledgeMany({ function: name });
      await when(async () => (await outcomeOf(client.queues.drop(name))) === 'resolves');
      return [await Promise.all(ids.map((id) => g.ended(id))), (await g.schedules()).length];
    },
  },
  {
    rows: { '`promoteJobs`': '`delayMs: 0`' },
    both: ['waiting', 'waiting', 'waiting'],
    async bullmq(b) {
      const ids = await unfinishedInBull(b);
      await b.queue.promoteJobs();
      return b.states(ids);
    },
    async gearmesh(g) {
      const ids = await unfinishedInMesh(g);
      for await (const { id } of g.client.list({ function: g.name, states: ['scheduled'] }))
        await g.client.update(id, { delayMs: 0 });
      return g.states(ids);
    },
  },
];
