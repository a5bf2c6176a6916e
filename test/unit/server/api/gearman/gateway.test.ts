import { once } from 'node:events';
import { connect } from 'node:net';
import { afterEach, describe, expect, it } from 'vitest';
import type { SubmitResult } from '../../../../../src/cluster/node/contract/interface.js';
import { GearmeshError } from '../../../../../src/cluster/state/errors.js';
import type { SessionView } from '../../../../../src/cluster/state/types.js';
import { createGearmanServer, type GearmanServer } from '../../../../../src/server/api/gearman/index.js';
import { PACKET_TYPE, packet, REQUEST_MAGIC } from '../../../../../src/server/api/gearman/packets.js';
import { gearmanHandle, seqOfHandle } from '../../../../../src/shared/base/gearman-handle.js';
import { SILENT_LOG } from '../../../../../src/shared/base/log.js';
import { formatCalendar } from '../../../../../src/shared/base/time/calendar.js';
import { DEFAULT_TRANSIT_PLAN } from '../../../../../src/shared/base/transit/plan.js';
import { Transit } from '../../../../../src/shared/base/transit/transit.js';
import { plainPort } from '../../../../../src/shared/tls/plain-port.js';
import { testGate } from '../../../../support/access.js';
import { argsOf, RawGearman } from '../../../../support/gearman.js';
import { resetSocket } from '../../../../support/reset-socket.js';
import { assignment, FakeNode, type FakeSession, JOB_ID, jobView, reservation } from '../grpc/fake-node.js';
import { ManualClock } from '../grpc/manual-clock.js';

/**
 * Goal: the gateway makes the right calls to its node at the right time. A waiting worker has credit for one job, reservations
 * are short, answers keep their order, and limits hold. The node is a fake, so that the test controls the time of each answer.
 */
const HANDLE = 'H:test:42';
let server: GearmanServer | undefined;
let opened: RawGearman[] = [];

afterEach(async () => {
  for (const one of opened) one.end();
  opened = [];
  await server?.close();
});

async function startGateway(options: Partial<Parameters<typeof createGearmanServer>[0]> = {}) {
  const node = new FakeNode();
  const clock = new ManualClock();
  const counted: string[] = [];
  server = createGearmanServer({
    api: node,
    gate: testGate(node),
    terminator: plainPort(),
    clock,
    log: SILENT_LOG,
    host: '127.0.0.1',
    port: 0,
    metrics: {
      gearmanPacket: (type) => counted.push(type),
      gearmanError: (code) => counted.push(`error ${code}`),
    },
    ...options,
  });
  await server.listen();
  const open = async (): Promise<RawGearman> => {
    const raw = await RawGearman.open(`127.0.0.1:${server!.port}`);
    opened.push(raw);
    return raw;
  };
  return { node, clock, counted, open };
}

/** Connects a worker, waits for its session, and puts the worker to sleep with PRE_SLEEP. */
async function sleepingWorker(from: Awaited<ReturnType<typeof startGateway>>) {
  const raw = (await from.open()).send('CAN_DO', 'resize');
  await from.node.until(() => from.node.sessions.length === 1);
  await raw.send('GRAB_JOB').expect('NO_JOB');
  raw.send('PRE_SLEEP');
  expect(await raw.packetsSoFar()).toEqual([]);
  const session = from.node.sessions[0]! as FakeSession;
  return { raw, session, port: from.node.ports[0]! };
}

function created(seq: number): SubmitResult {
  return { jobId: 'x', seq, disposition: 'created', state: 'queued', revision: 1, error: null };
}

describe('handles', () => {
  it('contain the cluster and the job number, and other text is rejected', () => {
    expect(seqOfHandle('test', gearmanHandle('test', 42))).toBe(42);
    for (const wrong of ['H:test:042', 'H:test:', 'H:test:-1', 'H:other:42', 'test:42', 'H:test:1e3', '']) {
      expect(seqOfHandle('test', wrong), wrong).toBe(0);
    }
    const long = 'n'.repeat(63);
    const handle = gearmanHandle(long, Number.MAX_SAFE_INTEGER);
    expect(handle).toHaveLength(63);
    expect(seqOfHandle(long, handle)).toBe(Number.MAX_SAFE_INTEGER);
  });
});

