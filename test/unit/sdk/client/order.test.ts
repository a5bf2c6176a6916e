/** Goal: the jobs of one function and key reach the nodes in the order of their calls, and no other job waits for an upload. */
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { JobState } from '../../../../proto/gen/gearmesh/v1/common.js';
import {
  JobEventKind as Kind,
  type SubmitFrame,
  SubmitFrameResult,
  type SubmitJobsRequest,
} from '../../../../proto/gen/gearmesh/v1/job.js';
import { Client } from '../../../../src/sdk/client/index.js';
import { useSteadyTime } from '../../../support/steady-time.js';
import { accepted, created, noLeader, refusal, ScriptedNode } from './scripted-node.js';

useSteadyTime();

const LARGE = Buffer.alloc(300 << 10);
let a: ScriptedNode;
let b: ScriptedNode;
let client: Client;

beforeEach(async () => {
  [a, b] = await Promise.all([ScriptedNode.start(), ScriptedNode.start()]);
  for (const node of [a, b]) {
    node.unary.set('submitJobs', ({ jobs }: SubmitJobsRequest) => ({
      results: jobs.map(({ id }) => created(id)),
    }));
  }
  client = new Client({ endpoints: [a.address, b.address], order: 'listed' });
});

afterEach(async () => {
  a.kill();
  b.kill();
  await client.close();
});

const texts = ({ jobs }: SubmitFrame): string =>
  jobs.map(({ payload }) => Buffer.from(payload).toString().trim()).join();
const events = (number: number, ...list: object[]): SubmitFrameResult =>
  SubmitFrameResult.create({ events: list.map((event) => ({ number, event })) });
const ACCEPTED = { kind: Kind.ACCEPTED, state: JobState.QUEUED };
const ENDED = { kind: Kind.ENDED, state: JobState.SUCCEEDED, attempt: 1 };

describe('an upload', () => {
  test('delays the later jobs of its function and key, and no others', async () => {
    const all = [
      client.submit('f', LARGE),
      client.submit('f', 'later'),
      client.submit('g', 'g'),
      client.submit('f', 'key', { key: 'k' }),
    ];
    const stream = await a.submits.next();
    const others = await stream.frames.next();
    expect(texts(others)).toBe('g,key');
    stream.send(accepted(others));
    await (await a.uploads.next()).take();
    const later = await stream.frames.next();
    expect([texts(later), a.calls.includes('submitJobs')]).toEqual(['later', true]);
    stream.send(accepted(later));
    await Promise.all(all);
  });

  test('waits for an earlier job that has to be sent again', async () => {
    const all = [client.submit('f', 'first'), client.submit('f', LARGE)];
    const stream = await a.submits.next();
    await (await a.uploads.next()).take();
    stream.send(accepted(await stream.frames.next(), { results: [], error: noLeader() }));
    const next = await b.submits.next();
    const again = await next.frames.next();
    expect(a.calls).toEqual([]);
    next.send(accepted(again));
    await Promise.all(all);
  });

  test('that fails lets the later jobs pass, except for those whose callers have left; close waits for them', async () => {
    const stop = new AbortController();
    const all = Promise.allSettled([
      client.submit('f', LARGE),
      client.submit('f', 'aborted', { signal: stop.signal }),
      client.submit('f', 'last'),
    ]);
    const late = client.submit('f', 'late', { timeoutMs: 50 });
    await expect(late).rejects.toMatchObject({ reason: 'TIMED_OUT', outcome: 'NOT_APPLIED' });
    stop.abort();
    const closed = client.close();
    (await a.uploads.next()).fail(refusal(status.RESOURCE_EXHAUSTED, 'PAYLOAD_TOO_LARGE'));
    const stream = await a.submits.next();
    const frame = await stream.frames.next();
    expect(texts(frame)).toBe('last');
    stream.send(accepted(frame));
    expect(await all).toMatchObject([
      { status: 'rejected' },
      { reason: { outcome: 'NOT_APPLIED' } },
      { status: 'fulfilled' },
    ]);
    await closed;
  });

  test('that a low limit of the cluster demands is not overtaken', async () => {
    const all = [client.submit('f', 'medium'.padEnd(5_000)), client.submit('f', 'later')];
    const stream = await a.submits.next();
    const first = await stream.frames.next();
    expect(texts(first)).toBe('medium');
    const metadata = { limit: 'limits.payload-bytes-max', value: '4000' };
    const error = refusal(status.RESOURCE_EXHAUSTED, 'PAYLOAD_TOO_LARGE', { metadata });
    stream.send(accepted(first, { results: [created('', { error })] }));
    await (await a.uploads.next()).take();
    const later = await stream.frames.next();
    expect(a.calls).toEqual(['submitJobs']);
    stream.send(accepted(later));
    await Promise.all(all);
  });

  test('can have a long line of jobs behind it', async () => {
    const jobs = Array.from({ length: 20_000 }, (_, i) => ({
      function: 'f',
      payload: i === 0 ? LARGE : `${i}`,
    }));
    const all = client.submitMany(jobs);
    await (await a.uploads.next()).take();
    const stream = await a.submits.next();
    for (let next = 1; next < jobs.length; ) {
      const frame = await stream.frames.next();
      expect(texts(frame)).toBe(frame.jobs.map(() => next++).join());
      stream.send(accepted(frame));
    }
    await all;
  });
});

