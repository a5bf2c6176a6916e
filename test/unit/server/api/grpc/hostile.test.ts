import { randomBytes } from 'node:crypto';
import { connect } from 'node:net';
import { Client, credentials, Metadata, status } from '@grpc/grpc-js';
import fc from 'fast-check';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Consistency, JobView, Priority } from '../../../../../proto/gen/gearmesh/v1/common.js';
import {
  GetJobRequest,
  JobServiceService,
  JobSpec,
  SubmitFrame,
  type SubmitJobRequest,
} from '../../../../../proto/gen/gearmesh/v1/job.js';
import { GearmeshError } from '../../../../../src/cluster/state/errors.js';
import { sendInvalidInput } from '../../../../support/bad-frames.js';
import { useSteadyTime } from '../../../../support/steady-time.js';
import { JOB_ID } from './fake-node.js';
import { Answers, detailsOf, errorOf, type GrpcFixture, startGrpcFixture, unary } from './harness.js';

useSteadyTime();

let fixture: GrpcFixture;
beforeEach(async () => {
  fixture = await startGrpcFixture();
});
afterEach(() => fixture.stop());

const submit = (job: Parameters<typeof JobSpec.create>[0], namespace = '') =>
  unary(fixture.job, JobServiceService.submitJob, { namespace, job: JobSpec.create(job) });
const seconds = (s: number, nanos = 0) => ({ seconds: s, nanos });

test.each<[string, Parameters<typeof JobSpec.create>[0], string[]]>([
  ['a missing function', {}, ['job.function']],
  ['a function name that is too long', { function: 'ü'.repeat(128) }, ['job.function']],
  ['a function name with control characters', { function: 'a\u0000b' }, ['job.function']],
  ['an id that is not a ULID', { function: 'f', id: 'x'.repeat(26) }, ['job.id']],
  ['a negative delay', { function: 'f', delay: seconds(-1) }, ['job.delay']],
  ['a delay of mixed signs', { function: 'f', delay: seconds(1, -1) }, ['job.delay']],
  ['run_at together with delay', { function: 'f', delay: seconds(1), runAt: seconds(1) }, ['job.delay']],
  ['an invalid time', { function: 'f', runAt: seconds(1, -5) }, ['job.run_at']],
  ['a time after the year 9999', { function: 'f', startDeadline: seconds(2 ** 45) }, ['job.start_deadline']],
  ['an unknown priority', { function: 'f', priority: 9 as Priority }, ['job.priority']],
  ['a unique key that is too long', { function: 'f', uniqueKey: 'k'.repeat(1_025) }, ['job.unique_key']],
  ['too much metadata', { function: 'f', metadata: { k: 'v'.repeat(8_192) } }, ['job.metadata']],
  ['an invalid traceparent', { function: 'f', traceparent: 'abc' }, ['job.traceparent']],
  ['too many attempts', { function: 'f', retry: { maxAttempts: 10_001 } }, ['job.retry.max_attempts']],
  [
    'a multiplier that is not a number',
    { function: 'f', retry: { multiplier: Number.NaN } },
    ['job.retry.multiplier'],
  ],
  ['jitter above 1', { function: 'f', retry: { jitter: 1.5 } }, ['job.retry.jitter']],
  [
    'a maximum backoff below the initial one',
    { function: 'f', retry: { initialBackoff: seconds(9), maxBackoff: seconds(1) } },
    ['job.retry.max_backoff'],
  ],
  [
    'a job with five invalid fields',
    { id: 'x', contentType: 'c'.repeat(256), runTimeout: seconds(4e7), resultRetention: seconds(-1) },
    ['job.id', 'job.function', 'job.content_type', 'job.run_timeout', 'job.result_retention'],
  ],
])('%s is INVALID_ARGUMENT and names the field', async (_, job, fields) => {
  const error = await errorOf(submit(job));
  expect(error).toMatchObject({ code: status.INVALID_ARGUMENT, reason: 'INVALID_FIELD' });
  expect(error.fields).toEqual(fields);
  expect(fixture.node.submitted).toEqual([]);
});

