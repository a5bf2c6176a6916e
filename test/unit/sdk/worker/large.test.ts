import { createHash, randomBytes } from 'node:crypto';
import { status } from '@grpc/grpc-js';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { PayloadPart } from '../../../../proto/gen/gearmesh/v1/payloads.js';
import {
  type Assignment,
  type CompleteJobRequest,
  type JobOutcome,
  LeaseLostReason,
  OutcomeKind,
} from '../../../../proto/gen/gearmesh/v1/worker.js';
import { NonRetryableError, Worker, type WorkerOptions } from '../../../../src/sdk/worker/index.js';
import { Gate } from '../../../support/gate.js';
import { useSteadyTime } from '../../../support/steady-time.js';
import { noLeader, refusal, ScriptedNode } from '../client/scripted-node.js';
import { assignment, WorkSession } from './work-session.js';

useSteadyTime();

/**
 * Goal: a payload that is too large for a frame is loaded before the handler is called, or read as a stream. A large result is
 * uploaded, and CompleteJob then ends the job. If a node fails, a transfer continues or restarts at another node. Losing the
 * lease stops the transfer.
 */
const LARGE_BYTES = 300 << 10;
let a: ScriptedNode;
let b: ScriptedNode;
let worker: Worker;
let completed: CompleteJobRequest[];

beforeEach(async () => {
  [a, b] = [await ScriptedNode.start(), await ScriptedNode.start()];
  completed = [];
  for (const node of [a, b]) {
    node.unary.set('completeJob', (request: CompleteJobRequest) => {
      completed.push(request);
      return { revision: 'r1' };
    });
  }
});

afterEach(async () => {
  a.kill();
  b.kill();
  await worker.stop({ timeoutMs: 0 });
});

async function attached(
  options: Partial<WorkerOptions>,
  handler: Parameters<Worker['handle']>[1],
): Promise<WorkSession> {
  worker = new Worker({ endpoints: [a.address, b.address], order: 'listed', name: 'w', ...options });
  worker.handle('f', handler);
  const started = worker.start();
  const node = await WorkSession.welcome(a);
  await started;
  return node;
}

function blobAssignment(payload: Buffer, token = 1): Assignment {
  const sha256 = createHash('sha256').update(payload).digest();
  return assignment(token, { payloadBlob: { id: 'a'.repeat(32), size: payload.length, sha256 } });
}

function ended(type: string): Promise<void> {
  return new Promise((resolve) => {
    worker.on('job', (event) => {
      if (event.type === type) resolve();
    });
  });
}

describe('a large payload', () => {
  const payload = randomBytes(LARGE_BYTES);

  test('is loaded before the handler is called', async () => {
    let seen: Uint8Array | undefined;
    const node = await attached({}, (job) => {
      seen = job.payload;
    });
    node.send({ assignments: [blobAssignment(payload)] });
    const download = await a.downloads.next();
    expect(download.request).toMatchObject({ jobId: 'job-1', part: PayloadPart.PAYLOAD, leaseToken: 1 });
    expect(seen).toBeUndefined();
    download.send({ size: LARGE_BYTES, data: payload.subarray(0, 1_000) });
    download.fail(noLeader());
    const rest = await b.downloads.next();
    expect(rest.request.offset).toBe(1_000);
    rest.send({ size: LARGE_BYTES, data: payload.subarray(1_000) });
    rest.end();
    let frame = await node.next();
    while (frame.outcomes.length === 0) frame = await node.next();
    expect(Buffer.from(seen!).equals(payload)).toBe(true);
    expect(frame.outcomes[0]!.kind).toBe(OutcomeKind.COMPLETE);
  });

  test('above the limit for memory is available only as a stream', async () => {
    let thrown: unknown;
    const node = await attached({ payloadBytesMax: 1_000 }, async (job) => {
      try {
        job.text();
      } catch (error) {
        thrown = error;
      }
      const parts: Uint8Array[] = [];
      for await (const part of job.stream()) parts.push(part);
      return Buffer.concat(parts).length;
    });
    node.send({ assignments: [blobAssignment(payload)] });
    const download = await a.downloads.next();
    download.send({ size: LARGE_BYTES, data: payload });
    download.end();
    let frame = await node.next();
    while (frame.outcomes.length === 0) frame = await node.next();
    expect(Buffer.from(frame.outcomes[0]!.result).toString()).toBe(String(LARGE_BYTES));
    expect(thrown).toMatchObject({ reason: 'PAYLOAD_TOO_LARGE', metadata: { limit: 'payloadBytesMax' } });
  });

  test('that cannot be loaded fails the attempt', async () => {
    const node = await attached({}, () => 'never');
    node.send({ assignments: [blobAssignment(payload)] });
    const download = await a.downloads.next();
    download.send({ size: 3, sha256: Buffer.alloc(32), data: Buffer.from('abc') });
    download.end();
    let frame = await node.next();
    while (frame.outcomes.length === 0) frame = await node.next();
    expect(frame.outcomes[0]).toMatchObject({ kind: OutcomeKind.FAIL, retryable: true });
    expect(frame.outcomes[0]!.error?.code).toBe('DATA_LOSS');
  });
});

