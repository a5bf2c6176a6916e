/** Goal: a connection that the SDK closes stays closed, at whichever point of its opening that happens. */
import { once } from 'node:events';
import { createServer } from 'node:http2';
import type { AddressInfo, Socket } from 'node:net';
import { setImmediate } from 'node:timers/promises';
import { describe, expect, it, onTestFinished } from 'vitest';
import { Credentials } from '../../../../src/sdk/client/connection/credentials.js';
import { EndpointPool } from '../../../../src/sdk/client/connection/endpoints.js';

async function serve(host: string) {
  const sockets = new Set<Socket>();
  const server = createServer().on('connection', (socket: Socket) => {
    sockets.add(socket.once('close', () => sockets.delete(socket)));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  const endpoints = [`${host}:${(server.address() as AddressInfo).port}`];
  const options = { endpoints, channelOptions: {}, connectTimeoutMs: 30_000 };
  const newPool = () => new EndpointPool({ ...options, credentials: new Credentials({}, endpoints) });
  return { sockets, newPool };
}

async function open(pool: EndpointPool): Promise<void> {
  await pool.link(0, 0).open();
}

const BEGINNINGS = {
  'a call': (pool: EndpointPool) => {
    open(pool).catch(() => {});
    return pool;
  },
  'a search': (pool: EndpointPool) => pool.link(0, 0).probe(),
};

describe.each(['127.0.0.1', 'localhost'])('with the host %s', (host) => {
  it.each(Object.entries(BEGINNINGS))('the connection of %s can be closed in any turn', async (_, begin) => {
    const { sockets, newPool } = await serve(host);
    for (let turns = 0; turns < 20; turns++) {
      const opening = begin(newPool());
      for (let turn = 0; turn < turns; turn++) await setImmediate();
      opening.close();
    }
    // Connections that have begun earlier arrive before this one.
    const last = newPool();
    await open(last);
    last.close();
    await expect.poll(() => sockets.size).toBe(0);
  });
});

it('a lookup of the leader that outlasts its pool opens no connection', async () => {
  const pool = (await serve('127.0.0.1')).newPool();
  pool.close();
  await expect(open(pool)).rejects.toMatchObject({ reason: 'CLOSED' });
});
