/** Following jobs: the events of several streams are merged, and there is exactly one result. */
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { JobState } from '../../../../proto/gen/gearmesh/v1/common.js';
import { Disposition, JobEventKind as Kind } from '../../../../proto/gen/gearmesh/v1/job.js';
import {
  Client,
  GearmeshError,
  JobCancelledError,
  JobExpiredError,
  JobFailedError,
  type Run,
  type RunEvent,
} from '../../../../src/sdk/client/index.js';
import { ulidTimeMs } from '../../../../src/shared/common/ulid.js';
import { useSteadyTime } from '../../../support/steady-time.js';
import { noLeader, refusal, ScriptedNode, UPLOADED } from './scripted-node.js';

useSteadyTime();

let a: ScriptedNode;
let b: ScriptedNode;
let client: Client;

beforeEach(async () => {
  [a, b] = await Promise.all([ScriptedNode.start(), ScriptedNode.start()]);
  client = new Client({ endpoints: [a.address, b.address], order: 'listed' });
});

afterEach(async () => {
  a.kill();
  b.kill();
  await client.close();
});

async function all(run: Run): Promise<RunEvent[]> {
  const events: RunEvent[] = [];
  for await (const event of run) events.push(event);
  return events;
}

/** Events as short strings. */
function summary(events: readonly RunEvent[]): string[] {
  return events.map((e) => {
    if (e.type === 'data') return `data ${e.attempt}/${e.number} ${Buffer.from(e.chunk)}`;
    if (e.type === 'gap') return `gap ${e.attempt}/${e.from}-${e.to}`;
    if (e.type === 'progress') return `progress ${e.numerator}/${e.denominator}`;
    if (e.type === 'accepted' || e.type === 'ended') return `${e.type} ${e.state}`;
    return `${e.type} ${e.attempt}`;
  });
}

const bytes = (text: string): Uint8Array => Buffer.from(text);
const ended = { kind: Kind.ENDED, attempt: 1, state: JobState.SUCCEEDED, result: bytes('r'), dataCount: 0 };

