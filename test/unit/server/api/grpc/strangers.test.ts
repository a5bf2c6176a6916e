/** Goal: calls without an accepted credential hold few resources, and do not disturb the admitted calls of their connection. */
import { createHook } from 'node:async_hooks';
import { once } from 'node:events';
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  type OutgoingHttpHeaders,
} from 'node:http2';
import { gzipSync } from 'node:zlib';
import { status } from '@grpc/grpc-js';
import { expect, onTestFinished, test, vi } from 'vitest';
import { PayloadServiceService } from '../../../../../proto/gen/gearmesh/v1/payloads.js';
import { WorkerServiceService } from '../../../../../proto/gen/gearmesh/v1/worker.js';
import { HealthService } from '../../../../../proto/gen/grpc/health/v1/health.js';
import { DETAILS_TRAILER } from '../../../../../src/server/api/common/errors.js';
import { type ApiLimits, DEFAULT_API_LIMITS } from '../../../../../src/server/api/common/limits.js';
import { ADMIN_TOKEN } from '../../../../support/access.js';
import { startLink } from '../../../../support/link.js';
import { seeServer } from '../../../../support/listening.js';
import { useSteadyTime } from '../../../../support/steady-time.js';
import { errorOf, startGrpcFixture, unary } from './harness.js';

useSteadyTime();

const UPLOAD = PayloadServiceService.uploadPayload.path;
const WORK = WorkerServiceService.work.path;
const WATCH = HealthService.watch.path;
const ADMIN = { authorization: `Bearer ${ADMIN_TOKEN}` };
const EMPTY_MESSAGE = Buffer.alloc(5);
const NEVER_MS = 600_000;

async function start(limits: Partial<ApiLimits> = {}) {
  const closed = vi.fn();
  const fixture = await startGrpcFixture({
    limits,
    limitConnections: seeServer((server) =>
      server.on('connection', (socket) => socket.once('close', closed)),
    ),
  });
  fixture.source.setEnforced(true);
  const link = await startLink(fixture.server.address);
  const session = connect(`http://${link.address}`).on('error', () => {});
  onTestFinished(() => {
    session.destroy();
    link.close();
    return fixture.stop();
  });
  return { fixture, link, session, closed };
}

function open(
  session: ClientHttp2Session,
  path: string,
  headers: OutgoingHttpHeaders = {},
): ClientHttp2Stream {
  return session
    .request({ ':method': 'POST', ':path': path, 'content-type': 'application/grpc', ...headers })
    .on('error', () => {})
    .resume();
}

/** Returns the status of a rejected call, and null if the call is answered. */
async function rejection(stream: ClientHttp2Stream): Promise<number | null> {
  const [headers] = await once(stream, 'response');
  return DETAILS_TRAILER in headers ? Number(headers['grpc-status']) : null;
}

test.each([
  [UPLOAD, 0, status.UNAUTHENTICATED],
  [UPLOAD, 3 << 20, status.UNAUTHENTICATED],
  [WATCH, 8_192, status.RESOURCE_EXHAUSTED],
])(
  'a rejected call of %s with %i bytes frees a stream that the client keeps open',
  async (path, bytes, code) => {
    const { session } = await start({ rejectedCallMs: 1, streamsPerConnectionMax: 1 });
    const stream = open(session, path);
    stream.write(Buffer.alloc(bytes));
    expect(await rejection(stream)).toBe(code);
    expect(await rejection(open(session, WATCH).end(EMPTY_MESSAGE))).toBeNull();
  },
);

test('a gRPC client gets the details of a rejection while it sends a large request', async () => {
  const caller = (await start({ rejectedCallMs: 1 })).fixture.caller();
  const { ended } = caller.open('JobService/SubmitJob', { job: { payload: 'A'.repeat(4 << 20) } });
  expect(await ended).toMatchObject({ code: 'UNAUTHENTICATED', outcome: 'NOT_APPLIED' });
});

test('a large health request is rejected, also if it is compressed', async () => {
  const { fixture, session } = await start();
  const request = { service: 'x'.repeat(100_000) };
  const error = await errorOf(unary(fixture.health, HealthService.check, request));
  expect(error.reason).toBe('PAYLOAD_TOO_LARGE');
  expect(Object.values(error.metadata)).toContain('4096');
  const packed = gzipSync(HealthService.watch.requestSerialize(request));
  const message = Buffer.concat([Buffer.of(1, 0, 0, 0, 0), packed]);
  message.writeUInt32BE(packed.length, 1);
  expect(await rejection(open(session, WATCH, { 'grpc-encoding': 'gzip' }).end(message))).toBe(error.code);
  expect(fixture.counted).toHaveLength(4);
});

