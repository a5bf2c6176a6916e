/** Goal: uploads and downloads on WebSockets keep the time limits, the bounds of memory, the checks and the failover of gRPC. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { WebSocket } from 'ws';
import {
  DownloadPayloadRequest,
  PayloadPart,
  PayloadServiceService,
} from '../../../../../proto/gen/gearmesh/v1/payloads.js';
import { Client, type ClientOptions } from '../../../../../src/sdk/client/index.js';
import { type Notice, STREAM_HEADER } from '../../../../../src/shared/common/stream-protocol.js';
import { Gate } from '../../../../support/gate.js';
import { startLink } from '../../../../support/link.js';
import { seeServer } from '../../../../support/listening.js';
import { useSteadyTime } from '../../../../support/steady-time.js';
import { JOB_ID, jobView } from './fake-node.js';
import { type GrpcFixture, roundTrips, startGrpcFixture } from './harness.js';

useSteadyTime();

const MIB = 1 << 20;
const LARGE = randomBytes(MIB + 1);
/** More than the buffers of TCP hold. */
const HUGE = Buffer.alloc(48 * MIB, 'huge');
const { uploadPayload, downloadPayload } = PayloadServiceService;
const REQUEST = downloadPayload.requestSerialize(
  DownloadPayloadRequest.create({ jobId: JOB_ID, part: PayloadPart.PAYLOAD }),
);

/** Starts a node whose job `JOB_ID` has this payload. */
async function start(payload: Buffer = LARGE, options: Parameters<typeof startGrpcFixture>[0] = {}) {
  const sockets: Socket[] = [];
  const fixture = await startGrpcFixture({
    limitConnections: seeServer((server) => server.on('connection', (socket) => sockets.push(socket))),
    ...options,
  });
  onTestFinished(() => fixture.stop());
  const payloadBlob = fixture.node.blobs.put(payload);
  fixture.node.job = () => jobView({ payloadBlob });
  return { ...fixture, sockets, address: fixture.server.address, blobs: fixture.node.blobs };
}

function clientOf(endpoints: string | string[], options: Partial<ClientOptions> = {}): Client {
  const client = new Client({ endpoints, ...options });
  onTestFinished(() => client.close());
  return client;
}

async function linkTo(target: Parameters<typeof startLink>[0]) {
  const link = await startLink(target);
  onTestFinished(() => link.close());
  return link;
}

const stream = (client: Client, timeoutMs = 60_000) => client.download(JOB_ID, 'payload', { timeoutMs });

async function* asStream(bytes: Buffer) {
  yield bytes;
}

async function joined(chunks: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const parts: Uint8Array[] = [];
  for await (const chunk of chunks) parts.push(chunk);
  return Buffer.concat(parts);
}

/** Returns whether each job that the node has received has these bytes. */
function submitted({ node }: GrpcFixture, bytes: Buffer): (boolean | undefined)[] {
  return node.submitted
    .flat()
    .map(({ payloadBlob }) => node.blobs.stored.get(payloadBlob!.id)?.equals(bytes));
}

/** Returns the value of `read` once other calls no longer change it. */
async function settled(fixture: GrpcFixture, read: () => number): Promise<number> {
  for (let before = -1; before !== read() || before === 0; await roundTrips(fixture, 30)) before = read();
  return read();
}

/** Sends messages without the SDK. Resolves with the status. */
async function statusAfter({ server }: GrpcFixture, path: string, ...messages: Buffer[]) {
  const ws = new WebSocket(`ws://${server.address}${path}`, { headers: { [STREAM_HEADER]: 'any' } });
  let last: Notice = {};
  ws.on('message', (bytes, isBinary) => {
    if (!isBinary) last = JSON.parse(String(bytes));
  });
  await once(ws, 'open');
  for (const message of messages) ws.send(message);
  await once(ws, 'close');
  return last.status;
}

