import { once } from 'node:events';
import { afterAll, beforeAll, expect, it, onTestFinished, vi } from 'vitest';
import { PayloadServiceService } from '../../proto/gen/gearmesh/v1/payloads.js';
import { WorkerServiceService } from '../../proto/gen/gearmesh/v1/worker.js';
import { type Client, defineJob } from '../../src/sdk/client/index.js';
import { NonRetryableError, Worker } from '../../src/sdk/worker/index.js';
import { RealCluster } from '../support/real-cluster.js';

const timeoutMs = 3_600_000;
let cluster: RealCluster;
let client: Client;

beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1 });
  client = cluster.client();
});
afterAll(() => client.close().then(() => cluster.remove()));

function newWorker(endpoints = cluster.endpoints): Worker {
  const worker = new Worker({ endpoints, printFailures: false }).on('error', () => {});
  onTestFinished(() => worker.stop({ timeoutMs: 0 }));
  return worker;
}
const resultOf = async (id: string) => (await client.watch(id).result).json();
const suspended = (id: string) => expect.poll(async () => (await client.get(id)).state).toBe('scheduled');

it('runs a job and its children on one slot, with early and late signals, through a restart', async () => {
  const label = defineJob<number, string>('label');
  const charge = vi.fn(({ id }) => id);
  const { jobId } = await client.submit('order', {}, { uniqueKey: 'order-7' });
  expect(await client.signal(jobId, 'paid', 5)).toMatchObject({ step: '', duplicate: false });
  await newWorker()
    .handle(label, ({ input }) => 'x'.repeat(input))
    .durable('order', async (_, step) => [
      await step.run('charge', charge),
      (await step.wait<number>('paid', { timeoutMs: 0 })).value!,
      (await step.wait<string>('approval', { timeoutMs })).value!,
      (await step.wait('never', { timeoutMs: 20 })).timedOut,
      (await step.map('labels', label, [600_000, 2])).map(({ length }) => length),
      await step.map('none', label, []),
    ])
    .start();
  await suspended(jobId);
  await expect(client.update(jobId, { payload: 1 })).rejects.toThrow('it has recorded steps');
  await cluster.node('n1').end('SIGTERM');
  await cluster.launch();
  expect(await client.signal({ function: 'order', uniqueKey: 'order-7' }, 'approval', 'ada')).toMatchObject({
    jobId,
    step: 'approval',
  });
  expect(await resultOf(jobId)).toEqual([`${jobId}/charge`, 5, 'ada', true, [600_000, 2], []]);
  expect(charge).toHaveBeenCalledOnce();
  expect(await client.signal(jobId, 'approval', 'ada')).toMatchObject({ duplicate: true });
  await expect(client.signal(jobId, 'approval', 'bob')).rejects.toMatchObject({ reason: 'ID_REUSED' });
  await expect(client.signal(jobId, 'never')).rejects.toThrow('has already ended');
  await client.groups.delete(`${jobId}/labels`);
});

it('continues after the retry of a failed child, but never past a compensation', async () => {
  let isDown = true;
  await newWorker()
    .handle('ship', () => (isDown ? Promise.reject(new NonRetryableError('closed')) : 1))
    .durable('sale', (job, step) =>
      step.call('ship', 'ship').then(Number, async (error) => {
        if (job.json()) await step.run('refund', () => {});
        throw error;
      }),
    )
    .start();
  const ids = [(await client.submit('sale', false)).jobId, (await client.submit('sale', true)).jobId];
  for (const id of ids)
    await expect(resultOf(id)).rejects.toThrow(/step "ship": job \w+ \(index 0\) has no result: closed/);
  await expect(client.groups.delete(`${ids[0]}/ship`)).rejects.toMatchObject({ reason: 'WRONG_STATE' });
  isDown = false;
  for (const fn of ['ship', 'sale']) await client.retryMany({ function: fn });
  expect(await resultOf(ids[0]!)).toBe(1);
  await expect(resultOf(ids[1]!)).rejects.toThrow('closed');
  expect(await client.groups.get(`${ids[1]}/ship`)).toMatchObject({ state: 'failed' });
});

it('keeps workers without steps away until the last job with steps has ended, and cancels its children', async () => {
  const durable = newWorker().durable(
    'report',
    async (_, step) => void (await step.call('part', 'unserved')),
  );
  await durable.start();
  const { jobId } = await client.submit('report');
  await suspended(jobId);
  await durable.stop();
  await newWorker()
    .handle('report', () => 1)
    .start();
  const plain = await client.submit('report');
  expect(await client.queues.get('report')).toMatchObject({ workers: 0, running: 0 });
  const metrics = await fetch(`http://${cluster.node('n1').http}/metrics`);
  expect(await metrics.text()).toContain('jobs_with_steps{namespace="default",function="report"} 1\n');
  await client.cancel(jobId);
  expect(await resultOf(plain.jobId)).toBe(1);
  expect(await client.groups.wait(`${jobId}/part`)).toMatchObject({ state: 'cancelled' });
});

