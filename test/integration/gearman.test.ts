import { randomUUID } from 'node:crypto';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import type { Client, JobInfo, RunEvent } from '../../src/sdk/client/index.js';
import { argsOf, RawGearman, type ReceivedPacket } from '../support/gearman.js';
import { RealCluster } from '../support/real-cluster.js';

/** Goal: Gearman clients and workers observe the same behaviour as with gearmand. */
let cluster: RealCluster;
let opened: RawGearman[] = [];

beforeAll(async () => {
  cluster = await RealCluster.start();
});

afterEach(() => {
  for (const one of opened) one.end();
  opened = [];
});

afterAll(async () => {
  await cluster?.agreedHash();
  await cluster?.remove();
});

async function at(node: 1 | 2 | 3): Promise<RawGearman> {
  const raw = await RawGearman.open(cluster.node(`n${node}`).gearman);
  opened.push(raw);
  return raw;
}

/** Returns a new function name, so that each test has its own queue. */
const newFunction = (): string => `f-${randomUUID()}`;

/** Starts a sleeping worker. The cluster can then reserve a job for it. */
async function asleep(node: 1 | 2 | 3, fn: string): Promise<RawGearman> {
  const worker = await at(node);
  await worker.send('CAN_DO', fn).send('GRAB_JOB').expect('NO_JOB');
  worker.send('PRE_SLEEP');
  return worker;
}

describe('names and ids that are not text', () => {
  it('reach Gearman clients unchanged, and are encoded as text for other clients', async () => {
    const fn = newFunction();
    const latin = Buffer.concat([Buffer.from(fn), Buffer.from([0xf6, 0xdf])]);
    const unique = Buffer.from('9f86d081884c7d659a2feaa0c55ad015', 'hex');
    const [one, other, worker] = [await at(1), await at(2), await at(3)];
    const handle = await one.submit('SUBMIT_JOB_BG', fn, unique, 'x');
    expect(await other.submit('SUBMIT_JOB_BG', fn, unique, 'y')).toBe(handle);
    const status = await other.send('GET_STATUS_UNIQUE', unique).next();
    expect(status.body).toEqual(
      Buffer.concat([unique, Buffer.from('\0' + '1\0' + '0\0' + '0\0' + '0\0' + '0')]),
    );
    worker.send('CAN_DO', fn).send('CAN_DO', latin);
    const received = await worker.grab('GRAB_JOB_UNIQ');
    expect(received.body).toEqual(
      Buffer.concat([Buffer.from(`${handle}\0${fn}\0`), unique, Buffer.from('\0x')]),
    );
    const client = cluster.client({ only: 'n2' });
    const uniqueKey = `hex:${unique.toString('hex')}`;
    const jobs = [];
    for await (const job of client.list({ uniqueKey })) jobs.push(job);
    expect(jobs).toMatchObject([{ function: fn, uniqueKey }]);
    worker.send('WORK_COMPLETE', handle, '');
    const answer = client.run(`hex:${latin.toString('hex')}`, 'z').result;
    const second = await worker.grab();
    expect(second.body.includes(latin)).toBe(true);
    worker.send('WORK_COMPLETE', argsOf(second, 3)[0]!, 'done');
    expect(await (await answer).text()).toBe('done');
    await client.close();
  });
});