test('the transfers of each direction follow each other on one WebSocket, which closes with the client', async () => {
  const fixture = await start();
  const client = clientOf(fixture.address);
  for (let i = 0; i < 3; i++) {
    await client.submit('f', LARGE);
    expect((await joined(stream(client))).equals(LARGE)).toBe(true);
  }
  expect(submitted(fixture, LARGE)).toEqual([true, true, true]);
  const busy = fixture.sockets.filter(({ bytesRead, bytesWritten }) => bytesRead + bytesWritten > MIB);
  expect(busy.map(({ bytesRead }) => bytesRead > MIB)).toEqual([true, false]);
  await client.close();
  await expect.poll(() => fixture.sockets.every(({ closed }) => closed)).toBe(true);
});

test('transfers beyond eight WebSockets share the connection of gRPC', async () => {
  const fixture = await start();
  const client = clientOf(fixture.address);
  const all = await Promise.all(Array.from({ length: 12 }, () => joined(stream(client))));
  expect(all.filter((bytes) => bytes.equals(LARGE))).toHaveLength(12);
  expect(fixture.sockets).toHaveLength(1 + 8);
});

test('a node without these WebSockets gets the transfers by gRPC, even that of a stream', async () => {
  const fixture = await start();
  let connections = 0;
  const older = createServer((_, response) => response.writeHead(404).end());
  await once(older.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void older.close());
  const { port } = older.address() as AddressInfo;
  const link = await linkTo(() => (connections++ === 0 ? fixture.address : `127.0.0.1:${port}`));
  const client = clientOf(link.address);
  await client.submit('f', asStream(LARGE));
  expect((await joined(stream(client))).equals(LARGE)).toBe(true);
  expect([submitted(fixture, LARGE), connections]).toEqual([[true], 2]);
});

test('an upload whose bytes have changed on their way is repeated, or fails if its stream cannot be', async () => {
  const fixture = await start();
  const { blobs } = fixture;
  let damages = 1;
  blobs.finishAnswer = async (writer) => {
    if (damages-- > 0) await writer.write(Buffer.from('x'));
  };
  const client = clientOf(fixture.address);
  await client.submit('f', LARGE);
  damages = 1;
  await expect(client.submit('f', asStream(LARGE))).rejects.toMatchObject({
    reason: 'PAYLOAD_LOST',
    outcome: 'NOT_APPLIED',
    message: expect.stringContaining('has received other bytes than were uploaded'),
  });
  expect([submitted(fixture, LARGE), blobs.writers.length]).toEqual([[true], 3]);
});

test('transfers on a slow line outlast all time limits of both sides', async () => {
  const bytes = randomBytes(3 * MIB);
  const limits = { keepaliveMs: 200, keepaliveTimeoutMs: 1_000, slowWriterMs: 1_000 };
  const fixture = await start(bytes, { limits });
  const link = await linkTo(fixture.address);
  link.speed.up = link.speed.down = 1.5 * MIB;
  const channelOptions = { 'grpc.keepalive_time_ms': 200, 'grpc.keepalive_timeout_ms': 1_000 };
  const client = clientOf(link.address, { channelOptions });
  const [got] = await Promise.all([
    joined(stream(client, 1_000)),
    client.submit('f', bytes, { timeoutMs: 1_000 }),
  ]);
  expect([got.equals(bytes), submitted(fixture, bytes)]).toEqual([true, [true]]);
  expect(fixture.counted.filter((line) => line.includes('Payload')).sort()).toEqual([
    'DownloadPayload OK',
    'UploadPayload OK',
  ]);
});

test('a node reads no further upload while its disk is behind, and the client then times out', async () => {
  const fixture = await start();
  const disk = new Gate();
  fixture.blobs.writeAnswer = () => disk.passed;
  const done = clientOf(fixture.address).submit('f', HUGE, { timeoutMs: 500 });
  await expect(done).rejects.toMatchObject({ reason: 'TIMED_OUT', outcome: 'NOT_APPLIED' });
  expect(Math.max(...fixture.sockets.map(({ bytesRead }) => bytesRead))).toBeLessThan(MIB / 2);
  disk.open();
  await fixture.node.until(() => fixture.blobs.writers[0]!.state === 'aborted');
});

