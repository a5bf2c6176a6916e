/** Messages that start their jobs, on each edge, and the watchers of a durable chat. */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { type Client, defineJob, type Run } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { gearmesh } from '../support/cli.js';
import { RealCluster } from '../support/real-cluster.js';

const timeoutMs = 3_600_000;
let cluster: RealCluster;
let client: Client;

beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1 });
  client = cluster.client();
});
afterAll(() => client.close().then(() => cluster.remove()));

async function post(path: string, body: string) {
  const response = await fetch(`http://${cluster.nodes[0]!.http}/v1/${path}`, { method: 'POST', body });
  return [response.status, await response.json()] as [number, Record<string, unknown>];
}

it('starts one job for the messages of the SDK, HTTP and the command line', async () => {
  const chat = defineJob<string[], void>('chat', { uniqueKey: ([user]) => user!, priority: 'high' });
  const own = cluster.client();
  onTestFinished(() => own.close());
  own.use((job, next) => {
    job.metadata.tenant = 'acme';
    return next();
  });
  const [first, second] = await Promise.all(
    [1, 2].map((value) => own.sendOrStart({ function: chat, payload: ['ada'] }, 'say', value)),
  );
  const { jobId } = first!;
  expect([first!.started !== second!.started, second!.jobId]).toEqual([true, jobId]);
  expect(await client.get(jobId)).toMatchObject({ priority: 'high', metadata: { tenant: 'acme' } });

  for (const duplicate of [false, true])
    expect(await post('send-or-start/chat?unique=ada&name=say&id=m3', '3')).toMatchObject([
      200,
      { job_id: jobId, started: false, duplicate },
    ]);
  const [, { job_id: byHttp }] = await post('send-or-start/chat?unique=bob&name=say&input=[1]&key=k', '4');
  const { stdout } = await gearmesh([
    'jobs',
    'send-or-start',
    'chat',
    'eve',
    'say',
    '5',
    '--input',
    '[1]',
    '--key',
    'k',
    '--endpoint',
    cluster.nodes[0]!.grpc,
  ]);
  for (const id of [byHttp as string, stdout.trim()]) {
    const job = await client.get(id, { view: 'full' });
    expect(job).toMatchObject({ key: 'k', contentType: 'application/json', journal: [{ kind: 'message' }] });
    expect(Buffer.from(job.payload).toString()).toBe('[1]');
  }
});

it.each([
  [{}, 'job.unique_key: is required'],
  [{ uniqueKey: 'u', delayMs: 1 }, 'job.delay: cannot be set for the jobs of a message'],
  [{ throttle: { key: 'u', ms: 1 } }, 'job.unique: cannot be set'],
  [{ uniqueKey: 'u', payload: 'x'.repeat(70_000) }, 'job.payload: has 70000 bytes'],
  [{ uniquekey: 'u' }, 'uniquekey'],
])('rejects the job %#', async (options, message) => {
  await expect(client.sendOrStart({ function: 'bad', ...options }, 'say')).rejects.toThrow(message);
});

it.each([
  ['name=say', 'unique: is required'],
  ['name=say&unique=u&input=hi', 'input: must be JSON'],
  ['unique=u', 'name: is required'],
  ['name=say&unique=u&delay=1s', 'delay: is not an option'],
])('rejects the query %s', async (query, message) => {
  const [status, body] = await post(`send-or-start/bad?${query}`, '1');
  expect([status, JSON.stringify(body)]).toEqual([400, expect.stringContaining(message)]);
});

it('streams each answer after a retry, also to a watcher that joins between two turns', async () => {
  let failures = 0;
  const worker = new Worker({ endpoints: cluster.endpoints, printFailures: false });
  onTestFinished(() => worker.stop({ timeoutMs: 0 }));
  await worker
    .durable('talk', async (_, step, ctx) => {
      for (const turn of 'abc') {
        await step.receive(`question-${turn}`, 'say', { timeoutMs });
        await step.run(`answer-${turn}`, async () => {
          if (turn !== 'b' && failures++ % 2 === 0) throw new Error('overloaded');
          for (const part of '12') await ctx.data(turn + part);
        });
      }
    })
    .start();
  const { jobId } = await client.submit('talk', '', { retry: { initialBackoffMs: 1 } });
  const follow = async (run: Run) => {
    const events = run[Symbol.asyncIterator]();
    await events.next();
    return async () => {
      let seen = '';
      for await (const event of { [Symbol.asyncIterator]: () => events }) {
        if (event.type === 'data') seen += Buffer.from(event.chunk);
        else if (event.type === 'gap' || event.type === 'attempt-failed') seen += `(${event.type})`;
      }
      return seen;
    };
  };
  const early = await follow(client.watch(jobId));
  await client.send(jobId, 'say');
  await expect
    .poll(() => client.get(jobId).then(({ state, journal }) => `${state} ${journal?.at(-1)?.name}`))
    .toBe('scheduled question-b');
  const late = await follow(client.watch(jobId));
  for (const _ of 'bc') await client.send(jobId, 'say');
  expect([await early(), await late()]).toEqual([
    '(attempt-failed)a1a2b1b2(attempt-failed)c1c2',
    '(attempt-failed)b1b2(attempt-failed)c1c2',
  ]);
});