describe('a job', () => {
  it.each([1, 600 << 10])(
    'has ended at every node once its worker has ECHO_RES after a result of %i bytes',
    async (bytes) => {
      const fn = newFunction();
      const [client, worker] = [await at(1), (await at(2)).send('CAN_DO', fn)];
      for (let i = 0; i < 5; i++) {
        const handle = await client.submit('SUBMIT_JOB_BG', fn, fn, 'x');
        await worker.grab();
        await worker
          .sendTogether(['WORK_COMPLETE', handle, Buffer.alloc(bytes)], ['ECHO_REQ', ''])
          .expect('ECHO_RES');
        client.sendTogether(['GET_STATUS', handle], ['GET_STATUS_UNIQUE', fn]);
        for (let answers = 0; answers < 2; answers++)
          expect(argsOf(await client.next(), 5).slice(1, 3)).toEqual(['0', '0']);
        expect(await client.text('status', 'list')).toContain(`${fn}\t0\t0\t1`);
      }
    },
  );

  it('reaches an idle worker in time although many other sleeping workers do not respond', async () => {
    const fn = newFunction();
    // These workers are woken and never respond. If the cluster waited for each of them in turn, the test would time out.
    for (let i = 0; i < 150; i++) await asleep(((i % 3) + 1) as 1 | 2 | 3, fn);
    const idle = await asleep(2, fn);
    const client = await at(1);
    for (const payload of ['first', 'second', 'third']) {
      const handle = await client.submit('SUBMIT_JOB', fn, '', payload);
      expect(await idle.work()).toMatchObject({ handle, payload });
      idle.send('WORK_COMPLETE', handle, '');
      expect(await client.expect('WORK_COMPLETE')).toBe(`${handle}\0`);
    }
  });
});

