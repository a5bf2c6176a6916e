import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, test, vi } from 'vitest';
import { HandshakeBudget } from '../../../../src/shared/tls/budget.js';
import { ManualClock } from '../../server/api/grpc/manual-clock.js';
import { clientHello, closed, echoes, eventually, n1, open, plain, secure } from './fixture.js';

/** Only Linux has more than one loopback address by default. */
const withTwoHosts = test.runIf(process.platform === 'linux');
const OTHER_HOST = '127.0.0.2';

test.each([1, 4, 40])(
  'rule: handshake budget - handshakes of %d ms each get a quarter of the time, in turns',
  async (costMs) => {
    const clock = new ManualClock();
    const budget = new HandshakeBudget(clock);
    let order = '';
    for (const name of 'ab') {
      budget.request({
        startNext() {
          if (order.length === 5_000) return false;
          order += name;
          process.nextTick(() => clock.advance(costMs));
          return true;
        },
      });
    }
    await new Promise(setImmediate);
    expect(clock.monotonicMs()).toBeLessThan(30 + costMs);
    await clock.walk(2_000, 1);
    expect((order.length * costMs) / clock.monotonicMs()).toBeCloseTo(0.25, 1);
    expect(order).toMatch(/^(ab)+a?$/);
  },
);

test('rule: handshake budget - clients of all ports wait for it, nodes and plain probes do not', async () => {
  const { listen, clock, counts } = await open();
  const slow = await listen(
    'gearman',
    createServer(() => clock.advance(100)),
  );
  const [grpc, http, peer] = [await listen('grpc'), await listen('http'), await listen('peer')];
  secure(slow.port);
  await eventually(() => slow.sockets.length).toBe(1);
  const [patient, leaving] = [secure(grpc.port), secure(grpc.port)];
  await eventually(() => counts('grpc').waiting).toBe(2);
  await echoes(secure(peer.port, n1));
  await echoes(plain(http.port));
  leaving.destroy();
  await eventually(() => counts('grpc').waiting).toBe(1);
  clock.advance(300);
  await echoes(patient);
});

test('rule: handshake budget - the newest connection goes first', async () => {
  const { listen, clock, counts } = await open();
  const order: number[] = [];
  const slow = createServer(({ remotePort }) => {
    order.push(remotePort!);
    clock.advance(100);
  });
  const { port } = await listen('grpc', slow);
  secure(port);
  await eventually(() => order.length).toBe(1);
  const ports: number[] = [];
  for (let waiting = 1; waiting <= 10; waiting++) {
    const socket = plain(port, await clientHello());
    await eventually(() => counts('grpc').waiting).toBe(waiting);
    ports.push(socket.localPort!);
    socket.once('data', () => order.push(socket.localPort!));
  }
  await clock.walk(400, 10);
  await eventually(() => order.length).toBe(11);
  expect(order.slice(1, 4)).toEqual([ports[9], ports[8], ports[7]]);
});

test('handshakes get less time while the node has more calls than it can serve', async () => {
  const clock = new ManualClock();
  const budget = Object.assign(new HandshakeBudget(clock), {
    load: { isPaced: true },
  });
  let count = 0;
  budget.request({
    startNext() {
      process.nextTick(() => clock.advance(1));
      return ++count < 5_000;
    },
  });
  await clock.walk(2_000, 1);
  expect(count / clock.monotonicMs()).toBeCloseTo(0.06, 2);
});

test.each([
  ['gearman', true, 1],
  ['http', true, 1],
  ['http', false, 2],
  ['grpc', true, 2],
] as const)(
  'after 2 s, the queue of the port %s (paced: %s) keeps %d of 2 connections',
  async (name, isPaced, kept) => {
    const { listen, clock, counts, terminator } = await open();
    terminator.followLoad({ isPaced });
    const slow = await listen(
      name,
      createServer(() => clock.advance(100)),
    );
    secure(slow.port);
    await eventually(() => slow.sockets.length).toBe(1);
    plain(slow.port, await clientHello());
    await eventually(() => counts(name).waiting).toBe(1);
    // The timer of the budget does not fire.
    vi.spyOn(clock, 'monotonicMs').mockReturnValue(clock.monotonicMs() + 2_000);
    plain(slow.port, await clientHello());
    await eventually(() => counts(name).waiting + counts(name).failedHandshakes).toBe(2);
    expect(counts(name).waiting).toBe(kept);
  },
);

test('the measurement of a handshake includes the processing of its first message', async () => {
  const { listen, clock, counts } = await open();
  const { port } = await listen('grpc');
  const failures: number[] = [];
  const { atEndOfTurn } = clock;
  clock.atEndOfTurn = (fn) =>
    atEndOfTurn(() => {
      failures.push(counts('grpc').failedHandshakes);
      fn();
    });
  await closed(secure(port, { ALPNProtocols: ['unknown'] }));
  expect(failures).toEqual([1]);
});

test('silent and stalled clients delay no other client, and are closed after 5 s', async () => {
  const { listen, clock, counts, logged } = await open();
  const { port, accepted } = await listen('grpc');
  const hello = await clientHello();
  const idle = Array.from({ length: 80 }, (_, index) => plain(port, hello.subarray(0, 9 * (index % 2))));
  const stalled = Array.from({ length: 20 }, () => plain(port, hello));
  await Promise.all(stalled.map((socket) => once(socket, 'data')));
  await eventually(() => accepted.length).toBe(100);
  const client = secure(port);
  await echoes(client);
  clock.advance(5_000);
  await Promise.all([...idle, ...stalled].map(closed));
  await echoes(client);
  expect(counts('grpc').failedHandshakes).toBe(60);
  expect(logged('tls.handshake_failed')).toEqual([expect.stringContaining('within 5000 ms')]);
});

withTwoHosts('a host has at most 32 handshakes in progress, which delays no other host', async () => {
  const { listen, counts, clock } = await open();
  const { port } = await listen('grpc');
  const hello = await clientHello();
  const stalled = Array.from({ length: 40 }, () => plain(port, hello, OTHER_HOST));
  const answered = (): number => stalled.filter((socket) => socket.bytesRead > 0).length;
  await eventually(answered).toBe(32);
  await echoes(secure(port));
  expect(counts('grpc').waiting).toBe(8);
  clock.advance(5_000);
  await eventually(answered).toBe(40);
});

withTwoHosts('silent connections of one host cannot fill a port', async () => {
  const { listen } = await open();
  const server = createServer((socket) => socket.pipe(socket));
  server.maxConnections = 8;
  const { port, accepted } = await listen('http', server);
  const oldest = plain(port);
  await eventually(() => accepted.length).toBe(1);
  for (let index = 0; index < 20; index++) plain(port, '', OTHER_HOST);
  await eventually(() => accepted.length).toBe(21);
  expect(accepted.flatMap((socket, index) => (socket.destroyed ? [] : index))).toEqual([0, 18, 19, 20]);
  await echoes(plain(port));
  await echoes(oldest);
});
