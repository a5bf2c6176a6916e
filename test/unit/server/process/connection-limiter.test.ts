import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  ConnectionLimiter,
  openFilesMax,
  reservedFiles,
} from '../../../../src/server/process/connection-limiter.js';
import { type LogLine, logTo } from '../../../support/log.js';
import { newWorld, pass } from '../../cluster/node/parts.js';

/** Limit of open files that allows 64 connections in total. Each listener is guaranteed 8 of them. */
const FILES = 128;

describe('client connections', () => {
  const servers: Server[] = [];
  const sockets: Socket[] = [];
  let logged: LogLine[];
  let connections: ConnectionLimiter;
  let world: ReturnType<typeof newWorld>;

  beforeEach(() => {
    logged = [];
    world = newWorld();
    connections = new ConnectionLimiter({
      filesMax: FILES,
      clock: world.clock(0),
      log: logTo((line) => logged.push(line)),
    });
  });

  afterEach(async () => {
    for (const socket of sockets.splice(0)) socket.destroy();
    await Promise.all(servers.splice(0).map((server) => new Promise((resolve) => server.close(resolve))));
  });

  /** `idle`: the number of its connections that may yield. */
  async function listener(
    name: string,
    most = 50_000,
    { idle = 0, hasProbes = false, isLimitedByMemory = false } = {},
  ) {
    const served: Socket[] = [];
    const server = createServer((socket) => served.push(socket.on('error', () => {})));
    server.maxConnections = most;
    let yielded = 0;
    const closeIdle = (): boolean => yielded < idle && served[yielded++]!.destroy().destroyed;
    const { isSpare, tryPromote } = connections.limit(name, server, {
      closeIdle,
      hasProbes,
      isLimitedByMemory,
    });
    const hasPlace = (socket: Socket): boolean => !isSpare(socket) || tryPromote(socket);
    server.on('connection', (socket) => server.emit('answered', !socket.destroyed));
    server.on('drop', () => server.emit('answered', false));
    servers.push(server);
    server.listen(0, '127.0.0.1');
    await once(server, 'listening');
    return Object.assign(server, { served, hasPlace });
  }

  /** Opens `count` connections. Returns how many of them were accepted. */
  async function open(server: Server, count: number): Promise<number> {
    const { port } = server.address() as { port: number };
    let acceptedCount = 0;
    for (let i = 0; i < count; i++) {
      const socket = connect(port, '127.0.0.1');
      socket.on('error', () => {});
      sockets.push(socket);
      const [accepted] = await once(server, 'answered');
      if (accepted === true) acceptedCount += 1;
    }
    return acceptedCount;
  }

  it('of one listener cannot use the files reserved for the node, or the share of another listener', async () => {
    const [one, other, small] = [await listener('one'), await listener('other'), await listener('small', 4)];
    expect(await open(one, 70)).toBe(64 - 8 - 4);
    expect(await open(other, 20)).toBe(8);
    expect(await open(small, 6)).toBe(4);
    expect(connections.refused).toEqual([
      { listener: 'one', count: 18 },
      { listener: 'other', count: 12 },
      { listener: 'small', count: 2 },
    ]);
  });

  it('are accepted again after others are closed', async () => {
    const [one, other] = [await listener('one'), await listener('other')];
    expect(await open(one, 60)).toBe(56);
    const closed = once(sockets[0]!, 'close');
    sockets[0]!.destroy();
    await closed;
    while (connections.usage.connections === 56) await new Promise(setImmediate);
    expect(await open(other, 12)).toBe(9);
  });

  it('that are idle yield to new ones, but to those of another listener only above their guaranteed share', async () => {
    const [idle, other] = [await listener('idle', 50_000, { idle: Infinity }), await listener('other')];
    expect(await open(idle, 70)).toBe(70);
    expect(connections.refused[0]!.count).toBe(0);
    expect(connections.refusals).toEqual([]);
    expect(await open(other, 70)).toBe(56);
    expect(idle.served.filter(({ destroyed }) => !destroyed)).toHaveLength(8);
  });

  it('beyond the limit are accepted for probes, and get a place as soon as there is one', async () => {
    const http = await listener('http', 10, { hasProbes: true });
    expect(await open(http, 20)).toBe(20);
    const kept = http.served.filter(({ destroyed }) => !destroyed);
    expect(kept).toEqual([...http.served.slice(0, 10), ...http.served.slice(-4)]);
    expect(kept.map(http.hasPlace)).toEqual([...Array(10).fill(true), ...Array(4).fill(false)]);
    await once(kept[0]!.destroy(), 'close');
    expect(kept.slice(-2).map(http.hasPlace)).toEqual([true, false]);
  });

  it('that are refused leave the time, the limit and its remedy for the doctor', async () => {
    const fixed = await listener('fixed', 2);
    const small = await listener('small', 4, { isLimitedByMemory: true });
    const large = await listener('large', 1_000, { isLimitedByMemory: true });
    await open(fixed, 3);
    await open(small, 5);
    await pass(world, 2_000);
    await open(small, 1);
    await open(large, 60);
    await pass(world, 1_000);
    expect(connections.refusals).toMatchObject([
      { listener: 'fixed', agoMs: 3_000, limit: 2, remedy: 'spread the clients over more nodes' },
      { listener: 'small', agoMs: 1_000, limit: 4, remedy: expect.stringContaining('more memory') },
      { listener: 'large', agoMs: 1_000, limit: 58, remedy: expect.stringContaining('ulimit -Hn') },
    ]);
  });

  it('that are refused cause at most one log line per 10 s, which names the limit and a remedy', async () => {
    const one = await listener('one');
    await open(one, 70);
    expect(logged.length).toBe(1);
    expect(logged[0]).toMatchObject({
      fields: { listener: 'one', refused: 1, open: 64, limit: 64, openFilesMax: FILES },
      message: expect.stringContaining('ulimit -Hn'),
    });
    await pass(world, 10_000);
    await open(one, 3);
    expect(logged.length).toBe(2);
    expect(logged[1]!.fields.refused).toBe(6);
  });
});

it('reserves a quarter of the open files for the node, but at least 128, and at most half', () => {
  expect([64, 256, 1_024, 1_048_576].map(reservedFiles)).toEqual([32, 128, 256, 262_144]);
});

it.runIf(process.platform === 'linux')('reads the limit of open files of this process', () => {
  expect(openFilesMax()).toBeGreaterThan(64);
});