describe('a client', () => {
  it('gets its answers in the order of its requests', async () => {
    const { node, open } = await startGateway();
    const answers: ((results: SubmitResult[]) => void)[] = [];
    node.submitAnswer = () => new Promise((resolve) => answers.push(resolve));
    const raw = await open();
    raw.send('SUBMIT_JOB_BG', 'a', '', '1');
    await node.until(() => answers.length === 1);
    raw.send('SUBMIT_JOB_BG', 'a', '', '2').send('ECHO_REQ', 'three');
    await node.until(() => answers.length === 2);
    answers[1]!([created(2)]);
    answers[0]!([created(1)]);
    expect(await raw.expect('JOB_CREATED')).toBe('H:test:1');
    expect(await raw.expect('JOB_CREATED')).toBe('H:test:2');
    expect(await raw.expect('ECHO_RES')).toBe('three');
  });

  it('that sends several jobs at once causes only one call to the node', async () => {
    const { node, open } = await startGateway();
    const raw = await open();
    raw.socket.cork();
    for (let i = 0; i < 5; i++) raw.send('SUBMIT_JOB_BG', 'a', '', String(i));
    raw.socket.uncork();
    for (let i = 0; i < 5; i++) await raw.expect('JOB_CREATED');
    expect(node.submitted.flat()).toHaveLength(5);
    expect(node.submitted).toHaveLength(1);
  });

  it('gets NO_LEADER after 10 s without a leader', async () => {
    const { node, clock, counted, open } = await startGateway();
    let signal: AbortSignal | undefined;
    node.submit = (_namespace, _specs, options) => {
      node.note('submitting');
      signal = (options as { signal?: AbortSignal }).signal;
      return new Promise((_, reject) => {
        signal!.addEventListener('abort', () => reject(new GearmeshError('NO_LEADER')));
      });
    };
    const raw = (await open()).send('SUBMIT_JOB', 'a', '', 'x');
    await node.until(() => node.calls.length === 1);
    clock.advance(9_999);
    expect(signal!.aborted).toBe(false);
    clock.advance(1);
    expect(await raw.expect('ERROR')).toMatch(/^NO_LEADER\0/);
    expect(counted).toEqual(['SUBMIT_JOB', 'error NO_LEADER']);
  });

  it('gets no code that invites a retry if its job may have been accepted', async () => {
    const { node, open } = await startGateway();
    const raw = await open();
    for (const code of ['NO_LEADER', 'SHUTTING_DOWN', 'CANCELLED', 'LIMIT_REACHED'] as const) {
      node.submitAnswer = () => Promise.reject(new GearmeshError(code, { outcome: 'UNKNOWN' }));
      expect(await raw.send('SUBMIT_JOB', 'a', '', 'x').expect('ERROR')).toMatch(/^OUTCOME_UNKNOWN\0/);
    }
  });

  it('gets the events of its job from JOB_CREATED to the end', async () => {
    const { node, open } = await startGateway();
    const raw = await open();
    expect(await raw.submit('SUBMIT_JOB', 'a', '', 'x')).toBe(HANDLE);
    await node.until(() => node.watchers.length === 1);
    const [watcher] = node.watchers;
    watcher!.progress(1, 2, '');
    watcher!.data(1, 0, [Buffer.from('d1'), Buffer.from('d2')], 1);
    watcher!.progress(1, 2, 'careful');
    watcher!.state('ended', jobView({ state: 'succeeded', result: Buffer.from('r') }));
    const received = (await raw.packetsSoFar()).map(({ name, body }) => `${name} ${body}`);
    expect(received).toEqual([
      `WORK_STATUS ${HANDLE}\x001\x002`,
      `WORK_DATA ${HANDLE}\0d1`,
      `WORK_DATA ${HANDLE}\0d2`,
      `WORK_WARNING ${HANDLE}\0careful`,
      `WORK_COMPLETE ${HANDLE}\0r`,
    ]);
    await node.until(() => node.watchesClosed === 1);
  });

  it('that disconnects ends its watches', async () => {
    const { node, open } = await startGateway();
    const raw = await open();
    await raw.submit('SUBMIT_JOB', 'a', '', 'x');
    await node.until(() => node.watchers.length === 1);
    raw.end();
    await node.until(() => node.watchesClosed === 1);
    expect(node.stoppedWaiting).toEqual([42]);
  });

  it('rule: waiters - stops waiting when it disconnects before the answer, or when its job has ended', async () => {
    const { node, open } = await startGateway();
    const answers: ((results: SubmitResult[]) => void)[] = [];
    node.submitAnswer = () => new Promise((resolve) => answers.push(resolve));
    const gone = await open();
    gone.send('SUBMIT_JOB', 'a', '', 'x');
    await node.until(() => answers.length === 1);
    expect(node.submitted[0]![0]).toMatchObject({ foreground: true, waits: true });
    resetSocket(gone.socket);
    while (server!.connections > 0) await new Promise(setImmediate);
    const stays = await open();
    stays.send('SUBMIT_JOB', 'a', '', 'x').send('SUBMIT_JOB_BG', 'a', '', 'x');
    await node.until(() => node.submitted.flat().length === 3);
    expect(node.submitted.flat()[2]).toMatchObject({ foreground: false, waits: false });
    answers[0]!([created(7)]);
    await node.until(() => node.stoppedWaiting.length === 1);
    expect(node.stoppedWaiting).toEqual([7]);
    if (answers.length === 2) answers[1]!([created(8), created(9)]);
    else for (const [i, seq] of [8, 9].entries()) answers[i + 1]!([created(seq)]);
    await node.until(() => node.watchers.length === 1);
    node.watchers[0]!.state('ended', jobView({ state: 'succeeded' }));
    expect(node.stoppedWaiting).toEqual([7, 8]);
    stays.end();
    await node.until(() => node.watchesClosed === 1);
    expect(node.stoppedWaiting).toEqual([7, 8]);
  });

  it('that watches a job but does not read is disconnected, and other clients are not', async () => {
    const transit = new Transit(new ManualClock(), { ...DEFAULT_TRANSIT_PLAN, slow: 2 << 20 });
    const { node, open } = await startGateway({ transit });
    const [slow, other] = [await open(), await open()];
    await slow.submit('SUBMIT_JOB', 'a', '', 'x');
    await node.until(() => node.watchers.length === 1);
    slow.socket.pause();
    const chunk = Buffer.alloc(1 << 20);
    for (let i = 0; i < 64 && node.watchesClosed === 0; i++) {
      node.watchers[0]!.data(1, i, [chunk], 1);
      await other.packetsSoFar();
    }
    expect([node.watchesClosed, transit.cuts]).toEqual([1, 1]);
  });

  it('that keeps its side of a closed connection open is disconnected after a timeout', async () => {
    const { node, clock, open } = await startGateway();
    const other = await open();
    const socket = connect({ port: server!.port, host: '127.0.0.1', allowHalfOpen: true });
    socket.write(packet(REQUEST_MAGIC, PACKET_TYPE.SUBMIT_JOB, ['a', '', 'x']));
    await node.until(() => node.watchers.length === 1);
    let answer!: () => void;
    node.submitAnswer = () => new Promise((resolve) => (answer = () => resolve([created(2)])));
    socket.write(packet(REQUEST_MAGIC, PACKET_TYPE.SUBMIT_JOB_BG, ['a', '', 'y']));
    await node.until(() => node.submitted.length === 2);
    node.watchers[0]!.failed(new GearmeshError('SHUTTING_DOWN'));
    socket.resume();
    await once(socket, 'end');
    answer();
    await other.packetsSoFar();
    await clock.walk(60_000, 30_000);
    await other.packetsSoFar();
    const { connections } = server!;
    socket.destroy();
    expect(connections).toBe(1);
  });

  it('is not read while too many of its requests are unanswered', async () => {
    const { node, open } = await startGateway({ limits: { answersWaitingMax: 10 } });
    const answers: (() => void)[] = [];
    node.submitAnswer = (specs) =>
      new Promise((resolve) => answers.push(() => resolve(specs.map((_, i) => created(i + 1)))));
    const raw = await open();
    let sent = 0;
    for (let round = 0; round < 50; round++) {
      raw.send('SUBMIT_JOB_BG', 'a', '', Buffer.alloc(100_000));
      sent++;
      await new Promise(setImmediate);
    }
    await node.until(() => node.submitted.flat().length > 10);
    expect(node.submitted.flat().length).toBeLessThan(sent);
    const answered = (async () => {
      for (let i = 0; i < sent; i++) await raw.expect('JOB_CREATED');
    })();
    while (node.submitted.flat().length < sent || answers.length > 0) {
      answers.shift()?.();
      await new Promise(setImmediate);
    }
    await answered;
  });
});