describe('a run with one stream', () => {
  test('reports all events and the result', async () => {
    const run = client.run('reverse', { text: UPLOADED }, { priority: 'high' });
    const events = all(run);
    const { request, send } = await a.uploadedRun();
    expect(request.job).toMatchObject({ function: 'reverse', contentType: 'application/json', priority: 1 });
    const jobId = request.job!.id;
    expect(jobId).toBe(run.jobId);
    send({ kind: Kind.ACCEPTED, jobId, state: JobState.QUEUED, disposition: Disposition.CREATED });
    send({ kind: Kind.STARTED, jobId, attempt: 1, worker: 'w' });
    send({ kind: Kind.PROGRESS, jobId, attempt: 1, progress: { numerator: 1, denominator: 2, message: '' } });
    send({ kind: Kind.DATA, jobId, attempt: 1, dataFirst: 0, data: [bytes('x'), bytes('y')] });
    send({ ...ended, jobId, dataCount: 2, resultContentType: 'text/plain' });
    expect(summary(await events)).toEqual([
      'accepted queued',
      'started 1',
      'progress 1/2',
      'data 1/0 x',
      'data 1/1 y',
      'ended succeeded',
    ]);
    const result = await run.result;
    expect([
      await result.text(),
      await result.value(),
      result.contentType,
      result.attempt,
      result.dataCount,
    ]).toEqual(['r', 'r', 'text/plain', 1, 2]);
  });

  test('reports failed attempts, and rejects with the last error', async () => {
    const run = client.run('f', UPLOADED);
    const events = all(run);
    const { request, send } = await a.uploadedRun();
    const jobId = request.job!.id;
    const error = { code: 'E', message: 'why', details: bytes('d'), stack: 's' };
    send({ kind: Kind.ACCEPTED, jobId, state: JobState.QUEUED });
    send({ kind: Kind.STARTED, jobId, attempt: 1, worker: 'w' });
    send({ kind: Kind.ATTEMPT_FAILED, jobId, attempt: 1, error, retryAt: { seconds: 5, nanos: 0 } });
    send({ kind: Kind.QUEUED, jobId, attempt: 1 });
    send({ kind: Kind.STARTED, jobId, attempt: 2, worker: 'w' });
    send({ kind: Kind.ENDED, jobId, attempt: 2, state: JobState.FAILED, error });
    expect(summary(await events)).toEqual([
      'accepted queued',
      'started 1',
      'attempt-failed 1',
      'queued 1',
      'started 2',
      'ended failed',
    ]);
    const failed = await run.result.catch((e: unknown) => e);
    expect(failed).toBeInstanceOf(JobFailedError);
    expect(failed).toMatchObject({
      jobId,
      attempt: 2,
      errorCode: 'E',
      errorMessage: 'why',
      reason: 'JOB_FAILED',
    });
  });

  test.each([
    [JobState.CANCELLED, JobCancelledError],
    [JobState.EXPIRED, JobExpiredError],
  ])('rejects with the error class of state %i', async (state, type) => {
    const run = client.run('f', UPLOADED);
    const { request, send } = await a.uploadedRun();
    send({ kind: Kind.ENDED, jobId: request.job!.id, state });
    await expect(run.result).rejects.toBeInstanceOf(type);
  });

  test('throws from both `result` and the event iterator if the cluster rejects the job', async () => {
    const run = client.run('f', UPLOADED);
    const events = all(run);
    const { fail } = await a.uploadedRun();
    fail(refusal(status.RESOURCE_EXHAUSTED, 'LIMIT_REACHED', { metadata: { limit: 'limits.jobs-max' } }));
    await expect(run.result).rejects.toMatchObject({ reason: 'LIMIT_REACHED', outcome: 'NOT_APPLIED' });
    await expect(events).rejects.toBeInstanceOf(GearmeshError);
  });

  test('reports the same attempt number and its chunks again after the job was released', async () => {
    const run = client.watch('j');
    const events = all(run);
    const { send } = await a.watches.next();
    send({ kind: Kind.ACCEPTED, jobId: 'j', state: JobState.RUNNING, attempt: 1, lease: 1, worker: 'w1' });
    send({ kind: Kind.DATA, jobId: 'j', attempt: 1, lease: 1, dataFirst: 0, data: [bytes('x')] });
    send({ kind: Kind.QUEUED, jobId: 'j', attempt: 0, state: JobState.QUEUED });
    send({ kind: Kind.STARTED, jobId: 'j', attempt: 1, lease: 2, worker: 'w2' });
    send({ kind: Kind.DATA, jobId: 'j', attempt: 1, lease: 2, dataFirst: 0, data: [bytes('x')] });
    send({ ...ended, jobId: 'j', dataCount: 1 });
    expect(summary(await events)).toEqual([
      'accepted running',
      'started 1',
      'data 1/0 x',
      'queued 0',
      'started 1',
      'data 1/0 x',
      'ended succeeded',
    ]);
  });
});

test('watch reports earlier failures before the running attempt', async () => {
  const events = all(client.watch('j'));
  const { send } = await a.watches.next();
  const [error, state] = [{ code: 'E', message: '', details: bytes(''), stack: '' }, JobState.QUEUED];
  send({ kind: Kind.ACCEPTED, jobId: 'j', state: JobState.RUNNING, attempt: 3, worker: 'w3' });
  send({ kind: Kind.ATTEMPT_FAILED, jobId: 'j', attempt: 1, worker: 'w1', error, state });
  send({ kind: Kind.ATTEMPT_FAILED, jobId: 'j', attempt: 2, worker: 'w2', error, state });
  send({ kind: Kind.STARTED, jobId: 'j', attempt: 3, worker: 'w3' });
  send({ ...ended, jobId: 'j', attempt: 3 });
  expect((await events).map(({ type }) => type)).toEqual([
    'accepted',
    'attempt-failed',
    'attempt-failed',
    'started',
    'ended',
  ]);
});