test('a node ends a silent upload, although its pings arrive', async () => {
  const fixture = await start(LARGE, { limits: { slowWriterMs: 200 } });
  const channelOptions = { 'grpc.keepalive_time_ms': 20, 'grpc.keepalive_timeout_ms': 60_000 };
  async function* silent() {
    yield LARGE;
    await new Gate().passed;
  }
  const done = clientOf(fixture.address, { channelOptions }).submit('f', silent(), { timeoutMs: 60_000 });
  await expect(done).rejects.toThrow('no message of the upload was received');
  expect(fixture.blobs.writers[0]!.state).toBe('aborted');
});

test('a paused download is read no further, is ended by the node, and then continues at its offset', async () => {
  const fixture = await start(HUGE, { limits: { slowReaderMs: 300 } });
  let read = 0;
  fixture.blobs.readAnswer = async (at) => {
    read = at;
  };
  const chunks = stream(clientOf(fixture.address));
  const { value: first } = await chunks.next();
  expect(await settled(fixture, () => read)).toBeLessThan(HUGE.length / 2);
  await fixture.node.until(() => fixture.blobs.reading === 0);
  expect(Buffer.concat([first!, await joined(chunks)]).equals(HUGE)).toBe(true);
  await expect.poll(() => fixture.transit.sending.used).toBe(0);
});

test.each(['cut', 'hold'] as const)(
  'after a %s of their line, transfers continue at another node',
  async (fault) => {
    const bytes = randomBytes(4 * MIB);
    const nodes = await Promise.all(
      [0, 1].map(async () => {
        const fixture = await start(bytes);
        return { ...fixture, link: await linkTo(fixture.address) };
      }),
    );
    const disk = new Gate();
    for (const { blobs } of nodes) blobs.readAnswer = async (at) => (at < MIB ? undefined : disk.passed);
    const client = clientOf(nodes.map(({ link }) => link.address));
    const chunks = stream(client);
    const { value: first } = await chunks.next();
    const lost = nodes.find(({ blobs }) => blobs.reading > 0)!;
    const other = nodes.find((one) => one !== lost)!;
    other.blobs.readAnswer = async () => {};
    lost.blobs.writeAnswer = () => disk.passed;
    const done = client.submit('f', bytes);
    await lost.node.until(() => lost.blobs.writers.length > 0);
    onTestFinished(() => disk.open());
    lost.link[fault]();
    const [rest] = await Promise.all([joined(chunks), done]);
    expect(Buffer.concat([first!, rest]).equals(bytes)).toBe(true);
    expect([submitted(lost, bytes), submitted(other, bytes)]).toEqual([[], [true]]);
    expect(other.counted).toContain('DownloadPayload OK');
  },
);

test('each transfer on a used WebSocket needs the permission', async () => {
  const fixture = await start();
  const { source } = fixture;
  source.setEnforced(true);
  const client = clientOf(fixture.address, { token: source.createToken('app') });
  source.grant('token:app', 'submitter', '*', '*');
  await client.submit('f', LARGE);
  await joined(stream(client));
  source.revokeToken('app');
  await expect(client.submit('f', LARGE)).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
  await expect(joined(stream(client))).rejects.toMatchObject({ code: 'UNAUTHENTICATED' });
  expect(fixture.blobs.writers).toHaveLength(1);
});

test('a stopping node closes the WebSockets between two transfers', async () => {
  const fixture = await start();
  const ws = new WebSocket(`ws://${fixture.address}${downloadPayload.path}`, {
    headers: { [STREAM_HEADER]: 'any' },
  });
  await once(ws, 'open');
  ws.send(REQUEST);
  await expect.poll(() => fixture.counted).toContain('DownloadPayload OK');
  const [[code]] = await Promise.all([once(ws, 'close'), fixture.server.drain()]);
  expect(code).toBe(1005);
});

test('a message above the size of a chunk, and a second request, are rejected', async () => {
  const fixture = await start();
  const large = uploadPayload.requestSerialize({ size: 0, data: LARGE });
  expect((await statusAfter(fixture, uploadPayload.path, large))?.details).toContain('may have at most');
  fixture.blobs.readAnswer = () => new Gate().passed;
  expect((await statusAfter(fixture, downloadPayload.path, REQUEST, REQUEST))?.details).toContain(
    'one request',
  );
});
