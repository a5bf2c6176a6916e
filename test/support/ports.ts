import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { portError } from '../../src/tools/cli/dev/dev-ports.js';

/**
 * The range of the tests' ports. It begins above the last port that `fetch` refuses (Fetch Standard, "Port blocking"). It ends
 * below the ephemeral range, so that no outgoing connection takes the port of a node during its restart.
 */
const FIRST_PORT = 10_100;
const END_PORT = 32_000;
const BLOCK_PORTS = 100;

/** Ports of this process's latest block that were not returned yet. */
let unused: number[] = [];

/**
 * Returns consecutive free ports on loopback. No other call returns them while this process lives, not even in another process.
 * Tests that run at the same time can therefore stop and restart their servers.
 */
export async function freePorts(count: number): Promise<number[]> {
  if (count >= BLOCK_PORTS) throw new Error(`at most ${BLOCK_PORTS - 1} ports can be requested at once`);
  for (;;) {
    if (unused.length < count) unused = await reserveBlock();
    const ports = unused.splice(0, count);
    const errors = await Promise.all(ports.map(portError));
    if (errors.every((error) => error === null)) return ports;
  }
}

/** Returns a value for `--base-port` of `gearmesh dev`, which uses ten ports for each node. */
export async function freeDevPort(nodes: number): Promise<number> {
  return (await freePorts(10 * nodes))[0]!;
}

/** Reserves a block by listening on its first port until this process ends. Returns the other ports of the block. */
async function reserveBlock(): Promise<number[]> {
  const blocks = (END_PORT - FIRST_PORT) / BLOCK_PORTS;
  const start = randomInt(blocks);
  for (let i = 0; i < blocks; i++) {
    const first = FIRST_PORT + ((start + i) % blocks) * BLOCK_PORTS;
    const lock = createServer((socket) => socket.destroy()).unref();
    try {
      await once(lock.listen(first, '127.0.0.1'), 'listening');
    } catch {
      continue;
    }
    return Array.from({ length: BLOCK_PORTS - 1 }, (_, offset) => first + 1 + offset);
  }
  throw new Error(`all ports from ${FIRST_PORT} to ${END_PORT} are reserved`);
}