describe('a run whose stream fails', () => {
  test('continues with WatchJob, drops repeated events and reports lost chunks as gaps', async () => {
    const run = client.run('f', UPLOADED);
    const iterator = run[Symbol.asyncIterator]();
    const first = await a.uploadedRun();
    const jobId = first.request.job!.id;
    first.send({ kind: Kind.ACCEPTED, jobId, state: JobState.QUEUED });
    first.send({ kind: Kind.STARTED, jobId, attempt: 1, lease: 1, worker: 'w' });
    first.send({ kind: Kind.DATA, jobId, attempt: 1, dataFirst: 0, data: [bytes('0'), bytes('1')] });
    const events: RunEvent[] = [];
    while (events.length < 4) events.push((await iterator.next()).value); // wait until all sent events have arrived
    a.kill();
    const second = await b.watches.next();
    expect(second.request.jobId).toBe(jobId);
    const progress = { numerator: 1, denominator: 1, message: '' };
    second.send({ kind: Kind.ACCEPTED, jobId, state: JobState.RUNNING, attempt: 1, worker: 'w', progress });
    second.send({ kind: Kind.DATA, jobId, attempt: 1, dataFirst: 1, data: [bytes('1'), bytes('2')] });
    second.send({ kind: Kind.DATA_GAP, jobId, attempt: 1, gapFrom: 3, gapTo: 4 });
    second.send({ kind: Kind.DATA, jobId, attempt: 1, dataFirst: 6, data: [bytes('6')] });
    second.send({ ...ended, jobId, dataCount: 9 });
    expect(await (await run.result).text()).toBe('r');
    for (let next = await iterator.next(); !next.done; next = await iterator.next()) events.push(next.value);
    const lines = summary(events);
    expect(lines.filter((line) => line.startsWith('data') || line.startsWith('gap'))).toEqual([
      'data 1/0 0',
      'data 1/1 1',
      'data 1/2 2',
      'gap 1/3-4',
      'gap 1/5-5',
      'data 1/6 6',
      'gap 1/7-8',
    ]);
    expect(lines.filter((line) => /^(started|ended)/.test(line))).toEqual(['started 1', 'ended succeeded']);
  });

  test('submits a job again with the same id if it was not accepted', async () => {
    const run = client.run('f', UPLOADED);
    const first = await a.uploadedRun();
    a.kill();
    const second = await b.uploadedRun();
    expect(second.request.job).toEqual(first.request.job);
    second.send({ ...ended, jobId: second.request.job!.id });
    await run.result;
  });

  test('skips a node that has no leader', async () => {
    const run = client.run('f', UPLOADED);
    (await a.uploadedRun()).fail(noLeader());
    const second = await b.uploadedRun();
    second.send({ ...ended, jobId: second.request.job!.id });
    await run.result;
  });

  test('follows a coalesced job by the id of the existing job', async () => {
    const run = client.run('f', UPLOADED, { uniqueKey: 'k' });
    const first = await a.uploadedRun();
    const disposition = Disposition.COALESCED;
    first.send({ kind: Kind.ACCEPTED, jobId: 'other', state: JobState.QUEUED, disposition });
    const [event] = await Promise.all([run[Symbol.asyncIterator]().next()]);
    expect(event.value).toMatchObject({ type: 'accepted', disposition: 'coalesced', jobId: 'other' });
    expect(run.jobId).toBe('other');
    first.fail(refusal(status.UNAVAILABLE, 'SHUTTING_DOWN'));
    const second = await b.watches.next();
    expect(second.request.jobId).toBe('other');
    second.send({ ...ended, jobId: 'other' });
    await run.result;
  });

  test('has the outcome UNKNOWN if it cannot follow an accepted job', async () => {
    const run = client.run('f', UPLOADED);
    const first = await a.uploadedRun();
    const jobId = first.request.job!.id;
    first.send({ kind: Kind.ACCEPTED, jobId, state: JobState.QUEUED });
    await run[Symbol.asyncIterator]().next();
    first.fail(refusal(status.UNAVAILABLE, 'SHUTTING_DOWN'));
    (await b.watches.next()).fail(refusal(status.NOT_FOUND, 'NOT_FOUND'));
    const expected = { reason: 'NOT_FOUND', outcome: 'UNKNOWN', metadata: { jobId } };
    await expect(run.result).rejects.toMatchObject(expected);
  });

  test('submits the job with a new id if the cluster rejects the timestamp in the first id', async () => {
    const serverTime = { seconds: 4_000_000_000, nanos: 0 };
    a.unary.set('submitJobs', () => ({ results: [], serverTime }));
    const run = client.run('f', UPLOADED);
    (await a.uploadedRun()).fail(refusal(status.FAILED_PRECONDITION, 'ID_TOO_OLD'));
    const jobId = (await a.runs.next()).request.job!.id;
    expect(ulidTimeMs(jobId) / 1e12).toBeCloseTo(4);
    run.close();
    await expect(run.result).rejects.toMatchObject({ outcome: 'UNKNOWN', metadata: { jobId } });
  });

  test.each(['UNKNOWN', 'NOT_APPLIED'])(
    'a refusal keeps the outcome %s of an earlier RunJob',
    async (outcome) => {
      const run = client.run('f', UPLOADED);
      (await a.uploadedRun()).fail(refusal(status.UNAVAILABLE, 'SHUTTING_DOWN', { metadata: { outcome } }));
      (await b.uploadedRun()).fail(refusal(status.FAILED_PRECONDITION, 'WRONG_STATE'));
      await expect(run.result).rejects.toMatchObject({ reason: 'WRONG_STATE', outcome });
    },
  );
});

