import type { Socket } from 'node:net';
import { endianness } from 'node:os';
import { setImmediate as turn } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { peerOf } from '../../../../src/tools/agent/process/gearman/peers.js';

/** One function for each reading that has begun, which ends it with a text. */
const readings = vi.hoisted((): ((text: string) => void)[] => []);
vi.mock('node:fs/promises', () => ({ readFile: () => new Promise((resolve) => readings.push(resolve)) }));

const LOOPBACK = endianness() === 'LE' ? '0100007F' : '7F000001';
const line = (port: number, uid: number, inode: number): string =>
  `0: ${LOOPBACK}:000${port} ${LOOPBACK}:0009 01 0:0 0:0 0 ${uid} 0 ${inode} 1\n`;
const from = (remotePort: number): Socket =>
  ({ remoteAddress: '127.0.0.1', remotePort, localAddress: '127.0.0.1', localPort: 9 }) as Socket;

test('a connection is not mistaken for an earlier one from the same port', async () => {
  const first = peerOf(from(1));
  await turn();
  const later = Promise.all([peerOf(from(2)), peerOf(from(3))]);
  // The earlier connection from port 2 is closed, and that from port 3 belongs to another user.
  readings.shift()!(line(1, 33, 100) + line(2, 0, 0) + line(3, 2, 101));
  expect(await first).toEqual({ uid: 33, inode: 100 });
  await turn();
  expect(readings).toHaveLength(1);
  readings.shift()!(line(2, 33, 102) + line(3, 33, 103));
  expect(await later).toEqual([
    { uid: 33, inode: 102 },
    { uid: 33, inode: 103 },
  ]);
});
