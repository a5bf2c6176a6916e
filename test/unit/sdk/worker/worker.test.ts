/** A worker with scripted nodes: credit, outcomes, reconnects, aborted jobs, stopping. */
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { LeaseLostReason, OutcomeKind } from '../../../../proto/gen/gearmesh/v1/worker.js';
import type { JobAbortedError, JobContext, JobReport } from '../../../../src/sdk/worker/index.js';
import {
  NonRetryableError,
  RetryAfter,
  Worker,
  type WorkerOptions,
} from '../../../../src/sdk/worker/index.js';
import { useSteadyTime } from '../../../support/steady-time.js';
import { noLeader, refusal, ScriptedNode } from '../client/scripted-node.js';
import { assignment, result, serve, WorkSession, welcome } from './work-session.js';

useSteadyTime();

let a: ScriptedNode;
let b: ScriptedNode;
let workers: Worker[];

beforeEach(async () => {
  [a, b] = await Promise.all([ScriptedNode.start(), ScriptedNode.start()]);
  workers = [];
});

afterEach(async () => {
  a.kill();
  b.kill();
  await Promise.all(workers.map((worker) => worker.stop({ timeoutMs: 0 })));
});

function make(options: Partial<WorkerOptions> = {}): Worker {
  const endpoints = [a.address, b.address];
  const worker = new Worker({ endpoints, order: 'listed', name: 'w', ...options });
  workers.push(worker);
  return worker;
}

/** A promise that the test resolves or rejects. */
function gate<T = void>(): { promise: Promise<T>; open: (value: T) => void; break: (e: Error) => void } {
  let open!: (value: T) => void;
  let fail!: (e: Error) => void;
  const promise = new Promise<T>((resolve, reject) => {
    open = resolve;
    fail = reject;
  });
  return { promise, open, break: fail };
}

/** Starts the worker and opens its session at node `a`. */
async function attached(worker: Worker): Promise<WorkSession> {
  const started = worker.start();
  const node = await WorkSession.welcome(a);
  await started;
  return node;
}

function report(worker: Worker, type: JobReport['type']): Promise<JobReport> {
  return new Promise((resolve) => {
    worker.on('job', (event) => {
      if (event.type === type) resolve(event);
    });
  });
}

