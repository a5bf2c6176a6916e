/** Goal: behind a balancer of TCP connections, an upload and the call that uses it reach different nodes, and still succeed. */
import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { expect, it, onTestFinished } from 'vitest';
import { Client } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { startLink } from '../support/link.js';
import { RealCluster } from '../support/real-cluster.js';

it('payloads and results that can be read only once pass a balancer', async () => {
  const cluster = await RealCluster.start();
  onTestFinished(() => cluster.remove());
  let connections = 0;
  const balancer = await startLink(() => cluster.endpoints[connections++ % cluster.endpoints.length]!);
  onTestFinished(() => balancer.close());
  const worker = new Worker({ endpoints: balancer.address });
  onTestFinished(async () => void (await worker.stop()));
  await worker.handle('echo', (job) => Readable.from([job.payload])).start();
  const client = new Client({ endpoints: balancer.address });
  onTestFinished(() => client.close());
  for (let i = 0; i < 3; i++) {
    const payload = randomBytes(3_000_000);
    const result = await client.run('echo', Readable.from([payload])).result;
    expect(payload.equals(await result.bytes())).toBe(true);
  }
});
