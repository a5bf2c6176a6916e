/** Calls that end while the client is connecting: they end at once, and nothing is sent later. */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { Cluster } from '../../../../proto/gen/gearmesh/v1/cluster.js';
import { Client } from '../../../../src/sdk/client/index.js';
import { Worker } from '../../../../src/sdk/worker/index.js';
import { Gate } from '../../../support/gate.js';
import { type Link, startLink } from '../../../support/link.js';
import { ScriptedNode } from './scripted-node.js';

let node: ScriptedNode;
let opened: Gate;
let slow: Link;

beforeEach(async () => {
  node = await ScriptedNode.start();
  opened = new Gate();
  slow = await startLink(node.address, opened.passed);
});

afterEach(() => {
  slow.close();
  node.kill();
});

/** Lets the slow link forward. Resolves once the node has received everything that was sent over it. */
async function untilConnected(): Promise<void> {
  opened.open();
  await slow.carried(1);
  // Calls on another connection give the node time to process the data from the slow link.
  node.unary.set('getCluster', () => Cluster.fromPartial({}));
  const client = new Client({ endpoints: node.address });
  for (let i = 0; i < 10; i++) await client.cluster.get();
  await client.close();
}

test('a worker can stop while it is connecting', async () => {
  const worker = new Worker({ endpoints: slow.address }).handle('f', () => undefined);
  const started = worker.start();
  started.catch(() => {});
  await expect.poll(() => slow.isReached).toBe(true);
  const stopped = worker.stop();
  opened.open();
  await stopped;
  await expect(started).rejects.toMatchObject({ reason: 'CLOSED' });
  await untilConnected();
  expect(node.works.size).toBe(0);
});

test('a call can be aborted while it is connecting', async () => {
  const client = new Client({ endpoints: slow.address });
  const stop = new AbortController();
  const call = client.cancel('job', { signal: stop.signal });
  await expect.poll(() => slow.isReached).toBe(true);
  stop.abort();
  await expect(call).rejects.toMatchObject({ reason: 'ABORTED', outcome: 'NOT_APPLIED' });
  await untilConnected();
  expect(node.calls).not.toContain('cancelJob');
  await client.close();
});

test('a call can time out while it is connecting', async () => {
  const client = new Client({ endpoints: slow.address, connectTimeoutMs: 3_600_000 });
  const call = client.cancel('job', { timeoutMs: 50 });
  await expect(call).rejects.toMatchObject({ reason: 'TIMED_OUT', outcome: 'NOT_APPLIED' });
  // On a busy machine, the time can end before the client has begun to connect.
  client.cluster.get().catch(() => {});
  await untilConnected();
  expect(node.calls).not.toContain('cancelJob');
  await client.close();
});
