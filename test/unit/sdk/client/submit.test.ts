/** Submissions: batching, order, and retries after a failover. */

import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { SubmitFrameResult } from '../../../../proto/gen/gearmesh/v1/job.js';
import { AbortedError, Client, GearmeshError } from '../../../../src/sdk/client/index.js';
import { answersOf } from '../../../../src/shared/model/errors.js';
import { useSteadyTime } from '../../../support/steady-time.js';
import { accepted, created, noLeader, refusal, ScriptedNode } from './scripted-node.js';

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

async function rejection(promise: Promise<unknown>): Promise<GearmeshError> {
  const error = await promise.then(
    () => null,
    (e: unknown) => e,
  );
  expect(error).toBeInstanceOf(GearmeshError);
  return error as GearmeshError;
}

describe('batching', () => {
  test('sends the jobs of one turn in one frame, and assigns the results by position', async () => {
    const all = Promise.all(['x', 'y', 'z'].map((text) => client.submit('f', text)));
    const stream = await a.submits.next();
    const frame = await stream.frames.next();
    expect(frame.jobs.map((job) => Buffer.from(job.payload).toString())).toEqual(['x', 'y', 'z']);
    expect(frame.jobs[0]!.contentType).toBe('text/plain; charset=utf-8');
    const ids = frame.jobs.map((job) => job.id);
    expect(ids.every((id) => /^[0-7][0-9A-HJKMNP-TV-Z]{25}$/.test(id))).toBe(true);
    expect([...ids].sort()).toEqual(ids);
    stream.send(accepted(frame));
    expect((await all).map((r) => r.jobId)).toEqual(ids);
    expect((await all)[0]).toEqual({
      jobId: ids[0],
      disposition: 'created',
      state: 'queued',
      revision: 'r1',
    });
  });

  test('divides jobs with large metadata into frames below the limit of the server', async () => {
    const metadata = { note: 'x'.repeat(8_000) };
    const jobs = Array.from({ length: 100 }, () => ({ function: 'f', metadata }));
    const results = client.submitMany(jobs);
    const stream = await a.submits.next();
    let sent = 0;
    while (sent < jobs.length) {
      const frame = await stream.frames.next();
      expect(frame.jobs.length).toBeLessThan(70);
      sent += frame.jobs.length;
      stream.send(accepted(frame));
    }
    expect(await results).toHaveLength(100);
  });

  test('sends a second frame before the first is answered', async () => {
    const first = client.submit('f', '1');
    const stream = await a.submits.next();
    const frame1 = await stream.frames.next();
    const second = client.submit('f', '2');
    const frame2 = await stream.frames.next();
    stream.send(accepted(frame1));
    stream.send(accepted(frame2));
    expect((await first).jobId).toBe(frame1.jobs[0]!.id);
    expect((await second).jobId).toBe(frame2.jobs[0]!.id);
    expect(a.submits.size).toBe(0);
  });

  test('splits submitMany into frames of limited size, and returns the results by position', async () => {
    const jobs = Array.from({ length: 2_500 }, (_, i) => ({ function: 'f', payload: String(i) }));
    const all = client.submitMany(jobs);
    const stream = await a.submits.next();
    const sizes: number[] = [];
    const texts: string[] = [];
    while (texts.length < jobs.length) {
      const frame = await stream.frames.next();
      sizes.push(frame.jobs.length);
      texts.push(...frame.jobs.map((job) => Buffer.from(job.payload).toString()));
      stream.send(accepted(frame));
    }
    expect(sizes).toEqual([1_000, 1_000, 500]);
    expect(texts).toEqual(jobs.map((job) => job.payload));
    expect(await all).toHaveLength(2_500);
  });

  test('sends payloads in separate frames if they are too large for one', async () => {
    const payload = new Uint8Array(256 << 10);
    const all = client.submitMany([
      { function: 'f', payload },
      { function: 'f', payload },
    ]);
    const stream = await a.submits.next();
    for (let i = 0; i < 2; i++) {
      const frame = await stream.frames.next();
      expect(frame.jobs).toHaveLength(1);
      stream.send(accepted(frame));
    }
    await all;
  });

  test('sends an all-or-nothing group in its own frame, and rejects it as a whole', async () => {
    const single = client.submit('f');
    const group = client.submitMany([{ function: 'f' }, { function: 'g' }], { allOrNothing: true });
    const stream = await a.submits.next();
    const frame1 = await stream.frames.next();
    const frame2 = await stream.frames.next();
    expect([frame1.allOrNothing, frame1.jobs.length]).toEqual([false, 1]);
    expect([frame2.allOrNothing, frame2.jobs.length]).toEqual([true, 2]);
    stream.send(accepted(frame1));
    const error = refusal(status.RESOURCE_EXHAUSTED, 'LIMIT_REACHED');
    stream.send(accepted(frame2, { results: [], error }));
    await single;
    expect((await rejection(group)).reason).toBe('LIMIT_REACHED');
  });

  test('alternates between several connections', async () => {
    const two = new Client({ endpoints: a.address, connections: 2 });
    const first = two.submit('f', '1');
    const stream1 = await a.submits.next();
    const frame1 = await stream1.frames.next();
    const second = two.submit('f', '2');
    const stream2 = await a.submits.next();
    stream2.send(accepted(await stream2.frames.next()));
    stream1.send(accepted(frame1));
    await Promise.all([first, second]);
    await two.close();
  });
});