it('stores large values, and stops before the action for which the journal has no room', async () => {
  const action = vi.fn(() => 'x'.repeat(1_000_000));
  await client.cluster.changeSettings({ journalBytesMax: 2_500_000 });
  await newWorker()
    .durable('large', async (_, step) => {
      let length = 0;
      for (const name of 'abcd') length += (await step.run(name, action)).length;
      return length;
    })
    .start();
  const { jobId } = await client.submit('large');
  await expect(resultOf(jobId)).rejects.toThrow('step "d": the job has reached limits.journal-bytes-max');
  expect((await client.get(jobId, { view: 'full' })).journal!.map(({ value }) => value.length)).toEqual(
    Array(3).fill(1_000_002),
  );
  await client.cluster.changeSettings({ journalBytesMax: 32 << 20 });
  await client.retry(jobId);
  expect([await resultOf(jobId), action.mock.calls.length]).toEqual([4_000_000, 4]);
});

it('lets a signal stop a loop of actions, and a sleep end an action, also in the replay', async () => {
  await newWorker()
    .durable('loop', async ({ id }, step) => {
      let [turns, isStopped] = [0, false];
      void step.wait('stop', { timeoutMs }).then(() => (isStopped = true));
      while (!isStopped) await step.run(`turn-${++turns}`, () => turns === 3 && client.signal(id, 'stop'));
      let finish = (_: string): void => {};
      const slow = step.run('slow', () => new Promise<string>((resolve) => (finish = resolve)));
      const winner = await Promise.race([slow, step.sleep('deadline', 20).then(() => 'late')]);
      await step.run('react', () => finish('timely'));
      await step.call('replay', 'unserved', 0, { timeoutMs: 200 }).catch(() => {});
      return [turns, winner];
    })
    .start();
  const { jobId } = await client.submit('loop');
  expect(await resultOf(jobId)).toEqual([3, 'late']);
  expect((await client.get(jobId)).journal!.at(-1)!.error).toMatchObject({ code: 'TIMEOUT' });
});

it('ends the losers of a race: an action, children, and a receive', async () => {
  const answer = vi.fn(({ signal }: { signal: AbortSignal }) =>
    once(signal, 'abort').then(() => signal.throwIfAborted()),
  );
  const { jobId } = await client.submit('answer');
  for (const name of ['a', 'b']) await client.send(jobId, name, name);
  await newWorker()
    .durable('answer', async (_, step) => {
      const receive = (name: string, message: string) => () =>
        step.receive<string>(name, message, { timeoutMs });
      const first = await step.race('first', { a: receive('a', 'a'), b: receive('b', 'b') });
      const second = await step.receive<string>('rest', ['a', 'b'], { timeoutMs: 0 });
      const { winner } = await step.race('second', {
        answer: () => step.run('answer', answer),
        child: () => step.call('child', 'unserved'),
        chat: receive('chat', 'chat'),
        stop: receive('stop', 'stop'),
      });
      return [[first.value.value!, second.value!].sort(), winner, (await receive('again', 'chat')()).value!];
    })
    .start();
  await expect.poll(() => answer).toHaveBeenCalled();
  await client.send(jobId, 'stop');
  expect(await client.groups.wait(`${jobId}/child`)).toMatchObject({ state: 'cancelled' });
  await client.send(jobId, 'chat', 'hi');
  expect(await resultOf(jobId)).toEqual([['a', 'b'], 'stop', 'hi']);
  expect(answer).toHaveBeenCalledOnce();
});

it('reads each earlier value once for each worker, and all results in one call', async () => {
  const methods = [WorkerServiceService.listInputs, PayloadServiceService.readStepValues];
  const spies = methods.map((method) => vi.spyOn(method, 'requestSerialize'));
  onTestFinished(() => void vi.restoreAllMocks());
  const reads = () => spies.flatMap(({ mock }) => mock.calls).length;
  const start = async () => {
    const worker = newWorker()
      .handle('echo', (job) => job.payload)
      .durable('turns', async (_, step) => {
        let sum = (await step.run('large', () => 'x'.repeat(300_000))).length;
        for (let turn = 0; turn < 20; turn++)
          sum += ((await step.call(`${turn}`, 'echo', Uint8Array.of(1))) as Uint8Array)[0]!++;
        await step.wait('end', { timeoutMs });
        return sum;
      });
    await worker.start();
    return worker;
  };
  const [{ jobId }, first] = [await client.submit('turns'), await start()];
  await expect.poll(async () => (await client.get(jobId)).journal?.at(-1)?.name).toBe('end');
  await first.stop();
  expect(reads()).toBe(21);
  await start();
  await client.signal(jobId, 'end');
  expect([await resultOf(jobId), reads()]).toEqual([300_020, 23]);
});

