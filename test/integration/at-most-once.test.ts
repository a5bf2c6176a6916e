/** Goal: each way to submit a job that must never start twice has this effect. */
import { afterAll, beforeAll, expect, it } from 'vitest';
import { type Client, defineJob } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { parseOptions } from '../../src/tools/outbox/row.js';
import { Gate } from '../support/gate.js';
import { RawGearman } from '../support/gearman.js';
import { RealCluster, WAIT_MS } from '../support/real-cluster.js';
import { gearmesh } from '../unit/tools/cli/context.js';

const retry = { atMostOnce: true };
const INTERRUPTED = { state: 'failed', attempt: 1, error: { code: 'INTERRUPTED' }, retry };
const FILE = 'set: s\nschedules: [{ name: n, function: declared, every: 1h, at-most-once: true }]';
let cluster: RealCluster;
let client: Client;

beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1 });
  client = cluster.client();
});

afterAll(async () => {
  await client.close();
  await cluster.remove();
});

const cli = (line: string) => gearmesh([...line.split(' '), '-e', cluster.endpoints[0]!], { stdin: FILE });
const post = (path: string, body = '') =>
  fetch(`http://${cluster.node('n1').http}/v1/${path}`, { method: 'POST', body });
const eventually = (id: string) => expect.poll(() => client.get(id), { timeout: WAIT_MS });

it('a deploy fails the job, whatever the defaults of its function are', async () => {
  const charge = defineJob<number>('charge', { retry });
  await client.queues.setDefaults('charge', { maxAttempts: 9 });
  await expect(client.submit(charge, 1, { retry: { maxAttempts: 2 } })).rejects.toThrow('1 attempt, not 2');
  const began = new Gate();
  const worker = new Worker({ endpoints: cluster.endpoints }).handle(
    charge,
    () => new Promise(() => began.open()),
  );
  await worker.start();
  const { jobId } = await client.submit(charge, 1);
  await began.passed;
  await worker.stop({ timeoutMs: 0 });
  await eventually(jobId).toMatchObject(INTERRUPTED);
  await client.retry(jobId);
  expect(await client.get(jobId)).toMatchObject({ state: 'queued', retry });
});

it('an HTTP worker returns the job only before its work', async () => {
  await post('submit/http?at-most-once=true');
  for (const reason of ['NOT_STARTED', '']) {
    const { headers } = await post('lease?function=http');
    const id = headers.get('gearmesh-job')!;
    await post(`jobs/${id}/release?lease=${headers.get('gearmesh-lease')}`, reason);
    expect(await client.get(id)).toMatchObject(reason ? { state: 'queued' } : INTERRUPTED);
  }
});

it('a Gearman worker that leaves fails the job of an outbox row only if it has grabbed it', async () => {
  const row: (string | null)[] = [];
  await client.submitInTransaction(
    { query: async (_, values) => row.push(...values) },
    defineJob<number>('php', { retry }),
    1,
  );
  const { jobId } = await client.submit('php', '', parseOptions(row.at(-1)!));
  for (const state of ['queued', 'failed']) {
    const worker = await RawGearman.open(cluster.node('n1').gearman);
    await worker.send('CAN_DO', 'php').send('PRE_SLEEP').expect('NOOP');
    if (state === 'failed') await worker.work();
    worker.socket.destroy();
    await eventually(jobId).toMatchObject({ state, retry });
  }
});

it('a schedule passes the option to its jobs, also after an update', async () => {
  await cli('schedules apply -');
  const [{ id }] = JSON.parse((await cli('schedules list --json')).out).schedules;
  for (const [flags, atMostOnce] of [
    ['--backoff 5s', true],
    ['--attempts 3', undefined],
    ['--at-most-once', true],
  ]) {
    expect(await cli(`schedules update ${id} ${flags}`)).toMatchObject({ code: 0 });
    const { jobId } = await client.schedules.trigger(id);
    expect((await client.get(jobId)).retry.atMostOnce).toBe(atMostOnce);
    await client.cancel(jobId);
  }
});