describe('a large result', () => {
  const result = randomBytes(LARGE_BYTES);

  test('is uploaded and completes the job', async () => {
    const node = await attached({}, async (_, ctx) => {
      await ctx.data('chunk');
      ctx.resultContentType = 'x/y';
      return result;
    });
    const done = ended('succeeded');
    node.send({ assignments: [assignment(1)] });
    const upload = await a.uploads.next();
    const { bytes, blob } = await upload.take();
    await done;
    expect(bytes.equals(result)).toBe(true);
    expect(completed[0]).toMatchObject({
      jobId: 'job-1',
      leaseToken: 1,
      resultContentType: 'x/y',
      dataCount: 1,
      resultBlob: { id: blob.id, size: LARGE_BYTES },
    });
    // The worker can accept another job. The frame has no outcome, because CompleteJob has already ended the job.
    let frame = await node.next();
    while (frame.credit === 0) frame = await node.next();
    expect([frame.credit, frame.outcomes.length]).toEqual([2, 0]);
  });

  test('may be a stream, which is sent in a frame if it is short', async () => {
    async function* chunks(count: number): AsyncGenerator<Buffer, void, undefined> {
      for (let i = 0; i < count; i++) yield result;
    }
    const node = await attached({}, (job) => chunks(job.text() === 'long' ? 3 : 0));
    node.send({ assignments: [assignment(1, { payload: Buffer.from('short') })] });
    let frame = await node.next();
    while (frame.outcomes.length === 0) frame = await node.next();
    expect(frame.outcomes[0]).toMatchObject({ kind: OutcomeKind.COMPLETE, resultBlob: undefined });
    const done = ended('succeeded');
    node.send({ assignments: [assignment(2, { payload: Buffer.from('long') })] });
    expect((await (await a.uploads.next()).take()).bytes).toHaveLength(3 * LARGE_BYTES);
    await done;
    expect(completed[0]).toMatchObject({ leaseToken: 2, resultContentType: 'application/octet-stream' });
  });

  test('is uploaded to another node when the first one is lost', async () => {
    const node = await attached({}, () => randomBytes(4 << 20));
    const done = ended('succeeded');
    node.send({ assignments: [assignment(1)] });
    await (await a.uploads.next()).has(1 << 20);
    a.kill();
    await WorkSession.welcome(b);
    await (await b.uploads.next()).take();
    await done;
    expect(completed).toHaveLength(1);
  });

  test('whose stream throws fails the attempt like an error of the handler', async () => {
    async function* broken(): AsyncGenerator<Buffer, void, undefined> {
      yield result;
      yield result;
      throw new NonRetryableError('no more', { code: 'BROKEN' });
    }
    const node = await attached({}, () => broken());
    node.send({ assignments: [assignment(1)] });
    const upload = await a.uploads.next();
    let frame = await node.next();
    while (frame.outcomes.length === 0) frame = await node.next();
    expect(frame.outcomes[0]).toMatchObject({ kind: OutcomeKind.FAIL, retryable: false });
    expect(frame.outcomes[0]!.error).toMatchObject({ code: 'BROKEN', message: 'no more' });
    await upload.cancelled;
    expect(completed).toEqual([]);
  });

  test.each([0, 2])('whose stream hangs after %i chunks frees its slot, and is cancelled', async (count) => {
    const [hangs, cancelled] = [new Gate(), new Gate()];
    let pulls = 0;
    const source = {
      pull: (stream: ReadableStreamDefaultController) =>
        pulls++ < count ? stream.enqueue(result) : hangs.open(),
      cancel: () => {
        cancelled.open();
        return new Promise<void>(() => {});
      },
    };
    const node = await attached({}, () => new ReadableStream(source, { highWaterMark: 0 }));
    node.send({ assignments: [assignment(1)] });
    if (count > 0) await a.uploads.next();
    await hangs.passed;
    node.send({ leasesLost: [{ leaseToken: 1, reason: LeaseLostReason.TIMEOUT }] });
    await cancelled.passed;
    await expect.poll(() => worker.active, { timeout: 30_000 }).toBe(0);
  });

  test('is not uploaded further after the lease was lost', async () => {
    const node = await attached({}, () => randomBytes(8 << 20));
    const lost = ended('lost');
    node.send({ assignments: [assignment(1)] });
    const upload = await a.uploads.next();
    upload.pause();
    node.send({ leasesLost: [{ leaseToken: 1, reason: LeaseLostReason.CANCELLED }] });
    await lost;
    await upload.cancelled;
    expect(completed).toEqual([]);
  });
});

