import { createHash, randomBytes } from 'node:crypto';
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { JobView } from '../../../../../proto/gen/gearmesh/v1/common.js';
import { JobServiceService, JobSpec } from '../../../../../proto/gen/gearmesh/v1/job.js';
import {
  DownloadPayloadRequest,
  type DownloadPayloadResponse,
  PayloadPart,
  type UploadPayloadResponse,
} from '../../../../../proto/gen/gearmesh/v1/payloads.js';
import { CompleteJobRequest, WorkerServiceService } from '../../../../../proto/gen/gearmesh/v1/worker.js';
import { GearmeshError } from '../../../../../src/cluster/state/errors.js';
import type { JobView as View } from '../../../../../src/cluster/state/types.js';
import { JOB_ID, jobView } from './fake-node.js';
import {
  Answers,
  detailsOf,
  errorOf,
  type GrpcFixture,
  roundTrips,
  startGrpcFixture,
  unary,
} from './harness.js';
import { ManualClock } from './manual-clock.js';

/**
 * Goal: large payloads are uploaded and downloaded in chunks, at the speed of the slower side. An upload is rejected as soon as
 * it exceeds the limit, and an incomplete upload leaves no data behind.
 */
const BLOB_BYTES_MAX = 8 << 20;
const CHUNK_BYTES = 128 << 10;
let fixture: GrpcFixture;
let clock: ManualClock;

beforeEach(async () => {
  clock = new ManualClock();
  fixture = await startGrpcFixture({ clock });
  fixture.node.settingsNow.blobBytesMax = BLOB_BYTES_MAX;
});
afterEach(() => fixture.stop());

/** Starts an upload. `answer` settles with its result. */
function startUpload() {
  let resolveAnswer!: (answer: UploadPayloadResponse) => void;
  let rejectAnswer!: (error: unknown) => void;
  const answer = new Promise<UploadPayloadResponse>((resolve, reject) => {
    resolveAnswer = resolve;
    rejectAnswer = reject;
  });
  answer.catch(() => {});
  const stream = fixture.payload.uploadPayload((error, value) =>
    error === null ? resolveAnswer(value!) : rejectAnswer(error),
  );
  // After a rejection, the stream also emits the error.
  stream.on('error', () => {});
  return { stream, answer };
}

function upload(bytes: Buffer, size = bytes.length): Promise<UploadPayloadResponse> {
  const { stream, answer } = startUpload();
  for (let at = 0; at < Math.max(1, bytes.length); at += CHUNK_BYTES) {
    stream.write({ size: at === 0 ? size : 0, data: bytes.subarray(at, at + CHUNK_BYTES) });
  }
  stream.end();
  return answer;
}

function download(
  request: Parameters<typeof DownloadPayloadRequest.create>[0],
): Answers<DownloadPayloadResponse> {
  return new Answers(
    fixture.payload.downloadPayload(DownloadPayloadRequest.create({ jobId: JOB_ID, ...request })),
  );
}

