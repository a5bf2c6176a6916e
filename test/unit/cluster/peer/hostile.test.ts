import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { afterEach, describe, expect, it } from 'vitest';
import { type WebSocket, WebSocketServer } from 'ws';
import { decodeFrame, encodeFrame, type WireFrame } from '../../../../src/cluster/peer/codec.js';
import { ANNOUNCE_PATH } from '../../../../src/cluster/peer/context.js';
import { MalformedBytesError } from '../../../../src/shared/base/bytes.js';
import { useSteadyTime } from '../../../support/steady-time.js';
import { closed, Fixture, helloOf, numbered, type TestNode } from './fixture.js';

useSteadyTime();

let fixture = new Fixture();
afterEach(async () => {
  await fixture.close();
  fixture = new Fixture();
});

const UPGRADE = (path: string) =>
  `GET ${path} HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n` +
  'Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n';

/** Sends `parts` on a new connection and returns everything received until it is closed. */
async function exchange(port: number, ...parts: readonly (string | Buffer)[]): Promise<string> {
  const socket = await fixture.raw(port);
  let answer = '';
  socket.on('data', (chunk) => {
    answer += chunk.toString('latin1');
  });
  for (const part of parts) socket.write(part);
  await closed(socket);
  return answer;
}

/** Checks that the two nodes still exchange frames and have not lost their connection. */
async function expectUndisturbed(a: TestNode, b: TestNode): Promise<void> {
  const from = b.seen.all.length;
  expect(a.transport.send('b', 'data', numbered(4_711))).toBe(true);
  await b.frame((f) => f.type === 'batch' && f.number === 4_711, from);
  expect(a.seen.all.concat(b.seen.all).filter((s) => s.kind === 'lost')).toEqual([]);
}

describe('a peer whose valid frames have invalid content', () => {
  it('is disconnected with a log line, and can connect again', async () => {
    const [a, b] = await fixture.pair();
    b.onFrame = (frame) => {
      if (frame.type === 'events') throw new MalformedBytesError('unknown content');
    };
    a.transport.send('b', 'data', { type: 'events', bytes: Buffer.from('x') });
    await Promise.all([a.lost('b', 'closed'), b.lost('a', 'closed')]);
    const line = await b.log.next((l) => l.event === 'peer.dropped');
    expect(line.fields.why).toBe('malformed events frame: unknown content');
    const lostLine = await a.log.next((l) => l.event === 'peer.lost');
    expect(lostLine.fields.text).toContain('unknown content');
    await Promise.all([a.connected('b', a.seen.all.length - 1), b.connected('a', b.seen.all.length - 1)]);
    a.transport.send('b', 'data', numbered(1));
    await b.frame((f) => f.type === 'batch' && f.number === 1);
  });
});

const SHORT = { handshakeTimeoutMs: 150 };

