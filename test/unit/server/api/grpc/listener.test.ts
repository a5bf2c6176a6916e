import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { connectivityState, credentials } from '@grpc/grpc-js';
import { afterEach, expect, test } from 'vitest';
import { JobServiceClient, JobSpec, type SubmitResult } from '../../../../../proto/gen/gearmesh/v1/job.js';
import { useSteadyTime } from '../../../../support/steady-time.js';
import { Answers, type GrpcFixture, startGrpcFixture } from './harness.js';
import { ManualClock } from './manual-clock.js';

useSteadyTime();

const PREFACE = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n');
/** Empty SETTINGS frame, the first frame of every client. */
const SETTINGS = Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]);
/** Acknowledgement of the SETTINGS of the server. */
const SETTINGS_ACK = Buffer.from([0, 0, 0, 4, 1, 0, 0, 0, 0]);

let fixture: GrpcFixture;
let sockets: Socket[] = [];
afterEach(async () => {
  for (const socket of sockets) socket.destroy();
  sockets = [];
  await fixture.stop();
});

/** Opens a connection that sends only the preface. Resolves when the server has sent its first bytes. */
async function connectSilently(): Promise<{ socket: Socket; closed: Promise<unknown> }> {
  const [host, port] = fixture.server.address.split(':') as [string, string];
  const socket = connect(Number(port), host);
  sockets.push(socket);
  socket.on('error', () => {});
  const closed = once(socket, 'close');
  socket.write(PREFACE);
  await once(socket, 'data');
  return { socket, closed };
}

/** Opens a connection and completes the HTTP/2 handshake, without a call. */
async function connectIdle(): Promise<{ socket: Socket }> {
  const { socket } = await connectSilently();
  const answered = once(socket, 'data');
  socket.write(Buffer.concat([SETTINGS, SETTINGS_ACK]));
  await answered;
  return { socket };
}

function submit(client: JobServiceClient): Promise<SubmitResult> {
  return new Promise((resolve, reject) => {
    const request = { namespace: '', job: JobSpec.create({ function: 'f' }) };
    client.submitJob(request, (error, answer) => (error === null ? resolve(answer!) : reject(error)));
  });
}

test('a connection without a complete HTTP/2 handshake is closed, an idle connection is not', async () => {
  fixture = await startGrpcFixture({ limits: { handshakeMs: 200 } });
  const { socket } = await connectIdle();
  await (await connectSilently()).closed;
  const half = await connectSilently();
  half.socket.write(SETTINGS);
  await half.closed;
  expect(socket.destroyed).toBe(false);
});

test('if too many connections are in the handshake, a new connection closes the oldest of them', async () => {
  fixture = await startGrpcFixture({ limits: { handshakesMax: 2, handshakeMs: 60_000 } });
  await connectIdle();
  const first = await connectSilently();
  await connectSilently();
  await connectSilently();
  await first.closed;
  expect(sockets.map((socket) => socket.destroyed)).toEqual([false, true, false, false]);
});

test('a connection above the limit for all connections is refused', async () => {
  fixture = await startGrpcFixture({ limits: { connectionsMax: 1, handshakeMs: 60_000 } });
  await connectIdle();
  const [host, port] = fixture.server.address.split(':') as [string, string];
  const socket = connect(Number(port), host);
  sockets.push(socket);
  socket.on('error', () => {});
  await once(socket, 'close');
  expect(sockets[0]!.destroyed).toBe(false);
});

test('an idle connection is closed after a long time, and a call at that moment succeeds', async () => {
  const clock = new ManualClock();
  const connectionIdleMs = 1_000_000;
  fixture = await startGrpcFixture({ clock, limits: { connectionIdleMs } });
  // This connection is never idle.
  const watch = new Answers(fixture.health.watch({ service: '' }));
  await watch.count(1);
  const client = new JobServiceClient(fixture.server.address, credentials.createInsecure(), {
    'grpc.use_local_subchannel_pool': 1,
  });
  const channel = client.getChannel();
  for (let i = 0; i < 20; i++) {
    await submit(client);
    clock.advance(connectionIdleMs);
    expect(channel.getConnectivityState(false)).toBe(connectivityState.READY);
    const closed = new Promise((resolve) =>
      channel.watchConnectivityState(connectivityState.READY, Number.POSITIVE_INFINITY, resolve),
    );
    clock.advance(connectionIdleMs);
    await Promise.all([submit(client), closed]);
  }
  expect(watch.all).toHaveLength(1);
  expect(fixture.health.getChannel().getConnectivityState(false)).toBe(connectivityState.READY);
  client.close();
  const stopped = fixture.stop();
  clock.advance(1);
  await stopped;
});

test('a probe that only listens receives the SETTINGS, and can continue', async () => {
  fixture = await startGrpcFixture();
  const [host, port] = fixture.server.address.split(':') as [string, string];
  const socket = connect(Number(port), host);
  sockets.push(socket);
  expect((await once(socket, 'data'))[0][3]).toBe(SETTINGS[3]);
  socket.write(Buffer.concat([PREFACE, SETTINGS, SETTINGS_ACK]));
  while (!(await once(socket, 'data'))[0].includes(SETTINGS_ACK));
});