describe('an upload', () => {
  test('becomes a blob, with or without its size in the first message', async () => {
    const bytes = randomBytes(1_000_000);
    for (const size of [bytes.length, 0]) {
      const { blob } = await upload(bytes, size);
      expect(blob).toMatchObject({ size: bytes.length });
      expect(Buffer.from(blob!.sha256)).toEqual(createHash('sha256').update(bytes).digest());
      expect(fixture.node.blobs.stored.get(blob!.id)!.equals(bytes)).toBe(true);
      expect(fixture.node.calls.at(-1)).toEqual(['createBlob', size || -1]);
    }
  });

  test.each<[string, () => Promise<unknown>, string[], string]>([
    ['no bytes', () => upload(Buffer.alloc(0)), ['data'], 'INVALID_FIELD'],
    ['fewer bytes than declared', () => upload(Buffer.alloc(10), 11), ['size'], 'INVALID_FIELD'],
    ['more bytes than declared', () => upload(Buffer.alloc(11), 10), ['size'], 'INVALID_FIELD'],
    [
      'a declared size over the limit',
      () => upload(Buffer.alloc(1), BLOB_BYTES_MAX + 1),
      ['size'],
      'PAYLOAD_TOO_LARGE',
    ],
    [
      'a message that is too large',
      () => {
        const { stream, answer } = startUpload();
        stream.end({ size: 0, data: Buffer.alloc(CHUNK_BYTES + 1) });
        return answer;
      },
      ['data'],
      'INVALID_FIELD',
    ],
    [
      'a size in a later message',
      () => {
        const { stream, answer } = startUpload();
        stream.write({ size: 2, data: Buffer.alloc(1) });
        stream.end({ size: 2, data: Buffer.alloc(1) });
        return answer;
      },
      ['size'],
      'INVALID_FIELD',
    ],
  ])('with %s is rejected and leaves no data', async (_, call, fields, reason) => {
    const error = await errorOf(call());
    expect(error).toMatchObject({ reason, fields });
    expect(fixture.node.blobs.writers.every(({ state }) => state === 'aborted')).toBe(true);
  });

  test('is rejected if its last message exceeds the limit, even if the end of the stream arrived together with it', async () => {
    fixture.node.settingsNow.blobBytesMax = 2 * CHUNK_BYTES;
    let release!: () => void;
    const held = new Promise<void>((resolve) => {
      release = resolve;
    });
    fixture.node.blobs.writeAnswer = () => held;
    const answer = upload(Buffer.alloc(2 * CHUNK_BYTES + 1), 0);
    // Gives the remaining messages time to arrive. They are not processed until the first message is stored.
    await roundTrips(fixture, 50);
    release();
    expect(await errorOf(answer)).toMatchObject({ reason: 'PAYLOAD_TOO_LARGE' });
    expect(fixture.node.blobs.stored.size).toBe(0);
  });

  test('is rejected as soon as it exceeds the limit', async () => {
    const { stream, answer } = startUpload();
    let sent = 0;
    let isRejected = false;
    const pump = (): void => {
      while (!isRejected && stream.write({ size: 0, data: Buffer.alloc(CHUNK_BYTES) })) sent += CHUNK_BYTES;
    };
    stream.on('drain', pump);
    answer.catch(() => {
      isRejected = true;
    });
    pump();
    const error = await errorOf(answer);
    expect(error).toMatchObject({
      code: status.RESOURCE_EXHAUSTED,
      reason: 'PAYLOAD_TOO_LARGE',
      metadata: { limit: 'limits.blob-bytes-max', value: String(BLOB_BYTES_MAX) },
    });
    expect(fixture.node.blobs.writers[0]).toMatchObject({ state: 'aborted', bytes: BLOB_BYTES_MAX });
    expect(sent).toBeLessThan(3 * BLOB_BYTES_MAX);
  });

  test('is read no faster than it is stored', async () => {
    let go = (): void => {};
    fixture.node.blobs.writeAnswer = () => new Promise((resolve) => (go = resolve));
    const answer = upload(randomBytes(4 << 20));
    await fixture.node.until(() => fixture.node.blobs.writers[0]?.writing === 1);
    for (let i = 0; i < 10; i++) await unary(fixture.job, JobServiceService.getJob, getJob());
    const [writer] = fixture.node.blobs.writers;
    expect(writer!.bytes).toBe(CHUNK_BYTES);
    fixture.node.blobs.writeAnswer = async () => {};
    go();
    await answer;
    expect(writer!.writingMax).toBe(1);
  });

  test('leaves no data if it is cancelled or times out', async () => {
    const cancelled = startUpload();
    cancelled.stream.write({ size: 100, data: Buffer.alloc(10) });
    await fixture.node.until(() => fixture.node.blobs.writers[0]?.bytes === 10);
    cancelled.stream.cancel();
    await fixture.node.until(() => fixture.node.blobs.writers[0]!.state === 'aborted');
    const stalled = startUpload();
    stalled.stream.write({ size: 100, data: Buffer.alloc(10) });
    await fixture.node.until(() => fixture.node.blobs.writers[1]?.bytes === 10);
    await unary(fixture.job, JobServiceService.getJob, getJob());
    await clock.walk(60_000, 60_000);
    expect(await errorOf(stalled.answer)).toMatchObject({ code: status.CANCELLED, reason: 'CANCELLED' });
    expect(fixture.node.blobs.writers[1]!.state).toBe('aborted');
  });

  test('is kept alive by messages without bytes', async () => {
    const { stream, answer } = startUpload();
    stream.write({ size: 0, data: Buffer.alloc(0) });
    await fixture.node.until(() => fixture.node.blobs.writers.length === 1);
    for (let i = 0; i < 4; i++) {
      await clock.walk(50_000, 50_000);
      stream.write({ size: 0, data: Buffer.alloc(0) });
      // The message must arrive before the clock advances again.
      await fixture.node.until(() => fixture.node.blobs.writers[0]!.writes === i + 2);
    }
    stream.end({ size: 0, data: Buffer.from('at last') });
    expect((await answer).blob).toMatchObject({ size: 7 });
  });

  test('fails with the error of the node', async () => {
    fixture.node.blobs.finishAnswer = async () => {
      throw new GearmeshError('NO_LEADER');
    };
    expect(await errorOf(upload(Buffer.alloc(10)))).toMatchObject({ reason: 'NO_LEADER' });
    expect(fixture.node.blobs.writers[0]!.state).toBe('aborted');
  });
});

