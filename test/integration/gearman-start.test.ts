import { afterAll, beforeAll, expect, it } from 'vitest';
import { ListQueuesRequest, QueueServiceService } from '../../proto/gen/gearmesh/v1/queue.js';
import { RawGearman } from '../support/gearman.js';
import { rawCall } from '../support/raw.js';
import { RealCluster, type RealNode, until, WAIT_MS } from '../support/real-cluster.js';

/** Goal: a node accepts Gearman connections only once it can serve them. */
let cluster: RealCluster;
beforeAll(async () => {
  cluster = await RealCluster.prepare();
});
afterAll(() => cluster.remove());

/** Returns the first connection that the node accepts. */
async function firstConnection(node: RealNode): Promise<RawGearman> {
  // Before its HTTP port opens, a node checks that the other ports are free by listening on them for a moment.
  await until(WAIT_MS, async () => (await node.probe('/startupz')) === 200);
  let raw: RawGearman | undefined;
  await until(WAIT_MS, async () => {
    raw = await RawGearman.open(node.gearman);
    return true;
  });
  return raw!;
}

it('a node refuses Gearman connections until its cluster has formed, and returns the reason over gRPC', async () => {
  const [first, ...others] = cluster.nodes as [RealNode, ...RealNode[]];
  first.start();
  await until(WAIT_MS, async () => (await first.probe('/startupz')) === 200);
  const asked = rawCall(first.grpc, QueueServiceService.listQueues, ListQueuesRequest.create({}), 10_000);
  await expect(asked).rejects.toThrow('does not belong to a cluster yet');
  await expect(RawGearman.open(first.gearman)).rejects.toMatchObject({ code: 'ECONNREFUSED' });
  for (const node of others) node.start();
  const raw = await firstConnection(first);
  await raw.submit('SUBMIT_JOB_BG', 'f', '', 'x');
  raw.end();
  await cluster.ready();
});

it('a restarted node accepts the first job that a client submits', async () => {
  for (const node of cluster.nodes) {
    await node.end('SIGTERM');
    node.start();
    const raw = await firstConnection(node);
    await raw.submit('SUBMIT_JOB_BG', 'f', '', 'x');
    raw.end();
    await cluster.ready();
  }
});
