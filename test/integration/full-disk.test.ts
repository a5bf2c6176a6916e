import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Worker } from '../../src/sdk/worker/index.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';

const JOBS = 30;
/** Disk reserve of n1. No test machine has that much free space, so n1 regards its disk as nearly full. */
const RESERVE = '1024GiB';

/** Goal: one nearly full disk does not affect clients, and traffic goes to the nodes with free space. */
describe('a cluster with one disk that is nearly full', () => {
  let cluster: RealCluster;

  beforeAll(async () => {
    cluster = await RealCluster.prepare({
      environmentOf: (name) => ({ GEARMESH_DISK_RESERVE_BYTES: name === 'n1' ? RESERVE : '0' }),
    });
    for (const node of cluster.nodes) node.start();
    for (const name of ['n2', 'n3']) {
      await until(WAIT_MS, async () => (await cluster.node(name).probe('/readyz')) === 200);
    }
    const low = cluster.node('n1');
    await until(WAIT_MS, async () => (await low.text('/readyz')).includes('the disk is nearly full'));
    await until(WAIT_MS, async () => (await cluster.leader()) !== low);
  });
  afterAll(() => cluster.remove());

  it('accepts jobs at every node, and large payloads from clients that know the other nodes', async () => {
    for (const { name } of cluster.nodes) {
      const client = cluster.client({ only: name });
      const jobs = Array.from({ length: JOBS }, () => client.submit('small', name));
      for (const { disposition } of await Promise.all(jobs)) expect(disposition).toBe('created');
      await client.close();
    }
    const client = cluster.client({ first: 'n1' });
    expect(await client.submit('large', Buffer.alloc(1_000_000))).toMatchObject({ disposition: 'created' });
    await client.close();
  });

  it('reports only the nodes with free space as ready, while the node with the full disk still serves workers', async () => {
    expect(await Promise.all(cluster.nodes.map((node) => node.probe('/readyz')))).toEqual([503, 200, 200]);
    expect(await cluster.node('n1').probe('/livez')).toBe(200);
    const worker = new Worker({ endpoints: cluster.node('n1').grpc });
    worker.handle('echo', (job) => job.text());
    await worker.start();
    const client = cluster.client({ only: 'n2' });
    expect(await (await client.run('echo', 'hello').result).text()).toBe('hello');
    await client.close();
    await worker.stop();
  });
});
