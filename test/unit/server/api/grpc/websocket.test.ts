/** Goal: a call on a WebSocket meets the same checks and limits as on gRPC, and the SDK uses gRPC wherever a WebSocket is not possible. */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { credentials } from '@grpc/grpc-js';
import { afterEach, expect, test, vi } from 'vitest';
import { type ClientOptions as SocketOptions, WebSocket } from 'ws';
import {
  JobServiceService,
  SubmitFrame,
  SubmitFrameResult,
} from '../../../../../proto/gen/gearmesh/v1/job.js';
import { Status } from '../../../../../proto/gen/google/rpc/status.js';
import { Client, type ClientOptions } from '../../../../../src/sdk/client/index.js';
import { Worker } from '../../../../../src/sdk/worker/index.js';
import { IF_FIT, type Notice, STREAM_HEADER } from '../../../../../src/shared/common/stream-protocol.js';
import { SeededRandom } from '../../../../simulator/random.js';
import { openTestTerminator, TestCertificates } from '../../../../support/certificates.js';
import { Gate } from '../../../../support/gate.js';
import { startLink } from '../../../../support/link.js';
import { seeServer } from '../../../../support/listening.js';
import { useSteadyTime } from '../../../../support/steady-time.js';
import { detailsOfStatus, type GrpcFixture, startGrpcFixture } from './harness.js';

useSteadyTime();

const { path } = JobServiceService.submitStream;
const cleanUps: (() => unknown)[] = [];
afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0).reverse()) await cleanUp();
  vi.unstubAllEnvs();
});

async function until(condition: () => unknown): Promise<void> {
  while (!condition()) await new Promise((resolve) => setTimeout(resolve, 1));
}

async function start(options: Parameters<typeof startGrpcFixture>[0] = {}) {
  const sockets: Socket[] = [];
  const fixture = await startGrpcFixture({
    limitConnections: seeServer((server) => server.on('connection', (socket) => sockets.push(socket))),
    ...options,
  });
  cleanUps.push(() => fixture.stop());
  return { ...fixture, sockets, address: fixture.server.address };
}

function clientOf(endpoints: string, options: Partial<ClientOptions> = {}): Client {
  const client = new Client({ endpoints, ...options });
  cleanUps.push(() => client.close());
  return client;
}

async function balancer(target: (connection: number) => string) {
  let connections = 0;
  const link = await startLink(() => target(++connections));
  cleanUps.push(() => link.close());
  return { link, address: link.address, connections: () => connections };
}