test('an invalid revision, consistency and view are rejected', async () => {
  const request = GetJobRequest.create({
    jobId: JOB_ID,
    minRevision: '12',
    consistency: 7 as Consistency,
    view: 8 as JobView,
  });
  const error = await errorOf(unary(fixture.job, JobServiceService.getJob, request));
  expect(error.fields).toEqual(['view', 'min_revision', 'consistency']);
});

test('a payload over the limit is rejected, and the error names the limit', async () => {
  const error = await errorOf(submit({ function: 'f', payload: Buffer.alloc(262_145) }));
  expect(error).toMatchObject({ code: status.RESOURCE_EXHAUSTED, reason: 'PAYLOAD_TOO_LARGE' });
  expect(error.metadata).toMatchObject({
    limit: 'limits.payload-bytes-max',
    value: '262144',
    outcome: 'NOT_APPLIED',
  });
  expect(error.fields).toEqual(['job.payload']);
  await submit({ function: 'f', payload: Buffer.alloc(262_144) });
});

test('a message over the limit is rejected in unary calls and streams', async () => {
  const error = await errorOf(submit({ function: 'f', payload: Buffer.alloc(5 << 20) }));
  expect(error).toMatchObject({ code: status.RESOURCE_EXHAUSTED, reason: 'PAYLOAD_TOO_LARGE' });
  const metadata = { limit: 'message-bytes-max', value: String(4 << 20), outcome: 'NOT_APPLIED' };
  expect(error.metadata).toEqual(metadata);
  const stream = fixture.job.submitStream();
  const answers = new Answers(stream);
  stream.write(SubmitFrame.create({ jobs: [{ function: 'f', payload: Buffer.alloc(5 << 20) }] }));
  // The error would also end the unanswered frames before this one.
  expect(detailsOf(await answers.end)).toMatchObject({
    reason: 'PAYLOAD_TOO_LARGE',
    metadata: { ...metadata, outcome: 'UNKNOWN' },
  });
  expect(fixture.node.submitted).toEqual([]);
  await submit({ function: 'f' });
});

test('a call whose message is over the limit is counted once', async () => {
  await sendInvalidInput(fixture.server.address, 'grpc', 'huge-message');
  // Ensures that the server has processed the end of the previous connection.
  await submit({ function: 'f' });
  expect(fixture.counted).toEqual([
    'error PAYLOAD_TOO_LARGE',
    'SubmitJob RESOURCE_EXHAUSTED',
    'SubmitJob OK',
  ]);
});

/** Client that sends raw bytes instead of encoded messages. */
function rawClient() {
  const client = new Client(fixture.server.address, credentials.createInsecure());
  const identity = (bytes: Buffer) => bytes;
  return {
    client,
    call: (path: string, bytes: Buffer) =>
      new Promise<Buffer>((resolve, reject) => {
        client.makeUnaryRequest(path, identity, identity, bytes, (error, answer) => {
          if (error === null) resolve(answer!);
          else reject(error);
        });
      }),
    stream: (path: string) => client.makeBidiStreamRequest(path, identity, identity),
  };
}

// The bytes are the value of `namespace`: field 1 of SubmitJobRequest, field 2 of SubmitFrame.
test.each([
  ['an invalid length', Buffer.from([0xff, 0xff, 0xff, 0xff, 0x0f])],
  ['text that is not UTF-8', Buffer.from([0x02, 0xc3, 0x28])],
  ['an unending varint', Buffer.alloc(20, 0xff)],
])('%s is INVALID_ARGUMENT in unary calls and streams', async (_, bytes) => {
  const { client, call, stream } = rawClient();
  const error = await errorOf(
    call(JobServiceService.submitJob.path, Buffer.concat([Buffer.of(0x0a), bytes])),
  );
  expect(error).toMatchObject({ code: status.INVALID_ARGUMENT, reason: 'INVALID_FIELD', domain: 'gearmesh' });
  const duplex = stream(JobServiceService.submitStream.path);
  const answers = new Answers(duplex);
  duplex.write(Buffer.concat([Buffer.of(0x12), bytes]));
  expect(detailsOf(await answers.end)).toMatchObject({ code: status.INVALID_ARGUMENT });
  client.close();
});

