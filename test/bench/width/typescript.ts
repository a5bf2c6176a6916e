import { Client, defineJob, type SubmitOptions } from '../../../src/sdk/client/index.js';
import { Worker } from '../../../src/sdk/worker/index.js';
import {
  each,
  LANES,
  METADATA,
  ORDER,
  range,
  type Scene,
  type Scenes,
  scheduleList,
  Tally,
  UNIT_BYTES,
} from './scenes.js';

const CHILD = 'typescript-child';
const RECORDS = defineJob<(typeof ORDER)[], number>('typescript-json');

async function startWorker(tally: Tally): Promise<void> {
  const worker = new Worker({ concurrency: LANES, printFailures: false });
  for (const name of ['plain', 'key', 'unique', 'delay', 'metadata'])
    worker.handle(`typescript-${name}`, () => tally.tick());
  for (const name of ['run', 'serial', 'group', 'workflow', 'child'])
    worker.handle(`typescript-${name}`, () => 1);
  await worker
    .handle('typescript-retry', (_, context) => {
      if (context.attempt === 1) throw new Error('no route');
      tally.tick();
    })
    .handle('typescript-log', (_, context) => {
      for (let i = 0; i < 10; i++) context.log(`line ${i}`);
      tally.tick();
    })
    .handle('typescript-progress', (_, context) => {
      for (let i = 0; i < 10; i++) context.progress(i, 10);
      tally.tick();
    })
    .handle('typescript-checkpoint', (_, context) => context.checkpoint(1).then(() => tally.tick()))
    .handle('typescript-data', async (job, context) => {
      for (let left = Number(job.json()); left > 0; left--) await context.data('token ');
    })
    .handle('typescript-payload', (job) => job.payload.length / UNIT_BYTES)
    .handle('typescript-result', (job) => Buffer.alloc(Number(job.json()) * UNIT_BYTES))
    .handle(RECORDS, ({ input }) => input.length / 250)
    .durable('typescript-steps', async (_, step) => {
      for (let i = 0; i < 5; i++) await step.run(`s${i}`, () => 1);
      tally.tick();
    })
    .durable('typescript-signal', async (_, step) => {
      await step.wait('go', { timeoutMs: 3_600_000 });
      tally.tick();
    })
    .durable('typescript-journal', async (job, step) => {
      let sum = 0;
      for (let i = Number(job.json()); i > 0; i--) sum += await step.run(`s${i}`, () => 1);
      return sum;
    })
    .durable('typescript-calls', async (job, step) => {
      let sum = 0;
      for (let i = Number(job.json()); i > 0; i--) sum += Number(await step.call(`s${i}`, CHILD, i));
      return sum;
    })
    .durable(
      'typescript-map',
      async (job, step) => (await step.map('all', CHILD, range(Number(job.json()), Number))).length,
    )
    .start();
}

export async function typescriptScenes(): Promise<Scenes> {
  const [client, tally] = [new Client(), new Tally()];
  await startWorker(tally);
  const cycles =
    (options: (index: number) => SubmitOptions = () => ({})): Scene =>
    (fn, n) =>
      tally.after(n, () => each(n, (i) => client.submit(fn, ORDER, options(i))));
  const ask = async (fn: string, input: number | Buffer | typeof ORDER): Promise<number> =>
    Number(await (await client.run(fn, input).result).json());
  const submit = async (fn: string): Promise<string> => (await client.submit(fn, ORDER)).jobId;
  return {
    plain: cycles(),
    key: cycles((i) => ({ key: `k${i}` })),
    // A key is still taken until the outcome of its job has arrived.
    unique: cycles(() => ({ uniqueKey: `u${Math.random()}` })),
    delay: cycles(() => ({ delayMs: 1 })),
    metadata: cycles(() => ({ metadata: METADATA })),
    retry: cycles(() => ({ retry: { initialBackoffMs: 1 } })),
    log: cycles(),
    progress: cycles(),
    checkpoint: cycles(),
    steps: cycles(),
    signal: (fn, n) => tally.after(n, () => each(n, async () => client.signal(await submit(fn), 'go', 1))),
    run: (fn, n) => each(n, () => ask(fn, ORDER)),
    serial: (fn, n) => each(n, () => ask(fn, ORDER), 1),
    async group(fn, n) {
      const { id: groupId } = await client.groups.create({});
      await client.submitMany(range(n, () => ({ function: fn, payload: ORDER, groupId })));
      await client.groups.close(groupId);
      return (await client.groups.wait(groupId)).counts.succeeded;
    },
    async workflow(fn, n) {
      const flow = client.workflow('chain');
      let after = flow.job('s0', fn, ORDER);
      for (let i = 1; i < n; i++) after = flow.job(`s${i}`, fn, ORDER, { after });
      await flow.start();
      return (await client.groups.wait(flow.id)).counts.succeeded;
    },
    submit: (fn, n) => each(n, () => submit(fn), 1),
    batch: async (fn, n) =>
      (await client.submitMany(range(n, () => ({ function: fn, payload: ORDER })))).length,
    cancel: (fn, n) => each(n, async () => client.cancel(await submit(fn)).then(() => true)),
    'cancel-all': async (fn) => (await client.cancelMany({ function: fn })).changed,
    async list(fn) {
      let count = 0;
      for await (const _ of client.list({ function: fn, states: ['queued'] })) count++;
      return count;
    },
    async get(fn, n) {
      const id = await submit(fn);
      return each(n, async () => (await client.get(id)).state === 'queued');
    },
    async schedules(fn, n) {
      await client.schedules.apply(fn, scheduleList(fn, n));
      return (await client.schedules.apply(fn, [], { allowEmpty: true })).removed.length;
    },
    async data(fn, n) {
      let bytes = 0;
      for await (const event of client.run(fn, n)) if (event.type === 'data') bytes += event.chunk.length;
      return bytes / 6;
    },
    journal: ask,
    calls: ask,
    map: ask,
    payload: (fn, n) => ask(fn, Buffer.alloc(n * UNIT_BYTES)),
    result: async (fn, n) => (await (await client.run(fn, n).result).bytes()).length / UNIT_BYTES,
    json: (_, n) =>
      client.run(
        RECORDS,
        range(250 * n, (order) => ({ ...ORDER, order })),
      ).result,
  };
}