async function rawServer(onSocket: (socket: Socket) => void): Promise<string> {
  const server = createServer((socket) => onSocket(socket.on('error', () => {}).resume()));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  cleanUps.push(() => server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

async function open({ server }: GrpcFixture, options: SocketOptions = {}, method: string = path) {
  const ws = new WebSocket(`ws://${server.address}${method}`, {
    headers: { [STREAM_HEADER]: 'any' },
    ...options,
  });
  const answered: number[] = [];
  const notices: Notice[] = [];
  ws.on('message', (bytes: Buffer, isBinary) => {
    if (isBinary) answered.push(SubmitFrameResult.decode(bytes).frameId);
    else notices.push(JSON.parse(String(bytes)));
  });
  await once(ws, 'open');
  const ended = once(ws, 'close').then(() => {
    const { code, trailer } = notices.at(-1)?.status ?? {};
    return trailer ? detailsOfStatus(Status.decode(Buffer.from(trailer, 'base64'))) : { code };
  });
  return { ws, answered, notices, ended };
}

function frame(frameId: number, bytes = 0): Uint8Array {
  const jobs = [{ function: 'f', payload: Buffer.alloc(bytes) }];
  return SubmitFrame.encode(SubmitFrame.fromPartial({ frameId, jobs })).finish();
}

/** Delays the answers to submissions. */
function hold({ node }: GrpcFixture): Gate {
  const gate = new Gate();
  const answer = node.submitAnswer;
  node.submitAnswer = (specs) => gate.passed.then(() => answer(specs));
  return gate;
}

test('a client and a worker use WebSockets, and keep one connection each', async () => {
  const { address, streams, sockets } = await start();
  const client = clientOf(address);
  const worker = new Worker({ endpoints: address }).handle('f', () => {});
  await Promise.all([client.submit('f', ''), worker.start()]);
  expect(streams).toEqual({ grpc: 0, websocket: 2 });
  await until(() => vi.advanceTimersByTime(20) && sockets.filter(({ closed }) => !closed).length === 2);
  await client.submit('f', '');
  expect(sockets).toHaveLength(4);
  expect(await client.queues.list()).toHaveLength(2);
  await Promise.all([client.close(), worker.stop()]);
  await until(() => streams.websocket === 0 && sockets.every(({ closed }) => closed));
});

test.each<[string, Partial<ClientOptions>, string?]>([
  ['the option', { transport: 'grpc' }],
  ['the variable', {}, 'gRPC'],
  ['credentials of grpc-js', { credentials: credentials.createInsecure() }],
  ['compression', { channelOptions: { 'grpc.default_compression_algorithm': 2 } }],
])('with %s, a client opens no WebSocket', async (_, options, variable) => {
  vi.stubEnv('GEARMESH_TRANSPORT', variable);
  const { address, streams, sockets } = await start();
  await clientOf(address, options).submit('f', '');
  expect([streams, sockets.length]).toEqual([{ grpc: 1, websocket: 0 }, 1]);
});

test.each<[string, (socket: Socket) => void]>([
  ['is closed', (socket) => socket.destroy()],
  ['reaches an older node', (socket) => socket.end(Buffer.from([0, 0, 0, 4, 0, 0, 0, 0, 0]))],
  ['is refused', (socket) => socket.write('HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n')],
  ['reaches a frozen node', () => {}],
])(
  'if the WebSocket %s, all jobs arrive once and in order by gRPC, without a further try',
  async (_, onSocket) => {
    const { address, node, streams } = await start({ limits: { messageBytesMax: 600_000 } });
    const other = await rawServer(onSocket);
    const proxy = await balancer((connection) => (connection === 1 ? address : other));
    const client = clientOf(proxy.address);
    const names = Array.from({ length: 40 }, (_, i) => `f${i}`);
    await Promise.all(names.map((name) => client.submitMany([{ function: name }], { allOrNothing: true })));
    expect(node.submitted.flat().map((spec) => spec.function)).toEqual(names);
    expect(streams).toEqual({ grpc: 1, websocket: 0 });
    const large = Array(3).fill({ function: 'f', payload: Buffer.alloc(250_000) });
    await expect(client.submitMany(large, { allOrNothing: true })).rejects.toThrow();
    await client.submit('f', '');
    expect(proxy.connections()).toBe(2);
  },
);

test('rule: own fitness - behind one address, a stream leaves the unfit node that carries it', async () => {
  const [fit, unfit] = [await start(), await start()];
  unfit.node.isFit = false;
  hold(unfit);
  // Each WebSocket reaches the unfit node.
  const proxy = await balancer((connection) => (connection % 2 === 1 ? fit : unfit).address);
  await clientOf(proxy.address, { timeoutMs: 5_000 }).submit('f', '');
  expect([unfit.node.submitted.length, fit.node.submitted.length]).toEqual([1, 1]);
});

test('a redirected worker keeps its stream during the handshake of its next WebSocket', async () => {
  const [old, next] = [await start(), await start()];
  const queue = new Gate();
  const slow = await startLink(next.address, queue.passed);
  cleanUps.push(() => slow.close());
  const proxy = await balancer((connection) => (connection === 1 ? next : slow).address);
  const worker = new Worker({ endpoints: [old.address, proxy.address], order: 'listed' });
  cleanUps.push(() => worker.stop({ timeoutMs: 0 }));
  const events: string[] = [];
  await worker
    .on('session', ({ type }) => events.push(type))
    .handle('f', () => {})
    .start();
  old.node.ports[0]!.redirect([proxy.address], 'the node is stopping');
  await until(() => slow.isReached);
  expect(events).toEqual(['opened']);
  queue.open();
  await until(() => events.includes('resumed'));
  expect([next.streams, proxy.connections()]).toEqual([{ grpc: 0, websocket: 1 }, 2]);
});

test('a misspelt variable is rejected', () => {
  vi.stubEnv('GEARMESH_TRANSPORT', 'grcp');
  expect(() => clientOf('127.0.0.1:1')).toThrow('GEARMESH_TRANSPORT: expected auto or grpc');
});

test('a WebSocket uses TLS, and verifies the certificate of its own node', async () => {
  const certificates = new TestCertificates();
  cleanUps.push(() => certificates.remove());
  const startSecure = async (name: string) => {
    const ca = await certificates.ca(name);
    const own = await ca.node(name);
    const terminator = await openTestTerminator({ cert: own.certFile, key: own.keyFile });
    cleanUps.push(() => terminator.close());
    return { ...(await start({ terminator: terminator.grpc })), tls: { ca: ca.cert } };
  };
  const [trusted, foreign] = [await startSecure('trusted'), await startSecure('foreign')];
  const mixed = await balancer((connection) => (connection === 1 ? trusted : foreign).address);
  for (const { address } of [trusted, mixed]) await clientOf(address, { tls: trusted.tls }).submit('f', '');
  expect([trusted.streams, foreign.sockets.length]).toEqual([{ grpc: 1, websocket: 1 }, 1]);
});

test('a client leaves a WebSocket on which nothing arrives', async () => {
  const { address, node } = await start();
  const proxy = await balancer(() => address);
  const channelOptions = { 'grpc.keepalive_time_ms': 50, 'grpc.keepalive_timeout_ms': 110 };
  const client = clientOf(proxy.address, { channelOptions });
  node.isFit = false;
  await client.submit('f', '');
  proxy.link.hold();
  await client.submit('f', '', { timeoutMs: 5_000 });
});

test.each<[string, SocketOptions, string, number]>([
  ['a web page', { origin: 'http://127.0.0.1' }, path, 403],
  ['a handshake without the header', { headers: {} }, path, 403],
  ['another method', {}, JobServiceService.watchJob.path, 404],
  ['a client that needs a fit node', { headers: { [STREAM_HEADER]: IF_FIT } }, path, 503],
])('an unfit node refuses %s', async (_, options, method, code) => {
  const fixture = await start();
  fixture.node.isFit = false;
  await expect(open(fixture, options, method)).rejects.toThrow(`response: ${code}`);
});

test('a caller without the permission is rejected once, and a revocation ends a stream with an unknown outcome', async () => {
  const fixture = await start();
  const { address, source, node, counted, streams } = fixture;
  source.setEnforced(true);
  const rejected = { code: 'UNAUTHENTICATED', outcome: 'NOT_APPLIED' };
  await expect(clientOf(address).submit('f', '')).rejects.toMatchObject(rejected);
  expect(counted).toEqual(['error UNAUTHENTICATED', 'SubmitStream UNAUTHENTICATED']);
  const client = clientOf(address, { token: source.createToken('app') });
  source.grant('token:app', 'submitter', '*', 'own');
  await expect(client.submit('foreign', '')).rejects.toMatchObject({ code: 'PERMISSION_DENIED' });
  hold(fixture);
  const pending = client.submit('own', '');
  await node.until(() => node.submitted.length === 1);
  expect(streams).toEqual({ grpc: 0, websocket: 1 });
  source.revokeToken('app');
  await expect(pending).rejects.toMatchObject({ ...rejected, outcome: 'UNKNOWN' });
});

test.each([
  ['too large', frame(2, 2_000), 'PAYLOAD_TOO_LARGE'],
  ['malformed', Buffer.from([0xff]), 'INVALID_FIELD'],
])('a message that is %s ends the stream, and the earlier one may be applied', async (_, message, reason) => {
  const fixture = await start({ limits: { messageBytesMax: 1_000 } });
  hold(fixture);
  const { ws, ended } = await open(fixture);
  ws.send(frame(1));
  ws.send(message);
  expect(await ended).toMatchObject({ reason, metadata: { outcome: 'UNKNOWN' } });
});

test('a full stream is not read, but shows life and fitness, and then answers all frames in order', async () => {
  const fixture = await start({
    limits: { submitFramesInFlightMax: 2, keepaliveMs: 20, keepaliveTimeoutMs: 100 },
  });
  const gate = hold(fixture);
  const { ws, answered, notices, ended } = await open(fixture);
  const ids = Array.from({ length: 100 }, (_, i) => i + 1);
  for (const id of ids) ws.send(frame(id, 20_000));
  ws.send('end');
  await Promise.all([once(ws, 'pong'), until(() => notices[0]?.report)]);
  expect(fixture.node.submitted).toHaveLength(2);
  expect(fixture.sockets[0]!.bytesRead).toBeLessThan(500_000);
  gate.open();
  expect([await ended, answered]).toEqual([{ code: 0 }, ids]);
});

test('a stopping node answers the pending frames first', async () => {
  const fixture = await start();
  const gate = hold(fixture);
  const { ws, answered, ended } = await open(fixture);
  ws.send(frame(1));
  await fixture.node.until(() => fixture.node.submitted.length === 1);
  await fixture.server.drain();
  gate.open();
  expect([await ended, answered]).toMatchObject([{ reason: 'SHUTTING_DOWN' }, [1]]);
});

test('a node closes unfinished handshakes, and a client that answers no ping', async () => {
  const fixture = await start({ limits: { handshakeMs: 100, keepaliveMs: 100, keepaliveTimeoutMs: 100 } });
  const [alive, dead] = [await open(fixture), await open(fixture, { autoPong: false })];
  for (const text of ['', 'GET /gear', `GET ${path} HTTP/1.1\r\n`]) {
    const socket = connect(Number(fixture.address.split(':')[1]), '127.0.0.1').resume();
    socket.write(text);
    await once(socket, 'close');
  }
  await dead.ended;
  expect(alive.ws.readyState).toBe(WebSocket.OPEN);
});

test.each([1, 2, 3])('random messages and bytes end only their own streams, seed %i', async (seed) => {
  const fixture = await start();
  const random = new SeededRandom(seed);
  const bytes = () => Buffer.from(Array.from({ length: random.u32() % 40 }, () => random.u32()));
  for (let i = 0; i < 20; i++) {
    const socket = connect(Number(fixture.address.split(':')[1]), '127.0.0.1');
    const { ws, ended } = await open(fixture, { createConnection: () => socket });
    const kinds = () => ['watch', 'unwatch', 'end', String(bytes()), bytes(), frame(1)];
    for (let k = 0; k < 10; k++) ws.send(kinds()[random.u32() % 6]!);
    socket.end(bytes());
    await ended;
  }
  await until(() => fixture.streams.websocket === 0);
  await clientOf(fixture.address).submit('f', '');
});
