/** Goal: the worker for Ruby runs plain jobs, keeps its leases, and loses no job when it stops or when calls fail. */
import { hostname } from 'node:os';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { SubmitOptions } from '../../../src/sdk/client/index.js';
import { RealCluster, until, WAIT_MS } from '../../support/real-cluster.js';
import { REQUIRED } from '../../support/required.js';
import { NodeProxy } from '../php/node-proxy.js';
import { Application, install, LACKS_RUBY, outputOf } from './application.js';
import { eventually } from './eventually.js';

let cluster: RealCluster;

/** Lets the application reach the node through a proxy. */
async function proxied(app: Application, options = ''): Promise<NodeProxy> {
  const proxy = await NodeProxy.of(cluster.node('n1').http);
  app.environment.GEARMESH_URL = `gearmesh://${proxy.address}?${options}`;
  return proxy;
}

describe.skipIf(!REQUIRED && LACKS_RUBY)('the worker for Ruby', () => {
  beforeAll(async () => {
    cluster = await RealCluster.start({ nodes: 1, flags: ['--limits-blob-bytes-max', '2MiB'] });
    await install(cluster);
  });
  afterAll(() => cluster?.remove());

  it('runs the jobs of other languages', async (test) => {
    const app = new Application(cluster, test);
    const { child } = app.workPlain('--threads', '1');
    const run = async (name: string, input?: string | number | object, options?: SubmitOptions) =>
      (await app.client.run(name, input, options).result).json();
    const input = { text: 'grüß 😀', list: [1, 2.5, null] };
    const [key, metadata] = ['a +ü', { order: '1 +ü&' }];
    const echoes = [1, 2, 3].map(() => run('echo', input, { key, metadata }));
    expect(await Promise.all(echoes)).toEqual(Array(3).fill({ input, attempt: 1, key, metadata }));
    const sizes = [Buffer.from([255]), 'ü', Buffer.alloc(700_000, 255), ''].map((bytes) =>
      run('size', bytes),
    );
    expect((await Promise.all(sizes)).join(' ')).toBe('1,ASCII-8BIT 2,UTF-8 700000,ASCII-8BIT 0,UTF-8');
    expect(await run('repeat', 700_000)).toHaveLength(700_000);
    await expect(run('repeat', 3_000_000)).rejects.toThrow('PAYLOAD_TOO_LARGE');
    await expect(run('clock')).rejects.toThrow('result.times[0] is a Time');
    await expect(run('refuse')).rejects.toMatchObject({ errorCode: 'NO_ORDER', attempt: 1 });
    expect(await Promise.all([run('flaky'), run('vanish')])).toEqual(['fine', 'fine']);
    expect((await app.histories()).slice(-5)).toEqual([
      'succeeded 1',
      'succeeded 1',
      'failed 1 NO_ORDER',
      'succeeded 2 IOError',
      'succeeded 2 ThreadError',
    ]);
    expect((await app.jobs()).at(-1)!.attempts[0]!.worker).toBe(`${hostname()}-${child.pid}`);
  });

  it('runs jobs in threads, renews their leases, and interrupts a cancelled one', async (test) => {
    const app = new Application(cluster, test);
    const proxy = await proxied(app, 'lease=6');
    const [a, b] = [await app.client.submit('block', 'a'), await app.client.submit('block', 'b')];
    app.workPlain('--threads', '2');
    await app.noted('a starts', 'b starts');
    await app.client.cancel(a.jobId);
    await app.noted('a is interrupted');
    await until(WAIT_MS, () => proxy.requests.filter((url) => url.includes(`${b.jobId}/extend`)).length >= 4);
    app.unblock();
    await eventually(() => app.histories()).toEqual(['cancelled 1 CANCELLED', 'succeeded 1']);
  });

  it('interrupts a job whose lease it cannot renew', async (test) => {
    const app = new Application(cluster, test);
    const proxy = await proxied(app, 'lease=1');
    proxy.rule = (url) => (url.includes('/extend') ? 'drop' : undefined);
    await app.client.submit('block', 'a');
    app.workPlain('--threads', '1');
    await app.noted('a is interrupted');
    app.unblock();
    await eventually(async () => (await app.jobs())[0]!.state).toBe('succeeded');
  });

  it('finishes its jobs at a stop, and takes no further one', async (test) => {
    const app = new Application(cluster, test);
    for (const name of 'ab') await app.client.submit('block', name);
    const worker = app.workPlain('--threads', '1', '--stop-timeout', '600');
    await app.noted('a starts');
    worker.child.kill('SIGTERM');
    await worker.printed('stopping');
    app.unblock();
    await outputOf(worker);
    expect(await app.histories()).toEqual(['succeeded 1', 'queued 0']);
  });

  it('returns a job that outlasts the stop, even if its handler rescues the interruption', async (test) => {
    const app = new Application(cluster, test);
    await app.client.submit('block', 'a');
    const worker = app.workPlain('--stop-timeout', '0');
    await app.noted('a starts');
    worker.child.kill('SIGTERM');
    await outputOf(worker);
    expect(app.journal).toEqual(['a starts', 'a is interrupted']);
    expect(await app.histories()).toEqual(['queued 0']);
  });

  it('sends many outcomes in a call, and repeats the calls that fail', async (test) => {
    const app = new Application(cluster, test);
    const proxy = await proxied(app);
    const outcomes = () => proxy.requests.filter((url) => url.includes('/outcomes'));
    const faults = ['drop', { status: 502, body: 'Bad Gateway' }, { status: 200, body: 'Welcome' }] as const;
    proxy.rule = (url) => (url.includes('/outcomes') ? faults[outcomes().length - 2] : undefined);
    const names = Array.from({ length: 300 }, (_, n) => `${n}`);
    await Promise.all(names.map((name) => app.client.submit('note', name)));
    app.workPlain('--threads', '10');
    await eventually(() => app.histories()).toEqual(Array(300).fill('succeeded 1'));
    expect(app.journal.sort()).toEqual(names.sort());
    expect(outcomes().length).toBeLessThan(150);
  });

  it('returns the jobs that it has leased ahead when its threads stay busy', async (test) => {
    const app = new Application(cluster, test);
    for (let n = 0; n < 40; n++) await app.client.submit(n === 20 ? 'block' : 'note', `${n}`);
    app.workPlain('--threads', '1');
    await app.noted('20 starts');
    await eventually(async () => (await app.jobs()).filter(({ state }) => state === 'running').length).toBe(
      1,
    );
    app.unblock();
    await eventually(() => app.histories()).toEqual(Array(40).fill('succeeded 1'));
  });

  it.for([[], ['--name', 'mailer']])('obeys the drain of its host, with %j', async (flags, test) => {
    const app = new Application(cluster, test);
    await app.client.submit('note', 'a');
    app.workPlain(...flags);
    await eventually(() => app.histories()).toEqual(['succeeded 1']);
    await app.client.workers.drain(hostname());
    await app.client.submit('note', 'b');
    expect(await app.histories()).toEqual(['succeeded 1', 'queued 0']);
    await app.client.workers.resume(hostname());
    await eventually(() => app.histories()).toEqual(['succeeded 1', 'succeeded 1']);
  });

  it.for([
    [['--threads', '0'], 'invalid argument: --threads 0'],
    [['--queue', 'note,2'], 'queues have no weights'],
    [['--queue', 'absent'], 'no handler for absent'],
    [['--require', 'absent.rb'], 'absent.rb does not exist'],
  ] as const)('refuses %j', async ([flags, message], test) => {
    const { ended } = new Application(cluster, test).workPlain(...flags);
    expect(await ended).toEqual({ code: 2, output: expect.stringContaining(message) });
  });
});