describe('jobs', () => {
  test.each([
    [0.5, 1],
    [2.5, 2],
  ])('a concurrency of %d gives a credit of %d', async (concurrency, credit) => {
    const worker = make({ concurrency }).handle('f', () => 'r');
    const started = worker.start();
    const stream = await a.works.next();
    const first = await stream.frames.next();
    stream.send(welcome());
    await started;
    expect(first.credit).toBe(credit);
  });

  test('the hello contains the functions and the credit', async () => {
    const worker = make({ concurrency: 8, namespace: 'team' });
    worker.handle('f', () => undefined).handle('g', () => undefined, { concurrency: 2, runTimeoutMs: 1_500 });
    const started = worker.start();
    const stream = await a.works.next();
    const first = await stream.frames.next();
    expect(first.hello).toMatchObject({ namespace: 'team', workerName: 'w', ephemeral: false });
    expect(first.hello?.functions).toEqual([
      { name: 'f', concurrency: 0, runTimeout: undefined },
      { name: 'g', concurrency: 2, runTimeout: { seconds: 1, nanos: 500_000_000 } },
    ]);
    expect(first.hello?.resume).toBeUndefined();
    expect(first.credit).toBe(8);
    stream.send(welcome());
    await started;
  });

  test('outcomes of one turn and the resulting credit are sent in one frame', async () => {
    const worker = make({ concurrency: 3 });
    const gates = new Map([1, 2, 3].map((token) => [token, gate<string>()]));
    const last = gate<string>();
    worker.handle('f', (_job, ctx) => {
      if (ctx.leaseToken === 3) last.open('started');
      return gates.get(ctx.leaseToken)!.promise;
    });
    const node = await attached(worker);
    node.send({ assignments: [1, 2, 3].map((token) => assignment(token)) });
    expect((await node.next()).acks).toEqual([1, 2, 3]);
    await last.promise;
    gates.get(1)!.open('one');
    gates.get(3)!.open('three');
    const frame = await node.next();
    expect(frame.credit).toBe(5);
    expect(frame.outcomes.map((o) => [o.leaseToken, o.kind, Buffer.from(o.result).toString()])).toEqual([
      [1, OutcomeKind.COMPLETE, 'one'],
      [3, OutcomeKind.COMPLETE, 'three'],
    ]);
    expect(frame.outcomes[0]).toMatchObject({
      jobId: 'job-1',
      resultContentType: 'text/plain; charset=utf-8',
      dataCount: 0,
    });
    expect(worker.active).toBe(1);
  });

  test('the credit limits running jobs to the concurrency', async () => {
    const worker = make({ concurrency: 2 });
    let running = 0;
    let most = 0;
    worker.handle('f', async () => {
      most = Math.max(most, ++running);
      await new Promise(setImmediate);
      running--;
    });
    const node = await attached(worker);
    let sent = 0;
    let credit = 2;
    let done = 0;
    while (done < 50) {
      const assignments = [];
      while (sent < credit && sent < 50) assignments.push(assignment(++sent));
      if (assignments.length > 0) node.send({ assignments });
      const frame = await node.next();
      done += frame.outcomes.length;
      credit = Math.max(credit, frame.credit);
      node.send({ outcomeResults: frame.outcomes.map((o) => result(o.leaseToken)) });
    }
    expect(most).toBe(2);
    expect(credit).toBe(52);
  });

  test('the handler receives the job and its context', async () => {
    const seen = gate<[unknown, JobContext]>();
    const hold = gate();
    const worker = make();
    worker.handle('f', async (job, ctx) => {
      seen.open([{ ...job, json: job.json(), value: job.value() }, ctx]);
      await hold.promise;
    });
    const node = await attached(worker);
    node.send({
      assignments: [
        assignment(7, {
          payload: Buffer.from('{"a":1}'),
          contentType: 'application/json',
          metadata: { k: 'v' },
          attempt: 2,
          maxAttempts: 5,
        }),
      ],
    });
    const [job, ctx] = await seen.promise;
    expect(job).toMatchObject({
      id: 'job-7',
      function: 'f',
      metadata: { k: 'v' },
      json: { a: 1 },
      value: { a: 1 },
    });
    expect([ctx.leaseToken, ctx.attempt, ctx.maxAttempts, ctx.deadline]).toEqual([7, 2, 5, undefined]);
    hold.open();
  });

  test('progress is sent once per turn, data is numbered, and the outcome counts the chunks', async () => {
    const worker = make();
    worker.handle('f', async (_job, ctx) => {
      ctx.progress(1, 3);
      ctx.progress(2, 3, 'almost');
      await ctx.data('a');
      await ctx.data(new Uint8Array([98]));
      ctx.resultContentType = 'x/y';
      return { ok: true };
    });
    const node = await attached(worker);
    node.send({ assignments: [assignment(1)] });
    expect((await node.next()).acks).toEqual([1]);
    const frame = await node.next();
    expect(frame.progress).toEqual([
      { leaseToken: 1, progress: { numerator: 2, denominator: 3, message: 'almost' } },
    ]);
    expect(frame.data.map((d) => [d.leaseToken, d.first, Buffer.concat(d.chunks).toString()])).toEqual([
      [1, 0, 'ab'],
    ]);
    expect(frame.outcomes[0]).toMatchObject({ dataCount: 2, resultContentType: 'x/y' });
  });

  test('an error of the handler fails the attempt, and controls the retry', async () => {
    const worker = make({ concurrency: 3 });
    const errors = [
      Object.assign(new TypeError('bad'), { code: 'E_BAD' }),
      new NonRetryableError('never', { code: 'GONE', details: new Uint8Array([1]) }),
      new RetryAfter(2_500, 'later'),
    ];
    worker.handle('f', (_job, ctx) => {
      throw errors[ctx.leaseToken - 1]!;
    });
    const node = await attached(worker);
    node.send({ assignments: [1, 2, 3].map((token) => assignment(token)) });
    expect((await node.next()).acks).toEqual([1, 2, 3]);
    const { outcomes } = await node.next();
    while (outcomes.length < 3) outcomes.push(...(await node.next()).outcomes);
    expect(outcomes.map((o) => o.kind)).toEqual(Array(3).fill(OutcomeKind.FAIL));
    expect(outcomes.map((o) => [o.error?.code, o.error?.message, o.retryable])).toEqual([
      ['E_BAD', 'bad', true],
      ['GONE', 'never', false],
      ['RETRY_AFTER', 'later', true],
    ]);
    expect([...outcomes[1]!.error!.details]).toEqual([1]);
    expect(outcomes[2]!.retryAfter).toEqual({ seconds: 2, nanos: 500_000_000 });
  });

  test('a result that the cluster rejects fails the job with that error', async () => {
    const worker = make();
    worker.handle('f', () => 'much');
    const failed = report(worker, 'failed');
    const node = await attached(worker);
    node.send({ assignments: [assignment(1)] });
    expect((await node.next()).acks).toEqual([1]);
    await node.next();
    const error = refusal(status.INVALID_ARGUMENT, 'PAYLOAD_TOO_LARGE');
    node.send({ outcomeResults: [{ leaseToken: 1, revision: '', error }] });
    const frame = await node.next();
    expect(frame.outcomes[0]).toMatchObject({ kind: OutcomeKind.FAIL, retryable: false });
    expect(frame.outcomes[0]!.error?.code).toBe('PAYLOAD_TOO_LARGE');
    node.send({ outcomeResults: [result(1)] });
    expect((await failed).jobId).toBe('job-1');
  });

  test('a job without a handler is returned to its queue', async () => {
    const worker = make().handle('f', () => undefined);
    const node = await attached(worker);
    node.send({ assignments: [assignment(1, { function: 'other' })] });
    const frame = await node.next();
    expect(frame.outcomes[0]?.kind).toBe(OutcomeKind.RELEASE);
    expect(frame.credit).toBe(2);
  });

  test('a job whose lease is lost before its handler is called is not started, and the worker grants credit for another job', async () => {
    const started: number[] = [];
    const worker = make().handle('f', (_job, ctx) => void started.push(ctx.leaseToken));
    const reports: string[] = [];
    worker.on('job', ({ type, leaseToken }) => reports.push(`${type} ${leaseToken}`));
    const node = await attached(worker);
    node.send({ assignments: [assignment(1)] });
    node.send({ leasesLost: [{ leaseToken: 1, reason: LeaseLostReason.UNACKNOWLEDGED }] });
    expect((await node.next()).acks).toEqual([1]);
    expect((await node.next()).credit).toBe(2);
    node.send({ assignments: [assignment(2)] });
    expect((await node.next()).acks).toEqual([2]);
    expect((await node.next()).outcomes.map((outcome) => outcome.leaseToken)).toEqual([2]);
    expect(started).toEqual([2]);
    expect(reports).toEqual(['started 2']);
  });

  test('the hello contains a heartbeat interval derived from blockedMsMax', async () => {
    expect(() => make({ blockedMsMax: 10 })).toThrow('blockedMsMax: 10 is not between 3000 and 1800000');
    const worker = make({ blockedMsMax: 90_000 }).handle('f', () => undefined);
    const started = worker.start();
    const stream = await a.works.next();
    expect((await stream.frames.next()).hello?.heartbeatInterval).toEqual({ seconds: 30, nanos: 0 });
    stream.send(welcome());
    await started;
  });

  test('functions can be added while the worker runs', async () => {
    const worker = make().handle('f', () => undefined);
    const node = await attached(worker);
    worker.handle('g', () => undefined);
    expect((await node.next()).functionsChanged?.functions.map((fn) => fn.name)).toEqual(['f', 'g']);
  });
});

