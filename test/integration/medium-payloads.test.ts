/** Goal: a payload between 256 and 512 KiB goes in a message where that is safe, and succeeds wherever its upload would. */
import { randomBytes } from 'node:crypto';
import { credentials, Client as GrpcClient } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { JobView } from '../../proto/gen/gearmesh/v1/common.js';
import {
  GetJobRequest,
  JobServiceService as JOBS,
  ListJobsRequest,
  WatchJobRequest,
} from '../../proto/gen/gearmesh/v1/job.js';
import {
  LeaseJobsRequest,
  ListInputsRequest,
  type ServeFrame,
  WorkerServiceService as WORKERS,
  WorkFrame,
} from '../../proto/gen/gearmesh/v1/worker.js';
import { Client, type ClientOptions } from '../../src/sdk/client/index.js';
import { Worker } from '../../src/sdk/worker/index.js';
import { startLink } from '../support/link.js';
import { expectOrderOfSubmissions } from '../support/order.js';
import { rawCall } from '../support/raw.js';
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

describe('a program with stubs that does not download', () => {
  const [FITS, TOO_LARGE] = [randomBytes(1_500_000), randomBytes(4 << 20)];
  const isWhole = (bytes: Uint8Array | undefined): boolean => bytes !== undefined && FITS.equals(bytes);

  async function lease(fn: string) {
    const request = LeaseJobsRequest.create({ workerName: 'stub', functions: [fn], maxJobs: 9 });
    return (await rawCall(cluster.endpoints[0]!, WORKERS.leaseJobs, request, WAIT_MS))[0]!.assignments;
  }

  /** `agent` precedes the user agent of grpc-js. */
  function stub(agent = ''): GrpcClient {
    const client = new GrpcClient(cluster.endpoints[0]!, credentials.createInsecure(), {
      ...(agent !== '' && { 'grpc.primary_user_agent': agent }),
    });
    onTestFinished(() => client.close());
    return client;
  }

  async function succeeded(fn: string, result: Buffer): Promise<string> {
    const worker = new Worker({ endpoints: cluster.endpoints }).handle(fn, () => result);
    await worker.start();
    const run = connect().run(fn, FITS);
    expect(result.equals(await (await run.result).bytes())).toBe(true);
    await worker.stop();
    return run.jobId;
  }

  it('leases as many whole payloads as fit, and a larger one fails its attempt', async () => {
    const client = connect();
    const { jobId } = await client.submit('scan', TOO_LARGE, { retry: { maxAttempts: 1 } });
    for (let i = 0; i < 3; i++) await client.submit('scan', FITS);
    expect((await lease('scan')).map(({ payload }) => isWhole(payload))).toEqual([true, true]);
    expect((await lease('scan')).map(({ payload, attempt }) => [isWhole(payload), attempt])).toEqual([
      [true, 1],
    ]);
    expect(await client.get(jobId)).toMatchObject({ state: 'failed', error: { code: 'PAYLOAD_TOO_LARGE' } });
  });

  it('gets whole payloads in Work, and keeps its credit after a larger one', async () => {
    const client = connect();
    for (const payload of [TOO_LARGE, FITS])
      await client.submit('stream', payload, { retry: { maxAttempts: 1 } });
    const { path, requestSerialize, responseDeserialize } = WORKERS.work;
    const call = stub().makeBidiStreamRequest(path, requestSerialize, responseDeserialize);
    call.write(
      WorkFrame.create({ hello: { workerName: 'stub', functions: [{ name: 'stream' }] }, credit: 1 }),
    );
    const frames = call.on('error', () => {}).filter((frame: ServeFrame) => frame.assignments.length > 0);
    const [frame] = (await frames.take(1).toArray()) as ServeFrame[];
    call.cancel();
    expect(isWhole(frame!.assignments[0]!.payload)).toBe(true);
  });

  it('reads whole results in each call that returns one', async () => {
    const at = cluster.endpoints[0]!;
    const [jobId] = [await succeeded('print', FITS), await succeeded('print', FITS)];
    const events = await rawCall(at, JOBS.watchJob, WatchJobRequest.create({ jobId }), WAIT_MS);
    const view = JobView.FULL;
    const [job] = await rawCall(at, JOBS.getJob, GetJobRequest.create({ jobId, view }), WAIT_MS);
    const list = ListJobsRequest.create({ function: 'print', view });
    const [first] = await rawCall(at, JOBS.listJobs, list, WAIT_MS);
    const [second] = await rawCall(at, JOBS.listJobs, { ...list, pageToken: first!.nextPageToken }, WAIT_MS);
    await connect().submit('merge', '', { after: [{ jobId }] });
    const [{ leaseToken } = {}] = await lease('merge');
    const [page] = await rawCall(at, WORKERS.listInputs, ListInputsRequest.create({ leaseToken }), WAIT_MS);
    const read = [events.at(-1)!, job!, ...first!.jobs, ...second!.jobs, ...page!.inputs];
    expect(read.map(({ result, resultBlob }) => isWhole(result) && !resultBlob)).toEqual(Array(5).fill(true));
    expect(isWhole(job!.payload)).toBe(true);
  });

  it('gets an error for a larger result, unless it is an SDK', async () => {
    const request = WatchJobRequest.create({ jobId: await succeeded('poster', TOO_LARGE) });
    const { path, requestSerialize, responseDeserialize } = JOBS.watchJob;
    const watch = (client: GrpcClient) =>
      client.makeServerStreamRequest(path, requestSerialize, responseDeserialize, request).toArray();
    await expect(watch(stub('grpc-go/1'))).rejects.toThrow(/has 4194304 bytes.*gearmesh-blobs: download/);
    await expect(watch(stub())).rejects.toThrow(/RESOURCE_EXHAUSTED/);
    // The SDK of 0.8.0 for TypeScript differs from stubs only in this option.
    const unlimited = { 'grpc.max_receive_message_length': -1 };
    const released = new GrpcClient(cluster.endpoints[0]!, credentials.createInsecure(), unlimited);
    onTestFinished(() => released.close());
    for (const client of [released, stub('gearmesh-java')])
      expect((await watch(client)).at(-1).resultBlob.size).toBe(TOO_LARGE.length);
  });
});