it('keeps unread messages and their ids through restarts with large inputs', async () => {
  const chat = defineJob<string[], string>('chat');
  const { jobId } = await client.submit(chat, [], { uniqueKey: 'ada' });
  const send = (id: string, size = 150_000) =>
    client.send({ function: chat, uniqueKey: 'ada' }, 'say', id.repeat(size), { id });
  for (const id of 'abc') await send(id);
  await newWorker()
    .durable(chat, async ({ input }, step) => {
      const { value } = await step.receive<string>('next', 'say', { timeoutMs });
      return value === '' ? input.map((text) => text[149_999]).join('') : step.restart([...input, value!]);
    })
    .start();
  await suspended(jobId);
  expect(await send('a')).toMatchObject({ duplicate: true });
  await expect(send('a', 1)).rejects.toMatchObject({ reason: 'ID_REUSED' });
  expect(await send('d', 0)).toMatchObject({ step: 'next' });
  expect(await resultOf(jobId)).toBe('abc');
});

it.each(['call', 'run'])(
  'cleans up after a cancellation during a %s, when the work has ended',
  async (kind) => {
    const events: string[] = [];
    const work = async ({ signal }: { signal: AbortSignal }) => {
      events.push('working');
      await once(signal, 'abort');
      await client.cancel(jobId);
      events.push('stopped');
      signal.throwIfAborted();
    };
    const { jobId } = await client.submit('trip', '', { key: 'ada', priority: 'high' });
    await newWorker()
      .handle('book', (_, ctx) => work(ctx))
      .handle('refund', (job) => events.push(`refund ${job.key} ${job.priority}`))
      .durable('trip', async (_, step) => {
        step.onCancel(() => step.call('refund', 'refund', 0, { inherit: true }));
        await (kind === 'call' ? step.call('book', 'book') : step.run('book', work));
      })
      .start();
    await expect.poll(() => events).toEqual(['working']);
    await client.cancel(jobId, { reason: 'ill' });
    await expect(resultOf(jobId)).rejects.toThrow('ill');
    expect(events).toEqual(['working', 'stopped', 'refund ada high']);
    await expect(client.retry(jobId)).rejects.toThrow('its undo has started');
  },
);

it('runs a first clean-up that follows the action during which the job was cancelled', async () => {
  const refund = vi.fn();
  let starts = 0;
  const { jobId } = await client.submit('saga');
  await newWorker()
    .durable('saga', async (_, step, ctx) => {
      await step.run('charge', () => client.cancel(jobId));
      if (++starts === 1 && !ctx.signal.aborted) await once(ctx.signal, 'abort');
      step.onCancel(() => step.run('refund', refund));
      await step.sleep('rest', timeoutMs);
    })
    .start();
  await expect(resultOf(jobId)).rejects.toThrow('cancelled');
  expect(refund).toHaveBeenCalledOnce();
});

it('rejects a child that would wait behind its parent in an ordered key', async () => {
  await client.queues.limit('account', { ordered: true });
  await newWorker()
    .durable('account', async (_, step) => void (await step.call('outer', 'between')))
    .durable('between', async (_, step) => void (await step.call('inner', 'account', 1, { key: 'k' })))
    .start();
  await expect(client.run('account', 0, { key: 'k' }).result).rejects.toThrow(
    'step "inner": key: is ordered',
  );
});

it.each([
  ['a free slot', 2, undefined, {}, true],
  ['no free slot', 1, undefined, {}, false],
  ['a rate limit', 2, { all: { starts: 1_000, perMs: 1_000 } }, {}, false],
  ['a run timeout', 2, undefined, { runTimeoutMs: timeoutMs }, false],
])(
  'a long journal with %s is replayed as seldom as its settings permit',
  { tags: 'long' },
  async (name, concurrency, limits, options, stays) => {
    const fn = name.replaceAll(' ', '-');
    if (limits) await client.queues.limit(fn, limits);
    let runs = 0;
    const worker = newWorker();
    worker.setConcurrency(concurrency);
    await worker
      .handle(`${fn}.double`, (job) => 2 * job.json<number>())
      .durable(fn, async (_, step) => {
        runs++;
        await Promise.all(Array.from({ length: 900 }, (_, i) => step.run(`s${i}`, () => i)));
        let sum = 1;
        for (let i = 0; i < 16; i++) sum = Number(await step.call(`c${i}`, `${fn}.double`, sum));
        return sum;
      })
      .start();
    expect(await resultOf((await client.submit(fn, {}, options)).jobId)).toBe(2 ** 16);
    expect(runs <= 16).toBe(stays);
  },
);