describe('the signal of a job', () => {
  /** Starts a worker with job 1, whose handler waits for the abort of its signal. */
  async function waiting(options: { swallow?: boolean; deadlineMs?: number } = {}) {
    const worker = make();
    const started = gate<JobContext>();
    worker.handle('f', async (_job, ctx) => {
      started.open(ctx);
      await new Promise((resolve) => ctx.signal.addEventListener('abort', resolve));
      if (options.swallow) return 'done anyway';
      throw ctx.signal.reason as Error;
    });
    const node = await attached(worker);
    const ms = options.deadlineMs;
    const deadline =
      ms === undefined ? undefined : { seconds: Math.floor(ms / 1_000), nanos: (ms % 1_000) * 1e6 };
    node.send({ assignments: [assignment(1, { deadline })] });
    const ctx = await started.promise;
    expect((await node.next()).acks).toEqual([1]);
    return { worker, node, ctx };
  }

  test('is aborted by a cancellation; a handler that throws then fails the job as CANCELLED', async () => {
    const { node, ctx } = await waiting();
    node.send({ cancels: [{ leaseToken: 1, reason: 'not needed', grace: undefined }] });
    const frame = await node.next();
    const reason = ctx.signal.reason as JobAbortedError;
    expect([reason.kind, reason.message]).toEqual(['cancelled', 'not needed']);
    expect(frame.outcomes[0]).toMatchObject({ kind: OutcomeKind.FAIL, retryable: false });
    expect(frame.outcomes[0]!.error?.code).toBe('CANCELLED');
  });

  test('is aborted by a cancellation, but the handler can still complete the job', async () => {
    const { node } = await waiting({ swallow: true });
    node.send({ cancels: [{ leaseToken: 1, reason: '', grace: undefined }] });
    expect((await node.next()).outcomes[0]?.kind).toBe(OutcomeKind.COMPLETE);
  });

  test('is aborted when the lease is lost; another job can start, and no outcome is sent', async () => {
    const { worker, node, ctx } = await waiting({ swallow: true });
    const lost = report(worker, 'lost');
    node.send({ leasesLost: [{ leaseToken: 1, reason: LeaseLostReason.TIMEOUT }] });
    const frame = await node.next();
    expect((ctx.signal.reason as JobAbortedError).kind).toBe('lease-lost');
    expect((await lost).leaseToken).toBe(1);
    expect(frame.outcomes).toEqual([]);
    expect(frame.credit).toBe(2);
    ctx.progress(1, 2); // ignored
    await ctx.data('x');
    expect(worker.active).toBe(0);
  });

  test('is aborted by the run timeout, measured by the clock of the cluster', async () => {
    // The clock of the node shows 1,000 s after 1970-01-01. The deadline is 20 ms later.
    const { node, ctx } = await waiting({ deadlineMs: 1_000_020 });
    const frame = await node.next();
    expect((ctx.signal.reason as JobAbortedError).kind).toBe('timeout');
    expect(frame.outcomes[0]).toMatchObject({ kind: OutcomeKind.FAIL, retryable: true });
    expect(frame.outcomes[0]!.error?.code).toBe('TIMEOUT');
  });

  test('is aborted when the session is lost, and the worker opens a new session', async () => {
    const { ctx } = await waiting();
    const aborted = new Promise((resolve) => ctx.signal.addEventListener('abort', resolve));
    a.kill();
    const refusing = await b.works.next();
    expect((await refusing.frames.next()).hello?.resume?.heldTokens).toEqual([1]);
    refusing.fail(refusal(status.FAILED_PRECONDITION, 'SESSION_UNKNOWN'));
    await aborted;
    expect((ctx.signal.reason as JobAbortedError).kind).toBe('lease-lost');
    const fresh = await (await b.works.next()).frames.next();
    expect(fresh.hello?.resume).toBeUndefined();
  });

  test('rule: attach and detach - a worker aborts its jobs if it reaches no node for the grace period of its session', async () => {
    const worker = make();
    const started = gate<JobContext>();
    worker.handle('f', (_job, ctx) => {
      started.open(ctx);
      return new Promise(() => {});
    });
    const begun = worker.start();
    const node = await WorkSession.welcome(a, { sessionGrace: { seconds: 0, nanos: 50e6 } });
    await begun;
    node.send({ assignments: [assignment(1)] });
    const ctx = await started.promise;
    const aborted = new Promise((resolve) => ctx.signal.addEventListener('abort', resolve));
    b.kill();
    a.kill();
    await aborted;
    expect((ctx.signal.reason as JobAbortedError).kind).toBe('lease-lost');
  });
});