test.each([
  ['an open call', WATCH, {}, status.UNIMPLEMENTED],
  ['a rejected call', UPLOAD, {}, status.UNAUTHENTICATED],
  [
    'a call that waits for its admission',
    UPLOAD,
    { authorization: `Bearer gm_${'0'.repeat(16)}_${'0'.repeat(64)}` },
    status.UNAUTHENTICATED,
  ],
])('surplus messages of %s are not decompressed', async (_, path, headers, code) => {
  const { fixture, session } = await start();
  const roundTrip = (): Promise<void> => new Promise((resolve) => session.ping(() => resolve()));
  fixture.source.catchUp = roundTrip;
  let decompressors = 0;
  const hook = createHook({
    init(_id, type) {
      if (type === 'ZLIB') decompressors++;
    },
  }).enable();
  onTestFinished(() => void hook.disable());
  const stream = open(session, path, { ...headers, 'grpc-encoding': 'gzip' });
  const rejected = await rejection(stream.end(Buffer.alloc(4_000, Buffer.of(1, 0, 0, 0, 0))));
  await roundTrip();
  expect([decompressors, rejected]).toEqual([0, code]);
});

test('a health request may arrive byte by byte', async () => {
  const stream = open((await start()).session, WATCH);
  const rejected = rejection(stream);
  for (const byte of [0, 0, 0, 0, 2, 10, 0])
    await new Promise((resolve) => stream.write(Buffer.of(byte), resolve));
  stream.end();
  expect(await rejected).toBeNull();
});

test('the health calls of a connection are limited in the mode enforce only', async () => {
  const { fixture, session } = await start({ openCallsPerConnectionMax: 1 });
  const watch = (): ClientHttp2Stream => open(session, WATCH).end(EMPTY_MESSAGE);
  const first = watch();
  expect(await rejection(first)).toBeNull();
  expect(await rejection(watch())).toBe(status.RESOURCE_EXHAUSTED);
  await unary(fixture.health, HealthService.check, { service: '' });
  first.close();
  await expect.poll(() => rejection(watch()), { timeout: 30_000 }).toBeNull();
  fixture.source.setEnforced(false);
  expect(await rejection(watch())).toBeNull();
});

test('an upload has a large window only from its admission until its status', async () => {
  const { fixture, session } = await start({ rejectedCallMs: NEVER_MS });
  const window = (): number | undefined => session.remoteSettings.initialWindowSize;
  for (let i = 0; i < 2; i++) await rejection(open(session, UPLOAD));
  expect(window()).toBe(65_535);
  const authorization = `Bearer ${fixture.source.createToken('app')}`;
  fixture.source.catchUp = async () => fixture.source.grant('token:app', 'submitter');
  open(session, UPLOAD, { authorization });
  await expect.poll(window, { timeout: 30_000 }).toBe(DEFAULT_API_LIMITS.uploadWindowBytes);
  fixture.source.revokeToken('app');
  await expect.poll(window, { timeout: 30_000 }).toBe(65_535);
});

test('a rejected Work stream does not exempt its connection from pings', async () => {
  const { session, link, closed } = await start({
    rejectedCallMs: NEVER_MS,
    keepaliveMs: 200,
    keepaliveTimeoutMs: 200,
  });
  const stream = open(session, WORK);
  await new Promise((resolve) => stream.once('response', resolve).once('close', resolve));
  link.hold();
  await expect.poll(() => closed, { timeout: 30_000 }).toHaveBeenCalled();
});

test('admitted calls continue after eight rejected credentials, and their connection is still checked', async () => {
  const { session } = await start({ keepaliveMs: 10, keepaliveTimeoutMs: NEVER_MS });
  const admitted = open(session, '/gearmesh.v1.AccessService/WhoAmI', ADMIN);
  const goaway = once(session, 'goaway');
  for (let i = 0; i < 8; i++)
    await rejection(open(session, WORK, { authorization: `Bearer wrong${i}` }).end());
  await goaway;
  const closed = once(session, 'close');
  for (let i = 0; i < 3; i++) await Promise.race([once(session, 'remoteSettings'), closed]);
  expect(admitted.closed).toBe(false);
  expect(await rejection(admitted.end(EMPTY_MESSAGE))).toBeNull();
  await closed;
});
