/** Goal: limits are exact for workers at different nodes of a real cluster, also while leaders fail. */
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { Gate } from '../support/gate.js';
import { RawGearman } from '../support/gearman.js';
import { submitMany } from '../support/jobs.js';
import { PlainHttp } from '../support/plain-http.js';
import { RealCluster, until } from '../support/real-cluster.js';
import { byTier } from '../support/tier.js';

const WAIT_MS = 60_000;
/** Start times are on the wall clock, and windows on the elapsed clock. A leader reads the two one after the other. */
const CLOCKS_DIFFER_MS = 100;

let cluster: RealCluster;
let client: Client;

beforeAll(async () => {
  cluster = await RealCluster.start();
  client = cluster.client();
  // A lost lease would free its slot while its handler still runs.
  await client.cluster.changeSettings({ sessionGraceMs: WAIT_MS, ackTimeoutMs: WAIT_MS });
});

afterAll(async () => {
  await client?.close();
  await cluster?.remove();
});

async function workAtEachNode(fn: string, handler: Parameters<Worker['handle']>[1]): Promise<void> {
  for (const { name } of cluster.nodes) {
    const worker = new Worker({ endpoints: cluster.endpointsFrom(name), order: 'listed', concurrency: 3 });
    worker.handle(fn, handler);
    onTestFinished(() => worker.stop());
    await worker.start();
  }
}

async function killLeader(): Promise<void> {
  const leader = await cluster.leader();
  await leader.end('SIGKILL');
  await cluster.leader();
  leader.start();
  await cluster.ready();
}

it('five sleeping Gearman workers run one job at a time under a limit of 1', async () => {
  await client.queues.limit('one', { all: { running: 1 } });
  const workers = await Promise.all([0, 1, 2, 0, 1].map((i) => RawGearman.open(cluster.nodes[i]!.gearman)));
  const order: string[] = [];
  const seen: { running: number; held: number }[] = [];
  let running = 0;
  const done = workers.map(async (worker) => {
    worker.waitMs = WAIT_MS;
    const { handle, payload } = await worker.send('CAN_DO', 'one').work();
    running++;
    order.push(payload);
    const { held } = await client.queues.get('one');
    seen.push({ running: running--, held });
    // The worker stays connected but requests nothing more, so a job that is reserved for it must free its slot again.
    worker.send('WORK_COMPLETE', handle, '');
  });
  await until(WAIT_MS, async () => (await client.queues.get('one')).credits === workers.length);
  await client.submitMany([...'abcde'].map((payload) => ({ function: 'one', payload })));
  await Promise.all(done);
  expect(order).toEqual([...'abcde']);
  expect(seen).toEqual([4, 3, 2, 1, 0].map((held) => ({ running: 1, held })));
  for (const worker of workers) worker.end();
});

it('Gearman and HTTP workers share a rate limit, and a higher limit wakes the Gearman worker', async () => {
  const https = cluster.nodes.map((node) => new PlainHttp(`http://${node.http}`));
  const worker = await RawGearman.open(cluster.node('n1').gearman);
  onTestFinished(() => worker.end());
  await client.queues.limit('shared', { all: { starts: 2, perMs: 3_600_000 } });
  for (const payload of 'abc') await worker.submit('SUBMIT_JOB_BG', 'shared', '', payload);
  const { to } = await https[1]!.lease('shared');
  expect((await https[2]!.call(to('done'))).status).toBe(204);
  const { handle } = await worker.send('CAN_DO', 'shared').work();
  await worker.send('WORK_COMPLETE', handle, '').send('GRAB_JOB').expect('NO_JOB');
  worker.send('PRE_SLEEP');
  expect((await https[2]!.call('POST lease?function=shared')).status).toBe(204);
  await client.queues.limit('shared', { all: { starts: 3, perMs: 3_600_000 } });
  await worker.expect('NOOP');
  expect((await worker.work()).payload).toBe('c');
});

it('guarantee 7: limits of a function and of its keys are exact over workers at three nodes and through a leader kill', async () => {
  await client.queues.limit('mail', { all: { running: 5 }, perKey: { running: 2 } });
  const gate = new Gate();
  const running: string[] = [];
  const most = { all: 0, perKey: 0 };
  await workAtEachNode('mail', async ({ key }) => {
    running.push(key);
    most.all = Math.max(most.all, running.length);
    most.perKey = Math.max(most.perKey, running.filter((one) => one === key).length);
    await gate.passed;
    await client.queues.get('mail');
    running.splice(running.indexOf(key), 1);
  });
  for (const key of 'abcd')
    await client.submitMany(Array.from({ length: 15 }, () => ({ function: 'mail', payload: '', key })));
  await until(WAIT_MS, () => running.length >= 5);
  await killLeader();
  const afterKill = await client.queues.get('mail');
  gate.open();
  expect(afterKill).toMatchObject({ running: 5, held: 55 });
  await until(WAIT_MS, async () => (await client.queues.get('mail')).totals.succeeded === 60);
  expect(most).toEqual({ all: 5, perKey: 2 });
});

it('no window contains more than N starts while several leaders fail', { tags: 'long' }, async () => {
  // The window is longer than an election, so a leader that forgot earlier starts would exceed the limit.
  const rate = { starts: 4, perMs: 2_000 };
  await client.queues.limit('rated', { all: rate });
  let handled = 0;
  await workAtEachNode('rated', () => {
    handled++;
  });
  await submitMany(client, 'rated', 1_000, String);
  for (let i = 0; i < byTier(3, 10); i++) await killLeader();
  const enough = Math.max(handled + 1, 3 * rate.starts);
  await until(WAIT_MS, () => handled >= enough);
  await client.queues.pause('rated');
  const starts: number[] = [];
  for await (const { attempts } of client.list({ function: 'rated', pageSize: 1_000 })) {
    starts.push(...attempts.map(({ startedAt }) => Number(startedAt)));
  }
  starts.sort((a, b) => a - b);
  expect(starts.length).toBeGreaterThanOrEqual(enough);
  const spans = starts.slice(rate.starts).map((start, i) => start - starts[i]!);
  expect(Math.min(...spans)).toBeGreaterThanOrEqual(rate.perMs - CLOCKS_DIFFER_MS);
  await cluster.agreedHash();
});