describe('a change of the node', () => {
  test('rule: attach and detach - a worker resumes its session at the next endpoint with its lease tokens, and sends the outcome there', async () => {
    const worker = make({ concurrency: 4 });
    const hold = gate<string>();
    worker.handle('f', () => hold.promise);
    const succeeded = report(worker, 'succeeded');
    const node = await attached(worker);
    node.send({ assignments: [assignment(5)] });
    expect((await node.next()).acks).toEqual([5]);
    a.kill();
    const stream = await b.works.next();
    const first = await stream.frames.next();
    expect(first.hello?.resume?.sessionId).toBe(77);
    expect(Buffer.from(first.hello!.resume!.secret).toString()).toBe('secret-1');
    expect(first.hello?.resume?.heldTokens).toEqual([5]);
    expect(first.acks).toEqual([5]);
    expect(first.credit).toBe(3);
    expect(first.functionsChanged).toBeUndefined();
    const second = new WorkSession(stream);
    second.send(welcome({ secret: Buffer.from('secret-2') }));
    hold.open('done');
    const frame = await second.next();
    expect(frame.outcomes[0]).toMatchObject({ leaseToken: 5, jobId: 'job-5', kind: OutcomeKind.COMPLETE });
    expect(frame.credit).toBe(4);
    second.send({ outcomeResults: [result(5)] });
    expect((await succeeded).leaseToken).toBe(5);
  });

  test.each(['before', 'after'])(
    'changed functions are sent again if a resume fails %s its welcome',
    async (when) => {
      const worker = make().handle('f', () => 'r');
      const node = await attached(worker);
      worker.handle('g', () => 'r');
      node.end();
      const failing = await b.works.next();
      await failing.frames.next();
      if (when === 'after') failing.send(welcome());
      failing.fail(noLeader());
      const first = await (await a.works.next()).frames.next();
      expect(first.functionsChanged?.functions.map(({ name }) => name)).toEqual(['f', 'g']);
    },
  );

  test('rule: outcome repeated - an unanswered outcome is sent again after a reconnect, and its lease counts as held', async () => {
    const worker = make({ concurrency: 2 });
    worker.handle('f', () => 'r');
    const succeeded = report(worker, 'succeeded');
    const node = await attached(worker);
    node.send({ assignments: [assignment(5)] });
    expect((await node.next()).acks).toEqual([5]);
    expect((await node.next()).outcomes).toHaveLength(1);
    a.kill();
    const stream = await b.works.next();
    const first = await stream.frames.next();
    expect(first.hello?.resume?.heldTokens).toEqual([5]);
    expect(first.outcomes[0]).toMatchObject({ leaseToken: 5, jobId: 'job-5', kind: OutcomeKind.COMPLETE });
    expect(first.credit).toBe(2);
    stream.send(welcome());
    // The first outcome was applied, so the node reports the lease as lost. The worker must still wait for the answer to the
    // repeated outcome.
    stream.send(serve({ leasesLost: [{ leaseToken: 5, reason: LeaseLostReason.RELEASED }] }));
    stream.send(serve({ outcomeResults: [result(5)] }));
    expect((await succeeded).leaseToken).toBe(5);
  });

  test('functions that were added while disconnected are sent after the reconnect', async () => {
    const worker = make().handle('f', () => undefined);
    const gone = new Promise((resolve) => {
      worker.on('session', (event) => {
        if (event.type === 'disconnected') resolve(event);
      });
    });
    await attached(worker);
    a.kill();
    b.kill();
    await gone;
    worker.handle('g', () => undefined);
    await b.restart();
    const first = await (await b.works.next()).frames.next();
    expect(first.functionsChanged?.functions.map((fn) => fn.name)).toEqual(['f', 'g']);
  });

  test('a temporary error is reported, and the worker tries again', async () => {
    const worker = make().handle('f', () => undefined);
    const reported = new Promise<Error>((resolve) => worker.once('error', resolve));
    const started = worker.start();
    (await a.works.next()).fail(refusal(status.RESOURCE_EXHAUSTED, 'LIMIT_REACHED'));
    expect(await reported).toMatchObject({ reason: 'LIMIT_REACHED' });
    await WorkSession.welcome(b);
    await started;
  });

  test('an outcome that finds no leader is sent again to another node', async () => {
    const worker = make();
    worker.handle('f', () => 'r');
    const node = await attached(worker);
    node.send({ assignments: [assignment(1)] });
    await node.next();
    await node.next();
    node.send({ outcomeResults: [{ leaseToken: 1, revision: '', error: noLeader() }] });
    const first = await (await b.works.next()).frames.next();
    expect(first.outcomes.map((o) => o.leaseToken)).toEqual([1]);
  });

  test('rule: attach and detach - a worker closes its old stream first, and follows a redirect only to a configured endpoint', async () => {
    const c = await ScriptedNode.start();
    const worker = make({ endpoints: [a.address, b.address, c.address] });
    worker.handle('f', () => undefined);
    const node = await attached(worker);
    node.send({ redirect: { endpoints: ['198.51.100.7:1', c.address], reason: 'no leader here' } });
    const first = await (await c.works.next()).frames.next();
    expect(first.hello?.resume?.sessionId).toBe(77);
    await node.ended;
    expect(b.works.size).toBe(0);
    c.kill();
  });

  test('a worker leaves a draining node and keeps its jobs', async () => {
    const worker = make();
    const hold = gate();
    worker.handle('f', () => hold.promise);
    const node = await attached(worker);
    node.send({ assignments: [assignment(3)] });
    await node.next();
    node.send({ drain: { reason: 'stopping' } });
    const first = await (await b.works.next()).frames.next();
    expect(first.hello?.resume?.heldTokens).toEqual([3]);
    hold.open();
  });

  test('a worker sends heartbeats, and leaves a node that is silent for three intervals', async () => {
    const worker = make();
    worker.handle('f', () => undefined);
    const started = worker.start();
    const node = await WorkSession.welcome(a, { heartbeatInterval: { seconds: 0, nanos: 200e6 } });
    await started;
    expect(await node.next()).toMatchObject({ acks: [], credit: 0, outcomes: [] });
    const first = await (await b.works.next()).frames.next();
    expect(first.hello?.resume?.sessionId).toBe(77);
  });

  test('start rejects if the cluster permanently rejects the worker', async () => {
    const worker = make();
    worker.handle('f', () => undefined);
    const started = worker.start();
    const stream = await a.works.next();
    stream.fail(refusal(status.PERMISSION_DENIED, 'PERMISSION_DENIED'));
    await expect(started).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
  });
});