describe('a failure', () => {
  let sdk: Client;
  beforeAll(() => {
    sdk = cluster.client();
  });
  afterAll(() => sdk.close());

  async function jobsOf(fn: string): Promise<JobInfo[]> {
    const jobs = [];
    for await (const { id } of sdk.list({ function: fn })) jobs.push(await sdk.get(id, { view: 'full' }));
    return jobs;
  }

  /** Takes the next job, and sends a packet about it. Resolves when the cluster has applied that. */
  async function answer(
    worker: RawGearman,
    name: 'WORK_FAIL' | 'WORK_EXCEPTION',
    ...data: (string | Buffer)[]
  ) {
    const { handle } = await worker.work();
    await worker
      .send(name, handle, ...data)
      .send('ECHO_REQ', '')
      .expect('ECHO_RES');
  }

  it('shows the text of its exception to operators, and reaches clients unchanged', async () => {
    const fn = newFunction();
    const [client, worker] = [await at(1), (await at(2)).send('CAN_DO', fn)];
    await client.send('OPTION_REQ', 'exceptions').expect('OPTION_RES');
    const traceback = (frames: number): string =>
      `Traceback (most recent call last):\n${'  File "a.py", line 1, in f\n'.repeat(frames)}KeyError: 'to'\n`;
    const fromPerl = '\x05\x0b\x0a\x29cannot connect to db at mail.pl line 37.\n';
    for (const text of ['port 25 closed', traceback(2), traceback(40_000), fromPerl, '']) {
      const handle = await client.submit('SUBMIT_JOB', fn, '', 'x');
      await answer(worker, 'WORK_EXCEPTION', text);
      const received = text.slice(0, 512 << 10) || 'the worker raised an exception';
      expect(await client.expect('WORK_EXCEPTION')).toBe(`${handle}\0${received}`);
    }
    expect((await jobsOf(fn)).map(({ error }) => [error!.message, error!.stack])).toEqual([
      ['port 25 closed', ''],
      ["KeyError: 'to'", traceback(2)],
      ["KeyError: 'to'", expect.stringMatching(/^Traceback.* bytes cut\] .*'to'\n$/s)],
      ['cannot connect to db at mail.pl line 37.', ''],
      ['the worker raised an exception', ''],
    ]);
  });

  it('keeps the warnings of its attempt as the log, and a success does not', async () => {
    const fn = newFunction();
    await (await at(1)).submit('SUBMIT_JOB_BG', fn, '', 'x');
    await sdk.queues.setDefaults(fn, { maxAttempts: 3, initialBackoffMs: 1 });
    for (const end of ['disconnect', 'fail', 'complete']) {
      const worker = (await at(2)).send('CAN_DO', fn);
      const { handle } = await worker.work();
      worker.send('WORK_WARNING', handle, 'about to').send('WORK_WARNING', handle, `${end}\n`);
      if (end === 'fail') worker.send('WORK_FAIL', handle).send('CANT_DO', fn);
      if (end === 'complete') worker.send('WORK_COMPLETE', handle, '');
      await worker.packetsSoFar();
      worker.end();
    }
    const [job] = await jobsOf(fn);
    expect(job!.attempts.map(({ log }) => log)).toEqual(['about to\ndisconnect\n', 'about to\nfail\n', '']);
  });

  it('is final unless the function sets the attempts, and is acknowledged only if a client has received it', async () => {
    const fn = newFunction();
    await sdk.queues.setDefaults(fn, { initialBackoffMs: 1 });
    const [client, worker] = [await at(1), (await at(2)).send('CAN_DO', fn)];
    for (const kind of ['SUBMIT_JOB_BG', 'SUBMIT_JOB'] as const) {
      await client.submit(kind, fn, '', 'x');
      await answer(worker, 'WORK_FAIL');
    }
    await client.expect('WORK_FAIL');
    await expect
      .poll(() => jobsOf(fn))
      .toMatchObject([
        { state: 'failed', attempt: 1, unacknowledged: true },
        { state: 'failed', attempt: 1, unacknowledged: false },
      ]);
  });

  it('is retried by the defaults of its function, while a foreground client waits', async () => {
    const fn = newFunction();
    const [client, worker] = [await at(1), (await at(2)).send('CAN_DO', fn)];
    const handle = await client.submit('SUBMIT_JOB', fn, '', 'x');
    await sdk.queues.setDefaults(fn, { maxAttempts: 3, initialBackoffMs: 3_600_000, jitter: 0 });
    await answer(worker, 'WORK_FAIL');
    const { id, dueAt, attempts } = (await jobsOf(fn))[0]!;
    expect(dueAt!.getTime() - attempts[0]!.endedAt!.getTime()).toBeCloseTo(3_600_000, -4);
    expect(await client.send('GET_STATUS', handle).expect('STATUS_RES')).toBe(
      [handle, 1, 0, 0, 0].join('\0'),
    );
    await sdk.queues.setDefaults(fn, { initialBackoffMs: 1 });
    await sdk.update(id, { delayMs: 0 });
    await answer(worker, 'WORK_EXCEPTION', 'again');
    await worker.work();
    worker.send('WORK_DATA', handle, 'last').send('WORK_FAIL', handle);
    expect([(await client.next()).name, (await client.next()).name]).toEqual(['WORK_DATA', 'WORK_FAIL']);
    expect(await jobsOf(fn)).toMatchObject([{ state: 'failed', attempt: 3 }]);
  });

  it('follows the run timeout and the retention of its function', async () => {
    const fn = newFunction();
    await sdk.queues.setDefaults(fn, { maxAttempts: 1, runTimeoutMs: 50, failedRetentionMs: 0 });
    await (await at(1)).submit('SUBMIT_JOB_BG', fn, '', 'x');
    await (await at(2)).send('CAN_DO', fn).work();
    await expect
      .poll(() => sdk.queues.get(fn))
      .toMatchObject({ running: 0, kept: { failed: 0 }, totals: { failed: 1, leasesLost: 1 } });
  });
});

