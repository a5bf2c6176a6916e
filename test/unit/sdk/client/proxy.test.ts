/** Goal: connections ignore proxies for web traffic, and use a proxy for gRPC. */
import { createServer, type Server } from 'node:http';
import { type AddressInfo, connect } from 'node:net';
import type { Duplex } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Client } from '../../../../src/sdk/client/index.js';
import { useSteadyTime } from '../../../support/steady-time.js';
import { accepted, ScriptedNode } from './scripted-node.js';

useSteadyTime();

let node: ScriptedNode;
let proxy: Server;
let tunnels: string[];
/** Time for which the proxy holds back its answer. The first bytes of the node then arrive in the same packet. */
let delayMs: number;
const sockets: Duplex[] = [];

beforeEach(async () => {
  node = await ScriptedNode.start();
  tunnels = [];
  delayMs = 0;
  proxy = createServer();
  // Every tunnel leads to the node, whatever address was requested.
  proxy.on('connect', ({ url }, socket) => {
    tunnels.push(url!);
    const [host, port] = node.address.split(':');
    const upstream = connect(Number(port), host, async () => {
      await sleep(delayMs);
      socket.write(
        Buffer.concat([Buffer.from('HTTP/1.1 200 OK\r\n\r\n'), upstream.read() ?? Buffer.alloc(0)]),
      );
      upstream.pipe(socket).pipe(upstream);
    });
    for (const end of [upstream, socket]) end.on('error', () => {});
    sockets.push(upstream, socket);
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  for (const name of ['grpc_proxy', 'https_proxy', 'http_proxy', 'no_grpc_proxy', 'no_proxy'])
    vi.stubEnv(name, '');
});
afterEach(async () => {
  vi.unstubAllEnvs();
  node.kill();
  for (const socket of sockets.splice(0)) socket.destroy();
  await new Promise((resolve) => proxy.close(resolve));
});

async function submit(options: ConstructorParameters<typeof Client>[0]): Promise<void> {
  const client = new Client(options);
  const done = client.submit('f');
  const stream = await node.submits.next();
  stream.send(accepted(await stream.frames.next()));
  await done;
  await client.close();
}
const proxyAddress = (): string => `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
/** Host name that no name server resolves (RFC 6761), so it can only be reached through the proxy. */
const PROXY_ONLY_ADDRESS = 'n1.invalid:7730';

test.each(['http_proxy', 'https_proxy'])('connections ignore %s', async (name) => {
  vi.stubEnv(name, proxyAddress());
  await submit({ endpoints: node.address });
  expect(tunnels).toEqual([]);
  // The web proxy can be enabled explicitly.
  await submit({ endpoints: PROXY_ONLY_ADDRESS, channelOptions: { 'grpc.enable_http_proxy': 1 } });
  expect(tunnels).toEqual([PROXY_ONLY_ADDRESS]);
});

test('connections use grpc_proxy, except for loopback addresses', async () => {
  vi.stubEnv('grpc_proxy', proxyAddress());
  await submit({ endpoints: node.address });
  expect(tunnels).toEqual([]);
  await submit({ endpoints: PROXY_ONLY_ADDRESS });
  expect(tunnels).toEqual([PROXY_ONLY_ADDRESS]);
});

test('a tunnel that takes longer than the timeout for connecting is used', async () => {
  vi.stubEnv('grpc_proxy', proxyAddress());
  delayMs = 300;
  await submit({ endpoints: PROXY_ONLY_ADDRESS, connectTimeoutMs: 100 });
  expect(tunnels).toEqual([PROXY_ONLY_ADDRESS]);
});
