import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer, Server } from 'node:net';
import { expect, it, onTestFinished, vi } from 'vitest';
import { listen } from '../../../../src/shared/base/wire/listen.js';
import { freePorts } from '../../../support/ports.js';

const HOST = '127.0.0.1';
const SOCKETS = 16;
const [major, minor] = process.versions.node.split('.').map(Number) as [number, number];
const SHARES_PORTS = process.platform === 'linux' && (major > 22 || (major === 22 && minor >= 12));

function newServer(options = {}): Server {
  const server = createServer(options, (socket) =>
    socket
      .on('error', () => {})
      .resume()
      .end(),
  );
  onTestFinished(() => void server.close());
  return server;
}

const freePort = async (): Promise<number> => (await freePorts(1))[0]!;

it.runIf(SHARES_PORTS)(
  'a busy server accepts many connections in each turn, with its own options',
  async () => {
    const port = await freePort();
    const server = newServer({ allowHalfOpen: true });
    await listen(server, HOST, port, SOCKETS);
    const accepted: boolean[] = [];
    server.on('connection', (socket) => accepted.push(socket.allowHalfOpen));
    // This process is blocked meanwhile, so all connections wait in the kernel.
    const program = `for (let i = 0; i < 160; i++) net.connect(${port}, '${HOST}', function () { this.unref(); })`;
    expect(spawnSync(process.execPath, ['-e', program]).status).toBe(0);
    let turns = 0;
    for (; accepted.length < 160; turns++) await new Promise(setImmediate);
    expect(turns).toBeLessThan(40);
    expect(accepted).not.toContain(false);
  },
);

it.runIf(SHARES_PORTS).each([HOST, '0.0.0.0'])(
  'nothing listens on the port at %s before its server does',
  async (host) => {
    const port = await freePort();
    const listens = vi.spyOn(Server.prototype, 'listen');
    onTestFinished(() => listens.mockRestore());
    await listen(newServer(), host, port, SOCKETS);
    const onPort = listens.mock.calls
      .map(([options]) => options as { port?: number })
      .filter((one) => one.port === port);
    expect(onPort).toMatchObject(Array(SOCKETS).fill({ host, port, reusePort: true }));
    await expect(listen(newServer(), HOST, port, SOCKETS)).rejects.toMatchObject({
      code: 'EADDRINUSE',
      syscall: 'listen',
    });
  },
);

it('a port that another server has opened in the same way is in use', async () => {
  const port = await freePort();
  await listen(newServer(), HOST, port, SOCKETS);
  await expect(listen(newServer(), HOST, port, SOCKETS)).rejects.toMatchObject({ code: 'EADDRINUSE' });
});

it('of two servers that open a port at the same moment, one fails', async () => {
  const port = await freePort();
  const results = await Promise.allSettled([1, 2].map(() => listen(newServer(), HOST, port, SOCKETS)));
  expect(results.map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected']);
});

it('closing the server closes the whole port, which can be opened again', async () => {
  const port = await freePort();
  const server = newServer();
  for (let round = 0; round < 2; round++) {
    await listen(server, HOST, port, SOCKETS);
    await once(connect(port, HOST).resume(), 'close');
    await once(server.close(), 'close');
    await expect(once(connect(port, HOST), 'connect')).rejects.toMatchObject({ code: 'ECONNREFUSED' });
  }
});