describe('status requests', () => {
  it('include the functions of a worker once it has received ECHO_RES', async () => {
    for (const node of [1, 2, 3] as const) {
      const fn = newFunction();
      const [worker, asking] = [await at(node), await at(node)];
      await worker.send('CAN_DO', fn).send('ECHO_REQ', 'x').expect('ECHO_RES');
      expect(await asking.text('status', 'list')).toContain(`${fn}\t0\t0\t1\n`);
      await worker.send('CANT_DO', fn).send('ECHO_REQ', 'x').expect('ECHO_RES');
      expect(await asking.text('status', 'list')).toContain(`${fn}\t0\t0\t0\n`);
    }
  });

  it('include the progress that a worker at the same node has sent', async () => {
    for (const node of [1, 2, 3] as const) {
      const fn = newFunction();
      const [worker, asking] = [await asleep(node, fn), await at(node)];
      const handle = await asking.submit('SUBMIT_JOB_BG', fn, '', 'x');
      await worker.expect('NOOP');
      expect(await worker.work()).toMatchObject({ handle });
      for (const done of ['1', '2', '3']) {
        const status = `${handle}\x001\x001\0${done}\x009`;
        worker.sendTogether(['WORK_STATUS', handle, done, '9'], ['ECHO_REQ', 'x'], ['GET_STATUS', handle]);
        await worker.expect('ECHO_RES');
        expect(await asking.send('GET_STATUS', handle).expect('STATUS_RES')).toBe(status);
        expect(await worker.expect('STATUS_RES')).toBe(status);
      }
    }
  });
});

describe('text commands', () => {
  it('list many jobs without causing an election', async () => {
    const COUNT = 20_000;
    const fn = newFunction();
    const leader = await cluster.leader();
    const asking = await RawGearman.open(leader.gearman);
    opened.push(asking);
    const { term } = await cluster.info();
    for (let i = 0; i < COUNT; i += 500) {
      asking.sendTogether(...Array.from({ length: 500 }, () => ['SUBMIT_JOB_BG', fn, '', 'x'] as const));
      for (let n = 0; n < 500; n++) await asking.expect('JOB_CREATED');
    }
    const lines = (await asking.text('show jobs', 'list')).split('\n');
    expect(lines.length).toBeGreaterThanOrEqual(COUNT + 2);
    expect(await cluster.info()).toMatchObject({ leader: leader.name, term });
  });
});

describe('data from a worker', () => {
  it.each([1, 2] as const)(
    'at n%i reaches a client at n1 in the order in which it was sent',
    async (node) => {
      const fn = newFunction();
      const client = await at(1);
      const worker = await asleep(node, fn);
      const handle = await client.submit('SUBMIT_JOB', fn, '', 'x');
      await worker.expect('NOOP');
      expect(await worker.work()).toMatchObject({ handle });
      worker.sendTogether(
        ['WORK_STATUS', handle, '1', '3'],
        ['WORK_DATA', handle, 'a'],
        ['WORK_WARNING', handle, 'careful'],
        ['WORK_DATA', handle, 'b'],
        ['WORK_STATUS', handle, '2', '3'],
        ['WORK_DATA', handle, 'c'],
        ['WORK_COMPLETE', handle, 'd'],
      );
      const received: ReceivedPacket[] = [];
      while (received.at(-1)?.name !== 'WORK_COMPLETE') received.push(await client.next());
      expect(
        received.map(({ name, body }) => `${name} ${body.toString().split('\0').slice(1).join('/')}`),
      ).toEqual([
        'WORK_STATUS 1/3',
        'WORK_DATA a',
        'WORK_WARNING careful',
        'WORK_DATA b',
        'WORK_STATUS 2/3',
        'WORK_DATA c',
        'WORK_COMPLETE d',
      ]);
    },
  );

  it('reaches a gRPC client without a gap even if it is sent directly after the start of the job', async () => {
    const fn = newFunction();
    const worker = await asleep(2, fn);
    const client = cluster.client({ only: 'n1' });
    const events: RunEvent[] = [];
    const run = client.run(fn, 'x');
    await worker.expect('NOOP');
    const { handle } = await worker.work();
    worker.sendTogether(['WORK_DATA', handle, 'a'], ['WORK_COMPLETE', handle, 'b']);
    for await (const event of run) events.push(event);
    await client.close();
    expect(events.map(({ type }) => type)).toEqual(['accepted', 'started', 'data', 'ended']);
  });
});
