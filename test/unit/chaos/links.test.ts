import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { bothDirections, Conditions } from '../../chaos/links/conditions.js';
import { rulesOf } from '../../chaos/links/packets.js';
import { PeerProxies } from '../../chaos/links/proxy.js';
import { SeededRandom } from '../../simulator/random.js';

describe('network conditions between nodes', () => {
  it('are those of the worst active faults, and normal after the last fault ends', () => {
    const conditions = new Conditions();
    let changes = 0;
    conditions.onChange(() => changes++);
    const removeFirst = conditions.add(bothDirections(['n1'], ['n2']), { lossPermille: 10, delayMs: 5 });
    const removeSecond = conditions.add([{ from: 'n1', to: 'n2' }], { cut: true, delayMs: 2 });
    expect(conditions.of('n1', 'n2')).toEqual({ cut: true, lossPermille: 10, delayMs: 5 });
    expect(conditions.of('n2', 'n1')).toEqual({ cut: false, lossPermille: 10, delayMs: 5 });
    expect(conditions.connected('n2', 'n1')).toBe(false);
    expect(conditions.connected('n2', 'n3')).toBe(true);
    removeFirst();
    expect(conditions.of('n2', 'n1').lossPermille).toBe(0);
    expect(conditions.connected('n2', 'n1')).toBe(false);
    removeSecond();
    removeSecond();
    expect(conditions.connected('n2', 'n1')).toBe(true);
    expect(changes).toBe(4);
  });

  it('are converted to packet filter rules for the sending node', () => {
    const conditions = new Conditions();
    const names = ['n1', 'n2', 'n3'];
    expect(rulesOf('n1', names, conditions)).not.toContain('drop');
    conditions.add([{ from: 'n1', to: 'n2' }], { cut: true });
    conditions.add(bothDirections(['n1'], ['n3']), { lossPermille: 50 });
    const rules = rulesOf('n1', names, conditions);
    expect(rules).toContain('ip daddr { 10.99.1.2, 10.99.2.2 } counter drop');
    expect(rules).toContain('ip daddr { 10.99.1.3, 10.99.2.3 } numgen random mod 1000 < 50 counter drop');
    expect(rulesOf('n2', names, conditions)).not.toContain('drop');
  });
});

describe('a proxy between two nodes', () => {
  let conditions: Conditions;
  let proxies: PeerProxies;
  let target: Server;
  let port: number;
  const sockets: Socket[] = [];

  beforeEach(async () => {
    conditions = new Conditions();
    proxies = new PeerProxies({
      conditions,
      random: new SeededRandom(1),
      nameOf: () => 'n1',
      sourceOf: () => '127.0.0.1',
      losesByItself: true,
    });
    target = createServer((socket) => socket.pipe(socket));
    target.listen(0, '127.0.0.1');
    await once(target, 'listening');
    const at = { host: '127.0.0.1', port: (target.address() as AddressInfo).port };
    port = await proxies.open({ name: 'n2', host: '127.0.0.1', port: 0, target: at });
  });

  afterEach(async () => {
    for (const socket of sockets.splice(0)) socket.destroy();
    await proxies.close();
    target.close();
  });

  async function open(): Promise<Socket> {
    const socket = connect(port, '127.0.0.1');
    sockets.push(socket);
    await once(socket, 'connect');
    return socket;
  }

  /** Waits until the socket has received `text`. Returns the time of the wait, milliseconds. */
  async function echoed(socket: Socket, text: string): Promise<number> {
    const begin = performance.now();
    let received = '';
    while (received !== text) received += String((await once(socket, 'data'))[0]);
    return performance.now() - begin;
  }

  it('forwards data and the end of a connection', async () => {
    const socket = await open();
    socket.write('hello');
    await echoed(socket, 'hello');
    const closed = once(socket, 'close');
    socket.end();
    await closed;
  });

  it('holds data back while the connection is cut, and forwards it in order afterwards', async () => {
    const socket = await open();
    socket.write('a');
    await echoed(socket, 'a');
    const heal = conditions.add([{ from: 'n1', to: 'n2' }], { cut: true });
    let received = '';
    socket.on('data', (bytes) => {
      received += String(bytes);
    });
    socket.write('b');
    // A round trip on a direct connection gives the echo of 'b' time to arrive, in case the proxy ignores the cut.
    await new Promise<void>((resolve) => {
      const other = connect((target.address() as AddressInfo).port, '127.0.0.1', () => other.write('x'));
      sockets.push(other);
      other.once('data', () => resolve());
    });
    socket.write('c');
    expect(received).toBe('');
    heal();
    while (received !== 'bc') await once(socket, 'data');
    expect(proxies.counts.held).toBeGreaterThan(0);
  });

  it('forwards a connection that arrives during a cut only after the cut has ended', async () => {
    const heal = conditions.add([{ from: 'n2', to: 'n1' }], { cut: true });
    let arrived = 0;
    target.on('connection', () => arrived++);
    const socket = await open();
    socket.write('late');
    // Gives the connection time to arrive, in case the proxy ignores the cut.
    await new Promise((resolve) => setTimeout(resolve, 50));
    expect(arrived).toBe(0);
    heal();
    await echoed(socket, 'late');
    expect(arrived).toBe(1);
  });

  it('delays data in both directions if both have a delay', async () => {
    const socket = await open();
    conditions.add(bothDirections(['n1'], ['n2']), { delayMs: 40 });
    socket.write('slow');
    expect(await echoed(socket, 'slow')).toBeGreaterThanOrEqual(75);
    expect(proxies.counts.delayed).toBeGreaterThanOrEqual(2);
  });

  it('simulates a lost packet as the delay until TCP sends the packet again', async () => {
    const socket = await open();
    conditions.add([{ from: 'n1', to: 'n2' }], { lossPermille: 999 });
    socket.write('lost');
    expect(await echoed(socket, 'lost')).toBeGreaterThanOrEqual(190);
    expect(proxies.counts.held).toBeGreaterThan(0);
  });
});
