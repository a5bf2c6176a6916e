/** The sections "Flows" and "Job schedulers" of the guide. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type BullComparison, type BullSide, DAY, type MeshSide, quietTime, when } from './bullmq-sides.js';

const HOUR = 3_600_000;
const YEAR = new Date().getUTCFullYear() + 2;
const START = new Date(`${YEAR}-01-01T00:00Z`);

/** Returns the first time of a scheduler. */
async function firstInBull(b: BullSide, repeat: object): Promise<Date> {
  await b.queue.upsertJobScheduler('a', repeat);
  return new Date((await b.queue.getJobSchedulers())[0]!.next);
}

async function firstInMesh(g: MeshSide, timing: { cron: string } | { everyMs: number }, more: object = {}) {
  await g.client.schedules.apply(g.name, [{ name: 'a', function: g.name, ...timing, ...more }]);
  return (await g.schedules())[0]!.nextAt!;
}

const isDue = (time: Date): boolean => time.getTime() < Date.now() + HOUR;

export const FLOWS: readonly BullComparison[] = [
  {
    rows: { '`FlowProducer.add`': '`client.workflow`', '`job.getChildrenValues`': '`ctx.inputs`' },
    both: 'a,b',
    async bullmq(b) {
      await b.work(async (job) =>
        job.data === 'parent'
          ? Object.values(await job.getChildrenValues())
              .sort()
              .join()
          : job.data,
      );
      const id = await b.flow(['a', 'b']);
      return (await b.ended(id)) && (await b.job(id)).returnvalue;
    },
    async gearmesh(g) {
      await g.work(async (job, ctx) =>
        job.text() === 'parent' ? (await ctx.inputs().values()).sort().join() : job.text(),
      );
      return (await g.client.watch(await g.flow(['a', 'b'])).result).text();
    },
  },
  {
    rows: { 'a failed child, by default': 'the parent is cancelled' },
    theirs: 'waiting-children',
    ours: 'cancelled',
    async bullmq(b) {
      await b.work();
      const id = await b.flow(['bad']);
      await when(async () => (await b.queue.getJobCounts()).failed === 1);
      return b.state(id);
    },
    gearmesh: async (g) => (await g.work()) && g.ended(await g.flow(['bad'])),
  },
  {
    rows: { '`failParentOnFailure`': 'cancelled, not failed' },
    theirs: ['failed', ['bad']],
    ours: ['cancelled', ['bad']],
    bullmq: async (b) =>
      (await b.work()) && [await b.ended(await b.flow(['bad'], { failParentOnFailure: true })), b.runs],
    gearmesh: async (g) => (await g.work()) && [await g.ended(await g.flow(['bad'])), g.runs],
  },
  ...['ignoreDependencyOnFailure', 'removeDependencyOnFailure'].map(
    (option): BullComparison => ({
      rows: { '`ignoreDependencyOnFailure`, `removeDependencyOnFailure`': "on: 'ended'" },
      both: 'completed',
      bullmq: async (b) => (await b.work()) && b.ended(await b.flow(['a', 'bad'], { [option]: true })),
      gearmesh: async (g) => (await g.work()) && g.ended(await g.flow(['a', 'bad'], 'ended')),
    }),
  ),
  {
    rows: { '`continueParentOnFailure`': "on: 'failed'" },
    both: 'completed',
    bullmq: async (b) =>
      (await b.work()) && b.ended(await b.flow(['bad'], { continueParentOnFailure: true })),
    gearmesh: async (g) => (await g.work()) && g.ended(await g.flow(['bad'], 'failed')),
  },
  {
    rows: { '`continueParentOnFailure`': 'It does not run if the child succeeds' },
    theirs: 'completed',
    ours: 'cancelled',
    bullmq: async (b) => (await b.work()) && b.ended(await b.flow(['a'], { continueParentOnFailure: true })),
    gearmesh: async (g) => (await g.work()) && g.ended(await g.flow(['a'], 'failed')),
  },
  {
    rows: { '`parent`, `job.moveToWaitingChildren`': '`step.call`' },
    both: ['completed', ['parent', 'child', 'parent']],
    async bullmq(b) {
      await b.work(async (job, token) => {
        if (b.runs.length > 1) return;
        await b.add('child', { parent: { id: job.id, queue: job.queueQualifiedName } });
        if (await job.moveToWaitingChildren(token)) throw new b.bull.WaitingChildrenError();
      });
      return [await b.ended(await b.add('parent')), b.runs];
    },
    async gearmesh(g) {
      const child = `${g.name}.child`;
      const worker = g.worker().handle(child, g.handler());
      worker.durable(g.name, async (_job, step) => {
        g.runs.push('parent');
        await step.call('child', child, 'child');
      });
      await worker.start();
      return [await g.ended(await g.add('parent')), g.runs];
    },
  },
  {
    rows: { 'the id of the scheduler': '`name`' },
    both: 1,
    async bullmq(b) {
      for (const every of [DAY, 2 * DAY]) await firstInBull(b, { every });
      return (await b.queue.getJobSchedulers()).length;
    },
    async gearmesh(g) {
      for (const everyMs of [DAY, 2 * DAY]) await firstInMesh(g, { everyMs });
      return (await g.schedules()).length;
    },
  },
  {
    rows: { '`pattern`': '`cron`', '`tz`': '`timeZone`', '`startDate`, `endDate`': '`startAt`' },
    both: new Date(`${YEAR}-01-15T01:30Z`),
    bullmq: (b) => firstInBull(b, { pattern: '30 2 15 * *', tz: 'Europe/Berlin', startDate: START }),
    gearmesh: (g) => firstInMesh(g, { cron: '30 2 15 * *' }, { timeZone: 'Europe/Berlin', startAt: START }),
  },
  {
    rows: { '`every`': 'The first job comes after one interval' },
    theirs: true,
    ours: false,
    bullmq: async (b) => isDue(await firstInBull(b, { every: 300 * DAY })),
    gearmesh: async (g) => isDue(await firstInMesh(g, { everyMs: 300 * DAY })),
  },
  {
    rows: { '`offset`': '`startAt`' },
    both: HOUR,
    async bullmq(b) {
      await b.work();
      await firstInBull(b, { every: DAY, offset: HOUR });
      const next = async () => (await b.queue.getJobSchedulers())[0]!.next;
      await when(async () => (await next()) > Date.now());
      return (await next()) % DAY;
    },
    gearmesh: async (g) =>
      (await firstInMesh(g, { everyMs: DAY }, { startAt: new Date(Date.UTC(2020, 0, 1, 1)) })).getTime() %
      DAY,
  },
  {
    rows: { '`immediately`': '`client.schedules.trigger`', 'the template of the job': '`payload`' },
    both: ['report'],
    async bullmq(b) {
      await b.work();
      await b.queue.upsertJobScheduler('a', { pattern: '0 0 29 2 *', immediately: true }, { data: 'report' });
      await when(() => b.runs.length > 0);
      return b.runs;
    },
    async gearmesh(g) {
      await g.work();
      await firstInMesh(g, { cron: '0 0 29 2 *' }, { payload: 'report' });
      await g.client.schedules.trigger((await g.schedules())[0]!.id);
      await when(() => g.runs.length > 0);
      return g.runs;
    },
  },
  {
    rows: { 'at most one waiting job for each scheduler': "overlap: 'skip'" },
    both: 1,
    async bullmq(b) {
      await firstInBull(b, { every: 1_000 });
      await sleep(3_500);
      return (await b.queue.getJobs(['waiting', 'delayed'])).length;
    },
    async gearmesh(g) {
      await firstInMesh(g, { everyMs: 1_000 }, { overlap: 'skip' });
      await when(async () => (await g.schedules())[0]!.overlapped >= 2);
      await quietTime();
      return (await g.client.queues.get(g.name)).waiting.normal;
    },
  },
];