test('jobs whose ids were rejected for their time keep their order across frames', async () => {
  const all = [client.submit('f', '1')];
  const stream = await a.submits.next();
  const frames = [await stream.frames.next()];
  all.push(client.submit('f', '2'));
  frames.push(await stream.frames.next());
  const results = [created('', { error: refusal(status.FAILED_PRECONDITION, 'ID_TOO_OLD') })];
  for (const frame of frames) stream.send(accepted(frame, { results }));
  const again = await stream.frames.next();
  expect(texts(again)).toBe('1,2');
  stream.send(accepted(again));
  await Promise.all(all);
});

describe('foreground jobs', () => {
  async function twoRuns() {
    const runs = [client.run('f', '1'), client.run('f', '2')] as const;
    const stream = await a.submits.next();
    const frame = await stream.frames.next();
    stream.send(accepted(frame));
    for (const number of frame.follow) stream.send(events(number, ACCEPTED));
    return { runs, stream, numbers: frame.follow as [number, number] };
  }

  test('share the frames of background jobs, also after a reconnect', async () => {
    const [run, submitted] = [client.run('f', '1'), client.submit('f', '2')];
    const first = await (await a.submits.next()).frames.next();
    a.kill();
    const stream = await b.submits.next();
    const frame = await stream.frames.next();
    expect([texts(frame), frame.jobs, frame.follow.map(Boolean)]).toEqual(['1,2', first.jobs, [true, false]]);
    stream.send(accepted(frame));
    stream.send(events(frame.follow[0]!, ACCEPTED, { ...ENDED, result: Buffer.from('r') }));
    expect(await (await run.result).text()).toBe('r');
    await submitted;
  });

  test('are not delayed by a slow reader, which gets a gap instead of unbounded data', async () => {
    const { runs, stream, numbers } = await twoRuns();
    const slow = runs[0][Symbol.asyncIterator]();
    const count = 600;
    for (let i = 0; i < count; i++)
      stream.send(
        events(numbers[0], { kind: Kind.DATA, attempt: 1, dataFirst: i, data: [Buffer.alloc(10_000)] }),
      );
    stream.send(events(numbers[0], { ...ENDED, dataCount: count }));
    stream.send(events(numbers[1], ENDED));
    await runs[1].result;
    const seen = [];
    for (let next = await slow.next(); !next.done; next = await slow.next()) seen.push(next.value);
    const chunks = seen.filter(({ type }) => type === 'data').length;
    expect(chunks).toBeGreaterThan(400);
    expect(seen.slice(-2)).toMatchObject([{ type: 'gap', from: chunks, to: count - 1 }, { type: 'ended' }]);
  });

  test('leave the stream one by one: closed, rejected, or handed over to WatchJob', async () => {
    const { runs, stream, numbers } = await twoRuns();
    await runs[0][Symbol.asyncIterator]().next();
    runs[0].close();
    expect((await stream.frames.next()).unfollow).toEqual([numbers[0]]);
    stream.send(SubmitFrameResult.create({ events: [{ number: numbers[1] }] }));
    const watch = await a.watches.next();
    expect(watch.request.jobId).toBe(runs[1].jobId);
    const third = client.run('f');
    const frame = await stream.frames.next();
    stream.send(accepted(frame));
    const error = refusal(status.NOT_FOUND, 'NOT_FOUND');
    stream.send(SubmitFrameResult.create({ events: [{ number: frame.follow[0], error }] }));
    await expect(third.result).rejects.toMatchObject({ reason: 'NOT_FOUND' });
    watch.send(ENDED);
    await runs[1].result;
  });

  test('continue at another node, and stay when only the submitter moves', async () => {
    const { runs, stream, numbers } = await twoRuns();
    const moved = client.submit('g');
    stream.send(accepted(await stream.frames.next(), { results: [], error: noLeader() }));
    const next = await b.submits.next();
    next.send(accepted(await next.frames.next()));
    await moved;
    stream.send(events(numbers[0], ENDED));
    await runs[0].result;
    a.kill();
    (await b.watches.next()).send(ENDED);
    await runs[1].result;
  });

  test('can be cancelled before they are accepted', async () => {
    a.unary.set('cancelJob', () => ({ revision: 'r' }));
    const cancelled = client.run('f').cancel();
    const stream = await a.submits.next();
    const frame = await stream.frames.next();
    expect(a.calls).toEqual([]);
    stream.send(accepted(frame));
    expect(await cancelled).toEqual({ revision: 'r' });
  });
});
