/** Goal: large requests of all kinds take turns, small ones pass them, and each returns its room. */
import { once } from 'node:events';
import { connect } from 'node:http2';
import { compressionAlgorithms, credentials, Metadata } from '@grpc/grpc-js';
import { afterEach, expect, test, vi } from 'vitest';
import { WebSocket } from 'ws';
import {
  JobServiceClient,
  JobServiceService,
  SubmitFrame,
  SubmitJobRequest,
} from '../../../../../proto/gen/gearmesh/v1/job.js';
import { STREAM_HEADER } from '../../../../../src/shared/common/stream-protocol.js';
import { Gate } from '../../../../support/gate.js';
import { errorOf, framed, type GrpcFixture, roundTrips, startGrpcFixture, unary } from './harness.js';
import { ManualClock } from './manual-clock.js';

const SIZE = 200_000;
const jobOf = (bytes: number) => ({ function: 'f', payload: Buffer.alloc(bytes) });

let fixture: GrpcFixture;
afterEach(() => fixture.stop());

/** Two large requests have room. The clock stands still, so none of them counts as slow. */
async function start(waitingCalls = 1 << 20) {
  const clock = Object.assign(new ManualClock(), { wallMs: Date.now });
  fixture = await startGrpcFixture({ clock, plan: { receiving: 2 * SIZE, waitingCalls } });
  const { node, transit } = fixture;
  const { submitAnswer } = node;
  const held: (() => void)[] = [];
  node.submitAnswer = (specs) => new Promise((resolve) => held.push(() => resolve(submitAnswer(specs))));
  const submit = (bytes: number, client = fixture.job) =>
    unary(client, JobServiceService.submitJob, SubmitJobRequest.fromPartial({ job: jobOf(bytes) }));
  const answerAll = (): void => {
    node.submitAnswer = submitAnswer;
    for (const answer of held) answer();
  };
  return { clock, transit, held, submit, answerAll };
}

test('single calls take turns, and a small one passes them', async () => {
  const { transit, held, submit, answerAll } = await start();
  const calls = Array.from({ length: 10 }, () => submit(SIZE));
  await expect.poll(() => [held.length, transit.receiving.waiting]).toEqual([2, 8]);
  calls.push(submit(100));
  await expect.poll(() => held.length).toBe(3);
  answerAll();
  await Promise.all(calls);
  await expect.poll(() => transit.read().shares.filter(({ usedBytes }) => usedBytes !== 0)).toEqual([]);
});

test('a compressed request counts with its real size', async () => {
  const { transit, held, submit, answerAll } = await start();
  const options = { 'grpc.default_compression_algorithm': compressionAlgorithms.gzip };
  const client = new JobServiceClient(fixture.server.address, credentials.createInsecure(), options);
  const call = submit(SIZE, client);
  await expect.poll(() => held.length).toBe(1);
  expect(transit.receiving.used).toBeGreaterThan(SIZE);
  answerAll();
  await call.finally(() => client.close());
  expect(fixture.node.submitted[0]![0]!.payload).toHaveLength(SIZE);
});

test('too many waiting calls are rejected, and one whose deadline passes was not applied', async () => {
  const { clock, transit, held, submit, answerAll } = await start(1);
  const calls = [submit(SIZE), submit(SIZE)];
  await expect.poll(() => held.length).toBe(2);
  const request = SubmitJobRequest.fromPartial({ job: jobOf(SIZE) });
  const late = new Promise((_, reject) =>
    fixture.job.submitJob(request, new Metadata(), { deadline: Date.now() + 600_000 }, reject),
  );
  await expect.poll(() => transit.receiving.waiting).toBe(1);
  const rejection = { reason: 'LIMIT_REACHED', metadata: { limit: 'transit-bytes', outcome: 'NOT_APPLIED' } };
  expect(await errorOf(submit(SIZE))).toMatchObject(rejection);
  clock.advance(600_000);
  expect(await errorOf(late)).toMatchObject({ reason: 'NO_LEADER', metadata: { outcome: 'NOT_APPLIED' } });
  answerAll();
  await Promise.all(calls);
  expect(fixture.node.submitted).toHaveLength(2);
});

test('a WebSocket that waits gets reports of fitness, and all its frames follow', async () => {
  const { clock, transit, held, answerAll } = await start();
  const { path, requestSerialize } = JobServiceService.submitStream;
  const ws = new WebSocket(`ws://${fixture.server.address}${path}`, { headers: { [STREAM_HEADER]: 'any' } });
  const kinds: string[] = [];
  ws.on('message', (_, isBinary) => kinds.push(isBinary ? 'answer' : 'report'));
  await once(ws, 'open');
  for (let i = 0; i < 10; i++) ws.send(requestSerialize(SubmitFrame.fromPartial({ jobs: [jobOf(SIZE)] })));
  await expect.poll(() => [held.length, transit.receiving.waiting]).toEqual([2, 1]);
  clock.advance(200);
  await expect.poll(() => kinds).toContain('report');
  answerAll();
  await expect.poll(() => kinds.filter((kind) => kind === 'answer')).toHaveLength(10);
  await roundTrips(fixture, 1);
  expect(transit.receiving.used).toBe(0);
  ws.terminate();
});

test.each(['deadline', 'reset'])(
  'a call that ends by a %s while it waits for its admission takes no room',
  async (end) => {
    const { transit } = await start();
    const { source, server } = fixture;
    const caughtUp = new Gate();
    source.setEnforced(true);
    const authorization = `Bearer ${source.createToken('app')}`;
    const catchUp = vi.spyOn(source, 'catchUp').mockReturnValue(caughtUp.passed);
    const session = connect(`http://${server.address}`);
    const headers = {
      ':method': 'POST',
      ':path': JobServiceService.submitJob.path,
      'content-type': 'application/grpc',
    };
    const timeout = end === 'deadline' ? { 'grpc-timeout': '1m' } : {};
    const stream = session.request({ ...headers, ...timeout, authorization }).on('error', () => {});
    const beginning = framed(Buffer.alloc(SIZE)).subarray(0, 100);
    if (end === 'deadline') await once(stream, 'response');
    else stream.write(beginning, () => stream.close());
    await roundTrips(fixture, 3);
    expect(catchUp).toHaveBeenCalled();
    source.grant('token:app', 'submitter');
    caughtUp.open();
    await roundTrips(fixture, 3);
    if (stream.writable) stream.write(beginning);
    await roundTrips(fixture, 3);
    session.destroy();
    await expect.poll(() => transit.receiving.used).toBe(0);
  },
);
