/**
 * A print shop: the functions, options and types that release 0.4.0 adds to the TypeScript SDK. Later versions compile and run it as it
 * stands. It starts its own node.
 */
import assert from 'node:assert/strict';
import type * as C from 'gearmesh/client';
import { defineJob } from 'gearmesh/client';
import type * as T from 'gearmesh/testing';
import { runHandler, runSteps, startNode } from 'gearmesh/testing';
import type * as W from 'gearmesh/worker';
import { NonRetryableError, ReleaseJob, RetryAfter, Snooze, StepError } from 'gearmesh/worker';

const HOUR = 3_600_000;
const count = defineJob<string, number>('count', { cost: (text) => text.length });
const order = defineJob<string[], string>('order');

const counting: W.Handler<typeof count> = ({ input }, ctx) => {
  ctx.cost = 2;
  return input.length;
};

const ordering: W.DurableHandler<typeof order> = async ({ input }, step: W.Steps) => {
  const day: string = await step.run('day', ({ id }) => new Date(id === '' ? 1e12 : 0));
  const failure = await step
    .run('gild', () => Promise.reject(new NonRetryableError('no gold', { code: 'SOLD_OUT' })))
    .catch((error) => error instanceof StepError && `${error.step} ${error.code}`);
  const options: W.ChildOptions = { priority: 'high' };
  const [cover, pages] = await Promise.all([
    step.call('cover', count, 'title', options),
    step.map('pages', count, input, options),
  ]);
  await step.sleep('dry', 1);
  const proof: W.WaitResult<string> = await step.wait<string>('proof', {
    signals: ['yes', 'no'],
    timeoutMs: HOUR,
  });
  return `${day.slice(0, 4)} ${failure} ${cover} ${pages} ${proof.timedOut || `${proof.signal} ${proof.value}`}`;
};
const ORDERED = '1970 gild SOLD_OUT 5 1,2 yes ada';

async function takeSteps(client: C.Client): Promise<void> {
  const { jobId } = await client.submit(order, ['a', 'bb'], { uniqueKey: 'o' });
  const target: C.SignalTarget = { function: order, uniqueKey: 'o' };
  const sent: C.SignalResult = await client.signal(target, 'note');
  assert.deepEqual([sent.jobId, sent.step, sent.duplicate], [jobId, '', false]);
  const journal: readonly C.JournalEntry[] = (await client.get(jobId)).journal ?? [];
  assert.ok(journal.some(({ kind, name }) => kind === 'signal' && name === 'note'));
  await client.signal(jobId, 'yes', 'ada');
  assert.equal(await (await client.watch(jobId).result).json(), ORDERED);
}

async function shareLimit(client: C.Client): Promise<void> {
  const limits: C.Limits = client.limits;
  const changes: C.SharedLimitChanges = { running: 2, starts: 9, cost: 50, perMs: HOUR, defaultCost: 3 };
  await limits.set('press', { functions: [count, 'idle'], ...changes });
  await client.run(count, 'seven').result;
  const limit: C.SharedLimitInfo = (await limits.list())[0]!;
  assert.deepEqual(limit.used, { running: 0, starts: 1, cost: 2 });
  await limits.set('press', { pauseMs: HOUR });
  const { held } = await client.get((await client.submit('idle', '', { cost: 1 })).jobId);
  assert.deepEqual([held?.reason, held?.sharedLimit], ['shared-paused', 'press']);
  const queue = (await client.queues.list()).find((one) => one.function === 'idle')!;
  assert.deepEqual([queue.demand, queue.inBackoff, queue.sharedLimit?.name], [0, 0, 'press']);
  await limits.delete('press');
}

async function runWorkflows(client: C.Client): Promise<void> {
  const book = client.workflow('book');
  const pages = book.map('pages', 'echo', book.job('split', 'split'));
  const bind = book.job('bind', 'bind', '', { after: pages });
  await book.start();
  assert.equal(await (await client.watch(bind.id).result).text(), 'a,bb');

  const unwanted = client.workflow('unwanted');
  unwanted.job('refund', 'echo', 'x', { after: { step: unwanted.job('ship', 'idle'), on: 'undo' } });
  await unwanted.start();
  const options: C.CancelGroupOptions = { cleanUp: true };
  await client.groups.cancel(unwanted.id, options);
  let last: C.GroupInfo | undefined;
  for await (const group of client.groups.watch(unwanted.id)) last = group;
  assert.deepEqual(
    [last?.retrying, last?.steps[1]?.state, last?.steps[1]?.errorMessage],
    [0, 'succeeded', ''],
  );

  const statements: string[] = [];
  const db: C.SqlConnection = { query: async (text, values) => statements.push(`${text} ${values}`) };
  await client.groups.closeInTransaction(db, 'g', { table: 'shop.outbox', ignoreRejected: true });
  assert.match(statements.join(), /^INSERT INTO shop\.outbox .*closeGroup/);
}

const node = await startNode();
try {
  const { client } = node;
  await node
    .worker({ printFailures: false })
    .handle(count, counting)
    .handle('echo', (job) => new Blob([job.text()], { type: 'text/plain' }))
    .handle('split', () => ['a', 'bb'])
    .handle('bind', async (_job, ctx) => (await ctx.inputs('pages').values()).join())
    .handle('release', () => Promise.reject(new ReleaseJob()))
    .durable(order, ordering, { concurrency: 2 })
    .start();
  for (const part of [takeSteps, shareLimit, runWorkflows]) await part(client);
  assert.equal(await (await client.run('echo', new Blob(['größe'])).result).text(), 'größe');
  await assert.rejects(client.run('release', '', { retry: { atMostOnce: true } }).result, {
    errorCode: 'INTERRUPTED',
  });
  await client.retryMany({ states: ['scheduled'] });
  const { sickness, diskPendingMs } = (await client.cluster.get()).nodes[0]!;
  assert.ok(sickness === '' && diskPendingMs >= 0);
} finally {
  await node.stop();
}

const around: T.Surroundings = {
  signals: { yes: { value: 'ada', afterMs: 500 } },
  children: { count: (text: string) => text.length },
};
const report: T.StepsReport<string> = await runSteps(order, ordering, ['a', 'bb'], around);
assert.deepEqual([report.result, report.steps.at(-1), report.elapsedMs], [ORDERED, 'proof', 500]);
assert.equal((await runHandler(count, counting, 'x')).cost, 2);
const pause = { pauseLimit: true };
assert.ok(new Snooze(1, pause).pauseLimit && new RetryAfter(1, 'busy', pause).pauseLimit);
console.log('everything works');