describe('the peer port', () => {
  it('responds to random bytes with status 400 and closes the connection', async () => {
    const [a, b] = await fixture.pair(SHORT);
    expect(await exchange(b.transport.port, randomBytes(1_000))).toMatch(/^HTTP\/1.1 400/);
    expect(b.transport.droppedConnections).toBe(1);
    const line = await b.log.next((l) => l.event === 'peer.dropped');
    expect(line.fields.why).toBe('the request is not valid HTTP');
    await expectUndisturbed(a, b);
  });

  it('responds to plain HTTP requests with an error', async () => {
    const [a, b] = await fixture.pair(SHORT);
    expect(await exchange(b.transport.port, 'GET / HTTP/1.1\r\nHost: x\r\n\r\n')).toMatch(/^HTTP\/1.1 426/);
    expect(await exchange(b.transport.port, UPGRADE('/other'))).toMatch(/^HTTP\/1.1 400/);
    const headers = `GET / HTTP/1.1\r\nX: ${'x'.repeat(20_000)}\r\n\r\n`;
    expect(await exchange(b.transport.port, headers)).toMatch(/^HTTP\/1.1 4/);
    await expectUndisturbed(a, b);
  });

  it.each([
    ['is not JSON', '{'],
    ['has no valid address', JSON.stringify({ ...helloOf('a'), supports: 1, peer: 'a:b:c' })],
  ])('rejects an announcement that %s', async (_, body) => {
    const { port } = (await fixture.node('b')).transport;
    const head = `POST ${ANNOUNCE_PATH} HTTP/1.1\r\nHost: x\r\nContent-Length: ${body.length}\r\n\r\n`;
    expect(await exchange(port, head, body)).toMatch(/^HTTP\/1.1 400/);
  });

  it('rejects an announcement and a WebSocket of a web page', async () => {
    const { port } = (await fixture.node('b')).transport;
    const body = JSON.stringify({ ...helloOf('a'), supports: 1, peer: '127.0.0.1:1' });
    const post = `POST ${ANNOUNCE_PATH} HTTP/1.1\r\nHost: x\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
    expect(await exchange(port, post)).toMatch(/^HTTP\/1.1 200/);
    for (const request of [post, UPGRADE('/gearmesh/peer/v1/control')]) {
      const ofPage = request.replace('\r\n', '\r\nOrigin: https://news.example\r\n');
      expect(await exchange(port, ofPage)).toMatch(/^HTTP\/1.1 400/);
    }
  });

  it('closes silent connections and incomplete requests and frames after the handshake timeout', async () => {
    const [a, b] = await fixture.pair(SHORT);
    const half = Buffer.from([0x82, 0xfe, 0x01]);
    await Promise.all([
      exchange(b.transport.port),
      exchange(b.transport.port, 'GET / HT'),
      exchange(b.transport.port, UPGRADE('/gearmesh/peer/v1/control')),
      exchange(b.transport.port, UPGRADE('/gearmesh/peer/v1/data'), half),
    ]);
    expect(b.transport.droppedConnections).toBe(4);
    await expectUndisturbed(a, b);
  });

  it('rejects frames with a huge declared length before the data arrives', async () => {
    const [a, b] = await fixture.pair({ handshakeTimeoutMs: 60_000 });
    const head = Buffer.from([0x82, 0xff, 0, 0, 0x7f, 0xff, 0xff, 0xff, 0xff, 0xff, 1, 2, 3, 4]);
    await exchange(b.transport.port, UPGRADE('/gearmesh/peer/v1/control'), head);
    // This length is within the frame limit, but too long for a hello.
    const allowed = Buffer.from([0x82, 0xff, 0, 0, 0, 0, 0x00, 0x30, 0, 0, 1, 2, 3, 4]);
    await exchange(b.transport.port, UPGRADE('/gearmesh/peer/v1/control'), allowed, Buffer.alloc(200_000));
    await b.log.next((l) => l.event === 'peer.dropped');
    expect(b.transport.droppedConnections).toBe(2);
    await expectUndisturbed(a, b);
  });

  it('closes the oldest of too many waiting connections, so that a valid peer can still connect', async () => {
    const limits = { unauthenticatedMax: 10, handshakeTimeoutMs: 60_000 };
    const b = await fixture.node('b', { limits });
    const idle = [];
    for (let i = 0; i < 30; i++) idle.push(await fixture.raw(b.transport.port));
    await Promise.all(idle.slice(0, 20).map(closed));
    const a = await fixture.node('a');
    a.transport.setPeers([b.address]);
    await Promise.all([a.connected('b'), b.connected('a')]);
    expect(b.transport.droppedConnections).toBeGreaterThanOrEqual(20);
    expect(idle.filter((socket) => !socket.closed).length).toBeLessThanOrEqual(10);
  });

  it('survives a flood of invalid data without disturbing peers or leaking memory', async () => {
    const [a, b] = await fixture.pair({ ...SHORT, unauthenticatedMax: 32 });
    const gc = collector();
    const flood = async (count: number) => {
      for (let i = 0; i < count; i += 50) {
        await Promise.all(
          Array.from({ length: 50 }, (_, n) =>
            n % 2 === 0
              ? exchange(b.transport.port, randomBytes(1 + ((i + n) % 4_000)))
              : exchange(b.transport.port, UPGRADE('/gearmesh/peer/v1/control'), randomBytes(3_000)),
          ),
        );
        expect(a.transport.send('b', 'control', numbered(i))).toBe(true);
      }
      await expectUndisturbed(a, b);
      gc();
      return process.memoryUsage();
    };
    await flood(200); // warm-up for one-time allocations
    const before = await flood(200);
    const after = await flood(1_000);
    const grown = after.heapUsed + after.arrayBuffers - before.heapUsed - before.arrayBuffers;
    expect(grown).toBeLessThan(6 * 1024 * 1024);
    expect(b.log.all.filter((l) => l.level !== 'debug').length).toBeLessThan(50);
  });
});

describe('a connected peer that violates the protocol', () => {
  it('is disconnected with the reason after a malformed frame, while other peers stay connected', async () => {
    const c = await fixture.node('c');
    const [good, bad] = [await fixture.scripted('a', c), await fixture.scripted('b', c)];
    bad.sockets.data.send(randomBytes(64));
    await c.lost('b', 'closed');
    expect(await bad.closed.data).toMatch(/^invalid frame: |^frame /);
    await bad.closed.control;
    const line = await c.log.next((l) => l.event === 'peer.dropped');
    expect(line.fields.remote).toBe('b');
    expect(c.transport.isConnected('a')).toBe(true);
    c.transport.send('a', 'data', numbered(1));
    await good.frames.next((f) => f.type === 'batch');
    expect(c.seen.all.filter((s) => s.kind === 'frame')).toEqual([]);
  });

  it('is disconnected after a frame over the limit, a text frame or a second hello', async () => {
    const limits = {
      frameBytesMax: { control: 1_000, data: 1_000, bulk: 1_000 },
      queueBytesMax: { control: 1_000, data: 1_000, bulk: 1_000 },
    };
    const c = await fixture.node('c', { limits });
    const attacks = [
      encodeFrame(numbered(1, 2_000)),
      'text',
      encodeFrame({ type: 'hello', channel: 'control', token: '', hello: helloOf('a') }),
    ];
    for (const attack of attacks) {
      const from = c.seen.all.length;
      const peer = await fixture.scripted('a', c);
      peer.sockets.control.send(attack);
      await c.lost('a', 'closed', from);
      await peer.closed.data;
    }
    expect(c.seen.all.filter((s) => s.kind === 'frame')).toEqual([]);
  });

  it('cannot join a channel without the token of a hello', async () => {
    const b = await fixture.node('b');
    const stranger = await fixture.bareSocket(b, 'data');
    stranger.send(encodeFrame({ type: 'join', channel: 'data', token: '' }));
    const text = await new Promise<string>((resolve) =>
      stranger.once('close', (_code, reason) => resolve(reason.toString())),
    );
    expect(text).toBe('the join token matches no pending connection');
    expect(b.seen.all).toEqual([]);
  });

  it('cannot pass a frame to the node before the end of the handshake', async () => {
    const b = await fixture.node('b');
    const stranger = await fixture.bareSocket(b, 'control');
    const end = new Promise((resolve) => stranger.once('close', resolve));
    stranger.send(encodeFrame({ type: 'hello', channel: 'control', token: '', hello: helloOf('a') }));
    stranger.send(encodeFrame(numbered(1)));
    await end;
    expect(b.seen.all).toEqual([]);
  });
});

describe('a handshake', () => {
  const hello = (name: string): WireFrame => ({
    type: 'hello',
    channel: 'control',
    token: '',
    hello: helloOf(name),
  });
  const reasonOf = async (ws: WebSocket): Promise<string> => String((await once(ws, 'close'))[1]);

  /** Opens the channel `control` as the node a. Returns it with the token for the other channels. */
  async function greet(node: TestNode) {
    const control = await fixture.bareSocket(node, 'control');
    control.send(encodeFrame(hello('a')));
    const [bytes] = await once(control, 'message');
    const { token } = decodeFrame(bytes, { frameValuesMax: 1_000, frameDepthMax: 8 }) as { token: string };
    return { control, token };
  }

  it.each<[string, string, WireFrame]>([
    ['unexpected first frame on channel control: batch', 'control', numbered(1)],
    ['unexpected first frame on channel data: hello', 'data', hello('a')],
    ['b dials c, not the other way round', 'control', hello('c')],
  ])('is ended by the listener: %s', async (reason, channel, frame) => {
    const b = await fixture.node('b');
    const ws = await fixture.bareSocket(b, channel);
    ws.send(encodeFrame(frame));
    expect([await reasonOf(ws), b.seen.all]).toEqual([reason, []]);
  });

  it('is ended by a frame on a channel that has joined before the last one', async () => {
    const b = await fixture.node('b');
    const { control, token } = await greet(b);
    const data = await fixture.bareSocket(b, 'data');
    data.send(encodeFrame({ type: 'join', channel: 'data', token }));
    data.send(encodeFrame(numbered(1)));
    expect([await reasonOf(control), b.seen.all]).toEqual(['another channel ended during the handshake', []]);
  });

  it('is ended when the listener changes its disk id, because its hello has the old one', async () => {
    const b = await fixture.node('b');
    const { control } = await greet(b);
    b.transport.setHello(helloOf('b', { diskId: 'new' }));
    await reasonOf(control);
    expect((await b.log.next((l) => l.event === 'peer.incomplete')).fields.text).toContain('disk id');
  });

  it('is refused at linksMax, except for a peer that replaces its connection', async () => {
    const c = await fixture.node('c', { limits: { linksMax: 1 } });
    await fixture.scripted('a', c);
    await expect(fixture.scripted('b', c)).rejects.toThrow('linksMax');
    await fixture.scripted('a', c);
  });

  it('is refused with a long reason that is cut between two characters', async () => {
    const b = await fixture.node('b');
    b.judge = () => 'ä'.repeat(100);
    await expect(fixture.scripted('a', b)).rejects.toThrow(/^ä+$/);
  });

  it('fails with a log line if the address of the peer is invalid', async () => {
    const a = await fixture.node('a');
    a.transport.setPeers([{ name: 'b', host: '127.0.0.1', port: 70_000 }]);
    await a.lost('b', 'closed');
    expect(JSON.stringify(a.log.all)).toContain('Invalid URL');
  });

  it.each([
    ['unexpected batch during the handshake', encodeFrame(numbered(1))],
    ['ready before all channels were open', encodeFrame({ type: 'ready', channel: 'control' })],
    ['more than 1000 bytes before the channel was ready', encodeFrame(numbered(1, 200_000))],
  ])('is ended by the dialer: %s', async (reason, answer) => {
    const server = new WebSocketServer({ host: '127.0.0.1', port: 0 });
    fixture.onClose(() => server.close());
    server.on('connection', (ws) => ws.on('error', () => {}).once('message', () => ws.send(answer)));
    await once(server, 'listening');
    const a = await fixture.node('a', { limits: { helloBytesMax: 1_000 } });
    a.transport.setPeers([{ name: 'b', host: '127.0.0.1', port: (server.address() as AddressInfo).port }]);
    await a.lost('b', 'closed');
    expect(JSON.stringify(a.log.all)).toContain(reason);
  });
});

function collector(): () => void {
  setFlagsFromString('--expose-gc');
  return runInNewContext('gc') as () => void;
}
