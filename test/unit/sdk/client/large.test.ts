/**
 * Goal: payloads that are too large for a message are uploaded before the job is submitted. If a node is lost, the
 * upload is repeated at another one, with the same job id. A stream that cannot be read again causes an error. Large
 * results are fetched on demand.
 */
import { createHash, randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { Client as GrpcClient, status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { JobState } from '../../../../proto/gen/gearmesh/v1/common.js';
import {
  JobEventKind as Kind,
  SubmitFrameResult,
  type SubmitJobsRequest,
} from '../../../../proto/gen/gearmesh/v1/job.js';
import { PayloadPart } from '../../../../proto/gen/gearmesh/v1/payloads.js';
import {
  Client,
  GearmeshError,
  PayloadLostError,
  PayloadStreamError,
} from '../../../../src/sdk/client/index.js';
import { useSteadyTime } from '../../../support/steady-time.js';
import { created, noLeader, refusal, ScriptedNode, UPLOADED } from './scripted-node.js';

useSteadyTime();

const LARGE_BYTES = 300 << 10;
let a: ScriptedNode;
let b: ScriptedNode;
let client: Client;
let submitted: SubmitJobsRequest[];

beforeEach(async () => {
  [a, b] = [await ScriptedNode.start(), await ScriptedNode.start()];
  submitted = [];
  for (const node of [a, b]) node.unary.set('submitJobs', take);
  client = new Client({ endpoints: [a.address, b.address], order: 'listed', payloadBytesMax: 1 << 20 });
});

afterEach(async () => {
  await client.close();
  a.kill();
  b.kill();
});

function take(request: SubmitJobsRequest) {
  submitted.push(request);
  return { results: request.jobs.map(({ id }) => created(id)), serverTime: undefined };
}

async function failure(call: Promise<unknown>): Promise<GearmeshError> {
  const thrown = await call.then(
    () => null,
    (error: unknown) => error,
  );
  if (!(thrown instanceof GearmeshError)) throw new Error(`not rejected: ${String(thrown)}`);
  return thrown;
}

async function* chunksOf(bytes: Buffer, chunkBytes: number): AsyncGenerator<Buffer, void, undefined> {
  for (let at = 0; at < bytes.length; at += chunkBytes) yield bytes.subarray(at, at + chunkBytes);
}

test('medium payloads follow one upload in messages, and are uploaded in order if their stream is lost', async () => {
  const jobs = [1, 2, 3].map(() => client.submit('f', Buffer.alloc(LARGE_BYTES)));
  await (await a.uploads.next()).take(undefined, 512 << 10);
  const stream = await a.submits.next();
  for (const _ of [2, 3]) expect((await stream.frames.next()).jobs[0]!.payload).toHaveLength(LARGE_BYTES);
  a.kill();
  for (const upload of [await b.uploads.next(), await b.uploads.next()].reverse()) await upload.take();
  const ids = (await Promise.all(jobs)).map(({ jobId }) => jobId);
  expect(submitted.map((request) => request.jobs[0]!.id)).toEqual(ids);
});

describe('a large payload', () => {
  test('is uploaded, then submitted as a blob', async () => {
    const bytes = randomBytes(LARGE_BYTES);
    const done = client.submit('f', bytes, { priority: 'high' });
    const upload = await a.uploads.next();
    const { blob, bytes: received } = await upload.take();
    const { jobId } = await done;
    expect([upload.size, received.equals(bytes)]).toEqual([LARGE_BYTES, true]);
    expect(upload.parts.every((part) => part.length <= 128 << 10)).toBe(true);
    const [job] = submitted[0]!.jobs;
    expect(job).toMatchObject({ id: jobId, function: 'f', contentType: 'application/octet-stream' });
    expect(job!.payload).toHaveLength(0);
    expect(job!.payloadBlob).toEqual({ ...blob, sha256: Buffer.from(blob.sha256) });
  });

  test('is uploaded again from the beginning when a node is lost during the upload', async () => {
    const bytes = randomBytes(4 << 20);
    const done = client.submit('f', bytes);
    await (await a.uploads.next()).has(1 << 20);
    a.kill();
    const { bytes: received } = await (await b.uploads.next()).take();
    await done;
    expect(received.equals(bytes)).toBe(true);
    expect(submitted).toHaveLength(1);
  });

  test('is uploaded again when its submission fails, with the same job id', async () => {
    a.unary.set('submitJobs', (request: SubmitJobsRequest) => {
      submitted.push(request);
      throw noLeader();
    });
    const done = client.submit('f', randomBytes(LARGE_BYTES));
    await (await a.uploads.next()).take('a'.repeat(32));
    await (await b.uploads.next()).take('b'.repeat(32));
    const { jobId } = await done;
    expect(submitted.map(({ jobs }) => [jobs[0]!.id, jobs[0]!.payloadBlob!.id[0]])).toEqual([
      [jobId, 'a'],
      [jobId, 'b'],
    ]);
  });

  test('is rejected with the error of the cluster', async () => {
    const tooLarge = client.submit('f', randomBytes(LARGE_BYTES));
    const metadata = { limit: 'limits.blob-bytes-max', value: '1000' };
    (await a.uploads.next()).fail(refusal(status.RESOURCE_EXHAUSTED, 'PAYLOAD_TOO_LARGE', { metadata }));
    expect(await failure(tooLarge)).toMatchObject({ reason: 'PAYLOAD_TOO_LARGE', outcome: 'NOT_APPLIED' });
    a.unary.set('submitJobs', () => ({
      results: [created('', { error: refusal(status.ALREADY_EXISTS, 'ID_REUSED') })],
      serverTime: undefined,
    }));
    const reused = client.submit('f', randomBytes(LARGE_BYTES), { id: '01ARZ3NDEKTSV4RRFFQ69G5FAV' });
    await (await a.uploads.next()).take();
    expect((await failure(reused)).reason).toBe('ID_REUSED');
  });

  test('is retried when a node has too many uploads', async () => {
    const done = client.submit('f', randomBytes(LARGE_BYTES));
    const metadata = { limit: 'blob-uploads-max', value: '64' };
    (await a.uploads.next()).fail(refusal(status.RESOURCE_EXHAUSTED, 'LIMIT_REACHED', { metadata }));
    await (await b.uploads.next()).take();
    await done;
  });

  test('is uploaded even if it fits into a message, once the cluster has reported a lower limit', async () => {
    const done = client.submit('f', randomBytes(100 << 10));
    const stream = await a.submits.next();
    const frame = await stream.frames.next();
    const error = refusal(status.RESOURCE_EXHAUSTED, 'PAYLOAD_TOO_LARGE', {
      metadata: { limit: 'limits.payload-bytes-max', value: '50000' },
    });
    stream.send(SubmitFrameResult.create({ frameId: frame.frameId, results: [created('', { error })] }));
    await (await a.uploads.next()).take();
    await done;
    // The client remembers the limit.
    const next = client.submit('f', randomBytes(60_000));
    await (await a.uploads.next()).take();
    await next;
  });

  test('keeps its position among the results of submitMany', async () => {
    const all = client.submitMany([
      { function: 'f', payload: randomBytes(LARGE_BYTES) },
      { function: 'g', payload: 'small' },
    ]);
    const stream = await a.submits.next();
    const frame = await stream.frames.next();
    stream.send(SubmitFrameResult.create({ frameId: frame.frameId, results: [created('small')] }));
    await (await a.uploads.next()).take();
    const results = await all;
    expect(results.map((one) => (one as { jobId: string }).jobId)).toEqual([
      submitted[0]!.jobs[0]!.id,
      'small',
    ]);
  });

  test('can be aborted, with the outcome NOT_APPLIED', async () => {
    const stop = new AbortController();
    const done = client.submit('f', randomBytes(4 << 20), { signal: stop.signal });
    const upload = await a.uploads.next();
    await upload.has(1 << 20);
    stop.abort();
    expect(await failure(done)).toMatchObject({ reason: 'ABORTED', outcome: 'NOT_APPLIED' });
    await upload.cancelled;
  });

  test('times out without an answer', async () => {
    const done = client.submit('f', randomBytes(LARGE_BYTES), { timeoutMs: 300 });
    await (await a.uploads.next()).whole;
    expect(await failure(done)).toMatchObject({ reason: 'TIMED_OUT', outcome: 'NOT_APPLIED' });
  });
});

describe('a small payload that exceeds limits.payload-bytes-max', () => {
  const LIMIT_BYTES = 100;
  const payload = Buffer.alloc(LIMIT_BYTES + 1);

  /** Answers the first frame like a node with this limit, and accepts one upload. */
  async function serve(): Promise<void> {
    const stream = await a.submits.next();
    const { frameId, jobs } = await stream.frames.next();
    const metadata = { limit: 'limits.payload-bytes-max', value: String(LIMIT_BYTES) };
    const error = refusal(status.RESOURCE_EXHAUSTED, 'PAYLOAD_TOO_LARGE', { metadata });
    const results = jobs.map((job) =>
      job.payload.length > LIMIT_BYTES ? created('', { error }) : created('small'),
    );
    stream.send(SubmitFrameResult.create({ frameId, results }));
    await (await a.uploads.next()).take();
  }

  test('is uploaded by submit', async () => {
    void serve();
    const { jobId } = await client.submit('f', payload);
    expect(submitted).toMatchObject([{ jobs: [{ id: jobId, payloadBlob: { size: payload.length } }] }]);
  });

  test('is uploaded by submitMany', async () => {
    void serve();
    const results = await client.submitMany([{ function: 'g' }, { function: 'f', payload }]);
    expect(submitted).toMatchObject([{ jobs: [{ function: 'f', payloadBlob: { size: payload.length } }] }]);
    expect(results).toMatchObject([{ jobId: 'small' }, { jobId: submitted[0]!.jobs[0]!.id }]);
  });

  test('is rejected with allOrNothing', async () => {
    void serve();
    const all = client.submitMany([{ function: 'f', payload }], { allOrNothing: true });
    expect((await failure(all)).reason).toBe('PAYLOAD_TOO_LARGE');
  });
});

describe('a payload stream', () => {
  test('is sent in a message if it is short, otherwise uploaded while it is read', async () => {
    const short = client.submit('f', Readable.from(['Hello ', Buffer.from('World!')]));
    const stream = await a.submits.next();
    const frame = await stream.frames.next();
    expect(Buffer.from(frame.jobs[0]!.payload).toString()).toBe('Hello World!');
    stream.send(SubmitFrameResult.create({ frameId: frame.frameId, results: [created('s')] }));
    await short;
    const bytes = randomBytes(1_000_001);
    for (const chunkBytes of [999, 128 << 10, 700_000]) {
      const long = client.submit('f', Readable.from(chunksOf(bytes, chunkBytes)));
      const upload = await a.uploads.next();
      const { bytes: received } = await upload.take();
      await long;
      expect([upload.size, received.equals(bytes)]).toEqual([0, true]);
    }
  });

  test('is read only as fast as the node accepts it', async () => {
    let given = 0;
    async function* endless(): AsyncGenerator<Buffer, void, undefined> {
      for (;;) {
        given += 128 << 10;
        yield Buffer.alloc(128 << 10);
      }
    }
    const stop = new AbortController();
    const done = client.submit('f', endless(), { signal: stop.signal });
    const upload = await a.uploads.next();
    upload.pause();
    for (let before = -1; before !== given; ) {
      before = given;
      for (let turn = 0; turn < 100; turn++) await new Promise(setImmediate);
    }
    expect(given).toBeLessThan(8 << 20);
    stop.abort();
    await failure(done);
  });

  test('cannot be sent twice, unless the caller passes a function that creates the stream', async () => {
    const bytes = randomBytes(2 << 20);
    const once = client.submit('f', Readable.from(chunksOf(bytes, 10_000)));
    await (await a.uploads.next()).has(1 << 20);
    a.kill();
    const lost = await failure(once);
    expect(lost).toBeInstanceOf(PayloadLostError);
    expect([lost.reason, lost.outcome]).toEqual(['PAYLOAD_LOST', 'NOT_APPLIED']);
    await a.restart();
    const again = client.submit('f', () => chunksOf(bytes, 10_000));
    await (await b.uploads.next()).has(1 << 20);
    b.kill();
    expect((await (await a.uploads.next()).take()).bytes.equals(bytes)).toBe(true);
    await again;
  });

  test('that throws fails the submission, with the thrown error as the cause', async () => {
    async function* broken(): AsyncGenerator<Buffer, void, undefined> {
      yield Buffer.alloc(LARGE_BYTES);
      throw new Error('the disk is gone');
    }
    const failed = failure(client.submit('f', broken()));
    const upload = await a.uploads.next();
    const error = await failed;
    expect(error).toBeInstanceOf(PayloadStreamError);
    expect(error.message).toContain('the disk is gone');
    expect((error.cause as Error).message).toBe('the disk is gone');
    await upload.cancelled;
    expect(submitted).toEqual([]);
  });

  test('fails if the buffer of a chunk has been transferred, as a whole payload does', async () => {
    const gone = new Uint8Array(10);
    structuredClone(gone, { transfer: [gone.buffer] });
    await expect(client.submit('f', Readable.from(['a', gone, 'b']))).rejects.toThrow(
      /stream failed.*transferred/,
    );
    await expect(async () => client.submit('f', gone)).rejects.toThrow(/detached/);
  });
});

describe('a payload stream that becomes silent', () => {
  /** Yields this number of bytes, then nothing until it is closed. */
  function silent(bytes: number) {
    let close!: () => void;
    const closed = new Promise<void>((resolve) => (close = resolve));
    const stream: AsyncIterable<Uint8Array> = {
      [Symbol.asyncIterator]() {
        let given = false;
        return {
          next: () => {
            if (given || bytes === 0) return new Promise(() => {});
            given = true;
            return Promise.resolve({ done: false, value: Buffer.alloc(bytes) });
          },
          return: () => {
            close();
            return Promise.resolve({ done: true, value: undefined });
          },
        };
      },
    };
    return { stream, closed };
  }

  test.each([0, 1_000, 2 * LARGE_BYTES])('after %i bytes times out and is closed', async (bytes) => {
    for (const submit of [
      (stream: AsyncIterable<Uint8Array>) => client.submit('f', stream, { timeoutMs: 80 }),
      (stream: AsyncIterable<Uint8Array>) => client.run('f', stream, { timeoutMs: 80 }).result,
    ]) {
      const { stream, closed } = silent(bytes);
      expect(await failure(submit(stream))).toMatchObject({ reason: 'TIMED_OUT', outcome: 'NOT_APPLIED' });
      await closed;
    }
    expect(submitted).toEqual([]);
  });

  test.each([0, 2 * LARGE_BYTES])(
    'after %i bytes is closed when its signal is aborted or its run is closed',
    async (bytes) => {
      const stop = new AbortController();
      const one = silent(bytes);
      const done = client.submit('f', one.stream, { signal: stop.signal });
      if (bytes > 0) await (await a.uploads.next()).has(256 << 10);
      stop.abort();
      expect(await failure(done)).toMatchObject({ reason: 'ABORTED', outcome: 'NOT_APPLIED' });
      await one.closed;
      const other = silent(bytes);
      const run = client.run('f', other.stream);
      if (bytes > 0) await (await a.uploads.next()).has(256 << 10);
      run.close();
      expect((await failure(run.result)).reason).toBe('CLOSED');
      await other.closed;
    },
  );

  test('fails at once when its node is lost', async () => {
    const { stream, closed } = silent(2 * LARGE_BYTES);
    const done = client.submit('f', stream);
    await (await a.uploads.next()).has(256 << 10);
    a.kill();
    expect(await failure(done)).toBeInstanceOf(PayloadLostError);
    await closed;
  });

  test('is closed when no node can be reached, also if it is a Readable', async () => {
    a.kill();
    b.kill();
    const { stream, closed } = silent(2 * LARGE_BYTES);
    await failure(client.submit('f', stream, { timeoutMs: 80 }));
    await closed;
    const readable = new Readable({ read() {} });
    await failure(client.submit('f', readable, { timeoutMs: 80 }));
    expect(readable.destroyed).toBe(true);
  });

  test('does not time out while it yields small chunks', async () => {
    async function* trickle(): AsyncGenerator<string, void, undefined> {
      for (let i = 0; i < 10; i++) {
        await new Promise((resolve) => setTimeout(resolve, 40));
        yield 'x';
      }
    }
    const done = client.submit('f', trickle(), { timeoutMs: 200 });
    const stream = await a.submits.next();
    const frame = await stream.frames.next();
    expect(Buffer.from(frame.jobs[0]!.payload).toString()).toBe('x'.repeat(10));
    stream.send(SubmitFrameResult.create({ frameId: frame.frameId, results: [created('t')] }));
    await done;
  });
});

describe('a run', () => {
  const accepted = (jobId: string) => ({ kind: Kind.ACCEPTED, jobId, state: JobState.QUEUED });

  test('uploads the payload before each attempt to submit, until the job is accepted', async () => {
    const bytes = randomBytes(LARGE_BYTES);
    const run = client.run('f', bytes);
    await (await a.uploads.next()).take('a'.repeat(32));
    const first = await a.runs.next();
    expect(first.request.job).toMatchObject({ id: run.jobId, payloadBlob: { id: 'a'.repeat(32) } });
    first.fail(noLeader());
    await (await b.uploads.next()).take('b'.repeat(32));
    const second = await b.runs.next();
    expect(second.request.job).toMatchObject({ id: run.jobId, payloadBlob: { id: 'b'.repeat(32) } });
    second.send(accepted(run.jobId));
    second.fail(noLeader());
    const watch = await a.watches.next();
    const event = { attempt: 1, state: JobState.SUCCEEDED, jobId: run.jobId };
    watch.send({ kind: Kind.ENDED, ...event, result: Buffer.from('r') });
    expect(await (await run.result).text()).toBe('r');
    expect(a.uploads.size + b.uploads.size).toBe(0);
  });

  test.each(['ID_TOO_OLD', 'ID_IN_FUTURE'])(
    'reuses the upload of a one-time stream after %s',
    async (reason) => {
      client.run('f', chunksOf(randomBytes(LARGE_BYTES), 10_000));
      const { blob } = await (await a.uploads.next()).take();
      (await a.runs.next()).fail(refusal(status.INVALID_ARGUMENT, reason));
      const secondUpload = a.uploads.next().then(async (upload) => {
        throw new Error(`uploaded again, with ${(await upload.take()).bytes.length} bytes`);
      });
      const { request } = await Promise.race([a.runs.next(), secondUpload]);
      expect(request.job!.payloadBlob).toMatchObject({ id: blob.id, size: LARGE_BYTES });
    },
  );

  test('continues at the next node if its connection is closed between the upload and the submission', async ({
    onTestFinished,
  }) => {
    const uploading = vi.spyOn(GrpcClient.prototype, 'makeBidiStreamRequest');
    onTestFinished(() => uploading.mockRestore());
    const run = client.run('f', randomBytes(LARGE_BYTES));
    const upload = await a.uploads.next();
    await upload.whole;
    (uploading.mock.contexts[0] as GrpcClient).close();
    await upload.take();
    await (await b.uploads.next()).take();
    (await b.runs.next()).fail(refusal(status.FAILED_PRECONDITION, 'WRONG_STATE'));
    expect(await failure(run.result)).toMatchObject({ reason: 'WRONG_STATE', outcome: 'NOT_APPLIED' });
  });

  test.for([0, LARGE_BYTES])(
    'rejects, like a submission, if the gRPC library throws with a payload of %i bytes',
    async (size, { onTestFinished }) => {
      const cause = new Error('defect');
      const broken = vi.spyOn(GrpcClient.prototype, 'makeBidiStreamRequest').mockImplementation(() => {
        throw cause;
      });
      onTestFinished(() => broken.mockRestore());
      const expected = { reason: 'INTERNAL', outcome: 'NOT_APPLIED', cause };
      expect(await failure(client.run('f', randomBytes(size)).result)).toMatchObject(expected);
      expect(await failure(client.submit('f', randomBytes(size)))).toMatchObject(expected);
    },
  );

  test('fetches a large result on demand, and continues after an error', async () => {
    const result = randomBytes(LARGE_BYTES);
    const sha256 = createHash('sha256').update(result).digest();
    const run = client.run('f', UPLOADED);
    const stream = await a.uploadedRun();
    stream.send(accepted(run.jobId));
    const resultBlob = { id: 'c'.repeat(32), size: LARGE_BYTES, sha256 };
    stream.send({ kind: Kind.ENDED, jobId: run.jobId, attempt: 1, state: JobState.SUCCEEDED, resultBlob });
    const largeResult = await run.result;
    expect([largeResult.size, a.downloads.size]).toEqual([LARGE_BYTES, 0]);
    const fetched = largeResult.bytes();
    const first = await a.downloads.next();
    expect(first.request).toMatchObject({
      jobId: run.jobId,
      part: PayloadPart.RESULT,
      offset: 0,
      leaseToken: 0,
    });
    first.send({ size: LARGE_BYTES, sha256, data: result.subarray(0, 1_000) });
    first.fail(noLeader());
    const second = await b.downloads.next();
    expect(second.request.offset).toBe(1_000);
    second.send({ size: LARGE_BYTES, sha256, data: result.subarray(1_000) });
    second.end();
    expect(Buffer.from(await fetched).equals(result)).toBe(true);
    // The result is fetched only once.
    expect(await largeResult.bytes()).toBe(await fetched);
    const streamed = largeResult.stream();
    const reading = streamed.next();
    const third = await b.downloads.next();
    third.send({ size: LARGE_BYTES, sha256, data: result.subarray(0, 10) });
    expect(Buffer.from((await reading).value as Uint8Array)).toEqual(result.subarray(0, 10));
    await streamed.return();
    await third.cancelled;
  });

  test('continues a download that the node ended because the reader was slow', async () => {
    const bytes = randomBytes(LARGE_BYTES);
    const sha256 = createHash('sha256').update(bytes).digest();
    const streamed = client.download('j', 'result');
    const reading = streamed.next();
    const first = await a.downloads.next();
    first.send({ size: LARGE_BYTES, sha256, data: bytes.subarray(0, 1_000) });
    await reading;
    const metadata = { limit: 'slow-reader-ms', value: '30000' };
    first.fail(refusal(status.RESOURCE_EXHAUSTED, 'LIMIT_REACHED', { metadata }));
    const rest = (async () => {
      const parts: Uint8Array[] = [];
      for await (const part of streamed) parts.push(part);
      return Buffer.concat(parts);
    })();
    const second = await a.downloads.next();
    expect(second.request.offset).toBe(1_000);
    second.send({ size: LARGE_BYTES, sha256, data: bytes.subarray(1_000) });
    second.end();
    expect((await rest).equals(bytes.subarray(1_000))).toBe(true);
  });

  test('rejects a result that is too large for memory, and one with a wrong checksum', async () => {
    const run = client.run('f', UPLOADED);
    const stream = await a.uploadedRun();
    stream.send(accepted(run.jobId));
    const resultBlob = { id: 'c'.repeat(32), size: (1 << 20) + 1, sha256: Buffer.alloc(32) };
    stream.send({ kind: Kind.ENDED, jobId: run.jobId, attempt: 1, state: JobState.SUCCEEDED, resultBlob });
    expect(await failure((await run.result).bytes())).toMatchObject({
      reason: 'PAYLOAD_TOO_LARGE',
      metadata: { limit: 'payloadBytesMax', value: String(1 << 20) },
    });
    const reading = client.download(run.jobId, 'result').next();
    const download = await a.downloads.next();
    download.send({ size: 2, sha256: Buffer.alloc(32), data: Buffer.from('ab') });
    expect(Buffer.from((await reading).value as Uint8Array).toString()).toBe('ab');
    const all = (async () => {
      for await (const _ of client.download(run.jobId, 'result'));
    })();
    const other = await a.downloads.next();
    other.send({ size: 2, sha256: Buffer.alloc(32), data: Buffer.from('ab') });
    other.end();
    expect((await failure(all)).code).toBe('DATA_LOSS');
  });
});
