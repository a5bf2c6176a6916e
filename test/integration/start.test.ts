import { once } from 'node:events';
import { createServer } from 'node:net';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { freePorts } from '../support/ports.js';
import { RealCluster } from '../support/real-cluster.js';

/** Goal: if a node cannot start, its log explains how to fix the problem (docs/operating/troubleshooting-nodes.md). */
let cluster: RealCluster;
beforeAll(async () => {
  cluster = await RealCluster.prepare({ nodes: 1 });
});
afterAll(() => cluster.remove());

it('a node that finds its port in use logs the port and its setting', async () => {
  const node = cluster.node('n1');
  const [host, port] = node.http.split(':');
  const holder = createServer().listen(Number(port), host);
  await once(holder, 'listening');
  node.start();
  expect(await node.exited()).toBe(1);
  holder.close();
  expect(node.log()).toContain(`the node failed to start: ${node.http} is in use by another program`);
  expect(node.log()).toContain('--listen-http');
});

it('a second node fails at each port of a running node, although that node shares them among its own sockets', async () => {
  const first = cluster.node('n1');
  first.start();
  await cluster.ready();
  for (const name of ['grpc', 'http', 'gearman'] as const) {
    const [grpc, peer, http, gearman] = (await freePorts(4)).map((port) => `127.0.0.1:${port}`);
    const addresses = [{ grpc: grpc!, peer: peer!, http: http!, gearman: gearman!, [name]: first[name] }];
    const other = await RealCluster.prepare({ nodes: 1, addresses });
    onTestFinished(() => other.remove());
    const second = other.node('n1');
    second.start();
    expect(await second.exited()).toBe(1);
    expect(second.log()).toContain(`${first[name]} is in use by another program`);
  }
  expect(await first.probe('/readyz')).toBe(200);
});
