/** Goal: a deletion whose node seems frozen is not repeated at another one, where it would find nothing. */
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { PATIENCE_MS } from '../../src/sdk/client/connection/monitor.js';
import { Client } from '../../src/sdk/client/index.js';
import { type Link, startLink } from '../support/link.js';
import { RealCluster, WAIT_MS } from '../support/real-cluster.js';

let cluster: RealCluster;
beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1 });
});
afterAll(() => cluster.remove());

/** Creates an ended job for each function. The first endpoint of the client then receives calls, but its answers wait. */
async function silenced(...functions: string[]): Promise<{ client: Client; line: Link; ids: string[] }> {
  const line = await startLink(cluster.endpoints[0]!);
  const client = new Client({
    endpoints: [line.address, ...cluster.endpoints],
    order: 'listed',
    channelOptions: { 'grpc.keepalive_timeout_ms': WAIT_MS },
  });
  const other = cluster.client();
  onTestFinished(async () => {
    await Promise.all([client.close(), other.close()]);
    line.close();
  });
  const ids = await Promise.all(functions.map(async (fn) => (await other.submit(fn)).jobId));
  for (const id of ids) await other.cancel(id);
  await client.get(ids[0]!);
  line.speed.down = 0;
  return { client, line, ids };
}

it('deletions wait for their late answers', async () => {
  const { client, line, ids } = await silenced('deleted', 'purged', 'dropped');
  const answers = Promise.allSettled([
    client.delete(ids[0]!),
    client.queues.purge('purged', ['cancelled']),
    client.queues.drop('dropped'),
  ]);
  // A repeatable call would move within this time.
  await delay(4 * PATIENCE_MS);
  line.speed.down = Infinity;
  expect(await answers).toMatchObject([
    { status: 'fulfilled' },
    { value: { jobs: 1, isExact: true } },
    { value: { jobs: 1 } },
  ]);
});

it('a purge whose answer is lost reports that its number is not exact', async () => {
  const { client, line, ids } = await silenced('lost');
  const other = cluster.client();
  onTestFinished(() => other.close());
  const answer = client.queues.purge('lost', ['cancelled']);
  await expect
    .poll(() => other.get(ids[0]!).catch((error) => error.reason), { timeout: WAIT_MS })
    .toBe('NOT_FOUND');
  line.close();
  expect(await answer).toMatchObject({ jobs: 0, isExact: false });
});