describe('failover', () => {
  test('sends unanswered jobs to the next endpoint, in order and with the same ids', async () => {
    const all = Promise.all([client.submit('f', '1'), client.submit('f', '2')]);
    const first = await a.submits.next();
    const sent = await first.frames.next();
    const later = client.submit('f', '3');
    const sentLater = await first.frames.next();
    a.kill();
    const second = await b.submits.next();
    const ids: string[] = [];
    while (ids.length < 3) {
      const frame = await second.frames.next();
      ids.push(...frame.jobs.map((job) => job.id));
      second.send(accepted(frame));
    }
    expect(ids).toEqual([...sent.jobs, ...sentLater.jobs].map((job) => job.id));
    await Promise.all([all, later]);
  });

  test('skips an endpoint that refuses connections', async () => {
    a.kill();
    const result = client.submit('f');
    const stream = await b.submits.next();
    stream.send(accepted(await stream.frames.next()));
    await result;
  });

  test('retries an unknown outcome at the next endpoint with the same id', async () => {
    const result = client.submit('f');
    const first = await a.submits.next();
    const frame = await first.frames.next();
    const error = refusal(status.ABORTED, 'OUTCOME_UNKNOWN', { metadata: { outcome: 'UNKNOWN' } });
    first.send(accepted(frame, { results: [created('', { error })] }));
    const second = await b.submits.next();
    const again = await second.frames.next();
    expect(again.jobs[0]!.id).toBe(frame.jobs[0]!.id);
    second.send(accepted(again));
    expect((await result).jobId).toBe(frame.jobs[0]!.id);
  });

  test('sends a frame to the next endpoint if there is no leader', async () => {
    const result = client.submit('f');
    const first = await a.submits.next();
    const frame = await first.frames.next();
    first.send(accepted(frame, { results: [], error: noLeader() }));
    const second = await b.submits.next();
    second.send(accepted(await second.frames.next()));
    await result;
  });

  test('leaves a server that ends the stream, and repeats only unanswered jobs', async () => {
    const result = client.submit('f', '1');
    const first = await a.submits.next();
    first.send(accepted(await first.frames.next()));
    await result;
    const next = client.submit('f', '2');
    const frame = await first.frames.next();
    first.fail(refusal(status.UNAVAILABLE, 'SHUTTING_DOWN'));
    const second = await b.submits.next();
    const again = await second.frames.next();
    expect(again.jobs).toEqual(frame.jobs);
    second.send(accepted(again));
    await next;
  });

  test('reports an unknown outcome if the retry is rejected', async () => {
    const result = client.submit('f');
    const first = await a.submits.next();
    await first.frames.next();
    a.kill();
    const second = await b.submits.next();
    const frame = await second.frames.next();
    const error = refusal(status.FAILED_PRECONDITION, 'ID_TOO_OLD');
    second.send(accepted(frame, { results: [created('', { error })] }));
    const late = await rejection(result);
    expect([late.reason, late.outcome]).toEqual(['ID_TOO_OLD', 'UNKNOWN']);
  });
});