test('a number of 2^53 or more is INVALID_ARGUMENT', async () => {
  const { client, stream } = rawClient();
  const duplex = stream(JobServiceService.submitStream.path);
  const answers = new Answers(duplex);
  duplex.write(Buffer.from([0x08, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01]));
  expect(detailsOf(await answers.end)).toMatchObject({ code: status.INVALID_ARGUMENT });
  client.close();
});

test('random bytes instead of a message never cause an internal error', async () => {
  const { client, call } = rawClient();
  await fc.assert(
    fc.asyncProperty(fc.uint8Array({ maxLength: 200 }), async (noise) => {
      const answered = await call(JobServiceService.submitJob.path, Buffer.from(noise)).then(
        () => status.OK,
        (error: unknown) => detailsOf(error).code,
      );
      expect([status.OK, status.INVALID_ARGUMENT]).toContain(answered);
    }),
    { numRuns: 200 },
  );
  client.close();
});

test('a metadata key can be named __proto__', async () => {
  const metadata = JSON.parse('{"__proto__":"x","a":"b"}') as Record<string, string>;
  const request: SubmitJobRequest = {
    namespace: '',
    job: { ...JobSpec.create({ function: 'f' }), metadata },
  };
  await unary(fixture.job, JobServiceService.submitJob, request);
  expect(fixture.node.submitted[0]![0]!.metadata).toEqual([
    ['__proto__', 'x'],
    ['a', 'b'],
  ]);
});

test('connections with invalid data do not affect other clients', async () => {
  const [host, port] = fixture.server.address.split(':') as [string, string];
  const preface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
  const hugeFrame = Buffer.from([0xff, 0xff, 0xff, 0x00, 0x00, 0x00, 0x00, 0x00, 0x01]);
  const inputs = [
    () => randomBytes(5_000),
    () => Buffer.concat([preface, randomBytes(5_000)]),
    () => Buffer.concat([preface, hugeFrame]),
    () => preface.subarray(0, 10),
    () => Buffer.from('GET / HTTP/1.1\r\nHost: x\r\n\r\n'),
  ];
  const closed = Array.from(
    { length: 100 },
    (_, i) =>
      new Promise<void>((resolve) => {
        const socket = connect(Number(port), host, () => {
          socket.write(inputs[i % inputs.length]!());
          socket.end();
        });
        socket.on('error', () => {});
        socket.on('close', () => resolve());
        socket.resume();
      }),
  );
  for (let i = 0; i < 20; i++) await submit({ function: 'f' });
  await Promise.all(closed);
  await submit({ function: 'f' });
});

test('a waiting call is aborted shortly before its deadline, and its error still arrives', async () => {
  fixture.node.answers.cancelJob = async (_, { signal }) => {
    await new Promise<void>((resolve) => signal!.addEventListener('abort', () => resolve()));
    throw new GearmeshError('NO_LEADER');
  };
  const error = await errorOf(
    new Promise((resolve, reject) => {
      const deadline = Date.now() + 400;
      const request = { namespace: '', jobId: JOB_ID, reason: '', grace: undefined };
      fixture.job.cancelJob(request, new Metadata(), { deadline }, (failed, answer) =>
        failed === null ? resolve(answer) : reject(failed),
      );
    }),
  );
  expect(error).toMatchObject({ code: status.UNAVAILABLE, reason: 'NO_LEADER' });
  expect(error.metadata.outcome).toBe('NOT_APPLIED');
});
