import { once } from 'node:events';
import { createServer } from 'node:net';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { RealCluster } from '../support/real-cluster.js';

/** Goal: if a node cannot start, its log explains how to fix the problem (docs/operating/troubleshooting.md). */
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