describe('the end of a run', () => {
  test('a signal ends the run and its stream, not the job', async () => {
    const abort = new AbortController();
    const run = client.run('f', UPLOADED, { signal: abort.signal });
    const { cancelled } = await a.uploadedRun();
    abort.abort(new Error('enough'));
    const metadata = { jobId: run.jobId };
    await expect(run.result).rejects.toMatchObject({ name: 'AbortError', outcome: 'UNKNOWN', metadata });
    await cancelled;
  });

  test('the result is available after leaving the loop', async () => {
    const run = client.watch('j');
    const { send } = await a.watches.next();
    send({ kind: Kind.ACCEPTED, jobId: 'j', state: JobState.QUEUED });
    for await (const event of run) {
      expect(event.type).toBe('accepted');
      break;
    }
    send({ ...ended, jobId: 'j' });
    expect((await run.result).jobId).toBe('j');
  });

  test('closing the client ends its runs', async () => {
    const run = client.watch('j');
    const { cancelled } = await a.watches.next();
    const closed = client.close();
    await expect(run.result).rejects.toMatchObject({ reason: 'CLOSED' });
    await Promise.all([closed, cancelled]);
  });

  test('a slow reader slows the stream and receives all events', async () => {
    const run = client.watch('j');
    const iterator = run[Symbol.asyncIterator]();
    const { send } = await a.watches.next();
    const count = 1_500;
    for (let i = 0; i < count; i++) {
      send({ kind: Kind.DATA, jobId: 'j', attempt: 1, dataFirst: i, data: [bytes('x')] });
    }
    send({ ...ended, jobId: 'j', dataCount: count });
    for (let i = 0; i < count; i++) {
      const { value } = await iterator.next();
      expect(value).toMatchObject({ type: 'data', number: i });
    }
    expect((await iterator.next()).value).toMatchObject({ type: 'ended' });
    await run.result;
  });
});

test('watch reports the current progress of a running job in `accepted` and in one progress event', async () => {
  const events = all(client.watch('j'));
  const { send } = await a.watches.next();
  const running = { jobId: 'j', state: JobState.RUNNING, attempt: 1, worker: 'w' };
  const progress = { numerator: 1, denominator: 2, message: '' };
  send({ kind: Kind.ACCEPTED, ...running, progress });
  send({ kind: Kind.STARTED, ...running });
  send({ kind: Kind.PROGRESS, ...running, progress });
  send(ended);
  expect((await events)[0]).toMatchObject({ progress });
  expect(summary(await events)).toEqual(['accepted running', 'started 1', 'progress 1/2', 'ended succeeded']);
});