describe('stop', () => {
  async function stopping(timeoutMs: number) {
    const worker = make({ concurrency: 2 });
    const hold = gate<string>();
    const started = gate<JobContext>();
    worker.handle('f', (_job, ctx) => {
      started.open(ctx);
      return hold.promise;
    });
    const node = await attached(worker);
    node.send({ assignments: [assignment(1)] });
    const ctx = await started.promise;
    await node.next();
    return { stopped: worker.stop({ timeoutMs }), node, hold, ctx };
  }

  async function endSession(node: WorkSession, stopped: Promise<void>): Promise<void> {
    expect((await node.next()).goodbye).toBeDefined();
    node.end();
    await stopped;
  }

  test('rejects new jobs, waits for running ones, and closes the session', async () => {
    const { stopped, node, hold } = await stopping(10_000);
    expect((await node.next()).functionsChanged?.functions).toEqual([]);
    node.send({ assignments: [assignment(2)] }); // sent before the node received the empty list of functions
    expect((await node.next()).outcomes[0]).toMatchObject({ leaseToken: 2, kind: OutcomeKind.RELEASE });
    hold.open('done');
    const frame = await node.next();
    expect(frame.outcomes[0]).toMatchObject({ leaseToken: 1, kind: OutcomeKind.COMPLETE });
    expect(frame.credit).toBe(0);
    node.send({ outcomeResults: [result(1), result(2)] });
    await endSession(node, stopped);
  });

  test('returns an aborted job only when its handler has ended, whatever it returns', async () => {
    const { stopped, node, ctx, hold } = await stopping(1);
    if (!ctx.signal.aborted) await new Promise((resolve) => ctx.signal.addEventListener('abort', resolve));
    ctx.progress(1, 2);
    let frame = await node.next();
    while (frame.progress.length + frame.outcomes.length === 0) frame = await node.next();
    expect(frame.outcomes).toEqual([]);
    hold.open('a part of the result');
    expect((await node.next()).outcomes[0]).toMatchObject({ leaseToken: 1, kind: OutcomeKind.RELEASE });
    node.send({ outcomeResults: [result(1)] });
    await endSession(node, stopped);
  });

  test('returns jobs to their queue after the timeout', async () => {
    const { stopped, node, ctx } = await stopping(0);
    const frame = await node.next();
    expect(frame.functionsChanged?.functions).toEqual([]);
    expect(frame.outcomes[0]).toMatchObject({ leaseToken: 1, kind: OutcomeKind.RELEASE });
    expect((ctx.signal.reason as JobAbortedError).kind).toBe('stopping');
    node.send({ outcomeResults: [result(1)] });
    await endSession(node, stopped);
  });
});
