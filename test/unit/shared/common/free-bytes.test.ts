/** Goal: the reads of joined messages are freed, and no byte that a listener has received is ever lost. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import type { AddressInfo, Socket } from 'node:net';
import fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { WebSocket, WebSocketServer } from 'ws';
import { exposeBytes, freeBytes, freeJoinedReads } from '../../../../src/shared/common/free-bytes.js';

const CAN_FREE = 'transfer' in ArrayBuffer.prototype;
const BYTES = randomBytes(300_000);

test('only a whole buffer that no user holds is freed', () => {
  const [whole, held, shared] = [1, 2, 3].map(() => new Uint8Array(100_000));
  exposeBytes(held!);
  for (const bytes of [whole!, held!, shared!.subarray(1_000)]) freeBytes(bytes);
  expect([whole!.length, held!.length, shared!.length]).toEqual([CAN_FREE ? 0 : 100_000, 100_000, 100_000]);
});

test('messages and pings of any sizes keep their bytes', async () => {
  const server = new WebSocketServer({ port: 0, host: '127.0.0.1' });
  onTestFinished(() => server.close());
  await once(server, 'listening');
  const reads: Buffer[] = [];
  const size = fc.oneof(fc.nat(200), fc.integer({ min: 8_000, max: 70_000 }), fc.nat(BYTES.length));
  const frame = fc.record({ size, kind: fc.constantFrom('whole', 'split', 'ping'), pauses: fc.boolean() });
  const property = fc.asyncProperty(fc.array(frame, { maxLength: 20 }), async (frames) => {
    const client = new WebSocket(`ws://127.0.0.1:${(server.address() as AddressInfo).port}`);
    const [[ws, { socket }]] = (await Promise.all([once(server, 'connection'), once(client, 'open')])) as [
      [WebSocket, { socket: Socket }],
      unknown,
    ];
    const [sent, got]: [Buffer[], Buffer[]] = [[], []];
    freeJoinedReads(ws, socket);
    socket.on('data', (read) => read.length > 0 && reads.push(read));
    const receive = (bytes: Buffer): void => {
      got.push(bytes);
      if (got.length % 3 !== 0) return;
      ws.pause();
      setImmediate(() => ws.resume());
    };
    ws.on('message', receive).on('ping', receive);
    for (const { size, kind, pauses } of frames) {
      const bytes = BYTES.subarray(BYTES.length - (kind === 'ping' ? size % 126 : size));
      if (kind === 'ping') client.ping(bytes);
      else if (kind === 'split') client.send(bytes.subarray(0, size >> 1), { fin: false });
      if (kind !== 'ping') client.send(kind === 'split' ? bytes.subarray(size >> 1) : bytes);
      sent.push(bytes);
      if (pauses) await new Promise(setImmediate);
    }
    client.close();
    await once(ws, 'close');
    expect(got.map((bytes, i) => bytes.equals(sent[i]!))).toEqual(sent.map(() => true));
  });
  await fc.assert(property, { seed: 1, numRuns: 100 });
  expect(reads.some(({ length }) => length === 0)).toBe(CAN_FREE);
});
