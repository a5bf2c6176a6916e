/** Goal: retries avoid a broken worker, and a drain holds, for each kind of worker on real nodes. */
import { hostname } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import type { Client } from '../../src/sdk/client/index.js';
import { type BatchHandler, type Handler, Worker } from '../../src/sdk/worker/index.js';
import { EXIT_CODES } from '../../src/shared/base/exit-codes.js';
import { run } from '../../src/tools/cli/main.js';
import { RawGearman } from '../support/gearman.js';
import { PlainHttp } from '../support/plain-http.js';
import { RealCluster } from '../support/real-cluster.js';
import { gearmesh, testContext } from '../unit/tools/cli/context.js';

const POLL = { timeout: 30_000 };
const retry = { maxAttempts: 2, initialBackoffMs: 200 };

let cluster: RealCluster;
let client: Client;

beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 3 });
  client = cluster.client();
});
afterAll(async () => {
  await client.close();
  await cluster.remove();
});

const endpoint = () => ['--endpoint', cluster.endpoints.join(',')];
const cli = (line: string) => gearmesh([...line.split(' '), ...endpoint()]);
const http = () => new PlainHttp(`http://${cluster.node('n1').http}`);
const stateOf = async (jobId: string) => (await client.get(jobId)).state;
const broken: Handler = () => Promise.reject(new Error('the disk is read-only'));

async function start(
  name: string,
  fn: string,
  handler: Handler,
  concurrency = 1,
  namespace = 'default',
): Promise<Worker> {
  const worker = new Worker({
    endpoints: cluster.endpoints,
    // All workers use one node, so that a stalled node cannot stop only some of them.
    order: 'listed',
    namespace,
    name,
    concurrency,
    printFailures: false,
  });
  onTestFinished(async () => void (await worker.stop({ timeoutMs: 0 })));
  await worker
    .on('error', () => {})
    .handle(fn, handler)
    .start();
  return worker;
}

async function gearman(name: string, fn: string): Promise<RawGearman> {
  const worker = await RawGearman.open(cluster.node('n1').gearman);
  onTestFinished(() => worker.end());
  return worker.send('SET_CLIENT_ID', name).send('CAN_DO', fn);
}

const hasCredits = (fn: string, credits: number) =>
  expect.poll(async () => (await client.queues.get(fn)).credits, POLL).toBe(credits);

describe('a retry', () => {
  it('fails no job for good beside a healthy worker with one slot', async () => {
    await start('faulty', 'slow', broken);
    await start('single', 'slow', () => delay(10, 'sent'));
    await hasCredits('slow', 2);
    const results = await Promise.allSettled(
      Array.from(
        { length: 100 },
        () => client.run('slow', '', { retry: { ...retry, maxAttempts: 3 } }).result,
      ),
    );
    expect(results.filter(({ status }) => status === 'rejected')).toEqual([]);
  });

  it('fails no job of a batch for good, because the broken worker rests', async () => {
    const handlers: Record<string, BatchHandler> = {
      'bad-1': () => Promise.reject(new Error('the disk is read-only')),
      'good-2': (jobs) => delay(100, Array(jobs.length).fill('indexed')),
    };
    for (const [name, handler] of Object.entries(handlers)) {
      const worker = new Worker({ endpoints: cluster.endpoints, name, concurrency: 2, printFailures: false });
      onTestFinished(async () => void (await worker.stop({ timeoutMs: 0 })));
      await worker.batch('index', handler, { size: 100, waitMs: 50 }).start();
    }
    await hasCredits('index', 400);
    const policy = { maxAttempts: 5, initialBackoffMs: 1_000, maxBackoffMs: 5_000 };
    await client.submitMany(Array(2_000).fill({ function: 'index', retry: policy }));
    await expect.poll(async () => (await cli('workers list')).out, POLL).toMatch(/bad-1 +\S+ +resting/);
    const kept = async () => (await client.queues.get('index')).kept;
    await expect.poll(kept, { timeout: 60_000 }).toMatchObject({ succeeded: 2_000, failed: 0 });
  });

  it('leaves a broken worker, which the list shows', async () => {
    await start('broken', 'mail', broken, 100);
    await start('healthy', 'mail', () => 'sent', 100);
    await hasCredits('mail', 200);
    const results = await Promise.allSettled(
      Array.from({ length: 100 }, () => client.run('mail', '', { retry }).result),
    );
    expect(results.filter(({ status }) => status === 'rejected')).toEqual([]);
    const { failedAttempts } = (await client.queues.get('mail')).totals;
    expect(failedAttempts).toBeGreaterThan(20);
    expect(JSON.parse((await cli('workers list --json')).out).workers).toMatchObject([
      { name: 'broken', host: hostname(), functions: ['mail'], recent_failures: failedAttempts, drain: null },
      { name: 'healthy', state: 'connected', slots: 100, running: 0, recent_failures: 0 },
    ]);
  });

  it('goes to the other of two polls', async () => {
    const { jobId } = await client.submit('polled', '', { retry: { initialBackoffMs: 3_600_000 } });
    await http().call((await http().lease('polled&worker=bad')).to('fail'));
    void http()
      .call('POST lease?function=polled&worker=bad&wait=30s')
      .catch(() => {});
    await hasCredits('polled', 1);
    const good = http().lease('polled&worker=good');
    await hasCredits('polled', 2);
    expect(await cli('jobs retry --function polled --state scheduled')).toMatchObject({ code: 0 });
    expect((await good).id).toBe(jobId);
  });
});