const getJob = () => ({ namespace: '', jobId: JOB_ID, view: JobView.FULL, consistency: 0, minRevision: '' });

describe('a job with an upload', () => {
  const good = { id: 'a'.repeat(32), size: 10, sha256: Buffer.alloc(32, 1) };
  const submit = (job: Parameters<typeof JobSpec.create>[0]) =>
    unary(fixture.job, JobServiceService.submitJob, {
      namespace: '',
      job: JobSpec.create({ function: 'f', ...job }),
    });

  test('references the upload as returned by UploadPayload', async () => {
    await submit({ payloadBlob: good });
    expect(fixture.node.submitted[0]![0]).toMatchObject({
      payloadBlob: { id: good.id, size: 10, digest: Buffer.alloc(32, 1) },
    });
  });

  test.each<[string, Parameters<typeof JobSpec.create>[0], string[]]>([
    ['with a payload as well', { payload: Buffer.from('x'), payloadBlob: good }, ['job.payload_blob']],
    [
      'with an empty reference',
      { payloadBlob: {} },
      ['id', 'size', 'sha256'].map((f) => `job.payload_blob.${f}`),
    ],
    ['with an invalid id', { payloadBlob: { ...good, id: 'A'.repeat(32) } }, ['job.payload_blob.id']],
  ])('%s is rejected, and the error names the fields', async (_, job, fields) => {
    expect(await errorOf(submit(job))).toMatchObject({ reason: 'INVALID_FIELD', fields });
  });

  test('is rejected if the upload or the inline payload is too large', async () => {
    const size = BLOB_BYTES_MAX + 1;
    expect(await errorOf(submit({ payloadBlob: { ...good, size } }))).toMatchObject({
      reason: 'PAYLOAD_TOO_LARGE',
      fields: ['job.payload_blob'],
      metadata: { limit: 'limits.blob-bytes-max', value: String(BLOB_BYTES_MAX) },
    });
    const call = submit({ payload: Buffer.alloc((256 << 10) + 1) });
    await expect(call).rejects.toThrow(
      'job.payload has 262145 bytes, the limit is 262144: upload it with UploadPayload and set payload_blob',
    );
    const mixed = await unary(fixture.job, JobServiceService.submitJobs, {
      namespace: '',
      allOrNothing: false,
      jobs: [
        JobSpec.create({ function: 'f', payloadBlob: good }),
        JobSpec.create({ function: 'f', payloadBlob: { ...good, size } }),
      ],
    });
    expect(mixed.results.map(({ error }) => error === undefined)).toEqual([true, false]);
  });

  test('has references to its payload and result in every view', async () => {
    const ref = { id: good.id, size: 10, digest: Buffer.alloc(32, 1) };
    fixture.node.job = () =>
      jobView({ payload: Buffer.alloc(0), payloadBlob: ref, resultBlob: { ...ref, size: 11 } });
    for (const view of [JobView.BASIC, JobView.FULL]) {
      const job = await unary(fixture.job, JobServiceService.getJob, { ...getJob(), view });
      expect(job).toMatchObject({ payloadSize: 10, resultSize: 11, payloadBlob: good });
      expect(job.resultBlob).toMatchObject({ size: 11 });
    }
  });

  test('can be completed with an uploaded result', async () => {
    const lease = { namespace: '', jobId: JOB_ID, leaseToken: 11 };
    await unary(
      fixture.worker,
      WorkerServiceService.completeJob,
      CompleteJobRequest.create({ ...lease, resultBlob: good }),
    );
    expect(fixture.node.calls.at(-1)![3]).toMatchObject({ resultBlob: { id: good.id, size: 10 } });
    const both = CompleteJobRequest.create({ ...lease, resultBlob: good, result: Buffer.from('r') });
    expect(await errorOf(unary(fixture.worker, WorkerServiceService.completeJob, both))).toMatchObject({
      fields: ['result_blob'],
    });
  });
});

