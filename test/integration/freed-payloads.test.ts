/** Goal: the SDK and the nodes free buffers early, but never bytes that a user holds or that must be sent again. */
import { randomBytes } from 'node:crypto';
import { expect, it, onTestFinished } from 'vitest';
import { Worker } from '../../src/sdk/worker/index.js';
import { RealCluster, until, WAIT_MS } from '../support/real-cluster.js';

const SIZES = [10, 9_000, 40_000, 200_000, 400_000, 1_500_000];

it('payloads of all sizes stay intact for callers, middleware and handlers, also across a failover', async () => {
  const cluster = await RealCluster.start({ nodes: 3 });
  const held: [string, Uint8Array][] = [];
  const ran = new Set<string>();
  const [plain, wrapped] = [cluster.client(), cluster.client()];
  wrapped.use((job, next) => {
    held.push([job.metadata.index!, job.payload]);
    return next();
  });
  const worker = new Worker({ endpoints: cluster.endpoints, concurrency: 8 }).handle('f', (job) => {
    held.push([job.metadata.index!, job.payload]);
    ran.add(job.metadata.index!);
  });
  onTestFinished(async () => {
    await Promise.all([worker.stop(), plain.close(), wrapped.close()]);
    await cluster.remove();
  });
  await worker.on('error', () => {}).start();
  const all = randomBytes(SIZES.at(-1)! + 100);
  const bytesOf = (index: number) => all.subarray(index, index + SIZES[index % SIZES.length]!);
  const submit = (from: number) =>
    Array.from({ length: 24 }, (_, i) => {
      const [index, own] = [from + i, new Uint8Array(bytesOf(from + i))];
      held.push([`${index}`, own]);
      const options = { metadata: { index: `${index}` }, timeoutMs: WAIT_MS };
      return (i < 12 ? plain : wrapped).submit('f', own, options);
    });
  await Promise.all(submit(0));
  const leader = await cluster.leader();
  const pending = submit(24);
  await pending[0];
  await Promise.all([leader.end('SIGKILL'), ...pending]);
  await until(WAIT_MS, () => ran.size === 48);
  expect(
    held.filter(([index, bytes]) => !bytesOf(Number(index)).equals(bytes)).map(([index]) => index),
  ).toEqual([]);
});

it.for(['auto', 'grpc'] as const)(
  'a handler can transfer its bytes without emptying those of other jobs (%s)',
  async (transport, test) => {
    const cluster = await RealCluster.start({ nodes: 1 });
    const client = cluster.client();
    const sizes = [10, 5_000, 200_000, 20, 40_000, 40_000, 30, 70_000, 200_000, 40];
    const got: number[] = [];
    const worker = new Worker({ endpoints: cluster.endpoints, transport, concurrency: 16 }).handle(
      'f',
      (job) => {
        const bytes = got.length % 2 === 0 ? job.payload : (job.value() as Uint8Array);
        got.push(structuredClone(bytes, { transfer: [bytes.buffer as ArrayBuffer] }).length);
      },
    );
    test.onTestFinished(async () => {
      await Promise.all([worker.stop(), client.close()]);
      await cluster.remove();
    });
    for (const size of sizes) await client.submit('f', new Uint8Array(size));
    await worker.start();
    await until(WAIT_MS, () => got.length === sizes.length);
    expect(got).toEqual(sizes);
  },
);