describe('SUBMIT_JOB_SCHED', () => {
  const fields = (...more: string[]): string[] => ['report', 'daily', ...more, 'payload'];
  const sched = async (raw: RawGearman, ...more: string[]): Promise<string> => {
    const received = await raw.send('SUBMIT_JOB_SCHED', ...fields(...more)).next();
    return `${received.name} ${received.body}`;
  };

  it('creates a schedule for a background job and returns its handle', async () => {
    const { node, open } = await startGateway({ jobRetries: 2 });
    const raw = await open();
    expect(await sched(raw, '30', '6', '', '*', '0')).toBe('JOB_CREATED H:test:43');
    const { job, calendar } = node.scheduled[0]!;
    expect(formatCalendar(calendar)).toEqual({
      minute: '30',
      hour: '6',
      dayOfMonth: '*',
      month: '*',
      dayOfWeek: '0',
    });
    expect(job).toMatchObject({
      function: 'report',
      uniqueKey: 'daily',
      priority: 1,
      foreground: false,
      retentionMs: -1,
      retry: { maxAttempts: 2, initialBackoffMs: 0 },
    });
    expect(String(job.payload)).toBe('payload');
    expect(node.submitted).toEqual([]);
  });

  it('is answered in the order of the submissions', async () => {
    const { node, open } = await startGateway();
    const answers: (() => void)[] = [];
    node.scheduleAnswer = ({ job }) =>
      new Promise((resolve) => {
        answers.push(() => resolve({ id: job.id, seq: 9, disposition: 'created', revision: 1 }));
        node.note();
      });
    const raw = (await open()).send('SUBMIT_JOB_SCHED', ...fields('*', '*', '*', '*', '*'));
    raw.send('SUBMIT_JOB_BG', 'a', '', 'x').send('ECHO_REQ', 'three');
    await node.until(() => answers.length === 1 && node.submitted.length === 1);
    answers[0]!();
    expect(await raw.expect('JOB_CREATED')).toBe('H:test:9');
    expect(await raw.expect('JOB_CREATED')).toBe(HANDLE);
    expect(await raw.expect('ECHO_RES')).toBe('three');
  });

  it('returns an error that names the invalid fields', async () => {
    const { node, counted, open } = await startGateway();
    const raw = await open();
    for (const [more, text] of [
      [['60', '', '', '', ''], 'the minute must be a whole number from 0 to 59, or * for any'],
      [['', 'x', '', '', ''], 'the hour must be a whole number from 0 to 23, or * for any'],
      [['', '', '0', '', ''], 'the day of month must be a whole number from 1 to 31, or * for any'],
      [['', '', '', '13', ''], 'the month must be a whole number from 1 to 12, or * for any'],
      [['', '', '', '', '7'], 'the day of week must be a whole number from 0 to 6, or * for any'],
      [['', '', '31', '2', ''], 'the day of month does not exist in the given month'],
      [
        ['60', '24', '', '', ''],
        'the minute must be a whole number from 0 to 59, or * for any; ' +
          'the hour must be a whole number from 0 to 23, or * for any',
      ],
    ] as const) {
      expect(await sched(raw, ...more)).toBe(`ERROR INVALID_ARGUMENT\0${text}`);
    }
    expect(counted.filter((one) => one === 'error INVALID_ARGUMENT')).toHaveLength(7);
    raw.send('SUBMIT_JOB_SCHED', 'report', 'daily', '1', '2');
    expect(await raw.expect('ERROR')).toMatch(/^INVALID_PACKET\0/);
    raw.send('SUBMIT_JOB_SCHED', 'report', 'u'.repeat(65), '', '', '', '', '', 'x');
    expect(await raw.expect('ERROR')).toMatch(/^ARGUMENT_TOO_LARGE\0the unique id/);
    raw.send('SUBMIT_JOB_SCHED', '', '', '', '', '', '', '', 'x');
    expect(await raw.expect('ERROR')).toMatch(/^INVALID_ARGUMENT\0the function's name/);
    expect(node.scheduled).toEqual([]);
  });

  it('accepts any bytes as payload, including NUL', async () => {
    const { node, open } = await startGateway();
    const raw = await open();
    const payload = Buffer.from([0, 1, 0, 255]);
    raw.send('SUBMIT_JOB_SCHED', 'report', '-', '', '', '', '', '', payload);
    await raw.expect('JOB_CREATED');
    expect(Buffer.from(node.scheduled[0]!.job.payload)).toEqual(payload);
    expect(node.scheduled[0]!.job.uniqueKey).toMatch(/^-[0-9a-f]{64}$/);
  });

  it('returns the error of the cluster, and NO_LEADER after 10 s without a leader', async () => {
    const { node, clock, open } = await startGateway();
    node.scheduleAnswer = async () => {
      throw new GearmeshError('LIMIT_REACHED', { message: 'the limit limits.schedules-max = 1 is reached' });
    };
    const raw = await open();
    expect(await sched(raw, '', '', '', '', '')).toMatch(/^ERROR QUEUE_ERROR\0.*schedules-max/);
    node.answers.createSchedule = (_request, call) => {
      node.note('waiting');
      return new Promise((_, reject) => {
        call!.signal!.addEventListener('abort', () => reject(new GearmeshError('NO_LEADER')));
      });
    };
    raw.send('SUBMIT_JOB_SCHED', ...fields('', '', '', '', ''));
    await node.until(() => node.calls.at(-1)![0] === 'waiting');
    clock.advance(10_000);
    expect(await raw.expect('ERROR')).toMatch(/^NO_LEADER\0/);
  });

  it('creates a handle that GET_STATUS reports as not running and `cancel job` deletes', async () => {
    const { node, open } = await startGateway();
    node.jobs = [];
    const raw = await open();
    const handle = 'H:test:43';
    expect(await raw.send('GET_STATUS', handle).expect('STATUS_RES')).toBe(`${handle}\x001\x000\x000\x000`);
    expect(await raw.text(`cancel job ${handle}`)).toBe('OK\r\n');
    expect(node.calls.at(-1)).toEqual(['deleteSchedule', { reach: null, namespace: 'default', id: JOB_ID }]);
    node.scheduleViews = [];
    expect(await raw.text(`cancel job ${handle}`)).toBe('ERR UNKNOWN_JOB\r\n');
    expect(await raw.send('GET_STATUS', handle).expect('STATUS_RES')).toBe(`${handle}\x000\x000\x000\x000`);
    // A job with that number takes precedence over a schedule.
    node.jobs = [jobView({ state: 'queued' })];
    expect(await raw.text(`cancel job ${handle}`)).toBe('OK\r\n');
    expect(node.calls.at(-1)![0]).toBe('cancelJob');
  });
});

describe('a worker', () => {
  it('keeps its credit for one job, so that a repeated GRAB_JOB needs no call to the cluster', async () => {
    const { node, open } = await startGateway();
    const raw = (await open()).send('SET_CLIENT_ID', 'me').send('CAN_DO', 'a').send('CAN_DO', 'b');
    await node.until(() => node.sessions.length === 1);
    const [session] = node.sessions as [FakeSession];
    for (let i = 0; i < 3; i++) await raw.send('GRAB_JOB').expect('NO_JOB');
    raw.send('PRE_SLEEP');
    await raw.packetsSoFar();
    expect(session.calls).toEqual([['settle', [], 1, 'start now']]);
    const spec = (name: string) => ({ name, concurrency: 0, runTimeoutMs: 0 });
    expect(node.calls[0]).toEqual(['openSession', 'default', 'me', [spec('a'), spec('b')], false, 0]);
  });

  it('gets credit for its next job with the outcome of the last one', async () => {
    const gateway = await startGateway();
    const { raw, session, port } = await sleepingWorker(gateway);
    port.assigned([reservation(11, 'first')]);
    await raw.expect('NOOP');
    expect(argsOf(await raw.send('GRAB_JOB').next(), 3)).toEqual([HANDLE, 'resize', 'first']);
    raw.send('WORK_DATA', HANDLE, 'd').send('WORK_COMPLETE', HANDLE, 'r');
    await raw.packetsSoFar();
    expect(session.calls).toEqual([
      ['settle', [], 1, 'start now'],
      ['start', 11],
      ['data', 11, 0, ['d']],
      ['settle', ['complete 11'], 2],
    ]);
    // The job is reserved before the worker asks.
    port.assigned([reservation(12, 'second')]);
    expect(argsOf(await raw.send('GRAB_JOB').next(), 3)[2]).toBe('second');
    expect(session.calls.slice(4)).toEqual([['start', 12]]);
  });

  it('that sends GRAB_JOB with an outcome gets the next job or NO_JOB once the outcome is applied', async () => {
    const gateway = await startGateway();
    const { raw, session, port } = await sleepingWorker(gateway);
    port.assigned([reservation(11, 'first')]);
    await raw.expect('NOOP');
    await raw.send('GRAB_JOB').expect('JOB_ASSIGN');
    const settled: (() => void)[] = [];
    session.answer = (outcomes) =>
      new Promise((resolve) => {
        settled.push(() => resolve(outcomes.map(({ token }) => ({ token, revision: 200, error: null }))));
      });
    raw.sendTogether(['WORK_COMPLETE', HANDLE, 'r'], ['GRAB_JOB']);
    await gateway.node.until(() => settled.length === 1);
    settled.shift()!();
    // The worker is already waiting, so the job starts with its assignment.
    port.assigned([assignment(12, 'second')]);
    expect(argsOf(await raw.next(), 3)[2]).toBe('second');
    raw.sendTogether(['WORK_COMPLETE', HANDLE, 'r'], ['GRAB_JOB'], ['GRAB_JOB']);
    await gateway.node.until(() => settled.length === 1);
    settled.shift()!();
    await raw.expect('NO_JOB');
    await raw.expect('NO_JOB');
    expect(session.calls.slice(1)).toEqual([
      ['start', 11],
      ['settle', ['complete 11'], 2, 'start now'],
      ['ack', [12]],
      ['settle', ['complete 12'], 3, 'start now'],
    ]);
  });

  it('gets NO_JOB in time even if the cluster does not answer', async () => {
    const { node, clock, open } = await startGateway();
    const raw = (await open()).send('CAN_DO', 'resize');
    await node.until(() => node.sessions.length === 1);
    const [session] = node.sessions as [FakeSession];
    session.answer = () => new Promise(() => {});
    raw.send('GRAB_JOB');
    await node.until(() => session.calls.length === 1);
    await clock.walk(400, 400);
    await raw.expect('NO_JOB');
    raw.send('PRE_SLEEP');
    expect(await raw.packetsSoFar()).toEqual([]);
    node.ports[0]!.assigned([assignment(11)]);
    await raw.expect('NOOP');
  });

  it('that does not grab its reserved job in time loses the job, even if it repeats PRE_SLEEP', async () => {
    const gateway = await startGateway();
    const { raw, session, port } = await sleepingWorker(gateway);
    port.assigned([reservation(11)]);
    await raw.expect('NOOP');
    gateway.clock.advance(9);
    await raw.send('PRE_SLEEP').expect('NOOP');
    gateway.clock.advance(5);
    expect(session.calls.slice(1)).toEqual([['settle', ['release 11'], 0]]);
    raw.send('GRAB_JOB');
    await gateway.node.until(() => session.calls.length === 3);
    await gateway.clock.walk(100, 100);
    await raw.expect('NO_JOB');
    expect(session.calls[2]).toEqual(['settle', [], 2, 'start now']);
    raw.send('WORK_COMPLETE', HANDLE, 'r');
    expect(await raw.expect('ERROR')).toMatch(/^JOB_NOT_FOUND\0/);
  });

  it('that does not respond loses its reserved job to another worker', async () => {
    const received: string[] = [];
    const gearmanPacket = (type: string): void => {
      received.push(type);
      gateway.node.note();
    };
    const gateway = await startGateway({ metrics: { gearmanPacket, gearmanError: () => {} } });
    const { node, clock } = gateway;
    const [busy, silent, idle, other] = [
      await gateway.open(),
      await gateway.open(),
      await gateway.open(),
      await gateway.open(),
    ];
    for (const [i, raw] of [busy, silent, idle, other].entries()) {
      raw.send('CAN_DO', raw === other ? 'other' : 'resize');
      await node.until(() => node.sessions.length === i + 1);
      await raw.send('GRAB_JOB').expect('NO_JOB');
      raw.send('PRE_SLEEP');
      expect(await raw.packetsSoFar()).toEqual([]);
    }
    node.ports[0]!.assigned([reservation(11)]);
    await busy.expect('NOOP');
    clock.advance(9);
    // Only one worker is woken while its reservation lasts.
    for (const raw of [silent, idle, other]) expect(await raw.packetsSoFar()).toEqual([]);
    clock.advance(1);
    await silent.expect('NOOP');
    await idle.expect('NOOP');
    expect(await other.packetsSoFar()).toEqual([]);
    // The job of `busy` moves to the worker that asks for one.
    idle.send('GRAB_JOB');
    await node.until(() => received.at(-1) === 'GRAB_JOB');
    expect(node.sessions[0]!.calls.at(-1)).toEqual(['pass', 11, node.sessions[2]!.id]);
    clock.advance(4);
    // `silent` has lost its credit, and `busy` had used its own.
    expect(node.calls.filter(([name]) => name === 'attachSession')).toHaveLength(1);
    node.ports[2]!.assigned([reservation(12)]);
    await idle.expect('JOB_ASSIGN');
  });

  it('that was woken gets no NO_JOB while a job returns to its queue', async () => {
    const gateway = await startGateway();
    const { node, clock } = gateway;
    const { raw, session, port } = await sleepingWorker(gateway);
    let apply = (): void => {};
    const settle = session.settle.bind(session);
    session.settle = (outcomes, ...rest) =>
      outcomes.length === 0
        ? settle(outcomes, ...rest)
        : new Promise((resolve) => (apply = () => resolve([])));
    port.assigned([reservation(11)]);
    await raw.expect('NOOP');
    await clock.walk(200, 1);
    raw.send('GRAB_JOB');
    await node.until(() => session.calls.length === 2);
    await clock.walk(200, 1);
    port.assigned([reservation(12)]);
    apply();
    await raw.expect('JOB_ASSIGN');
  });

  it.each([
    ['takes over the job of a worker that stays silent', false],
    ['leaves the job to a worker that asks for it at once', true],
  ])('that asks first %s', async (_, isQuick) => {
    const received: string[] = [];
    const gateway = await startGateway({
      metrics: { gearmanPacket: (name) => received.push(name), gearmanError: () => {} },
    });
    const { node, clock } = gateway;
    const [woken, asking] = [await gateway.open(), await gateway.open()];
    for (const [i, raw] of [woken, asking].entries()) {
      raw.send('CAN_DO', 'resize');
      await node.until(() => node.sessions.length === i + 1);
      await raw.send('GRAB_JOB').expect('NO_JOB');
    }
    node.ports[0]!.assigned([reservation(11)]);
    expect(await woken.packetsSoFar()).toEqual([]);
    asking.send('GRAB_JOB');
    await expect.poll(() => received.at(-1), { timeout: 30_000 }).toBe('GRAB_JOB');
    if (isQuick) await woken.send('GRAB_JOB').expect('JOB_ASSIGN');
    clock.advance(3);
    expect(node.sessions[0]!.calls.at(-1)![0]).toBe(isQuick ? 'start' : 'pass');
    if (!isQuick) node.ports[1]!.assigned([reservation(12)]);
    await asking.expect(isQuick ? 'NO_JOB' : 'JOB_ASSIGN');
  });

  it('that asks first does not take over a retry, which it may have failed', async () => {
    const gateway = await startGateway();
    const { node, clock } = gateway;
    const { raw, session, port } = await sleepingWorker(gateway);
    const asking = (await gateway.open()).send('CAN_DO', 'resize');
    await asking.send('GRAB_JOB').expect('NO_JOB');
    const first = reservation(11);
    port.assigned([{ ...first, job: { ...first.job, attempt: 1 } }]);
    await raw.expect('NOOP');
    clock.advance(3);
    await asking.send('GRAB_JOB').expect('NO_JOB');
    expect([node.sessions.length, session.calls.some(([name]) => name === 'pass')]).toEqual([2, false]);
  });

  it('that disconnects releases its reserved job without using up an attempt, and then detaches', async () => {
    const gateway = await startGateway();
    const { raw, session, port } = await sleepingWorker(gateway);
    port.assigned([reservation(11)]);
    await raw.expect('NOOP');
    raw.end();
    await gateway.node.until(() => session.calls.at(-1)?.[0] === 'detach');
    expect(session.calls.slice(1)).toEqual([['settle', ['release 11'], 0], ['detach']]);
  });

  it('with a long round trip gets a job although a slow cluster assigns each one after NO_JOB', async () => {
    const gateway = await startGateway();
    const { raw, session, port } = await sleepingWorker(gateway);
    for (const [token, answer] of [
      [11, 'NO_JOB'],
      [12, 'JOB_ASSIGN'],
    ] as const) {
      port.assigned([assignment(token)]);
      await raw.expect('NOOP');
      gateway.clock.advance(200);
      await raw.send('GRAB_JOB').expect(answer);
      await raw.send('PRE_SLEEP').packetsSoFar();
    }
    expect(session.calls).toContainEqual(['ack', [12]]);
  });

  it('that removes a function releases its reserved job', async () => {
    const gateway = await startGateway();
    const { raw, session, port } = await sleepingWorker(gateway);
    port.assigned([reservation(11)]);
    await raw.expect('NOOP');
    raw.send('CANT_DO', 'resize');
    await raw.packetsSoFar();
    expect(session.calls.slice(1)).toEqual([
      ['functions', []],
      ['settle', ['release 11'], 0],
    ]);
    await raw.send('GRAB_JOB').expect('NO_JOB');
  });

  it('that has lost its lease can neither grab the job nor report an outcome', async () => {
    const gateway = await startGateway();
    const { raw, port } = await sleepingWorker(gateway);
    port.assigned([reservation(11)]);
    await raw.expect('NOOP');
    port.leasesLost([{ token: 11, reason: 'cancelled' }]);
    await raw.send('GRAB_JOB').expect('NO_JOB');
    raw.send('WORK_FAIL', HANDLE);
    expect(await raw.expect('ERROR')).toMatch(/^JOB_NOT_FOUND\0/);
  });

  it.each(['cancelled', 'timeout', 'detached', 'deleted'] as const)(
    'gets no error for a job that it lost after JOB_ASSIGN: %s',
    async (reason) => {
      const { raw, session, port } = await sleepingWorker(await startGateway());
      port.assigned([reservation(11)]);
      await raw.expect('NOOP');
      await raw.send('GRAB_JOB').expect('JOB_ASSIGN');
      port.leasesLost([{ token: 11, reason }]);
      const calls = session.calls.length;
      raw.send('WORK_STATUS', HANDLE, '1', '2');
      for (const type of ['WORK_DATA', 'WORK_WARNING', 'WORK_COMPLETE', 'WORK_EXCEPTION'] as const)
        raw.send(type, HANDLE, 'x');
      expect(await raw.send('WORK_FAIL', HANDLE).packetsSoFar()).toEqual([]);
      expect(session.calls).toHaveLength(calls);
    },
  );

  it('gets no error for an outcome that arrives after the end of its lease', async () => {
    const { raw, session, port } = await sleepingWorker(await startGateway());
    session.settle = async (all) =>
      all.map(({ token }) => ({ token, revision: 0, error: new GearmeshError('LEASE_LOST') }));
    port.assigned([reservation(11)]);
    await raw.expect('NOOP');
    await raw.send('GRAB_JOB').expect('JOB_ASSIGN');
    expect(await raw.send('WORK_COMPLETE', HANDLE, 'x').packetsSoFar()).toEqual([]);
  });

  it('is disconnected when the node stops, at once or after the outcome of its job', async () => {
    const gateway = await startGateway();
    const idle = await sleepingWorker(gateway);
    const busy = (await gateway.open()).send('CAN_DO', 'resize').send('GRAB_JOB');
    await gateway.node.until(() => gateway.node.sessions.length === 2);
    await busy.expect('NO_JOB');
    const port = gateway.node.ports[1]!;
    port.assigned([reservation(12)]);
    expect((await busy.send('GRAB_JOB').next()).name).toBe('JOB_ASSIGN');
    server!.drain();
    for (const one of gateway.node.ports) one.drain('the node is stopping');
    await idle.raw.closed();
    await busy.send('GRAB_JOB').expect('NO_JOB');
    busy.send('WORK_COMPLETE', HANDLE, 'r');
    await busy.closed();
    expect(gateway.node.sessions[1]!.calls.slice(-2)).toEqual([['settle', ['complete 12'], 0], ['detach']]);
  });

  it('that the cluster refuses gets the reason', async () => {
    const { node, open } = await startGateway();
    node.openAnswer = async () => {
      throw new GearmeshError('LIMIT_REACHED', { message: 'limits.sessions-max is reached' });
    };
    const raw = (await open()).send('CAN_DO', 'resize');
    expect(await raw.expect('ERROR')).toBe('QUEUE_ERROR\0limits.sessions-max is reached');
    await raw.closed();
  });
});

describe('an administrator', () => {
  it('can stop the node if that is enabled', async () => {
    let stopped = 0;
    const { open } = await startGateway({ shutdown: () => stopped++ });
    expect(await (await open()).text('shutdown graceful')).toBe('OK\r\n');
    expect(stopped).toBe(1);
  });

  it('can limit, create and drop functions', async () => {
    const { node, counted, open } = await startGateway();
    const raw = await open();
    const limits: [string, number[]][] = [
      ['maxqueue a', [0, 0, 0]],
      ['maxqueue a 7', [7, 7, 7]],
      ['maxqueue a 7 8', [7, 8, 0]],
      ['maxqueue a 7 -8 9', [7, 0, 9]],
    ];
    for (const [line, expected] of limits) {
      expect(await raw.text(line)).toBe('OK\r\n');
      expect(node.calls.at(-1)).toEqual([
        'setQueueLimits',
        { namespace: 'default', fn: 'a', jobsMax: expected },
      ]);
    }
    expect(await raw.text('create function ends-in-x')).toBe('OK\r\n');
    expect(node.calls.at(-1)).toEqual(['createQueue', { namespace: 'default', fn: 'ends-in-x' }]);
    expect(await raw.text('drop function a')).toBe('OK\r\n');
    node.answers.dropQueue = async () => {
      throw new GearmeshError('WRONG_STATE');
    };
    expect(await raw.text('drop function a')).toBe(
      'ERR there are still connected workers or executing clients\r\n',
    );
    node.answers.dropQueue = async () => {
      throw new GearmeshError('NOT_FOUND');
    };
    expect(await raw.text('drop function a')).toBe('ERR function not found\r\n');
    expect(counted.filter((one) => one !== 'text')).toEqual(['error WRONG_STATE', 'error NOT_FOUND']);
    for (const wrong of ['maxqueue a 1 2 3 4', 'maxqueue a b', 'create function', 'drop function a b']) {
      expect(await raw.text(wrong)).toMatch(/^ERR INVALID_ARGUMENTS .*\r\n$/);
    }
  });

  it('gets a list of the workers of all nodes, each one once', async () => {
    const gateway = await startGateway();
    const { raw, session } = await sleepingWorker(gateway);
    const view = (id: number, overrides: Partial<SessionView>): SessionView => ({
      id,
      host: '',
      epoch: 1,
      namespace: 'default',
      name: 'w',
      incarnation: 1,
      node: 'n2',
      state: 'attached',
      resumable: true,
      reserves: false,
      credit: 1,
      held: 0,
      functions: [
        { name: 'a', concurrency: 0, runTimeoutMs: 0 },
        { name: 'b', concurrency: 0, runTimeoutMs: 0 },
      ],
      ...overrides,
    });
    gateway.node.sessionViews = [
      view(session.id, { node: 'n1' }),
      view(21, { name: 'of grpc', node: 'n1' }),
      view(22, { name: 'gearman-10.0.0.9' }),
      view(23, { state: 'detached', incarnation: 0, node: '' }),
    ];
    expect(await raw.text('workers', 'list')).toBe(
      '1 127.0.0.1 - : resize\n21 n1 of_grpc : a b\n22 n2 - : a b\n.\n',
    );
  });

  it('gets an error if the state cannot be read', async () => {
    const { node, counted, open } = await startGateway();
    node.listQueues = async () => {
      throw new GearmeshError('NO_LEADER');
    };
    expect(await (await open()).text('status')).toMatch(/^ERR NO_LEADER .*\r\n$/);
    expect(counted).toEqual(['text', 'error NO_LEADER']);
  });

  it('gets the answer to its last command after closing its side', async () => {
    const { open } = await startGateway();
    const raw = await open();
    raw.socket.end('version\nstatus\n');
    expect(await raw.textAnswer()).toBe('OK 1\n');
    expect(await raw.textAnswer('list')).toBe('a\t15\t5\t10\nb\t15\t5\t10\n.\n');
    await raw.closed();
  });
});
