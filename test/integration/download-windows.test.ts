/** Goal: a download over gRPC carries much data in each round trip, and a reader that pauses holds a limited amount. */
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { Client } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { refOf } from '../../src/tools/backup/blobs.js';
import { ClusterSource } from '../../src/tools/backup/cluster-source.js';
import { RealCluster, WAIT_MS } from '../support/real-cluster.js';

const KIB = 1 << 10;
const MIB = 1 << 20;
/**
 * A client renews its window after each half of it, and each time up to one frame of 16 KiB late. The excess makes sure that two
 * downloads end shortly after the eighth renewal, and not shortly before it.
 */
const RESULT_BYTES = 8 * MIB + 64 * KIB;

let cluster: RealCluster;
let worker: Worker;
beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1 });
  worker = new Worker({ endpoints: cluster.endpoints });
  worker.handle('large', () => randomBytes(RESULT_BYTES));
  await worker.start();
});
afterAll(async () => {
  await worker.stop();
  await cluster.remove();
});

/** Starts a proxy. After `answeredBytes` from the node, it drops all that clients send, so that no window is renewed. */
async function startLine(answeredBytes: number) {
  const [host, port] = cluster.endpoints[0]!.split(':') as [string, string];
  let received = 0;
  const server = createServer({ noDelay: true }, (near) => {
    const far = connect({ host, port: Number(port), noDelay: true });
    near.on('data', (bytes) => received < answeredBytes && far.write(bytes));
    far.on('data', (bytes) => {
      received += bytes.length;
      near.write(bytes);
    });
    near.on('error', () => {}).on('close', () => far.destroy());
    far.on('error', () => {}).on('close', () => near.destroy());
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return {
    endpoints: [`127.0.0.1:${(server.address() as AddressInfo).port}`],
    received: () => expect.poll(() => received, { timeout: WAIT_MS }),
  };
}

async function largeResult(endpoints: readonly string[]) {
  const client = new Client({ endpoints, transport: 'grpc' });
  onTestFinished(() => client.close());
  return { client, result: await client.run('large', '').result };
}

it('a client receives 512 KiB of a result in one round trip', async () => {
  const line = await startLine(16 * KIB);
  const { result } = await largeResult(line.endpoints);
  await result.stream()[Symbol.asyncIterator]().next();
  await line.received().toBeGreaterThan(500 * KIB);
});

it('a backup on a line that has proved quick receives 4 MiB in one round trip', async () => {
  await largeResult(cluster.endpoints);
  const line = await startLine(2 * RESULT_BYTES + 64 * KIB);
  const { signal } = new AbortController();
  const source = new ClusterSource({ connection: line, timeoutMs: WAIT_MS, signal });
  onTestFinished(() => source.close());
  const blobs = [];
  for await (const part of source.state()) blobs.push(...part.blobs);
  for (let i = 0; i < 2; i++) for await (const _ of source.blob(refOf(blobs[0]!)));
  const chunks = source.blob(refOf(blobs[0]!));
  // The excess has used a part of the window, and the last message of 128 KiB is incomplete.
  for (let bytes = 0; bytes < 4 * MIB - 256 * KIB; ) bytes += (await chunks.next()).value.length;
  await chunks.return(null);
  await line.received().toBeLessThan(2 * RESULT_BYTES + 4.1 * MIB);
});

it('each paused download holds less than 4 MiB, and does not block the other calls', async () => {
  const line = await startLine(Number.POSITIVE_INFINITY);
  const { client, result } = await largeResult(line.endpoints);
  const paused = 4;
  for (let i = 0; i < paused; i++) await result.stream()[Symbol.asyncIterator]().next();
  // The paused downloads get as many turns as this one.
  let read = 0;
  for await (const chunk of (await client.run('large', '').result).stream()) read += chunk.length;
  expect(read).toBe(RESULT_BYTES);
  await line.received().toBeLessThan(read + paused * 4 * MIB);
});