describe('errors', () => {
  test('each job of a frame has its own error, with all details', async () => {
    const good = client.submit('f');
    const bad = client.submit('');
    const full = client.submit('g');
    const stream = await a.submits.next();
    const frame = await stream.frames.next();
    const invalid = refusal(status.INVALID_ARGUMENT, 'INVALID_FIELD', {
      fields: { 'jobs[1].function': 'is empty' },
    });
    const limit = refusal(status.RESOURCE_EXHAUSTED, 'LIMIT_REACHED', {
      metadata: { limit: 'limits.jobs-max', value: '10' },
      retryAfterMs: 250,
    });
    stream.send(
      accepted(frame, {
        results: [created(frame.jobs[0]!.id), created('', { error: invalid }), created('', { error: limit })],
      }),
    );
    await good;
    const badError = await rejection(bad);
    expect(badError.code).toBe('INVALID_ARGUMENT');
    expect(badError.violations).toEqual([{ field: 'jobs[1].function', description: 'is empty' }]);
    const fullError = await rejection(full);
    expect(fullError.reason).toBe('LIMIT_REACHED');
    expect(fullError.outcome).toBe('NOT_APPLIED');
    expect(fullError.metadata).toEqual({ limit: 'limits.jobs-max', value: '10' });
    expect(fullError.retryAfterMs).toBe(250);
  });

  test('the error of submitMany has the answers by position', async () => {
    const all = answersOf(client.submitMany([{ function: 'f' }, { function: 'g' }]));
    const stream = await a.submits.next();
    const frame = await stream.frames.next();
    const error = refusal(status.FAILED_PRECONDITION, 'ID_REUSED');
    stream.send(accepted(frame, { results: [created('', { error }), created(frame.jobs[1]!.id)] }));
    const [first, second] = await all;
    expect(first).toBeInstanceOf(GearmeshError);
    expect((first as GearmeshError).reason).toBe('ID_REUSED');
    expect(second).toMatchObject({ disposition: 'created' });
  });

  test('a permanent error of the stream rejects its jobs', async () => {
    const result = client.submit('f');
    const stream = await a.submits.next();
    await stream.frames.next();
    stream.fail(refusal(status.UNAUTHENTICATED, 'UNAUTHENTICATED'));
    expect((await rejection(result)).code).toBe('UNAUTHENTICATED');
    expect(b.submits.size).toBe(0);
  });

  test('a message above the size limit of the server rejects only the oversized job', async () => {
    const small = client.submit('f', 'x');
    const stream = await a.submits.next();
    await stream.frames.next();
    const large = client.submit('f', 'x', { uniqueKey: 'k'.repeat(600 << 10) });
    await stream.frames.next();
    stream.fail({ code: status.RESOURCE_EXHAUSTED, message: 'larger than max', details: [] });
    expect((await rejection(large)).code).toBe('RESOURCE_EXHAUSTED');
    const again = await b.submits.next();
    const frame = await again.frames.next();
    expect(frame.jobs).toHaveLength(1);
    again.send(accepted(frame));
    await small;
  });

  test('the outcome of a timeout is UNKNOWN if the job was sent, otherwise NOT_APPLIED', async () => {
    const sent = client.submit('f', 'x', { timeoutMs: 300 });
    await (await a.submits.next()).frames.next();
    const late = await rejection(sent);
    expect([late.reason, late.outcome]).toEqual(['TIMED_OUT', 'UNKNOWN']);
    a.kill();
    b.kill();
    const lost = new Client({ endpoints: [a.address, b.address] });
    const never = await rejection(lost.submit('f', 'x', { timeoutMs: 500 }));
    expect([never.reason, never.outcome]).toEqual(['TIMED_OUT', 'NOT_APPLIED']);
    expect((never.cause as GearmeshError).reason).toBe('CONNECTION_FAILED');
    await lost.close();
  });

  test('an error with an unknown outcome contains the job id for a retry', async () => {
    const [one, two] = ['01ARZ3NDEKTSV4RRFFQ69G5FAV', '01ARZ3NDEKTSV4RRFFQ69G5FAW'];
    const abort = new AbortController();
    const late = client.submit('f', 'x', { timeoutMs: 300 });
    const many = answersOf(
      client.submitMany([{ function: 'f', id: one }, { function: 'f' }], { timeoutMs: 300 }),
    );
    const stopped = rejection(client.submit('f', 'x', { id: two, signal: abort.signal }));
    const { jobs } = await (await a.submits.next()).frames.next();
    abort.abort();
    expect((await rejection(late)).metadata).toEqual({ jobId: jobs[0]!.id });
    const names = (await many).map((error) => (error as GearmeshError).metadata.jobId);
    expect(names).toEqual([one, jobs[2]!.id]);
    expect(await stopped).toMatchObject({ name: 'AbortError', metadata: { jobId: two } });
    expect(await stopped).toBeInstanceOf(AbortedError);
  });

  test('a job that cannot be encoded rejects only its own call', async () => {
    const good = client.submit('f');
    const circular: Record<string, never> = {};
    (circular as Record<string, unknown>).self = circular;
    expect((await rejection(client.submit('f', circular))).reason).toBe('INVALID_FIELD');
    expect((await rejection(client.submit('f', 'x', { delayMs: Number.NaN }))).reason).toBe('INVALID_FIELD');
    const stream = await a.submits.next();
    const frame = await stream.frames.next();
    expect(frame.jobs).toHaveLength(1);
    stream.send(accepted(frame));
    await good;
  });
});