describe('a result that exceeds a lowered limit for frames', () => {
  const result = randomBytes(101);

  /** Assigns a job, and rejects its outcome like a node whose limit is now 100 bytes. */
  async function rejected(): Promise<WorkSession> {
    const node = await attached({ printFailures: false }, () => result);
    node.send({ assignments: [assignment(1)] });
    await nextOutcome(node);
    const metadata = { limit: 'limits.payload-bytes-max', value: '100' };
    const error = refusal(status.RESOURCE_EXHAUSTED, 'PAYLOAD_TOO_LARGE', { metadata });
    node.send({ outcomeResults: [{ leaseToken: 1, revision: '', error }] });
    return node;
  }

  async function nextOutcome(node: WorkSession): Promise<JobOutcome> {
    let frame = await node.next();
    while (frame.outcomes.length === 0) frame = await node.next();
    return frame.outcomes[0]!;
  }

  test('is uploaded, and so is the next one without a rejection', async () => {
    const node = await rejected();
    const done = ended('succeeded');
    expect((await (await a.uploads.next()).take()).bytes.equals(result)).toBe(true);
    await done;
    expect(completed).toMatchObject([{ leaseToken: 1, resultBlob: { size: result.length } }]);
    node.send({ assignments: [assignment(2)] });
    expect((await (await a.uploads.next()).take()).bytes.equals(result)).toBe(true);
  });

  test('keeps its lease through a reconnect, and is not sent in a frame again', async () => {
    const node = await rejected();
    await a.uploads.next();
    node.end();
    const first = await (await b.works.next()).frames.next();
    expect([first.hello?.resume?.heldTokens, first.outcomes]).toEqual([[1], []]);
  });

  test('is replaced by its error if the upload is too large as well', async () => {
    const node = await rejected();
    (await a.uploads.next()).fail(refusal(status.RESOURCE_EXHAUSTED, 'PAYLOAD_TOO_LARGE'));
    const resultContentType = expect.stringContaining('invalid-result');
    expect(await nextOutcome(node)).toMatchObject({ kind: OutcomeKind.COMPLETE, resultContentType });
  });
});