describe('a drain', () => {
  it.each(['drain bxo', 'drain bxo --all-namespaces', 'resume bxo'])('rejects "%s"', async (line) => {
    expect(await cli(`workers ${line}`)).toMatchObject({
      code: EXIT_CODES.NOT_FOUND.code,
      err: expect.stringContaining('is named bxo'),
    });
  });

  it('holds polls and Gearman workers by their hosts', async () => {
    const lease = async () => (await http().call('POST lease?function=held&worker=php&host=box')).status;
    await lease();
    await (await gearman('first', 'held')).send('GRAB_JOB').expect('NO_JOB');
    await expect.poll(async () => (await client.workers.list({ name: 'box' })).length, POLL).toBe(1);
    for (const host of ['box', '127.0.0.1']) await client.workers.drain(host);
    const { jobId } = await client.submit('held', '');
    expect(await lease()).toBe(204);
    const restarted = await gearman('second', 'held');
    await restarted.send('GRAB_JOB').expect('NO_JOB');
    expect((await cli(`jobs explain ${jobId}`)).out).toContain('3 workers that offer held are drained');
    await expect.poll(async () => (await cli('doctor')).out, POLL).toContain('held has only drained workers');
    await client.workers.resume('127.0.0.1');
    expect((await restarted.work()).fn).toBe('held');
    await client.workers.resume('box');
  });

  it('does not succeed in its wait after a timeout or a resume, and names what it leaves out', async () => {
    await start('slow', 'endless', () => new Promise(() => {}));
    await start('slow', 'endless', () => {}, 1, 'other');
    const { jobId } = await client.submit('endless', '');
    await expect.poll(() => stateOf(jobId), POLL).toBe('running');
    const { code, err } = await cli('workers drain slow --wait --timeout 2s');
    expect(code).toBe(EXIT_CODES.TIMEOUT.code);
    expect(err).toMatch(
      /1 worker in other namespaces.*to drain its whole host.*1 of its jobs has not ended/s,
    );
    await client.workers.resume('slow');
    const waiting = client.workers.drain('slow', { wait: true }).catch((error: unknown) => error);
    await expect.poll(async () => (await cli('workers list')).out, POLL).toMatch(/^slow .* draining /m);
    await client.workers.resume('slow');
    expect(await waiting).toMatchObject({ reason: 'WRONG_STATE' });
  });

  it('of a host waits through a failover, and holds a restarted process', async () => {
    let finish = (): void => {};
    const finished = new Promise<void>((resolve) => {
      finish = resolve;
    });
    const first = await start('first-process', 'report', () => finished, 2);
    const running = await client.submit('report', '');
    await expect.poll(() => stateOf(running.jobId), POLL).toBe('running');
    const { context, err } = testContext({});
    const exit = run(['workers', 'drain', hostname(), '--wait', ...endpoint()], context);
    await expect.poll(err, POLL).toContain('is drained; waiting for');
    await (await cluster.leader()).end('SIGKILL');
    const { jobId } = await client.submit('report', '');
    expect(await Promise.race([exit, 'waits'])).toBe('waits');
    finish();
    expect([await exit, await stateOf(running.jobId)]).toEqual([0, 'succeeded']);
    await first.stop();
    await expect.poll(async () => (await cli('workers list')).out, POLL).toContain('drained, gone');
    await start('second-process', 'report', () => {});
    await expect
      .poll(async () => (await client.workers.list({ name: 'second-process' }))[0]?.slots, POLL)
      .toBe(1);
    expect(await stateOf(jobId)).toBe('queued');
    expect((await cli(`workers resume ${hostname()}`)).code).toBe(0);
    await client.watch(jobId).result;
  });
});