describe('abort and close', () => {
  test('a job that is aborted before it is sent has the outcome NOT_APPLIED', async () => {
    const abort = new AbortController();
    const result = client.submit('f', 'x', { signal: abort.signal });
    const other = client.submit('f', 'y');
    abort.abort(new Error('enough'));
    const error = await rejection(result);
    expect([error.name, error.outcome, (error.cause as Error).message]).toEqual([
      'AbortError',
      'NOT_APPLIED',
      'enough',
    ]);
    const stream = await a.submits.next();
    const frame = await stream.frames.next();
    expect(frame.jobs).toHaveLength(1);
    stream.send(accepted(frame));
    await other;
  });

  test('a job that is aborted after it was sent has the outcome UNKNOWN', async () => {
    const abort = new AbortController();
    const result = client.submit('f', 'x', { signal: abort.signal });
    await (await a.submits.next()).frames.next();
    abort.abort();
    expect((await rejection(result)).outcome).toBe('UNKNOWN');
  });

  // Closing would take 10 s if it waited for the answer.
  test('close does not wait for the answers to calls that have timed out', { timeout: 9_000 }, async () => {
    const late = client.submit('f', 'x', { timeoutMs: 300 });
    const stream = await a.submits.next();
    await stream.frames.next();
    await rejection(late);
    await client.close();
    await stream.ended;
  });

  test('close waits for pending jobs and rejects later ones', async () => {
    const result = client.submit('f');
    const stream = await a.submits.next();
    const frame = await stream.frames.next();
    const closed = client.close();
    expect((await rejection(client.submit('f'))).reason).toBe('CLOSED');
    stream.send(accepted(frame));
    await result;
    await closed;
    await stream.ended;
  });
});

describe('a wrong clock', () => {
  test('causes one retry with a new id, whose timestamp is the server time from the answer', async () => {
    const result = client.submit('f');
    const own = rejection(client.submit('f', 'x', { id: '01ARZ3NDEKTSV4RRFFQ69G5FAV' }));
    const stream = await a.submits.next();
    const frame = await stream.frames.next();
    const error = refusal(status.FAILED_PRECONDITION, 'ID_TOO_OLD');
    const ahead = Math.floor(Date.now() / 1_000) + 86_400;
    stream.send(
      SubmitFrameResult.create({
        frameId: frame.frameId,
        results: frame.jobs.map(() => created('', { error })),
        serverTime: { seconds: ahead, nanos: 0 },
      }),
    );
    const again = await stream.frames.next();
    expect(again.jobs).toHaveLength(1);
    expect(again.jobs[0]!.id > frame.jobs[0]!.id).toBe(true);
    stream.send(accepted(again));
    expect((await result).jobId).toBe(again.jobs[0]!.id);
    expect((await own).reason).toBe('ID_TOO_OLD');
  });
});

describe('the outcome of several jobs', () => {
  test('is UNKNOWN for an aborted list whose first job was refused and whose second was sent', async () => {
    const abort = new AbortController();
    const done = rejection(
      client.submitMany([{ function: 'f' }, { function: 'f' }], { signal: abort.signal }),
    );
    const stream = await a.submits.next();
    const errors = [refusal(status.INVALID_ARGUMENT, 'INVALID_FIELD'), noLeader()];
    stream.send(
      accepted(await stream.frames.next(), { results: errors.map((error) => created('', { error })) }),
    );
    await (await b.submits.next()).frames.next();
    abort.abort();
    expect((await done).outcome).toBe('UNKNOWN');
  });

  test('is NOT_APPLIED only for the largest frame if a message exceeds the limit', async () => {
    const submit = (bytes: number) =>
      client.submitMany([{ function: 'f', payload: new Uint8Array(bytes) }], { allOrNothing: true });
    const [large, tooLarge] = [submit(600_000), rejection(submit(700_000))];
    const first = await a.submits.next();
    await first.frames.next();
    await first.frames.next();
    first.fail(
      refusal(status.RESOURCE_EXHAUSTED, 'PAYLOAD_TOO_LARGE', {
        metadata: { limit: 'message-bytes-max', outcome: 'UNKNOWN' },
      }),
    );
    expect((await tooLarge).outcome).toBe('NOT_APPLIED');
    const second = await b.submits.next();
    second.send(accepted(await second.frames.next()));
    await large;
  });
});