describe('a download', () => {
  const bytesOf = (all: readonly DownloadPayloadResponse[]): Buffer =>
    Buffer.concat(all.map(({ data }) => data));

  function jobIs(overrides: Partial<View>): void {
    fixture.node.job = () => jobView({ state: 'succeeded', ...overrides });
  }

  test('returns the payload and the result, small or large, from any offset', async () => {
    const large = randomBytes(1_000_000);
    const ref = fixture.node.blobs.put(large);
    jobIs({ payload: Buffer.from('small'), resultBlob: ref });
    const small = download({ part: PayloadPart.PAYLOAD, offset: 1 });
    expect(await small.end).toBeNull();
    expect([bytesOf(small.all).toString(), small.all[0]!.size, small.all[0]!.sha256.length]).toEqual([
      'mall',
      5,
      0,
    ]);
    for (const offset of [0, 1, 999_999, 1_000_000]) {
      const part = download({ part: PayloadPart.RESULT, offset });
      expect(await part.end).toBeNull();
      expect(bytesOf(part.all).equals(large.subarray(offset))).toBe(true);
      expect(part.all[0]!.size).toBe(large.length);
      expect(Buffer.from(part.all[0]!.sha256)).toEqual(Buffer.from(ref.digest));
    }
    const beyond = download({ part: PayloadPart.RESULT, offset: 1_000_001 });
    expect(detailsOf(await beyond.end)).toMatchObject({ reason: 'INVALID_FIELD', fields: ['offset'] });
  });

  test('makes a linearizable read only if the local state is not sufficient', async () => {
    jobIs({ payload: Buffer.from('p') });
    await download({ part: PayloadPart.PAYLOAD }).end;
    expect(fixture.node.calls.map((call) => call[3])).toEqual(['eventual']);
    let asked = 0;
    fixture.node.job = () =>
      jobView(++asked === 1 ? { state: 'running' } : { state: 'succeeded', result: Buffer.from('r') });
    const late = download({ part: PayloadPart.RESULT });
    expect(await late.end).toBeNull();
    expect(bytesOf(late.all).toString()).toBe('r');
    expect(fixture.node.calls.slice(1).map((call) => call[3])).toEqual(['eventual', 'linearizable']);
  });

  test('is rejected with the matching error', async () => {
    jobIs({ state: 'running', token: 12, payload: Buffer.from('p') });
    expect(detailsOf(await download({ part: PayloadPart.RESULT }).end)).toMatchObject({
      reason: 'NOT_FOUND',
    });
    expect(detailsOf(await download({ part: PayloadPart.PAYLOAD, leaseToken: 11 }).end)).toMatchObject({
      reason: 'LEASE_LOST',
    });
    expect(await download({ part: PayloadPart.PAYLOAD, leaseToken: 12 }).end).toBeNull();
    expect(detailsOf(await download({}).end)).toMatchObject({ fields: ['part'] });
    jobIs({ payloadBlob: { id: 'b'.repeat(32), size: 5, digest: Buffer.alloc(32) } });
    expect(detailsOf(await download({ part: PayloadPart.PAYLOAD }).end)).toMatchObject({
      reason: 'NOT_FOUND',
    });
  });

  test('reads no faster than the client, and ends when the client disconnects or stops reading', async () => {
    let read = 0;
    fixture.node.blobs.readAnswer = async (at) => {
      read = at;
    };
    jobIs({ resultBlob: fixture.node.blobs.put(randomBytes(BLOB_BYTES_MAX)) });
    const request = DownloadPayloadRequest.create({ jobId: JOB_ID, part: PayloadPart.RESULT });
    const start = () => {
      const stream = fixture.payload.downloadPayload(request);
      stream.once('data', () => stream.pause());
      return stream;
    };
    const stream = start();
    stream.on('error', () => {});
    const settle = async (): Promise<void> => {
      for (let before = -1; before !== read || read === 0; ) {
        before = read;
        for (let i = 0; i < 10; i++) await unary(fixture.job, JobServiceService.getJob, getJob());
      }
    };
    await settle();
    expect(read).toBeLessThan(BLOB_BYTES_MAX / 2);
    stream.cancel();
    await fixture.node.until(() => fixture.node.blobs.reading === 0);

    const stalled = start();
    const end = new Promise((resolve) => stalled.on('error', resolve));
    await settle();
    await clock.walk(30_000, 30_000);
    await fixture.node.until(() => fixture.node.blobs.reading === 0);
    stalled.resume();
    expect(detailsOf(await end)).toMatchObject({
      reason: 'LIMIT_REACHED',
      metadata: { limit: 'slow-reader-ms' },
    });
  });
});
