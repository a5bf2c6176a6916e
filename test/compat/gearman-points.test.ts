import { randomUUID } from 'node:crypto';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { PACKET_TYPE, packet, REQUEST_MAGIC, RESPONSE_MAGIC } from '../../src/server/api/gearman/packets.js';
import { argsOf, RawGearman } from '../support/gearman.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';
import { resetSocket } from '../support/reset-socket.js';

/**
 * Goal: the cluster has the behaviour on which real Gearman clients and workers depend, byte by byte, at three nodes.
 * Titles with the same number of a point have the same subject; gearman-large.test.ts continues them. Clients and workers use
 * different nodes on purpose.
 */
let cluster: RealCluster;
let opened: RawGearman[] = [];
const RETRIES = 2;

beforeAll(async () => {
  cluster = await RealCluster.start({ flags: ['--gearman-job-retries', String(RETRIES)] });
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

async function workerAt(node: 1 | 2 | 3, ...functions: string[]): Promise<RawGearman> {
  const worker = await at(node);
  for (const fn of functions) worker.send('CAN_DO', fn);
  return worker;
}

/** Returns a new function name, so that each test has its own queue. */
const newFunction = (): string => `f-${randomUUID()}`;

/** Resolves once `status` at the node shows these counts of a function: all jobs, running jobs, workers. */
async function statusIs(node: 1 | 2 | 3, fn: string, ...counts: number[]): Promise<void> {
  const asking = await at(node);
  await until(WAIT_MS, async () =>
    (await asking.text('status', 'list')).split('\n').includes([fn, ...counts].join('\t')),
  );
}

describe('gearman', () => {
  it('gearman point 1: WORK_FAIL after WORK_EXCEPTION is ignored', async () => {
    const fn = newFunction();
    const client = await at(1);
    const worker = await workerAt(2, fn);
    const handle = await client.submit('SUBMIT_JOB', fn, '', 'x');
    expect(await worker.work()).toMatchObject({ handle, payload: 'x' });
    worker.send('WORK_EXCEPTION', handle, 'boom').send('WORK_FAIL', handle);
    expect(await client.expect('WORK_FAIL')).toBe(handle);
    expect(await worker.packetsSoFar()).toEqual([]);
    // Only one WORK_FAIL is ignored. A second one is for an unknown job.
    worker.send('WORK_FAIL', handle);
    expect(await worker.expect('ERROR')).toMatch(/^JOB_NOT_FOUND\0/);
  });

  it('gearman point 2: an exception ends the job and is sent to clients that requested exceptions', async () => {
    const fn = newFunction();
    const plain = await at(1);
    const wants = await at(3);
    expect(await wants.send('OPTION_REQ', 'Exceptions').expect('OPTION_RES')).toBe('Exceptions');
    expect(await plain.send('OPTION_REQ', 'colours').expect('ERROR')).toMatch(/^UNKNOWN_OPTION\0/);
    const worker = await workerAt(2, fn);
    const handle = await plain.submit('SUBMIT_JOB', fn, 'same', 'x');
    expect(await wants.submit('SUBMIT_JOB', fn, 'same', 'y')).toBe(handle);
    expect(await worker.work()).toMatchObject({ handle });
    worker.send('WORK_EXCEPTION', handle, 'it\0broke');
    expect(await wants.expect('WORK_EXCEPTION')).toBe(`${handle}\0it\0broke`);
    expect(await plain.expect('WORK_FAIL')).toBe(handle);
    expect(await wants.packetsSoFar()).toEqual([]);
  });

  it('gearman point 3: an unknown or foreign handle is an error, and the connection stays open', async () => {
    const fn = newFunction();
    const client = await at(1);
    const holder = await workerAt(1, fn);
    const other = await workerAt(2, fn);
    const handle = await client.submit('SUBMIT_JOB', fn, '', 'x');
    await holder.work();
    for (const wrong of [handle, 'H:nobody:1', '']) {
      other
        .send('WORK_DATA', wrong, 'x')
        .send('WORK_WARNING', wrong, 'x')
        .send('WORK_STATUS', wrong, '1', '2')
        .send('WORK_EXCEPTION', wrong, 'x')
        .send('WORK_FAIL', wrong)
        .send('WORK_COMPLETE', wrong, 'x');
      for (let i = 0; i < 6; i++) expect(await other.expect('ERROR')).toMatch(/^JOB_NOT_FOUND\0/);
    }
    expect(await other.packetsSoFar()).toEqual([]);
    holder.send('WORK_COMPLETE', handle, 'done');
    expect(await client.expect('WORK_COMPLETE')).toBe(`${handle}\0done`);
  });

  it.each(['its client leaves', 'it is cancelled'])(
    'gearman point 3: packets about an assigned job get no error after %s',
    async (way) => {
      const fn = newFunction();
      const client = await at(1);
      const worker = await workerAt(2, fn);
      const handle = await client.submit('SUBMIT_JOB', fn, '', 'x');
      await worker.work();
      if (way === 'its client leaves') client.end();
      else expect(await (await at(2)).text(`cancel job ${handle}`)).toBe('OK\r\n');
      const large = Buffer.alloc(1 << 20);
      worker
        .send('WORK_DATA', handle, large)
        .send('WORK_STATUS', handle, '1', '2')
        .send('WORK_COMPLETE', handle, large);
      expect(await worker.packetsSoFar()).toEqual([]);
      const next = await (await at(1)).submit('SUBMIT_JOB', fn, '', 'y');
      expect((await worker.work()).handle).toBe(next);
    },
  );

  it('gearman point 4: one connection can hold several jobs and be client and worker', async () => {
    const fn = newFunction();
    const both = await workerAt(1, fn);
    const handles = [];
    for (let i = 0; i < 3; i++) handles.push(await both.submit('SUBMIT_JOB', fn, '', String(i)));
    for (const handle of handles) expect((await both.work()).handle).toBe(handle);
    for (const handle of [...handles].reverse()) both.send('WORK_COMPLETE', handle, 'r');
    for (const handle of [...handles].reverse()) {
      expect(await both.expect('WORK_COMPLETE')).toBe(`${handle}\0r`);
    }
  });

  it('gearman point 5: a reduce job has function, unique id, reducer and an empty argument before its data', async () => {
    const fn = newFunction();
    const client = await at(1);
    const worker = await workerAt(3, fn);
    const handle = await client.submit('SUBMIT_REDUCE_JOB_BACKGROUND', fn, 'u5', 'sum', '', 'a\0b');
    const received = await worker.grab('GRAB_JOB_ALL');
    expect([received.name, ...argsOf(received, 5)]).toEqual([
      'JOB_ASSIGN_ALL',
      handle,
      fn,
      'u5',
      'sum',
      'a\0b',
    ]);
    client.send('SUBMIT_REDUCE_JOB', fn, 'u5', 'sum', 'not empty', 'x');
    expect(await client.expect('ERROR')).toMatch(/^INVALID_ARGUMENT\0/);
    client.send('SUBMIT_REDUCE_JOB', fn, 'u5');
    expect(await client.expect('ERROR')).toMatch(/^INVALID_PACKET\0/);
  });

  it('gearman point 6: every kind of GRAB_JOB gets plain and reduce jobs', async () => {
    const fn = newFunction();
    const client = await at(2);
    const worker = await workerAt(1, fn);
    for (let i = 0; i < 2; i++)
      await client.submit('SUBMIT_REDUCE_JOB_BACKGROUND', fn, '', 'sum', '', `r${i}`);
    await client.submit('SUBMIT_JOB_BG', fn, 'u6', 'plain');
    const first = await worker.grab('GRAB_JOB');
    expect([first.name, argsOf(first, 3)[2]]).toEqual(['JOB_ASSIGN', 'r0']);
    const second = await worker.grab('GRAB_JOB_UNIQ');
    expect([second.name, argsOf(second, 4)[3]]).toEqual(['JOB_ASSIGN_UNIQ', 'r1']);
    const third = await worker.grab('GRAB_JOB_ALL');
    expect([third.name, ...argsOf(third, 4).slice(2)]).toEqual(['JOB_ASSIGN_UNIQ', 'u6', 'plain']);
  });

  it('gearman point 7: JOB_CREATED is sent in order, before other packets of the job, and once the job is durable', async () => {
    const fn = newFunction();
    const client = await at(1);
    const elsewhere = await at(3);
    const worker = await workerAt(2, fn);
    const count = 300;
    const working = (async () => {
      for (let i = 0; i < count; i++) {
        const { handle, payload } = await worker.work();
        worker.send('WORK_DATA', handle, 'd').send('WORK_COMPLETE', handle, payload);
      }
    })();
    for (let i = 0; i < count; i++) client.send('SUBMIT_JOB', fn, '', `p${i}`);
    const created: string[] = [];
    const results = new Map<string, string>();
    while (results.size < count) {
      const { name, body } = await client.next();
      if (name === 'JOB_CREATED') {
        created.push(body.toString());
      } else {
        const [handle, data] = argsOf({ name, body }, 2) as [string, string];
        expect(created).toContain(handle);
        if (name === 'WORK_COMPLETE') results.set(handle, data);
        else expect(name).toBe('WORK_DATA');
      }
    }
    await working;
    expect(created.map((handle) => results.get(handle))).toEqual(
      Array.from({ length: count }, (_, i) => `p${i}`),
    );
    const handle = await client.submit('SUBMIT_JOB_BG', `${fn}-none`, '', 'x');
    expect(await elsewhere.send('GET_STATUS', handle).expect('STATUS_RES')).toBe(
      `${handle}\x001\x000\x000\x000`,
    );
  });

  it('gearman point 8: handles are short, unique in the cluster, and valid at every node', async () => {
    const fn = newFunction();
    const handles = new Set<string>();
    for (const node of [1, 2, 3] as const) {
      const client = await at(node);
      for (let i = 0; i < 5; i++) handles.add(await client.submit('SUBMIT_JOB_BG', fn, '', 'x'));
    }
    expect(handles.size).toBe(15);
    for (const handle of handles) {
      expect(handle).toMatch(/^H:[^\s:]+:\d+$/);
      expect(handle).not.toContain('//');
      expect(handle.length).toBeLessThanOrEqual(63);
      for (const node of [1, 2, 3] as const) {
        const asking = await at(node);
        expect(await asking.send('GET_STATUS', handle).expect('STATUS_RES')).toMatch(`${handle}\x001\x000`);
        asking.end();
      }
    }
  });

  it('gearman point 9: the status by unique id is correct at a node other than that of the worker', async () => {
    const fn = newFunction();
    const unique = `u9-${fn}`;
    const client = await at(1);
    const asking = await at(3);
    const status = async (): Promise<string[]> =>
      argsOf(
        {
          name: '',
          body: Buffer.from(await asking.send('GET_STATUS_UNIQUE', unique).expect('STATUS_RES_UNIQUE')),
        },
        6,
      );
    expect(await status()).toEqual([unique, '0', '0', '0', '0', '0']);
    const handle = await client.submit('SUBMIT_JOB_BG', fn, unique, 'x');
    expect(await status()).toEqual([unique, '1', '0', '0', '0', '0']);
    const worker = await workerAt(2, fn);
    await worker.work();
    // GRAB_JOB is answered before the start of the job is committed.
    await until(WAIT_MS, async () => (await status())[2] === '1');
    expect(await status()).toEqual([unique, '1', '1', '0', '0', '0']);
    for (let i = 1; i <= 5; i++) {
      worker.send('WORK_STATUS', handle, String(i), '5');
      await worker.packetsSoFar();
      await until(WAIT_MS, async () => (await status())[3] === String(i));
    }
    expect(await status()).toEqual([unique, '1', '1', '5', '5', '0']);
    worker.send('WORK_COMPLETE', handle, '');
    await until(WAIT_MS, async () => (await status())[1] === '0');
    expect(await status()).toEqual([unique, '0', '0', '0', '0', '0']);
  });

  it('gearman point 10: a job reserved for a closed connection returns to the queue', async () => {
    const fn = newFunction();
    const client = await at(1);
    const asleep = await workerAt(2, fn);
    await asleep.send('GRAB_JOB').expect('NO_JOB');
    asleep.send('PRE_SLEEP');
    const handle = await client.submit('SUBMIT_JOB', fn, '', 'x');
    await asleep.expect('NOOP');
    asleep.end();
    const worker = await workerAt(3, fn);
    expect((await worker.work()).handle).toBe(handle);
    worker.send('WORK_COMPLETE', handle, 'r');
    expect(await client.expect('WORK_COMPLETE')).toBe(`${handle}\0r`);
  });

  it('gearman point 11: a new job wakes a worker of its function, and PRE_SLEEP gets NOOP at once if a job waits', async () => {
    const fn = newFunction();
    const client = await at(1);
    const sleepers: RawGearman[] = [];
    for (let i = 0; i < 9; i++) {
      const worker = await workerAt(((i % 3) + 1) as 1 | 2 | 3, i === 0 ? `${fn}-other` : fn);
      await worker.send('GRAB_JOB').expect('NO_JOB');
      worker.send('PRE_SLEEP');
      expect(await worker.packetsSoFar()).toEqual([]);
      sleepers.push(worker);
    }
    await statusIs(1, fn, 0, 0, 8);
    const handle = await client.submit('SUBMIT_JOB', fn, '', 'x');
    const wakeups = sleepers.map((one) =>
      one.expect('NOOP').then(
        () => one,
        (error: unknown) => String(error),
      ),
    );
    const woken = (await Promise.race(wakeups)) as RawGearman;
    expect(sleepers.indexOf(woken)).toBeGreaterThan(0);
    expect(await woken.work()).toMatchObject({ handle });
    woken.send('WORK_COMPLETE', handle, 'r');
    await client.expect('WORK_COMPLETE');
    // Other workers may be woken if the first one was slow, but never a worker without the function.
    sleepers[0]!.send('ECHO_REQ', 'asleep');
    expect(await wakeups[0]).toContain('received ECHO_RES (asleep)');
    for (const one of sleepers) one.end();

    await client.submit('SUBMIT_JOB_BG', fn, '', 'y');
    const late = await workerAt(3, fn);
    await late.send('PRE_SLEEP').expect('NOOP');
    expect((await late.work()).payload).toBe('y');
  });

  it('gearman point 11: one job is assigned once even with many sleeping workers', async () => {
    const fn = newFunction();
    const client = await at(1);
    const sleepers: RawGearman[] = [];
    for (let i = 0; i < 200; i++) sleepers.push(await workerAt(((i % 3) + 1) as 1 | 2 | 3, fn));
    for (const one of sleepers) await one.send('GRAB_JOB').expect('NO_JOB');
    for (const one of sleepers) one.send('PRE_SLEEP');
    for (const one of sleepers) expect(await one.packetsSoFar()).toEqual([]);
    await statusIs(1, fn, 0, 0, 200);
    const handle = await client.submit('SUBMIT_JOB', fn, '', 'x');
    // Woken workers ask for the job. One of them gets it, and the others sleep again.
    let woken = 0;
    let worked = 0;
    const watched = sleepers.map(async (one) => {
      for (;;) {
        const received = await one.next();
        if (received.name === 'NOOP') {
          woken++;
          one.send('GRAB_JOB');
        } else if (received.name === 'JOB_ASSIGN') {
          worked++;
          expect(argsOf(received, 3)[0]).toBe(handle);
          one.send('WORK_COMPLETE', handle, 'r').send('PRE_SLEEP');
        } else if (received.name === 'NO_JOB') {
          one.send('PRE_SLEEP');
        } else {
          expect(received.name).toBe('ECHO_RES');
          return;
        }
      }
    });
    expect(await client.expect('WORK_COMPLETE')).toBe(`${handle}\0r`);
    // The answer to ECHO_REQ follows all earlier packets.
    for (const one of sleepers) one.send('ECHO_REQ', 'asleep');
    await Promise.all(watched);
    expect(worked).toBe(1);
    expect(woken).toBeGreaterThanOrEqual(1);
    for (const one of sleepers) one.end();
  });

  it('gearman point 11: if a woken worker does not respond, another one is woken, and no attempt is counted', async () => {
    const fn = newFunction();
    const client = await at(1);
    const sleepers: RawGearman[] = [];
    for (let i = 0; i < RETRIES + 3; i++) {
      const worker = await workerAt(((i % 3) + 1) as 1 | 2 | 3, fn);
      await worker.send('GRAB_JOB').expect('NO_JOB');
      worker.send('PRE_SLEEP');
      await worker.packetsSoFar();
      sleepers.push(worker);
    }
    const handle = await client.submit('SUBMIT_JOB', fn, '', 'first');
    const woken = new Map(sleepers.map((one) => [one, one.expect('NOOP').then(() => one)]));
    for (let i = 0; i < RETRIES + 2; i++) {
      woken.delete(await Promise.race(woken.values()));
      for (const node of [1, 2, 3] as const) {
        await statusIs(node, fn, 1, 0, RETRIES + 3);
        const asking = await at(node);
        const lines = (await asking.text('prioritystatus', 'list')).split('\n');
        expect(lines).toContain([fn, 0, 1, 0, RETRIES + 3].join('\t'));
        expect(await asking.send('GET_STATUS', handle).expect('STATUS_RES')).toBe(
          `${handle}\x001\x000\x000\x000`,
        );
      }
    }
    const last = await Promise.race(woken.values());
    expect(await last.work()).toMatchObject({ handle });
    await statusIs(2, fn, 1, 1, RETRIES + 3);
    const jobs = (await (await at(3)).text('show jobs', 'list')).split('\n');
    expect(jobs).toContain([handle, 0, 0, 0].join('\t'));
    last.send('WORK_COMPLETE', handle, 'r');
    expect(await client.expect('WORK_COMPLETE')).toBe(`${handle}\0r`);
  });

  it('gearman point 11: a job with a start time wakes a worker when it is due', async () => {
    const fn = newFunction();
    const client = await at(1);
    const worker = await workerAt(2, fn);
    await worker.send('GRAB_JOB').expect('NO_JOB');
    worker.send('PRE_SLEEP');
    const due = Math.floor(Date.now() / 1_000) + 2;
    const handle = await client.submit('SUBMIT_JOB_EPOCH', fn, '', String(due), 'later');
    await worker.expect('NOOP');
    expect(Date.now()).toBeGreaterThanOrEqual(due * 1_000);
    expect(await worker.work()).toEqual({ handle, fn, payload: 'later' });
  });

  it('gearman point 12: a job that exceeds CAN_DO_TIMEOUT returns to the queue', async () => {
    const fn = newFunction();
    const client = await at(1);
    const slow = (await at(2)).send('CAN_DO_TIMEOUT', fn, '1');
    const handle = await client.submit('SUBMIT_JOB', fn, '', 'x');
    expect((await slow.work()).handle).toBe(handle);
    const begun = Date.now();
    // A negative timeout means none, like 0. The worker `patient` keeps its job until the end of the test.
    const patient = (await at(1)).send('CAN_DO_TIMEOUT', `${fn}-patient`, '-1');
    const held = await client.submit('SUBMIT_JOB_BG', `${fn}-patient`, '', 'x');
    expect((await patient.work()).handle).toBe(held);
    const worker = (await at(3)).send('CAN_DO_TIMEOUT', fn, '0');
    expect((await worker.work()).handle).toBe(handle);
    // The timeout is in milliseconds, but values from 1 to 999 count as one second.
    expect(Date.now() - begun).toBeGreaterThan(700);
    slow.send('WORK_COMPLETE', handle, 'late');
    expect(await slow.expect('ERROR')).toMatch(/^JOB_NOT_FOUND\0/);
    worker.send('WORK_COMPLETE', handle, 'good');
    expect(await client.expect('WORK_COMPLETE')).toBe(`${handle}\0good`);
    expect(await client.send('GET_STATUS', held).expect('STATUS_RES')).toBe(`${held}\x001\x001\x000\x000`);
    patient.send('WORK_COMPLETE', held, '');
    expect(await patient.packetsSoFar()).toEqual([]);
  });

  it('gearman point 13: the job of a lost worker goes to the end of the queue, keeps its handle and loses its progress', async () => {
    const fn = newFunction();
    const client = await at(1);
    const first = await client.submit('SUBMIT_JOB', fn, '', 'first');
    const lost = await workerAt(2, fn);
    expect((await lost.work()).handle).toBe(first);
    lost.send('WORK_STATUS', first, '3', '4');
    expect(await client.expect('WORK_STATUS')).toBe(`${first}\x003\x004`);
    const second = await client.submit('SUBMIT_JOB_BG', fn, '', 'second');
    lost.end();
    await statusIs(3, fn, 2, 0, 0);
    expect(await client.send('GET_STATUS', first).expect('STATUS_RES')).toBe(`${first}\x001\x000\x000\x000`);
    const worker = await workerAt(3, fn);
    expect((await worker.work()).handle).toBe(second);
    expect((await worker.work()).handle).toBe(first);
    await statusIs(1, fn, 2, 2, 1);
    expect(await client.send('GET_STATUS', first).expect('STATUS_RES')).toBe(`${first}\x001\x001\x000\x000`);
  });

  it('gearman point 13: a reserved job whose worker is lost keeps its place, and no attempt is counted', async () => {
    const fn = newFunction();
    const client = await at(1);
    const first = await client.submit('SUBMIT_JOB_BG', fn, '', 'first');
    const second = await client.submit('SUBMIT_JOB_BG', fn, '', 'second');
    for (let i = 0; i < RETRIES + 2; i++) {
      const asleep = await workerAt(2, fn);
      await asleep.send('PRE_SLEEP').expect('NOOP');
      asleep.end();
      await statusIs(1, fn, 2, 0, 0);
    }
    const worker = await workerAt(3, fn);
    expect((await worker.work()).handle).toBe(first);
    expect((await worker.work()).handle).toBe(second);
    await statusIs(1, fn, 2, 2, 1);
    const jobs = (await (await at(2)).text('show jobs', 'list')).split('\n');
    for (const handle of [first, second]) expect(jobs).toContain([handle, 0, 0, 1].join('\t'));
  });

  it('gearman point 13: a job whose workers are lost too often fails', async () => {
    const fn = newFunction();
    const client = await at(1);
    const handle = await client.submit('SUBMIT_JOB', fn, '', 'poison');
    for (let i = 0; i < RETRIES; i++) {
      const worker = await workerAt(2, fn);
      expect((await worker.work()).handle).toBe(handle);
      worker.end();
    }
    expect(await client.expect('WORK_FAIL')).toBe(handle);
  });

  it('gearman point 14: jobs are assigned by priority and then by age, among all functions of a worker', async () => {
    const [a, b] = [newFunction(), newFunction()];
    const client = await at(1);
    const later = String(Math.floor(Date.now() / 1_000) + 3_600);
    await client.submit('SUBMIT_JOB_EPOCH', a, '', later, 'future');
    await client.submit('SUBMIT_JOB_LOW_BG', a, '', 'low');
    await client.submit('SUBMIT_JOB_BG', a, '', 'normal 1');
    await client.submit('SUBMIT_JOB_BG', a, '', 'normal 2');
    await client.submit('SUBMIT_JOB_HIGH_BG', b, '', 'high 1');
    await client.submit('SUBMIT_JOB_HIGH_BG', b, '', 'high 2');
    const worker = await workerAt(2, a, b);
    const order = [];
    for (let i = 0; i < 5; i++) {
      const { handle, payload } = await worker.work();
      order.push(payload);
      worker.send('WORK_COMPLETE', handle, '');
    }
    expect(order).toEqual(['high 1', 'high 2', 'normal 1', 'normal 2', 'low']);
    await worker.send('GRAB_JOB').expect('NO_JOB');
  });

  it('gearman point 15: a unique id identifies one unfinished job of a function', async () => {
    const fn = newFunction();
    const [one, two] = [await at(1), await at(2)];
    const handle = await one.submit('SUBMIT_JOB_BG', fn, 'u', 'first');
    expect(await two.submit('SUBMIT_JOB', fn, 'u', 'second')).toBe(handle);
    expect(await two.submit('SUBMIT_JOB_BG', `${fn}-other`, 'u', 'x')).not.toBe(handle);
    const empty = await one.submit('SUBMIT_JOB_BG', `${fn}-empty`, '', 'x');
    expect(await one.submit('SUBMIT_JOB_BG', `${fn}-empty`, '', 'x')).not.toBe(empty);
    const dash = await one.submit('SUBMIT_JOB_BG', `${fn}-dash`, '-', 'same');
    expect(await two.submit('SUBMIT_JOB_BG', `${fn}-dash`, '-', 'same')).toBe(dash);
    expect(await two.submit('SUBMIT_JOB_BG', `${fn}-dash`, '-', 'other')).not.toBe(dash);
    const worker = await workerAt(3, fn);
    expect(await worker.work()).toMatchObject({ handle, payload: 'first' });
    // A submission also joins a job that is already running.
    expect(await one.submit('SUBMIT_JOB_BG', fn, 'u', 'third')).toBe(handle);
    worker.send('WORK_COMPLETE', handle, 'r');
    expect(await two.expect('WORK_COMPLETE')).toBe(`${handle}\0r`);
    expect(await one.submit('SUBMIT_JOB_BG', fn, 'u', 'again')).not.toBe(handle);
    // A foreground job can be joined by other foreground and background submissions.
    const followed = await one.submit('SUBMIT_JOB', `${fn}-followed`, 'u', 'first');
    expect(await two.submit('SUBMIT_JOB_HIGH', `${fn}-followed`, 'u', 'second')).toBe(followed);
    expect(await two.submit('SUBMIT_JOB_LOW_BG', `${fn}-followed`, 'u', 'third')).toBe(followed);
    const both = await workerAt(3, `${fn}-followed`);
    expect(await both.work()).toMatchObject({ handle: followed, payload: 'first' });
    both.send('WORK_COMPLETE', followed, 'r');
    for (const client of [one, two]) {
      expect(await client.expect('WORK_COMPLETE')).toBe(`${followed}\0r`);
    }
    expect(await both.send('GRAB_JOB').expect('NO_JOB')).toBe('');
    await one.submit('SUBMIT_JOB_BG', `${fn}-64`, 'u'.repeat(64), 'x');
    one.send('SUBMIT_JOB_BG', `${fn}-64`, 'u'.repeat(65), 'x');
    expect(await one.expect('ERROR')).toMatch(/^ARGUMENT_TOO_LARGE\0/);
  });

  it('gearman point 16: a foreground job whose clients have left is dropped unless it is running', async () => {
    const fn = newFunction();
    const [one, two, asking] = [await at(1), await at(2), await at(3)];
    const dropped = await one.submit('SUBMIT_JOB', fn, 'u16', 'dropped');
    expect(await two.submit('SUBMIT_JOB', fn, 'u16', 'joins')).toBe(dropped);
    const waiting = async (): Promise<string> =>
      (await asking.send('GET_STATUS_UNIQUE', 'u16').expect('STATUS_RES_UNIQUE')).split('\0').at(-1)!;
    expect(await waiting()).toBe('2');
    one.end();
    await until(WAIT_MS, async () => (await waiting()) === '1');
    await statusIs(3, fn, 1, 0, 0);
    two.end();
    await statusIs(3, fn, 0, 0, 0);
    expect(await asking.send('GET_STATUS', dropped).expect('STATUS_RES')).toBe(
      `${dropped}\x000\x000\x000\x000`,
    );
    const worker = await workerAt(3, fn);
    await worker.send('GRAB_JOB').expect('NO_JOB');

    const client = await at(1);
    const runs = await client.submit('SUBMIT_JOB', fn, '', 'runs');
    expect((await worker.work()).handle).toBe(runs);
    await statusIs(2, fn, 1, 1, 1);
    client.end();
    worker.send('WORK_STATUS', runs, '1', '2').send('WORK_COMPLETE', runs, 'r');
    expect(await worker.packetsSoFar()).toEqual([]);
    await statusIs(1, fn, 0, 0, 1);
  });

  it('gearman point 16: a background job stays when a client that joined it disconnects', async () => {
    const fn = newFunction();
    const background = await at(1);
    const handle = await background.submit('SUBMIT_JOB_BG', fn, 'u16', 'x');
    const joined = await at(2);
    expect(await joined.submit('SUBMIT_JOB', fn, 'u16', 'y')).toBe(handle);
    joined.end();
    const worker = await workerAt(3, fn);
    expect((await worker.work()).handle).toBe(handle);
    worker.send('WORK_COMPLETE', handle, 'r');
    expect(await worker.packetsSoFar()).toEqual([]);
    await statusIs(1, fn, 0, 0, 1);
  });

  it('gearman point 17: text commands accept CR LF and LF, and answer with the same line ends as gearmand', async () => {
    const admin = await at(1);
    expect(await admin.text('version')).toMatch(/^OK \S+\n$/);
    expect(await admin.text('VERSION\r')).toMatch(/^OK \S+\n$/);
    expect(await admin.text('getpid')).toBe(`OK ${cluster.node('n1').pid}\n`);
    expect(await admin.text('verbose')).toMatch(/^OK [A-Z]+\n$/);
    expect(await admin.text('bogus')).toMatch(/^ERR UNKNOWN_COMMAND .*\r\n$/);
    expect(await admin.text('')).toMatch(/^ERR UNKNOWN_COMMAND .*\r\n$/);
    expect(await admin.text('Status', 'list')).toMatch(/(^|\n)\.\n$/);
    expect(await admin.text('cancel job')).toMatch(/^ERR INVALID_ARGUMENTS .*\r\n$/);
    expect(await admin.text('show me')).toMatch(/^ERR UNKNOWN_SHOW_ARGUMENTS\r\n$/);
    expect(await admin.text('shutdown')).toMatch(/^ERR NOT_ALLOWED .*\r\n$/);
    // Commands and packets may be mixed and pipelined.
    admin.bytes('version\n').send('ECHO_REQ', 'x').bytes('verbose\r\n');
    expect(await admin.textAnswer()).toMatch(/^OK /);
    expect(await admin.expect('ECHO_RES')).toBe('x');
    expect(await admin.textAnswer()).toMatch(/^OK /);
  });

  it('gearman point 18: status, prioritystatus and workers return the same columns as gearmand', async () => {
    const fn = newFunction();
    const client = await at(1);
    for (const form of [
      'SUBMIT_JOB_HIGH_BG',
      'SUBMIT_JOB_BG',
      'SUBMIT_JOB_BG',
      'SUBMIT_JOB_LOW_BG',
    ] as const) {
      await client.submit(form, fn, '', 'x');
    }
    const worker = (await workerAt(2, fn, fn)).send('SET_CLIENT_ID', 'me').send('CAN_DO', fn);
    await worker.work();
    for (const node of [1, 2, 3] as const) {
      await statusIs(node, fn, 4, 1, 1);
      const admin = await at(node);
      const lines = (await admin.text('prioritystatus', 'list')).split('\n');
      expect(lines).toContain([fn, 0, 2, 1, 1].join('\t'));
    }
    const admin = await at(2);
    const lines = (await admin.text('workers', 'list')).split('\n');
    expect(lines.filter((line) => new RegExp(`^\\d+ 127\\.0\\.0\\.1 me : ${fn}$`).test(line))).toHaveLength(
      1,
    );
    expect(lines.filter((line) => /^\d+ 127\.0\.0\.1 - :$/.test(line)).length).toBeGreaterThanOrEqual(1);
  });

  it('gearman point 18: every node lists the workers of all nodes', async () => {
    const fn = newFunction();
    for (const node of [1, 2, 3] as const) {
      const worker = (await at(node)).send('SET_CLIENT_ID', `w${node}`).send('CAN_DO', fn);
      await worker.packetsSoFar();
    }
    await (await workerAt(3, fn)).packetsSoFar();
    for (const node of [1, 2, 3] as const) {
      await statusIs(node, fn, 0, 0, 4);
      const admin = await at(node);
      const mine = (await admin.text('workers', 'list'))
        .split('\n')
        .filter((line) => line.endsWith(` : ${fn}`));
      const address = (other: number): string => (other === node ? '127\\.0\\.0\\.1' : `n${other}`);
      const expected = [1, 2, 3].map((other) => new RegExp(`^\\d+ ${address(other)} w${other} : ${fn}$`));
      expected.push(new RegExp(`^\\d+ ${address(3)} - : ${fn}$`));
      for (const line of expected) expect(mine.filter((one) => line.test(one))).toHaveLength(1);
      expect(mine).toHaveLength(4);
    }
  });

  it('gearman point 19: maxqueue sets a limit per priority, and jobs of all priorities count towards each limit', async () => {
    const fn = newFunction();
    const [admin, client] = [await at(1), await at(2)];
    expect(await admin.text(`maxqueue ${fn} 3 2 1`)).toBe('OK\r\n');
    const refused = async (
      form: 'SUBMIT_JOB_HIGH_BG' | 'SUBMIT_JOB_BG' | 'SUBMIT_JOB_LOW_BG',
    ): Promise<void> => {
      client.send(form, fn, '', 'x');
      expect(await client.expect('ERROR')).toMatch(/^QUEUE_ERROR\0.*queue-jobs-max/);
    };
    const worker = await workerAt(3, fn);
    const first = await client.submit('SUBMIT_JOB_LOW_BG', fn, 'u19', 'runs');
    expect((await worker.work()).handle).toBe(first);
    await refused('SUBMIT_JOB_LOW_BG');
    await client.submit('SUBMIT_JOB_BG', fn, '', 'x');
    await refused('SUBMIT_JOB_BG');
    // A submission that joins an existing job does not count.
    expect(await client.submit('SUBMIT_JOB_LOW_BG', fn, 'u19', 'joins')).toBe(first);
    await client.submit('SUBMIT_JOB_HIGH_BG', fn, '', 'x');
    await refused('SUBMIT_JOB_HIGH_BG');
    // One number applies to every priority. The limit is removed if the number is missing, 0 or negative.
    const elsewhere = await at(3);
    expect(await elsewhere.text(`MAXQUEUE ${fn} 4\r`)).toBe('OK\r\n');
    await client.submit('SUBMIT_JOB_LOW_BG', fn, '', 'x');
    await refused('SUBMIT_JOB_HIGH_BG');
    for (const none of ['', ' 0', ' -1']) {
      expect(await admin.text(`maxqueue ${fn} 1`)).toBe('OK\r\n');
      await refused('SUBMIT_JOB_BG');
      expect(await admin.text(`maxqueue ${fn}${none}`)).toBe('OK\r\n');
      await client.submit('SUBMIT_JOB_BG', fn, '', 'x');
    }
    for (const wrong of ['maxqueue', `maxqueue ${fn} many`, `maxqueue ${fn} 1 2 3 4`]) {
      expect(await admin.text(wrong)).toMatch(/^ERR INVALID_ARGUMENTS .*\r\n$/);
    }
  });

  it('gearman point 19: maxqueue survives the loss of the leader', async () => {
    const fn = newFunction();
    expect(await (await at(1)).text(`maxqueue ${fn} 1`)).toBe('OK\r\n');
    const leader = await cluster.leader();
    await leader.end('SIGKILL');
    try {
      const left = cluster.nodes.find((node) => node !== leader)!;
      const client = await RawGearman.open(left.gearman);
      opened.push(client);
      await client.submit('SUBMIT_JOB_BG', fn, '', 'x');
      client.send('SUBMIT_JOB_BG', fn, '', 'y');
      expect(await client.expect('ERROR')).toMatch(/^QUEUE_ERROR\0.*queue-jobs-max/);
    } finally {
      leader.start();
      await cluster.ready();
    }
  });

  it('gearman point 20: create function can be repeated, and drop function requires an unused function', async () => {
    const fn = newFunction();
    const [admin, other] = [await at(1), await at(2)];
    for (let i = 0; i < 2; i++) expect(await admin.text(`create function ${fn}`)).toBe('OK\r\n');
    await statusIs(2, fn, 0, 0, 0);
    expect(await other.text(`drop function ${fn}`)).toBe('OK\r\n');
    expect((await admin.text('status', 'list')).split('\n')).not.toContain(`${fn}\t0\t0\t0`);
    expect(await other.text(`drop function ${fn}`)).toBe('ERR function not found\r\n');
    const busy = 'ERR there are still connected workers or executing clients\r\n';
    const worker = await workerAt(3, fn);
    await worker.packetsSoFar();
    await statusIs(1, fn, 0, 0, 1);
    expect(await admin.text(`drop function ${fn}`)).toBe(busy);
    worker.end();
    await statusIs(1, fn, 0, 0, 0);
    const client = await at(2);
    const handle = await client.submit('SUBMIT_JOB_BG', fn, '', 'x');
    expect(await admin.text(`drop function ${fn}`)).toBe(busy);
    expect(await admin.text(`cancel job ${handle}`)).toBe('OK\r\n');
    expect(await admin.text(`DROP FUNCTION ${fn}\r`)).toBe('OK\r\n');
    expect(await admin.text('drop function')).toMatch(/^ERR INVALID_ARGUMENTS .*\r\n$/);
    expect(await admin.text(`create function ${'x'.repeat(256)}`)).toMatch(/^ERR INVALID_ARGUMENTS .*\r\n$/);
  });

  it('gearman point 20: show jobs lists queued and running jobs, and cancel job ends them', async () => {
    const fn = newFunction();
    const client = await at(1);
    const admin = await at(3);
    const [queued, running] = [
      await client.submit('SUBMIT_JOB_HIGH', fn, '', 'runs'),
      await client.submit('SUBMIT_JOB', fn, `u20-${fn}`, 'waits'),
    ].reverse() as [string, string];
    const worker = await workerAt(2, fn);
    expect((await worker.work()).handle).toBe(running);
    await statusIs(3, fn, 2, 1, 1);
    const jobs = (await admin.text('show jobs', 'list')).split('\n');
    expect(jobs).toContain([running, 0, 0, 0].join('\t'));
    expect(jobs).toContain([queued, 0, 0, 0].join('\t'));
    expect((await admin.text('show unique jobs', 'list')).split('\n')).toContain(`u20-${fn}`);
    expect(await admin.text(`cancel job ${queued}`)).toBe('OK\r\n');
    expect(await client.expect('WORK_FAIL')).toBe(queued);
    expect(await admin.text(`cancel job ${running}`)).toBe('OK\r\n');
    expect(await client.expect('WORK_FAIL')).toBe(running);
    worker.send('WORK_COMPLETE', running, 'late');
    expect(await worker.packetsSoFar()).toEqual([]);
    expect(await admin.text(`cancel job ${queued}`)).toBe('ERR UNKNOWN_JOB\r\n');
    expect(await admin.text('cancel job H:other:1')).toBe('ERR UNKNOWN_JOB\r\n');
  });

  it('gearman point 21: invalid packets close the connection, and packets that are not requests do not', async () => {
    const raw = await at(1);
    raw.bytes(packet(RESPONSE_MAGIC, PACKET_TYPE.NOOP));
    expect(await raw.expect('ERROR')).toMatch(/^INVALID_MAGIC\0/);
    for (const name of [
      'NOOP',
      'JOB_CREATED',
      'NO_JOB',
      'JOB_ASSIGN',
      'ECHO_RES',
      'ERROR',
      'STATUS_RES',
      'OPTION_RES',
      'JOB_ASSIGN_UNIQ',
      'JOB_ASSIGN_ALL',
      'STATUS_RES_UNIQUE',
    ] as const) {
      expect(await raw.send(name).expect('ERROR')).toMatch(/^INVALID_COMMAND\0/);
    }
    const unused = packet(REQUEST_MAGIC, PACKET_TYPE.ECHO_REQ);
    unused.writeUInt32BE(5, 4);
    expect(await raw.bytes(unused).expect('ERROR')).toMatch(/^INVALID_COMMAND\0/);
    expect(await raw.packetsSoFar()).toEqual([]);
    for (const [magic, type] of [
      [0x00524540, 1],
      [REQUEST_MAGIC, 0],
      [REQUEST_MAGIC, 43],
    ] as const) {
      const bad = await at(2);
      const header = Buffer.alloc(12);
      header.writeUInt32BE(magic, 0);
      header.writeUInt32BE(type, 4);
      await bad.bytes(header).closed();
    }
  });

  it('gearman point 22: hostile connections do not disturb other clients', async () => {
    const fn = newFunction();
    const client = await at(1);
    const worker = await workerAt(2, fn);
    const before = cluster.node('n1').residentBytes();
    const hostile: RawGearman[] = [];
    for (let i = 0; i < 300; i++) {
      const bad = await at(1);
      hostile.push(bad);
      if (i % 3 === 0) {
        // Claims a length of 4 GiB and sends a few bytes.
        const header = packet(REQUEST_MAGIC, PACKET_TYPE.SUBMIT_JOB, ['claim']);
        header.writeUInt32BE(0xffff_ffff, 8);
        bad.bytes(header);
      } else if (i % 3 === 1) {
        bad.bytes('x'.repeat(i % 30 === 1 ? 2_000_000 : 2_000));
      } else {
        bad.bytes(
          Buffer.from(packet(REQUEST_MAGIC, PACKET_TYPE.SUBMIT_JOB, [fn, '', 'half'])).subarray(0, 20),
        );
        resetSocket(bad.socket);
      }
    }
    // Requests much data without reading the answers.
    const silent = await at(1);
    silent.socket.pause();
    const echo = packet(REQUEST_MAGIC, PACKET_TYPE.ECHO_REQ, [Buffer.alloc(200_000)]);
    for (let i = 0; i < 50; i++) silent.bytes(echo);

    const limit = 512 * 1024;
    const payload = Buffer.alloc(limit, 'p');
    const handle = await client.submit('SUBMIT_JOB', fn, '', payload);
    const assigned = await worker.grab();
    expect(argsOf(assigned, 3)[2]).toHaveLength(limit);
    worker.send('WORK_COMPLETE', handle, payload);
    expect(await client.expect('WORK_COMPLETE')).toHaveLength(limit + handle.length + 1);
    client.send('ECHO_REQ', Buffer.alloc(2 * limit));
    expect(await client.expect('ERROR')).toMatch(/^ARGUMENT_TOO_LARGE\0/);

    // Sends a packet byte by byte.
    const split = packet(REQUEST_MAGIC, PACKET_TYPE.SUBMIT_JOB, [fn, '', 'byte by byte']);
    for (const byte of split) {
      await new Promise<void>((resolve) => client.socket.write(Buffer.from([byte]), () => resolve()));
    }
    const last = await client.expect('JOB_CREATED');
    expect(await worker.work()).toMatchObject({ handle: last, payload: 'byte by byte' });
    worker.send('WORK_COMPLETE', last, payload);
    expect(await client.expect('WORK_COMPLETE')).toHaveLength(limit + last.length + 1);
    expect(cluster.node('n1').residentBytes() - before).toBeLessThan(300 * 1024 * 1024);
    for (const one of hostile) one.end();
  });

  it('gearman point 22: 1,000 connections work', async () => {
    const fn = newFunction();
    const workers: RawGearman[] = [];
    for (let i = 0; i < 1_000; i++) workers.push(await workerAt(((i % 3) + 1) as 1 | 2 | 3, fn));
    for (const worker of workers) worker.send('PRE_SLEEP');
    await statusIs(2, fn, 0, 0, 1_000);
    const client = await at(1);
    const handle = await client.submit('SUBMIT_JOB', fn, '', 'x');
    // If the first woken worker misses its reservation, the job goes to another one.
    const { woken, job } = await Promise.any(
      workers.map(async (one) => {
        await one.expect('NOOP');
        return { woken: one, job: await one.work() };
      }),
    );
    expect(job.handle).toBe(handle);
    woken.send('WORK_COMPLETE', handle, 'r');
    expect(await client.expect('WORK_COMPLETE')).toBe(`${handle}\0r`);
    for (const worker of workers) worker.end();
    await statusIs(3, fn, 0, 0, 0);
  });
});
