import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { FIT_OPTION, response, PACKET_TYPE as T } from '../../../../src/server/api/gearman/packets.js';
import { Nodes } from '../../../../src/tools/agent/process/gearman/nodes.js';
import { firstArgument, Splitter } from '../../../../src/tools/agent/process/gearman/pieces.js';
import { Relay } from '../../../../src/tools/agent/process/gearman/relay.js';
import { Gate } from '../../../support/gate.js';
import { RawGearman } from '../../../support/gearman.js';

async function listen(serve: (socket: Socket) => void): Promise<{ host: string; port: number }> {
  const server = createServer((socket) => serve(socket.on('error', () => {})));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { host: '127.0.0.1', port: (server.address() as AddressInfo).port };
}

/** Connects through a relay to one address. `fitness` returns the answer on each connection, by its number. */
async function connect(fitness: (connection: number) => Buffer): Promise<RawGearman> {
  let connections = 0;
  const address = await listen((socket) => {
    const [number, splitter] = [++connections, new Splitter()];
    socket.on('data', (chunk: Buffer) => {
      for (const piece of splitter.push(chunk)) {
        if (piece.type === T.OPTION_REQ && firstArgument(piece) === FIT_OPTION) socket.write(fitness(number));
        if (piece.type === T.ECHO_REQ) socket.write(response(T.ECHO_RES, [firstArgument(piece)]));
        if (piece.type === T.PRE_SLEEP) socket.write(response(T.NOOP));
        if (piece.type === T.GRAB_JOB) socket.write(response(T.JOB_ASSIGN, ['H:1', 'f', '']));
      }
    });
  });
  const nodes = new Nodes({ listen: address, nodes: [address], hasTls: false }, async () => ({}));
  const { host, port } = await listen((socket) => new Relay(socket, nodes, async () => {}));
  const program = await RawGearman.open(`${host}:${port}`);
  onTestFinished(() => program.end());
  return program;
}

test('a relay stays at an unfit node while its worker has a job', async () => {
  const asked = new Gate();
  let questions = 0;
  let hasSearched = false;
  const worker = await connect((connection) => {
    hasSearched ||= connection > 1;
    if (hasSearched || ++questions === 6) asked.open();
    return response(T.OPTION_RES, [connection > 1 ? FIT_OPTION : 'unfit']);
  });
  const { handle } = await worker.send('CAN_DO', 'f').work();
  await asked.passed;
  expect(hasSearched).toBe(false);
  worker.send('WORK_COMPLETE', handle, '');
  await expect.poll(() => hasSearched, { timeout: 30_000 }).toBe(true);
});

test('no part of an HTTP request reaches a node', async () => {
  let received = '';
  const address = await listen((socket) => socket.on('data', (chunk) => (received += chunk)));
  const nodes = new Nodes({ listen: address, nodes: [address], hasTls: false }, async () => ({}));
  const { host, port } = await listen((socket) => new Relay(socket, nodes, async () => {}));
  await expect(
    fetch(`http://${host}:${port}`, { method: 'POST', body: 'cancel job H:1\n' }),
  ).rejects.toThrow();
  (await RawGearman.open(`${host}:${port}`)).send('ECHO_REQ', 'later').end();
  await expect.poll(() => received).toContain('later');
  expect(received).not.toMatch(/POST|cancel/);
});
