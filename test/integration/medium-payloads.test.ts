/** Goal: a payload between 256 and 512 KiB goes in a message where that is safe, and succeeds wherever its upload would. */
import { randomBytes } from 'node:crypto';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { Client, type ClientOptions } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { startLink } from '../support/link.js';
import { expectOrderOfSubmissions } from '../support/order.js';
import { RealCluster, WAIT_MS } from '../support/real-cluster.js';

const PAYLOAD = randomBytes(512 << 10);

let cluster: RealCluster;
beforeAll(async () => {
  cluster = await RealCluster.start({ nodes: 1, flags: ['--pending-bytes-max', '2MiB'] });
});
afterAll(() => cluster.remove());

function connect(options: Partial<ClientOptions> = {}): Client {
  const client = new Client({ endpoints: cluster.endpoints, ...options });
  onTestFinished(() => client.close());
  return client;
}

async function submit(client: Client): Promise<{ id: string; isBlob: boolean }> {
  const { id, payloadBlob } = await client.get((await client.submit('f', PAYLOAD)).jobId);
  return { id, isBlob: payloadBlob !== undefined };
}

/** Returns a client that has measured a fast line. */
async function warm(options?: Partial<ClientOptions>): Promise<Client> {
  const client = connect(options);
  await expect.poll(() => submit(client), { timeout: WAIT_MS }).toMatchObject({ isBlob: false });
  return client;
}

it('a repetition may have the other form, but no other bytes', async () => {
  const client = await warm();
  const [blob, message] = [await submit(connect()), await submit(client)];
  expect([blob.isBlob, message.isBlob]).toEqual([true, false]);
  for (const [{ id }, repeater] of [
    [blob, () => client],
    [message, connect],
  ] as const) {
    expect(await repeater().submit('f', PAYLOAD, { id })).toMatchObject({
      jobId: id,
      disposition: 'same-id',
    });
    const other = repeater().submit('f', randomBytes(PAYLOAD.length), { id });
    await expect(other).rejects.toMatchObject({ reason: 'ID_REUSED' });
  }
});

it('messages and uploads keep their order', async () => {
  await expectOrderOfSubmissions(await warm(), 'ordered', 'k');
});

it('a burst keeps its order when the node has no room for some of its messages', async () => {
  const client = await warm();
  const jobs = Array.from({ length: 30 }, (_, i) =>
    client.submit('burst', PAYLOAD.subarray(i % 4 === 0 ? 200_000 : 0)),
  );
  const submitted = (await Promise.all(jobs)).map(({ jobId }) => jobId);
  const listed: string[] = [];
  for await (const { id } of client.list({ function: 'burst' })) listed.push(id);
  expect(listed).toEqual(submitted);
});

it('bursts of payloads and of results may exceed pending-bytes-max', async () => {
  const client = await warm();
  const count = 24;
  const waiting: (() => void)[] = [];
  const worker = new Worker({ endpoints: cluster.endpoints, concurrency: count }).handle(
    'echo',
    async (job) => {
      await new Promise<void>((resolve) => {
        if (waiting.push(resolve) >= count) for (const one of waiting) one();
      });
      return job.payload;
    },
  );
  onTestFinished(() => worker.stop({ timeoutMs: 0 }));
  await worker.start();
  const runs = Array.from({ length: count }, (_, i) =>
    client.run('echo', PAYLOAD, { key: `${i}`, retry: { maxAttempts: 1 } }),
  );
  for (const { result } of runs) expect(PAYLOAD.equals(await (await result).bytes())).toBe(true);
  let listed = 0;
  for await (const _ of client.list({ function: 'echo', view: 'full' })) listed++;
  expect(listed).toBe(count);
});

it('a client on a slow line keeps uploading', async () => {
  const line = await startLink(cluster.endpoints[0]!);
  onTestFinished(() => line.close());
  const client = connect({ endpoints: line.address });
  line.speed.up = 190_000;
  await submit(client);
  line.speed.up = Infinity;
  expect((await submit(client)).isBlob).toBe(true);
});

it('clients upload at a cluster with a limit of 256 KiB', async () => {
  const client = await warm();
  await client.cluster.changeSettings({ payloadBytesMax: 256 << 10 });
  for (const one of [client, client, connect()]) expect((await submit(one)).isBlob).toBe(true);
});
